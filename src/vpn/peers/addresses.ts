/** Chooses the pools of a new Peer, and finds their free addresses. No I/O. */
import { projectPeer } from "../../api/index.ts";
import { type UsedNetwork, usedAs } from "../../inspection/index.ts";
import {
  type Address,
  addressAt,
  familyBits,
  hostPrefix,
  lastAddress,
  overlaps,
  type Prefix,
  parsePrefix,
  subtractPrefixes,
} from "../../ip/index.ts";
import type { RawObject } from "../../kube/index.ts";
import { meshMode, nodeFacts, type PlanInput, peerFacts } from "../../mesh/index.ts";

/** The range that Kilo's documentation uses for VPN peers. */
export const DEFAULT_POOL = "10.5.0.0/16";

/** Unique local addresses (RFC 4193) whose global ID spells "kilo", apart from the ranges of installers. */
export const DEFAULT_POOL6 = "fd6b:696c:6f00:5::/64";

/** What the user chose. Each list has at most one entry for each family. */
export interface AddressChoice {
  readonly addresses: readonly Address[];
  readonly pools: readonly Prefix[];
  /** False if the client must not get an IPv6 address by default. */
  readonly ipv6: boolean;
}

/** Each pool supplies one address to a new Peer. */
export interface Pools {
  readonly pools: readonly Prefix[];
  /** For a family that the user did not ask for. A full one is skipped, because the other family still works. */
  readonly optionalPools?: readonly Prefix[] | undefined;
}

/**
 * Where pods have IPv6, a Peer needs both families: even without IPv4 pods, the tunnel addresses and often the
 * nodes have IPv4.
 */
export function poolsFor(
  choice: AddressChoice,
  { nodes, options }: Pick<PlanInput, "nodes" | "options">,
): Pools {
  const context = { mode: meshMode(nodes), topologyLabel: options.topologyLabel };
  const isDualStack =
    choice.ipv6 &&
    nodes.some((node) => nodeFacts(node, context).facts.podCIDRs.some(({ family }) => family === 6));
  const isChosen = choice.addresses.length + choice.pools.length > 0;
  const pools = isChosen ? choice.pools : parsePrefixes([DEFAULT_POOL]);
  const families = [...choice.addresses, ...pools].map(({ family }) => family);
  const defaults = parsePrefixes(isDualStack ? [DEFAULT_POOL, DEFAULT_POOL6] : []);
  return { pools, optionalPools: defaults.filter(({ family }) => !families.includes(family)) };
}

/** Holds a Peer's future allowed IPs, separated by commas, while `registerPeer` checks that they are free. */
export const RESERVATION_ANNOTATION = "kilomesh.io/reserved-ips";

/** The allowed IPs of a Peer, and those that it has reserved. */
export function peerNetworks(peer: RawObject): UsedNetwork[] {
  const { name } = peer.metadata;
  return [
    ...usedAs(`an allowed IP of Peer ${name}`, peerFacts(projectPeer(peer)).facts.allowedIPs),
    ...usedAs(`reserved by the unfinished Peer ${name}`, reservationOf(peer)),
  ];
}

export function reservationOf({ metadata }: RawObject): Prefix[] {
  return parsePrefixes(metadata.annotations?.[RESERVATION_ANNOTATION]?.split(",") ?? []);
}

export function findOverlap(
  prefixes: readonly Prefix[],
  used: readonly UsedNetwork[],
): UsedNetwork | undefined {
  return used.find((network) => prefixes.some((prefix) => overlaps(prefix, network.prefix)));
}

/** Returns the lowest free addresses of the pool, at most `limit`. */
export function freeAddresses(pool: Prefix, used: readonly UsedNetwork[], limit: number): Address[] {
  // Some systems refuse a network's first and last address. RFC 3021 makes an exception for a /31.
  const edges = pool.length < familyBits(pool.family) - 1 ? [pool.base, lastAddress(pool)] : [];
  const free: Address[] = [];
  for (const block of subtractPrefixes(pool, [
    ...edges.map(hostPrefix),
    ...used.map(({ prefix }) => prefix),
  ])) {
    for (let offset = 0; free.length < limit; offset += 1) {
      const address = addressAt(block, offset);
      if (address === undefined) break;
      free.push(address);
    }
  }
  return free;
}

function parsePrefixes(texts: readonly string[]): Prefix[] {
  return texts.flatMap((text) => parsePrefix(text) ?? []);
}
