/** Determines the WireGuard endpoint at which other clusters reach a node. */
import { type Address, type Family, isLocal, isPublic, parseAddress } from "../../../ip/index.ts";
import {
  ANNOTATIONS,
  annotationsOf,
  isNoneValue,
  isPodAddress,
  type NodeObject,
  quoted,
} from "../../../mesh/index.ts";
import {
  type Endpoint,
  isDnsName,
  parseEndpoint,
  parsePort,
  type SocketEndpoint,
  socketEndpoint,
} from "../../../wireguard/index.ts";
import { CLUSTERMESH_ENDPOINT } from "../../api/names.ts";
import { type AddressType, addressTexts } from "./node-limits.ts";

/** A DNS name of 253 characters, brackets, a colon and a port. */
const MAX_ENDPOINT_LENGTH = 261;

/** A node with neither an explicit nor an external endpoint is roaming: it has to initiate the handshake. */
export interface NodeEndpoints {
  /** From an annotation. All targets use it. */
  readonly explicit?: Endpoint | undefined;
  /** From the ExternalIPs. Each target picks an address family that its own nodes have. */
  readonly external: { readonly [F in Family]?: Endpoint | undefined };
  /**
   * A public address that the node's agent detected, if there is no other endpoint. It may be behind a
   * firewall, so the node still counts as roaming, and targets try it only until they discover another.
   */
  readonly announced?: SocketEndpoint | undefined;
  /** From the InternalIPs, if there is no other endpoint. Used only between clusters that both have none. */
  readonly internal?: NodeEndpoints["external"] | undefined;
}

const NO_ENDPOINTS: NodeEndpoints = { external: {} };

/**
 * Uses the first of `clustermesh-endpoint`, `force-endpoint` and the ExternalIPs that is present. An invalid
 * annotation does not fall through to the next source, because the administrator meant to override it.
 * @param port The port for ExternalIPs.
 * @returns The endpoints, or the name and value of the invalid annotation.
 */
export function endpointsOf(node: NodeObject, port: number): NodeEndpoints | string {
  const annotations = annotationsOf(node);
  for (const annotation of [CLUSTERMESH_ENDPOINT, ANNOTATIONS.forceEndpoint]) {
    const text = annotations[annotation];
    if (text === undefined || text === "") continue;
    // As for the agents, "-" declares that the node has no endpoint.
    if (annotation === ANNOTATIONS.forceEndpoint && isNoneValue(text)) return NO_ENDPOINTS;
    const explicit = parseEndpointAnnotation(text);
    return explicit === undefined ? `${annotation} ${quoted(text)}` : { explicit, external: {} };
  }
  const endpointsAt = (type: AddressType) => {
    const addresses = addressesOf(node, type).filter((address) => !isPodAddress(node, address));
    const firstOf = (family: Family) => {
      const address = addresses.find((each) => each.family === family);
      return address && socketEndpoint(address, port);
    };
    return addresses.length === 0 ? undefined : { 4: firstOf(4), 6: firstOf(6) };
  };
  const external = endpointsAt("ExternalIP");
  if (external !== undefined) return { external };
  const announced = announcedEndpoint(node);
  return announced
    ? { ...NO_ENDPOINTS, announced }
    : { ...NO_ENDPOINTS, internal: endpointsAt("InternalIP") };
}

/**
 * Picks the endpoint for a target. Without a shared address family, it returns another one anyway.
 * @param families The target's address families, in order of preference.
 */
export function selectEndpoint(
  { explicit, external }: NodeEndpoints,
  families: readonly Family[],
): { readonly endpoint?: Endpoint | undefined; readonly sharesFamily: boolean } {
  if (explicit !== undefined) {
    const sharesFamily = explicit.kind === "name" || families.includes(explicit.address.family);
    return { endpoint: explicit, sharesFamily };
  }
  const preferred = families.map((family) => external[family]).find((endpoint) => endpoint !== undefined);
  const endpoint = preferred ?? external[4] ?? external[6];
  return { endpoint, sharesFamily: endpoint === preferred };
}

export function isRoaming({ explicit, external }: NodeEndpoints): boolean {
  return (explicit ?? external[4] ?? external[6]) === undefined;
}

/** The IP addresses of the explicit and external endpoints. */
export function endpointAddresses({ explicit, external }: NodeEndpoints): Address[] {
  return [explicit, external[4], external[6]].flatMap((endpoint) => {
    return endpoint?.kind === "address" ? [endpoint.address] : [];
  });
}

/** The node's valid, routable addresses of one type. */
export function addressesOf(node: NodeObject, type: AddressType): Address[] {
  const addresses = addressTexts(node, type).flatMap((text) => parseAddress(text) ?? []);
  return addresses.filter((address) => !isLocal(address));
}

/**
 * Parses `host:port`. Like kilo-clustermesh-operator, it accepts DNS names in upper case and in brackets.
 * Names are validated, because one invalid name stops Kilo's agents from applying any configuration.
 */
export function parseEndpointAnnotation(text: string): Endpoint | undefined {
  const colon = text.lastIndexOf(":");
  const port = parsePort(text.slice(colon + 1));
  if (colon <= 0 || port === undefined || text.length > MAX_ENDPOINT_LENGTH) return undefined;
  const rawHost = text.slice(0, colon);
  const isBracketed = rawHost.startsWith("[") && rawHost.endsWith("]");
  const host = isBracketed ? rawHost.slice(1, -1) : rawHost;
  const address = parseAddress(host);
  if (address === undefined) {
    const name = host.toLowerCase();
    return isDnsName(name) ? { kind: "name", name, port } : undefined;
  }
  if (isLocal(address) || (address.family === 6 && !isBracketed)) return undefined;
  return socketEndpoint(address, port);
}

function announcedEndpoint(node: NodeObject): SocketEndpoint | undefined {
  const endpoint = parseEndpoint(annotationsOf(node)[ANNOTATIONS.endpoint] ?? "");
  return endpoint?.kind === "address" && isPublic(endpoint.address) ? endpoint : undefined;
}
