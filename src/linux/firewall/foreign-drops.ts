/** Finds foreign firewalls, such as those of Docker, ufw and firewalld, that drop forwarded packets. */
import { readFile } from "node:fs/promises";
import type { Family } from "../../ip/index.ts";
import { NFT_TABLE } from "../../mesh/index.ts";
import { findTool } from "../tools.ts";
import { FirewallError } from "./errors.ts";
import type { ChainName } from "./events.ts";
import { entriesOfKind, type ListingEntry, parseListing } from "./listing.ts";
import { firstLine, runProgram } from "./nft.ts";
import { TABLE_FAMILY } from "./rules.ts";
import { type SamplePacket, verdictOf } from "./verdict.ts";

/** The families whose forward hook sees mesh traffic. */
const FAMILIES = new Set(["ip", "ip6", "inet"]);

/** Listing a chain costs one process. Typical hosts have two or three chains at the forward hook. */
const MAX_CHAINS = 16;

/** With Docker, ufw or firewalld, a forwarded packet traverses about ten chains. */
const MAX_JUMPS = 32;

export interface ForeignDrops {
  /** Descriptions of the chains that drop one of the packets. */
  readonly drops: readonly string[];
  /** All foreign chains at the forward hook. */
  readonly chains: readonly ChainName[];
}

/**
 * Lists the rules of only those chains that the packets traverse, because a ruleset can have tens of
 * thousands of rules. If `packets` is empty, finds the chains that drop unconditionally.
 */
export async function findForeignDrops(nft: string, packets: readonly SamplePacket[]): Promise<ForeignDrops> {
  const listing = await runProgram(nft, ["-j", "list", "chains"], "");
  if (listing.status !== 0) {
    throw new FirewallError("FIREWALL_REFUSED", `cannot list nftables chains: ${firstLine(listing.stderr)}`);
  }
  const chains = entriesOfKind(parseListing(listing.stdout), "chain").filter(isForeignForward);
  const drops: string[] = [];
  for (const chain of chains.slice(0, MAX_CHAINS)) {
    const reason = await describeDrop(nft, chain, packets.length === 0 ? [{}] : packets);
    if (reason !== undefined) drops.push(`${describe(chain)} (${reason})`);
  }
  return { drops: [...drops, ...(await legacyDrops())], chains: chains.map(nameOf) };
}

function nameOf({ family, table, name }: ListingEntry): ChainName {
  return { family: String(family), table: String(table), chain: String(name) };
}

function isForeignForward(chain: ListingEntry): boolean {
  if (chain.hook !== "forward" || !FAMILIES.has(String(chain.family))) return false;
  return !(chain.family === TABLE_FAMILY && chain.table === NFT_TABLE);
}

function describe(chain: ListingEntry): string {
  return `table ${chain.family} ${chain.table} chain ${chain.name}`;
}

/** Describes how the chain drops the first affected packet. Resolves to undefined if it drops none. */
async function describeDrop(
  nft: string,
  chain: ListingEntry,
  packets: readonly SamplePacket[],
): Promise<string | undefined> {
  const rulesOf = listRules(nft, chain);
  for (const packet of packets) {
    if (!handlesFamily(chain, packet.from?.family)) continue;
    const verdict = await verdictOf(String(chain.name), packet, rulesOf);
    if (verdict === "drop") return "a rule drops or rejects them";
    if (verdict === undefined && chain.policy === "drop") return "policy drop";
  }
  return undefined;
}

function handlesFamily({ family }: ListingEntry, packetFamily: Family | undefined): boolean {
  return family === "inet" || packetFamily === undefined || family === (packetFamily === 4 ? "ip" : "ip6");
}

/** Lists each chain separately and caches it. nft 1.0.6 cannot list several chains by name at once. */
function listRules(nft: string, { family, table }: ListingEntry) {
  const known = new Map<string, readonly ListingEntry[]>();
  return async (chain: string): Promise<readonly ListingEntry[]> => {
    const before = known.get(chain);
    if (before !== undefined || known.size >= MAX_JUMPS) return before ?? [];
    const args = [String(family), String(table), chain];
    const { status, stdout } = await runProgram(nft, ["-j", "list", "chain", ...args], "");
    const rules = status === 0 ? entriesOfKind(parseListing(stdout), "rule") : [];
    known.set(chain, rules);
    return rules;
  };
}

/** Queries iptables-legacy only if its filter table exists, because the query would create it. */
async function legacyDrops(): Promise<string[]> {
  const tables = await readFile("/proc/net/ip_tables_names", "utf8").catch(() => "");
  const program = findTool("iptables-legacy");
  if (!tables.split("\n").includes("filter") || program === undefined) return [];
  const { stdout } = await runProgram(program, ["-w", "5", "-S", "FORWARD"], "");
  return /^-P FORWARD DROP$/m.test(stdout)
    ? ["iptables-legacy table filter chain FORWARD (policy drop)"]
    : [];
}
