/** Where a node is reached from other clusters (clustermesh-operator.md §7). */
import { type Address, type Family, isLocal, isPublic, parseAddress } from "../../ip/index.ts";
import { ANNOTATIONS, annotationsOf, type NodeObject, quoted, saysNone } from "../../mesh/index.ts";
import {
  type Endpoint,
  isDnsName,
  parseEndpoint,
  parsePort,
  type SocketEndpoint,
  socketEndpoint,
} from "../../wireguard/index.ts";
import { CLUSTERMESH_ENDPOINT } from "../api/names.ts";
import { addressTexts } from "./node-size.ts";

/**
 * What others may dial. An annotation is one endpoint for everybody; addresses of the node are one for each family, of which each cluster takes what
 * its own nodes have. All empty: the node contacts others itself.
 */
export interface Dial {
  readonly explicit?: Endpoint | undefined;
  readonly external: { readonly [F in Family]?: Endpoint | undefined };
  /**
   * Where nobody said any of this: a public address that the node's own agent found on the machine. A firewall may be before it, so others try it while
   * they do not hear the node, and treat it as one that nobody can dial.
   */
  readonly announced?: SocketEndpoint | undefined;
}

/** Families by which a cluster's nodes reach others, the preferred first. */
export type Families = readonly Family[];

const NOWHERE: Dial = { external: {} };

/**
 * The chain, lazily: `clustermesh-endpoint`, `force-endpoint`, then the first ExternalIP of each family. A text says why not: an annotation that
 * cannot be read does not fall through to the next source, as whoever wrote it meant that one.
 * @param port of endpoints that are made of an ExternalIP
 */
export function dialOf(node: NodeObject, port: number): Dial | string {
  const annotations = annotationsOf(node);
  for (const annotation of [CLUSTERMESH_ENDPOINT, ANNOTATIONS.forceEndpoint]) {
    const text = annotations[annotation];
    if (text === undefined || text === "") continue;
    // "-" tells our agents that the node has no endpoint (report K-07).
    if (annotation === ANNOTATIONS.forceEndpoint && saysNone(text)) return NOWHERE;
    const explicit = readEndpoint(text);
    return explicit === undefined ? `${annotation} ${quoted(text)}` : { explicit, external: {} };
  }
  const addresses = addressesOf(node, "ExternalIP");
  if (addresses.length === 0) return { ...NOWHERE, announced: announcedBy(node) };
  return {
    external: {
      4: firstOf(addresses, 4, port),
      6: firstOf(addresses, 6, port),
    },
  };
}

/** What a cluster with these families dials. `isShared` is false where it has no address of a family that the node has, and takes the first anyway. */
export function dialledBy(
  { explicit, external }: Dial,
  families: Families,
): { readonly endpoint?: Endpoint | undefined; readonly isShared: boolean } {
  if (explicit !== undefined) {
    const isShared = explicit.kind === "name" || families.includes(explicit.address.family);
    return { endpoint: explicit, isShared };
  }
  const shared = families.map((family) => external[family]).find((endpoint) => endpoint !== undefined);
  const endpoint = shared ?? external[4] ?? external[6];
  return { endpoint, isShared: endpoint === shared };
}

/** Whether others can dial it at all; if not, it roams: it contacts them, wherever it is. */
export function isDialled({ explicit, external }: Dial): boolean {
  return (explicit ?? external[4] ?? external[6]) !== undefined;
}

/** Whether there is any address to try. */
export function mayAnswer(dial: Dial): boolean {
  return isDialled(dial) || dial.announced !== undefined;
}

/** All addresses at which somebody may dial. */
export function dialledAddresses({ explicit, external }: Dial): Address[] {
  return [explicit, external[4], external[6]].flatMap((endpoint) => {
    return endpoint?.kind === "address" ? [endpoint.address] : [];
  });
}

/** Usable addresses of a node of one type, of as many as are read (node-size.ts). */
export function addressesOf(node: NodeObject, type: "ExternalIP" | "InternalIP"): Address[] {
  const addresses = addressTexts(node, type).flatMap((text) => parseAddress(text) ?? []);
  return addresses.filter((address) => !isLocal(address));
}

/**
 * `host:port`, where the host may be a name in any case, and in brackets, as the old operator took it. A name that is none would keep the target's
 * agents from applying anything at all (W7).
 */
export function readEndpoint(text: string): Endpoint | undefined {
  const colon = text.lastIndexOf(":");
  const port = parsePort(text.slice(colon + 1));
  if (colon <= 0 || port === undefined || text.length > LONGEST_ENDPOINT) return undefined;
  const written = text.slice(0, colon);
  const isBracketed = written.startsWith("[") && written.endsWith("]");
  const host = isBracketed ? written.slice(1, -1) : written;
  const address = parseAddress(host);
  if (address === undefined) {
    const name = host.toLowerCase();
    return isDnsName(name) ? { kind: "name", name, port } : undefined;
  }
  if (isLocal(address) || (address.family === 6 && !isBracketed)) return undefined;
  return socketEndpoint(address, port);
}

/** A name of 253 characters, brackets, a colon and a port. */
const LONGEST_ENDPOINT = 261;

function announcedBy(node: NodeObject): SocketEndpoint | undefined {
  const endpoint = parseEndpoint(annotationsOf(node)[ANNOTATIONS.endpoint] ?? "");
  return endpoint?.kind === "address" && isPublic(endpoint.address) ? endpoint : undefined;
}

function firstOf(addresses: readonly Address[], family: Family, port: number): Endpoint | undefined {
  const address = addresses.find((each) => each.family === family);
  return address && socketEndpoint(address, port);
}
