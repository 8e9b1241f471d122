/**
 * Chooses the gateways that relay for pairs without a direct path, and numbers the others.
 *
 * A relay only routes. Each has a block of the subnet, in which every gateway has a relay address. A gateway sends the
 * block through its tunnel to that relay, and uses the other end's relay address as a WireGuard endpoint:
 *
 * ```text
 *   home ═══ tunnel ═══ relay ═══ tunnel ═══ office
 *     └──── their own tunnel, inside those two ───┘
 * ```
 *
 * So the relay sees only ciphertext, and needs no port or process of its own. All agents must compute the same blocks and
 * addresses, which makes this numbering part of the protocol.
 */
import {
  type Address,
  addressAt,
  containsAddress,
  familyBits,
  isPublic,
  makeAddress,
  makePrefix,
  overlaps,
  type Prefix,
} from "../../ip/index.ts";
import { type PublicKey, type SocketEndpoint, socketEndpoint } from "../../wireguard/index.ts";
import type { ReadyNode } from "../facts/readiness.ts";
import { compareAge } from "../facts/seniority.ts";
import { hashText } from "../hash.ts";
import { compareNames } from "./order.ts";
import { neighbourhood, type SegmentRules } from "./segments.ts";

/** The blocks are the four sixteenths of the subnet's second quarter, between tunnel and probe addresses. */
const BLOCK_BITS = 4;
const BLOCK_NUMBERS = [4n, 5n, 6n, 7n];

/** With relays in three locations, any two locations have one in a third. */
const DISTINCT_LOCATIONS = 3;

/** Bounds the arithmetic in an IPv6 subnet. */
const MAX_POSITION_BITS = 24;

/** Bounds the search in a block that is nearly full. */
const MAX_STEPS = 64;

export interface Relay {
  readonly name: string;
  readonly publicKey: PublicKey;
  readonly neighbourhood: string;
  readonly block: Prefix;
}

/** The relays as one gateway sees them. */
export interface Relays {
  /** Best first. Those to which it has a direct tunnel: nesting deeper could make packets loop. */
  readonly usable: readonly Relay[];
  /** Defined if it is a relay itself. */
  readonly ownBlock: Prefix | undefined;
  /** The offset of each gateway's address, which is the same in every block. */
  readonly positions: ReadonlyMap<PublicKey, number>;
  readonly ownPosition: number | undefined;
  /** The listen port of a node that announces no endpoint. */
  readonly defaultPort: number;
}

/** The way to one remote gateway through one relay. */
export interface RelayPath {
  /** The relay's name. */
  readonly via: string;
  readonly endpoint: SocketEndpoint;
}

export interface RelayInput extends SegmentRules {
  readonly hostname: string;
  readonly subnet: Prefix;
  readonly port: number;
  /** The leaders and standbys. */
  readonly gateways: readonly ReadyNode[];
  /** The last leaders of segments without a live node. They keep their part, because only their agents may be gone. */
  readonly stale: readonly ReadyNode[];
  /** Whatever else uses addresses. A block with one of them stays unused. */
  readonly reserved: readonly Prefix[];
  /** What this host reaches outside the mesh. The other hosts do not know it, so it cannot affect the numbering. */
  readonly underlay: readonly Prefix[];
  readonly isRelayed: (publicKey: PublicKey) => boolean;
}

export function relayBlocks({ base, family, length }: Prefix): Prefix[] {
  const bits = BigInt(familyBits(family) - length - BLOCK_BITS);
  if (bits < 2n) return [];
  return BLOCK_NUMBERS.map((number) =>
    makePrefix(makeAddress(family, BigInt(base.value) + (number << bits)), length + BLOCK_BITS),
  );
}

/** Undefined unless this host is a gateway, and the mesh has a third party for some pair. */
export function selectRelays(input: RelayInput): Relays | undefined {
  const { gateways, stale, subnet } = input;
  const own = gateways.find(({ name }) => name === input.hostname);
  if (own === undefined) return undefined;
  const nodes = [...gateways, ...stale].sort((a, b) => compareAge(a, b) || compareNames(a, b));
  if (new Set(nodes.map((node) => neighbourhood(node, input))).size < 3) return undefined;
  const isFreeOf = (prefixes: readonly Prefix[], block: Prefix) =>
    !prefixes.some((prefix) => prefix.length > subnet.length && overlaps(block, prefix));
  const free = relayBlocks(subnet).filter((block) => isFreeOf(input.reserved, block));
  if (free[0] === undefined) return undefined;

  const positions = assignPositions(nodes, free[0]);
  const best = bestRelays(nodes, new Set(stale), free.length);
  // Blocks are taken by age, so that they stay with their relays when the ranking changes.
  const relays = nodes
    .filter((node) => best.includes(node))
    .map((node) => ({ node, block: takeBlock(node, free) }))
    .filter(({ block }) => isFreeOf(input.underlay, block))
    .sort((a, b) => best.indexOf(a.node) - best.indexOf(b.node))
    .map(({ node, block }): Relay => {
      const { name, publicKey } = node;
      return { name, publicKey, neighbourhood: neighbourhood(node, input), block };
    });
  const ownPosition = positions.get(own.publicKey);
  const isUsable = (relay: Relay) =>
    relay.neighbourhood !== neighbourhood(own, input) && !input.isRelayed(relay.publicKey);
  return {
    usable: ownPosition === undefined ? [] : relays.filter(isUsable),
    ownBlock: relays.find(({ name }) => name === own.name)?.block,
    positions,
    ownPosition,
    defaultPort: input.port,
  };
}

