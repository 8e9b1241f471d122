/** Adds and removes the nftables rules of faults: a separate table on hosts, and shared chains on routers. */
import { run, type Site } from "../command.ts";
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
 * @param site called again when healing, because the host may have rebooted
 */
export async function addTable(site: () => Site, { family, chains }: TableOptions): Promise<Heal> {
  tables += 1;
  const table = `${family} lab-fault-${tables}`;
  await run(site(), ["nft", "-f", "-"], { input: tableText(table, chains) });
  return healOnce(async () => {
    // Declaring the table first makes the deletion succeed even if it is gone.
    await run(site(), ["nft", "-f", "-"], { input: `table ${table}\ndelete table ${table}\n` });
  });
}

let tables = 0;
