/**
 * Evaluates a foreign chain for a sample packet. Only matches on links, addresses and connection state are
 * evaluated. Rules with other conditions are skipped, because the sample represents many different packets.
 */
import { type Address, containsAddress } from "../../ip/index.ts";
import { field, type ListingEntry, readElement } from "./listing.ts";

/** The first packet of a forwarded connection. Undefined fields are unknown. */
export interface SamplePacket {
  readonly from?: Address | undefined;
  readonly to?: Address | undefined;
  /** The names of the input and output links. */
  readonly input?: string | undefined;
  readonly output?: string | undefined;
}

type Verdict = "accept" | "drop";

/** Resolves to undefined if the chain ends without a verdict. `rulesOf` lists a chain in the same table. */
export async function verdictOf(
  chain: string,
  packet: SamplePacket,
  rulesOf: (chain: string) => Promise<readonly ListingEntry[]>,
): Promise<Verdict | undefined> {
  for (const { expr } of await rulesOf(chain)) {
    const statements = Array.isArray(expr) ? expr.flatMap((one) => Object.entries(one ?? {})) : [];
    if (!statements.every(([kind, value]) => satisfies(kind, value, packet))) continue;
    for (const [kind, value] of statements) {
      if (kind === "accept") return "accept";
      if (kind === "drop" || kind === "reject" || isRejectTarget(kind, value)) return "drop";
      if (kind === "return") return undefined;
      if (kind !== "jump" && kind !== "goto") continue;
      const verdict = await verdictOf(String(field(value, "target")), packet, rulesOf);
      if (verdict !== undefined || kind === "goto") return verdict;
    }
  }
  return undefined;
}

/** Statements that are not conditions. */
const UNCONDITIONAL = new Set(["accept", "drop", "reject", "return", "jump", "goto", "counter", "log"]);

/** Whether the packet is certain to satisfy this part of a rule. */
function satisfies(kind: string, value: unknown, packet: SamplePacket): boolean {
  if (kind === "match") return matches(value, packet);
  // nft lists iptables extensions by name only.
  if (kind === "xt") return field(value, "type") === "target" || field(value, "name") === "comment";
  return UNCONDITIONAL.has(kind);
}

function isRejectTarget(kind: string, value: unknown): boolean {
  return kind === "xt" && field(value, "type") === "target" && field(value, "name") === "REJECT";
}

function matches(match: unknown, packet: SamplePacket): boolean {
  const actual = packetField(field(match, "left"), packet);
  if (actual === undefined) return false;
  const right = field(match, "right");
  const expected = field(right, "set") ?? right;
  const found = (Array.isArray(expected) ? expected : [expected]).map((one) => matchesValue(actual, one));
  if (field(match, "op") === "!=") return found.every((is) => is === false);
  return found.includes(true);
}

function packetField(left: unknown, packet: SamplePacket): string | Address | undefined {
  const key = field(field(left, "meta"), "key");
  if (key === "iifname" || key === "iif") return packet.input;
  if (key === "oifname" || key === "oif") return packet.output;
  if (field(field(left, "ct"), "key") === "state") return "new";
  const address = field(left, "payload");
  if (field(address, "protocol") !== "ip" && field(address, "protocol") !== "ip6") return undefined;
  if (field(address, "field") === "saddr") return packet.from;
  return field(address, "field") === "daddr" ? packet.to : undefined;
}

/** Returns undefined if the result is unknown, as for a named set. */
function matchesValue(actual: string | Address, expected: unknown): boolean | undefined {
  if (typeof actual !== "string")
    return readElement(expected, actual.family)?.some((prefix) => containsAddress(prefix, actual));
  if (typeof expected !== "string" || expected.startsWith("@")) return undefined;
  return expected.endsWith("*") ? actual.startsWith(expected.slice(0, -1)) : actual === expected;
}
