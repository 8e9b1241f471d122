/**
 * Assigns a tunnel address to each segment. A segment's position is the offset of its address in the subnet.
 */
import { PAUSED } from "../../health/index.ts";
import {
  type Address,
  addressAt,
  containsAddress,
  isHostPrefix,
  lastAddress,
  overlaps,
  type Prefix,
} from "../../ip/index.ts";
import type { NodeFacts } from "../facts/node.ts";
import type { ReadyNode, ReadyPeer } from "../facts/readiness.ts";
import { type Claimant, compareAge, compareTenure, isOlder } from "../facts/seniority.ts";
import { type Mode, rulesFor } from "../kilo-compatibility.ts";
import { nodeProblem, type Problem } from "../problems.ts";
import { compareNames } from "./order.ts";
import { type SegmentRules, segmentName } from "./segments.ts";

interface UnnumberedSegment {
  readonly name: string;
  readonly members: readonly ReadyNode[];
  readonly leader: ReadyNode;
}

interface NumberedSegment {
  readonly members: readonly ReadyNode[];
  readonly elected: ReadyNode;
  readonly tunnelAddress: Address;
}

export interface NumberingInput extends SegmentRules {
  readonly subnet: Prefix;
  /** Nodes that are not ready. */
  readonly absent?: readonly NodeFacts[] | undefined;
  readonly peers?: readonly ReadyPeer[] | undefined;
}

/** Longer IPv4 prefixes have no broadcast address (RFC 3021). */
const MAX_LENGTH_WITH_BROADCAST = 30;

/** Returns the address at a position, counted from 1, or undefined if the subnet is exhausted. */
export function tunnelAddress(subnet: Prefix, position: number, mode: Mode): Address | undefined {
  const address = addressAt(subnet, position);
  if (address === undefined || !rulesFor(mode).skipsBroadcastAddress) return address;
  const hasBroadcast = subnet.family === 4 && subnet.length <= MAX_LENGTH_WITH_BROADCAST;
  return hasBroadcast && address.text === lastAddress(subnet).text ? undefined : address;
}

/** The inverse of `tunnelAddress`. For an address outside the subnet, the result is out of range. */
function positionOf(subnet: Prefix, address: Address): number {
  return address.family === subnet.family ? Number(BigInt(address.value) - BigInt(subnet.base.value)) : 0;
}

/**
 * Maps segment names to addresses, omitting segments for which the subnet has none left.
 *
 * With `keepsTunnelAddresses`, a segment keeps the address that its nodes announce, so the address survives a
 * change of leader or an outage. If two segments announce the same one, the incumbent wins. The other
 * segments get the free addresses in order. Those that absent nodes announce, or that older objects use for
 * something else, come last. Without announcements the result equals Kilo's numbering.
 */
export function assignTunnelAddresses(
  segments: readonly UnnumberedSegment[],
  input: NumberingInput,
): ReadonlyMap<string, Address> {
  const { keepsTunnelAddresses } = rulesFor(input.mode);
  const kept = keepsTunnelAddresses ? keptPositions(segments, input) : new Map<string, number>();
  const taken = new Set(kept.values());
  const reserved = new Set(keepsTunnelAddresses ? reservedPositions(segments, kept, input) : []);
  const free = freePositions(input, taken, reserved);
  const numbered = new Map<string, Address>();
  for (const { name } of segments) {
    const position = kept.get(name) ?? free.next().value;
    if (position === undefined) continue;
    const address = tunnelAddress(input.subnet, position, input.mode);
    if (address !== undefined) numbered.set(name, address);
  }
  return numbered;
}

/** Announcements by leaders take precedence, then those by other members, then those by absent nodes. */
function keptPositions(segments: readonly UnnumberedSegment[], input: NumberingInput): Map<string, number> {
  const { absent = [], granularity } = input;
  const kept = new Map<string, number>();
  const taken = new Set<number>();
  const absentBySegment = new Map<string, NodeFacts[]>();
  for (const node of absent) {
    const name = segmentName(node, granularity);
    absentBySegment.set(name, [...(absentBySegment.get(name) ?? []), node]);
  }
  const bySeniority = segments.toSorted((a, b) => compareTenure(a.leader, b.leader));
  const keep = (nodesOf: (segment: UnnumberedSegment) => readonly NodeFacts[]): void => {
    for (const segment of bySeniority) {
      const position = kept.has(segment.name)
        ? undefined
        : announcedPositions(nodesOf(segment), input).find((candidate) => !taken.has(candidate));
      if (position === undefined) continue;
      kept.set(segment.name, position);
      taken.add(position);
    }
  };
  keep(({ leader }) => [leader]);
  keep(({ members }) => members);
  keep(({ name }) => (absentBySegment.get(name) ?? []).toSorted(compareNames));
  return kept;
}

