/** Finds foreign firewalls, such as those of Docker, ufw and firewalld, that drop forwarded packets. */
import type { Family } from "../../ip/index.ts";
import { NFT_TABLE } from "../../mesh/index.ts";
import { BACKENDS, canReadLegacy } from "../iptables/backend.ts";
import { TABLE_FAMILY } from "./chain.ts";
import { FirewallError } from "./errors.ts";
import type { ChainName } from "./events.ts";
import { entriesOfKind, type ListingEntry, parseListing } from "./listing.ts";
import { firstLine, runProgram } from "./nft.ts";
import {
  type Action,
  type ActionsOf,
  iptablesActions,
  nftActions,
  type SamplePacket,
  verdictOf,
} from "./verdict.ts";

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
  const samples: readonly SamplePacket[] = packets.length === 0 ? [{}] : packets;
  const drops: string[] = [];
  for (const chain of chains.slice(0, MAX_CHAINS)) {
    const handled = samples.filter(({ from }) => handlesFamily(chain, from?.family));
    const actionsOf = evaluator((name) => listRules(nft, chain, name), nftActions);
    const reason = await describeDrop(String(chain.name), chain.policy === "drop", handled, actionsOf);
    if (reason !== undefined) drops.push(`${describe(chain)} (${reason})`);
  }
  return { drops: [...drops, ...(await legacyDrops(samples))], chains: chains.map(nameOf) };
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
  chain: string,
  dropsByPolicy: boolean,
  packets: readonly SamplePacket[],
  actionsOf: ActionsOf,
): Promise<string | undefined> {
  for (const packet of packets) {
    const verdict = await verdictOf(chain, packet, actionsOf);
    if (verdict === "drop") return "a rule drops or rejects them";
    if (verdict === undefined && dropsByPolicy) return "policy drop";
  }
  return undefined;
}

function handlesFamily({ family }: ListingEntry, packetFamily: Family | undefined): boolean {
  return family === "inet" || packetFamily === undefined || family === (packetFamily === 4 ? "ip" : "ip6");
}

/** Lists each chain once, and at most `MAX_JUMPS` chains. */
function evaluator<Rule>(
  list: (chain: string) => Promise<readonly Rule[]>,
  evaluate: (rule: Rule, packet: SamplePacket) => Action[],
): ActionsOf {
  const known = new Map<string, readonly Rule[]>();
  return async (chain, packet) => {
    if (!known.has(chain) && known.size < MAX_JUMPS) known.set(chain, await list(chain));
    return (known.get(chain) ?? []).flatMap((rule) => evaluate(rule, packet));
  };
}

/** nft 1.0.6 cannot list several chains by name at once. */
async function listRules(nft: string, { family, table }: ListingEntry, chain: string) {
  const args = ["-j", "list", "chain", String(family), String(table), chain];
  const { status, stdout } = await runProgram(nft, args, "");
  return status === 0 ? entriesOfKind(parseListing(stdout), "rule") : [];
}

/** Finds nothing without the program or the NET_RAW capability. */
async function legacyDrops(samples: readonly SamplePacket[]): Promise<string[]> {
  const drops: string[] = [];
  for (const backend of BACKENDS.filter(({ kind }) => kind === "legacy")) {
    const packets = samples.filter(({ from }) => (from?.family ?? 4) === backend.family);
    if (packets.length === 0 || !backend.isInstalled || !canReadLegacy()) continue;
    const forward = await backend.list("filter", "FORWARD");
    if (forward === undefined) continue;
    const list = async (chain: string) =>
      (chain === "FORWARD" ? forward : await backend.list("filter", chain))?.rules ?? [];
    const reason = await describeDrop(
      "FORWARD",
      forward.policy === "DROP",
      packets,
      evaluator(list, iptablesActions),
    );
    if (reason !== undefined) drops.push(`${backend.name} table filter chain FORWARD (${reason})`);
  }
  return drops;
}
