/** Reduces the planner's input to what affects the plan, so that two inputs can be compared cheaply. */
import { evaluateLiveness, findClockSkew } from "../../health/index.ts";
import { type Address, isLocal } from "../../ip/index.ts";
import { readExpiry } from "../access/list.ts";
import { withoutCheckIn } from "../facts/agent-info.ts";
import { lastSeenOf } from "../facts/annotations.ts";
import { meshMode } from "../facts/mode.ts";
import { checkInTiming } from "../kilo-compatibility.ts";
import type { NodeObject, PeerObject } from "../objects.ts";
import type { PathMtu, PlanInput } from "../options.ts";
import { mapInSteps, type Steps } from "../steps.ts";
import { isSame } from "./same.ts";

export type Digest = (text: string) => string;

export interface Fingerprint {
  readonly host: unknown;
  /** The digest of each object, by name. */
  readonly node: Map<string, string>;
  readonly peer: Map<string, string>;
  readonly digest: Digest;
}

export function* fingerprintOf(input: PlanInput, digest: Digest): Steps<Fingerprint> {
  const host = hostFingerprint(input);
  yield;
  const nodes = yield* mapInSteps(
    input.nodes,
    (node) => [node.metadata.name, digest(nodeText(node))] as const,
  );
  const peers = yield* mapInSteps(
    input.peers,
    (peer) => [peer.metadata.name, digest(peerText(peer))] as const,
  );
  return { host, node: new Map(nodes), peer: new Map(peers), digest };
}

/** The DNS answers and path MTUs that a plan used. It keeps the first answer, so that all steps see the same. */
export class Lookups {
  readonly #names = new Map<string, readonly Address[] | undefined>();
  readonly #paths = new Map<string, readonly [Address, PathMtu | undefined]>();

  recording(input: PlanInput): PlanInput {
    const { resolve, own } = input;
    const pathMtus = own.pathMtus && this.#recordPaths.bind(this, own.pathMtus);
    return { ...input, resolve: this.#recordName.bind(this, resolve), own: { ...own, pathMtus } };
  }

  areUnchanged({ resolve, own: { pathMtus } }: PlanInput): boolean {
    const known = [...this.#paths.values()];
    const paths = pathMtus?.(known.map(([address]) => address));
    return (
      [...this.#names].every(([name, addresses]) => isSame(addresses, resolve(name))) &&
      known.every(([, path], at) => isSame(path, paths?.[at]))
    );
  }

  #recordName(resolve: PlanInput["resolve"], name: string) {
    if (!this.#names.has(name)) this.#names.set(name, resolve(name));
    return this.#names.get(name);
  }

  #recordPaths(lookUp: NonNullable<PlanInput["own"]["pathMtus"]>, addresses: readonly Address[]) {
    const missing = addresses.filter(({ text }) => !this.#paths.has(text));
    const paths = lookUp(missing);
    for (const [at, address] of missing.entries()) this.#paths.set(address.text, [address, paths[at]]);
    return addresses.map(({ text }) => this.#paths.get(text)?.[1]);
  }
}

/** Does not change when the node checks in. */
export function nodeText(node: NodeObject): string {
  return JSON.stringify(withoutCheckIn(node));
}

/** Leaves out what a write to the Peer's status changes. */
export function peerText({ metadata: { creationTimestamp, labels, annotations }, spec }: PeerObject): string {
  return JSON.stringify([creationTimestamp, labels, annotations, spec]);
}

/** Everything but the objects, the observed tunnels and the lookups. A new field of the input is included. */
function hostFingerprint(input: PlanInput): unknown {
  const { nodes, peers, now, liveness, apiServerLastContact, resolve, own, ...rest } = input;
  const { learned, endpointProgress, pathMtus, deviceEndpoints, links, addresses, connected, ...host } = own;
  const checkIns = nodes.map((node) => ({ name: node.metadata.name, lastSeen: lastSeenOf(node) }));
  const live = liveness ?? evaluateLiveness({ now });
  const timing = checkInTiming(meshMode(nodes));
  return {
    ...rest,
    ...host,
    proxiedApiServers: own.apiServerBypassesMesh ? own.proxiedApiServers : undefined,
    stale: checkIns.filter((node) => !live.isAlive(node, timing)),
    expired: peers.flatMap(({ metadata, spec }) => {
      const expiresAt = spec?.access?.expires === undefined ? undefined : readExpiry(spec.access.expires);
      return expiresAt !== undefined && now >= expiresAt ? metadata.name : [];
    }),
    // The problem's message is no more precise than this.
    skews: findClockSkew(checkIns, input.hostname, live).map(({ name, seconds }) => [
      name,
      Math.sign(seconds),
      Math.floor(Math.abs(seconds) / 3_600),
    ]),
    // Every pod adds a link, which has only a link-local address.
    links: links?.filter((link) => !isPodLink(link)),
    addresses: addresses?.filter((address) => !isLocal(address)),
    connected: connected?.filter(({ base }) => !isLocal(base)),
  };
}

function isPodLink({ kind, addresses }: NonNullable<PlanInput["own"]["links"]>[number]): boolean {
  return kind === "veth" && addresses.every(({ address }) => isLocal(address));
}
