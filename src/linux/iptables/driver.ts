/**
 * The iptables driver: kg's accept rules, and the removal of Kilo's rules. It covers iptables-nft and
 * iptables-legacy in both families, and writes each table in one transaction.
 *
 * Looking for a chain in iptables-nft starts no process. In iptables-legacy it does, so the search for
 * Kilo's rules skips that backend unless the host's lock file is present or the search is thorough.
 */
import { uniquePrefixes } from "../../ip/index.ts";
import type { AcceptRule } from "../../mesh/index.ts";
import type { ApplyFailure, Removal } from "../drivers.ts";
import { failureOf } from "../failures.ts";
import { BACKENDS, type Backend, canReadLegacy, hasXtablesLock } from "./backend.ts";
import { type KiloKeep, type KiloRules, type KiloState, readKiloState } from "./kilo.ts";
import { ownCommands } from "./own.ts";

export interface KiloSearch {
  /**
   * Set it if the host has other traces of Kilo. The search then starts processes, also finds rules whose
   * chains are gone, and fails if it cannot read iptables-legacy.
   */
  readonly thorough?: boolean | undefined;
}

export interface Iptables {
  /** Resolves to undefined if Kilo left nothing. Throws if a chain cannot be read. */
  readKiloRules(search?: KiloSearch): Promise<KiloRules | undefined>;
  /** Removes Kilo's chains and rules, apart from those in `keep`. */
  removeKiloRules(options?: KiloSearch & { readonly keep?: KiloKeep | undefined }): Promise<Removal>;
  /** Writes the rules to each backend that filters packets, unless it has them already. */
  setForwardRules(
    rules: readonly AcceptRule[],
  ): Promise<{ changed: boolean; failures: readonly ApplyFailure[] }>;
  removeOwnRules(): Promise<Removal>;
}

/** Holds no resources, and needs no program until it finds a chain. */
export function createIptables(): Iptables {
  return { readKiloRules, removeKiloRules, setForwardRules, removeOwnRules };
}

async function readKiloRules({ thorough = false }: KiloSearch = {}): Promise<KiloRules | undefined> {
  const found: KiloState[] = [];
  for (const backend of kiloBackends(thorough)) {
    const state = await readKiloState(backend, thorough && backend.isInstalled);
    if (state && Object.values(state.removal({})).flat().length > 0) found.push(state);
  }
  if (found.length === 0) return undefined;
  return {
    destinations: uniquePrefixes(found.flatMap(({ destinations }) => destinations)),
    guardsIpip: found.some(({ guardsIpip }) => guardsIpip),
    opens: { forward: found.some(({ opens }) => opens.forward), ipip: found.some(({ opens }) => opens.ipip) },
  };
}

const removeKiloRules: Iptables["removeKiloRules"] = async ({ thorough = false, keep = {} } = {}) => {
  const removed: string[] = [];
  const failures = await forEach(kiloBackends(thorough), async (backend) => {
    const removal = (await readKiloState(backend, thorough && backend.isInstalled))?.removal(keep);
    // KILO-NAT goes last, so that a later search still finds this backend if the filter table fails.
    for (const table of ["filter", "nat"] as const) {
      if (removal === undefined || removal[table].length === 0) continue;
      await backend.commit(table, removal[table]);
      removed.push(`Kilo's rules in ${backend.name} table ${table}`);
    }
  });
  return { removed, failures };
};

async function setForwardRules(rules: readonly AcceptRule[]) {
  const needed = BACKENDS.filter((backend) => rules.some(({ family }) => family === backend.family));
  const { written, failures } = await writeOwnRules([...new Set([...needed, ...readableBackends()])], rules);
  return { changed: written.length > 0, failures };
}

async function removeOwnRules(): Promise<Removal> {
  const { written, failures } = await writeOwnRules(readableBackends(), []);
  return { removed: written.map(({ name }) => `kg's chains in ${name} table filter`), failures };
}

async function writeOwnRules(backends: readonly Backend[], rules: readonly AcceptRule[]) {
  const written: Backend[] = [];
  const failures = await forEach(backends, async (backend) => {
    const commands = await ownCommands(backend, rules);
    if (commands.length === 0) return;
    await backend.commit("filter", commands);
    written.push(backend);
    // The jump is inserted by position, which is wrong if another program changed the chain since the listing.
    if (!commands.some((command) => command.startsWith("-I "))) return;
    const correction = await ownCommands(backend, rules);
    if (correction.length > 0) await backend.commit("filter", correction);
  });
  return { written, failures };
}

function readableBackends(): Backend[] {
  return BACKENDS.filter((backend) => backend.kind === "nft" || (backend.isInstalled && canReadLegacy()));
}

function kiloBackends(thorough: boolean): readonly Backend[] {
  return thorough ? BACKENDS : readableBackends().filter(({ kind }) => kind === "nft" || hasXtablesLock());
}

/** A failure in one backend does not stop the others. */
async function forEach(
  backends: readonly Backend[],
  action: (backend: Backend) => Promise<void>,
): Promise<ApplyFailure[]> {
  const failures: ApplyFailure[] = [];
  for (const backend of backends)
    await action(backend).catch((error) => failures.push(failureOf("firewall", backend.name, error)));
  return failures;
}
