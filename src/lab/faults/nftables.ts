/** Adds and removes the nftables rules of faults: a separate table on hosts, and shared chains on routers. */
import { type ExecTarget, run } from "../hosts/command.ts";
import type { Namespace } from "../network/namespace.ts";
import { faultsTable } from "../scenario/blueprint.ts";
import { type Heal, healOnce } from "./fault.ts";

export interface TableOptions {
  readonly family: "ip" | "inet";
  readonly chains: readonly FaultChain[];
}

export interface FaultChain {
  /** E.g. `type filter hook forward priority -300; policy drop;`. */
  readonly hook: string;
  readonly rules: readonly string[];
}

/** Formats a table for `nft -f`. @param table its family and name */
export function tableText(table: string, chains: readonly FaultChain[]): string {
  const texts = chains.flatMap(({ hook, rules }, index) => [`chain fault${index} {`, hook, ...rules, "}"]);
  return [`table ${table} {`, ...texts, "}", ""].join("\n");
}

/**
 * Adds a table. Healing removes it if it still exists.
 * @param target called again when healing, because the host may have rebooted
 */
export async function addTable(target: () => ExecTarget, { family, chains }: TableOptions): Promise<Heal> {
  tables += 1;
  const table = `${family} lab-fault-${tables}`;
  await run(target(), ["nft", "-f", "-"], { input: tableText(table, chains) });
  return healOnce(async () => {
    // Declaring the table first makes the deletion succeed even if it is gone.
    await run(target(), ["nft", "-f", "-"], { input: `table ${table}\ndelete table ${table}\n` });
  });
}

let tables = 0;

export type RouterChain = "ip forward" | "bridge forward" | "ip output";

/**
 * Adds rules to a router atomically. Healing deletes only these rules and leaves the chain, because deleting
 * any chain makes the kernel drop all packets that a delay fault has queued in that namespace.
 */
export async function addRouterRules(
  router: Namespace,
  chain: RouterChain,
  rules: readonly string[],
): Promise<Heal> {
  const [family = "ip", name = "forward"] = chain.split(" ");
  const where = `${family} faults ${name}`;
  const bridge = family === "bridge" ? faultsTable("bridge", ["forward"]) : "";
  const text = [bridge, ...rules.map((rule) => `add rule ${where} ${rule}`), ""].join("\n");
  const added = await run(router, ["nft", "--echo", "--handle", "-f", "-"], { input: text });
  const handles = [...added.matchAll(/^add rule .* # handle (\d+)$/gm)].map((match) => match[1]);
  return healOnce(async () => {
    const lines = handles.map((handle) => `delete rule ${where} handle ${handle}\n`);
    await run(router, ["nft", "-f", "-"], { input: lines.join("") });
  });
}
