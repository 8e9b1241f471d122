/**
 * Assigns a tunnel address to each segment. A segment's position is the offset of its address in the subnet.
 */
import { type Address, addressAt, lastAddress, type Prefix } from "../../ip/index.ts";
import type { NodeFacts } from "../facts/node.ts";
import type { ReadyNode } from "../facts/readiness.ts";
import { type Mode, rulesFor } from "../kilo-compatibility.ts";
import { compareNames } from "./order.ts";
import { type SegmentRules, segmentName } from "./segments.ts";

interface UnnumberedSegment {
  readonly name: string;
  readonly members: readonly ReadyNode[];
  readonly leader: ReadyNode;
}

export interface NumberingInput extends SegmentRules {
  readonly subnet: Prefix;
  /** Nodes that are not ready. */
  readonly absent?: readonly NodeFacts[] | undefined;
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
 * change of leader or an outage. If two segments announce the same one, the first by name wins. The other
 * segments get the free addresses in order, and addresses announced by absent nodes are reused last. Without
 * announcements the result equals Kilo's numbering.
 */
export function assignTunnelAddresses(
  segments: readonly UnnumberedSegment[],
  input: NumberingInput,
): ReadonlyMap<string, Address> {
  const { keepsTunnelAddresses } = rulesFor(input.mode);
  const kept = keepsTunnelAddresses ? keptPositions(segments, input) : new Map<string, number>();
  const taken = new Set(kept.values());
  const reserved = new Set(keepsTunnelAddresses ? announcedPositions(input.absent ?? [], input) : []);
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
  const keep = (nodesOf: (segment: UnnumberedSegment) => readonly NodeFacts[]): void => {
    for (const segment of segments) {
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

/** The valid positions that the nodes announce. */
function announcedPositions(nodes: readonly NodeFacts[], { subnet, mode }: NumberingInput): number[] {
  return nodes
    .map((node) => (node.tunnelAddress === undefined ? 0 : positionOf(subnet, node.tunnelAddress)))
    .filter((position) => position > 0 && tunnelAddress(subnet, position, mode) !== undefined);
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