/** The ways to a remote gateway, best first. */
export function relayPaths(relays: Relays | undefined, node: ReadyNode, rules: SegmentRules): RelayPath[] {
  if (relays === undefined) return [];
  const port = node.endpoints[0]?.port ?? relays.defaultPort;
  return relays.usable.flatMap((relay) => {
    const address = relayAddress(relay.block, relays.positions.get(node.publicKey));
    const isThirdParty = relay.neighbourhood !== neighbourhood(node, rules);
    return address && isThirdParty ? { via: relay.name, endpoint: socketEndpoint(address, port) } : [];
  });
}

/** What the choice of endpoints needs to know of the relays. */
export function relayLookup(relays: Relays | undefined, rules: SegmentRules) {
  return {
    pathsTo: (node: ReadyNode) => relayPaths(relays, node, rules),
    hasAddress: (address: Address) => isRelayAddress(relays, address),
  };
}

export function relayAddress(block: Prefix, position: number | undefined): Address | undefined {
  return position === undefined ? undefined : addressAt(block, position);
}

/** The blocks that this host routes. */
export function routedBlocks(relays: Relays | undefined): Prefix[] {
  return relays ? [...relays.usable.map(({ block }) => block), relays.ownBlock ?? []].flat() : [];
}

export function isRelayAddress(relays: Relays | undefined, address: Address): boolean {
  return routedBlocks(relays).some((block) => containsAddress(block, address));
}

/** @param nodes oldest first, so that a node that joins displaces no equal one */
function bestRelays(nodes: readonly ReadyNode[], stale: ReadonlySet<ReadyNode>, count: number): ReadyNode[] {
  const ranked = nodes
    .filter(({ relayUse }) => relayUse !== "never")
    .map((node) => ({
      node,
      score: (node.relayUse === "prefer" ? 8 : 0) + 2 * reachOf(node) + (stale.has(node) ? 0 : 1),
    }))
    .sort((a, b) => b.score - a.score);
  const chosen: typeof ranked = [];
  while (chosen.length < count) {
    const best = ranked.find((each) => !chosen.includes(each));
    if (best === undefined) break;
    const elsewhere = ranked.find(({ node }) => chosen.every((each) => each.node.location !== node.location));
    const spreads = chosen.length < DISTINCT_LOCATIONS || elsewhere?.score === best.score;
    chosen.push(spreads && elsewhere ? elsewhere : best);
  }
  return ranked.filter((each) => chosen.includes(each)).map(({ node }) => node);
}

/** How many networks can reach the node: 2 for a public IPv4 address, a DNS name or a forced endpoint, plus 1 for IPv6. */
function reachOf({ endpoints, externalEndpoints, hasForcedEndpoint }: ReadyNode): number {
  const families = [...endpoints, ...externalEndpoints].map((endpoint) => {
    if (endpoint.kind === "name") return 4;
    return hasForcedEndpoint || isPublic(endpoint.address) ? endpoint.address.family : undefined;
  });
  return (families.includes(4) ? 2 : 0) + (families.includes(6) ? 1 : 0);
}

/** Picks a block by a hash of the node's public key, and removes it from `free`. So a relay usually keeps its block when others change. */
function takeBlock({ publicKey }: ReadyNode, free: Prefix[]): Prefix {
  const weight = (block: Prefix) => hashText(`${block.text} ${publicKey}`);
  const block = free.reduce((best, each) => (weight(each) > weight(best) ? each : best));
  free.splice(free.indexOf(block), 1);
  return block;
}

/** Like a probe address, a position follows from the key. Nodes that find none are omitted. */
function assignPositions(nodes: readonly ReadyNode[], { family, length }: Prefix): Map<PublicKey, number> {
  const count = 2 ** Math.min(familyBits(family) - length, MAX_POSITION_BITS);
  const positions = new Map<PublicKey, number>();
  const taken = new Set<number>();
  for (const { publicKey } of nodes) {
    const start = hashText(publicKey);
    for (let step = 0; step < MAX_STEPS && taken.size < count && !positions.has(publicKey); step++) {
      const position = (start + step) % count;
      if (!taken.has(position)) positions.set(publicKey, position);
      taken.add(position);
    }
  }
  return positions;
}