/** Only a segment that has no address yet avoids these, and its leader's choice then binds all agents. */
function reservedPositions(
  segments: readonly UnnumberedSegment[],
  kept: ReadonlyMap<string, number>,
  input: NumberingInput,
): number[] {
  const { subnet, absent = [], peers = [] } = input;
  const newcomers = segments.filter(({ name }) => !kept.has(name)).map(({ leader }) => leader);
  const newest = newcomers.sort(compareTenure).at(-1);
  if (newest === undefined) return [];
  const usedBy = (owner: Claimant, prefixes: readonly Prefix[]) =>
    isOlder(owner, newest) ? prefixes.filter(isHostPrefix) : [];
  const used = [
    ...segments.flatMap(({ members }) => members.flatMap((node) => usedBy(node, node.hosts))),
    ...peers.flatMap((peer) => usedBy(peer, peer.allowedIPs)),
  ];
  const inSubnet = used.filter(({ base }) => containsAddress(subnet, base));
  const positions = inSubnet.map(({ base }) => positionOf(subnet, base));
  return [...announcedPositions(absent, input), ...positions.filter((position) => isValid(position, input))];
}

function isValid(position: number, { subnet, mode }: NumberingInput): boolean {
  return position > 0 && tunnelAddress(subnet, position, mode) !== undefined;
}

/** The valid positions that the nodes announce. */
function announcedPositions(nodes: readonly NodeFacts[], input: NumberingInput): number[] {
  const { subnet } = input;
  return nodes
    .map((node) => (node.tunnelAddress === undefined ? 0 : positionOf(subnet, node.tunnelAddress)))
    .filter((position) => isValid(position, input));
}

/** Yields positions in ascending order, with the reserved ones last. */
function* freePositions(
  { subnet, mode }: NumberingInput,
  taken: ReadonlySet<number>,
  reserved: ReadonlySet<number>,
): Generator<number, undefined> {
  for (let position = 1; addressAt(subnet, position) !== undefined; position += 1) {
    const isUsable = tunnelAddress(subnet, position, mode) !== undefined;
    if (isUsable && !taken.has(position) && !reserved.has(position)) yield position;
  }
  for (const position of [...reserved].sort((a, b) => a - b)) {
    if (!taken.has(position)) yield position;
  }
  return undefined;
}

/**
 * Agents that start together pick the same free address, and the loser corrects its annotation at once. If it
 * does not, the next check-in of the winner ends this exemption.
 */
function isStartupRace(loser: NodeFacts, winner: NodeFacts): boolean {
  if (loser.level < 2 || loser.lastSeen === PAUSED) return false;
  return Math.abs(loser.lastSeen - winner.lastSeen) <= STARTUP_RACE_SECONDS;
}

const STARTUP_RACE_SECONDS = 10;

/** A wrong `--subnet` can overlap the addresses of every node. */
const MAX_NODES_REPORTED = 10;

/**
 * Reports elected nodes that announce the tunnel address of another segment, and the newest nodes with addresses in
 * the subnet. The second is also reported for `--subnet`, but an option cannot have an Event.
 */
export function tunnelAddressProblems(topology: {
  readonly subnet: Prefix;
  readonly segments: readonly NumberedSegment[];
}): Problem[] {
  const { subnet, segments } = topology;
  const owners = new Map(segments.map(({ tunnelAddress, elected }) => [tunnelAddress.text, elected]));
  const problems: Problem[] = [];
  for (const { elected, tunnelAddress } of segments) {
    const announced = elected.tunnelAddress?.text ?? "";
    const owner = owners.get(announced) ?? elected;
    if (owner !== elected && !isStartupRace(elected, owner)) {
      const message = `announces tunnel address ${announced} of Node ${owner.name}, and gets ${tunnelAddress.text} instead`;
      problems.push(nodeProblem(elected.name, "duplicate-tunnel-address", message));
    }
  }
  const isInSubnet = (prefix: Prefix) => overlaps(subnet, prefix);
  const inSubnet = segments
    .flatMap(({ members }) => members)
    .filter(({ hosts, podCIDRs }) => hosts.some(isInSubnet) || podCIDRs.some(isInSubnet));
  for (const { name, hosts, podCIDRs } of inSubnet.sort(compareAge).slice(-MAX_NODES_REPORTED)) {
    const message = `${[...hosts, ...podCIDRs].find(isInSubnet)?.text} overlaps the subnet of tunnel addresses, ${subnet.text}`;
    problems.push(nodeProblem(name, "address-in-subnet", message));
  }
  return problems;
}
