/**
 * Manages kg's nftables table. It runs `nft` to write, and caches the table until another program changes it.
 */
import {
  applyToFirewall,
  type Firewall,
  type FirewallChange,
  type ForwardedPacket,
  type LinkRole,
  NFT_TABLE,
  type SetChange,
} from "../../mesh/index.ts";
import { errorMessage, Semaphore } from "../../runtime/index.ts";
import type { FirewallDriver, LinkNames } from "../drivers.ts";
import type { NetlinkAddon } from "../netlink/index.ts";
import { requireTools } from "../tools.ts";
import { rejectsTime } from "./access.ts";
import { rejectsLinkKinds } from "./barrier.ts";
import { TABLE, TABLE_FAMILY, type TableLinks } from "./chain.ts";
import { deleteUnmasqueradedFlows } from "./conntrack.ts";
import { FirewallError } from "./errors.ts";
import { DriftWatcher, ForeignChainWatcher } from "./events.ts";
import { findForeignDrops } from "./foreign-drops.ts";
import { type ListedTable, parseListing, readFirewall } from "./listing.ts";
import { rejectsMssClamp } from "./mss-clamp.ts";
import { firstLine, loadRules, runProgram } from "./nft.ts";
import { renderElements, renderRemoval, renderTable } from "./render.ts";
import { hasIPv6, VXLAN_LOCK_TABLE } from "./rules.ts";

export interface FirewallOptions {
  readonly links: LinkNames;
  /** Search path for nft. @default $PATH */
  readonly path?: string | undefined;
  /** @default the native addon */
  readonly addon?: NetlinkAddon | undefined;
  readonly onWarning?: ((message: string) => void) | undefined;
}

/** Creates the driver and subscribes to nftables events. Throws MissingToolError or AddonError. */
export function createFirewallDriver(options: FirewallOptions): FirewallDriver {
  return new NftablesDriver(options);
}

/**
 * nft scans the whole set for each interval that it deletes. With 10,000 elements, nft 1.0.6 takes 7 ms for
 * each, and 130 ms to replace the table.
 */
const MAX_ELEMENT_REMOVALS = 20;

/**
 * Because kg subscribes to nftables events, the kernel builds a message for each element while it commits. For
 * 20,000 elements, a kernel without preemption runs nothing else on that CPU for 0.3 s.
 */
const MAX_ELEMENT_ADDITIONS = 2_000;

const LIST_TABLE = ["-j", "list", "table", TABLE_FAMILY, NFT_TABLE];

class NftablesDriver implements FirewallDriver {
  readonly #options: FirewallOptions;
  readonly #nft: string;
  readonly #links: LinkNames;
  readonly #drift: DriftWatcher;
  readonly #foreign = new ForeignChainWatcher();
  readonly #listeners = new Set<() => void>();
  /** Valid until another program writes to the table. Undefined if the table must be listed again. */
  #cache: { readonly table: ListedTable | undefined } | undefined;
  /** Incremented on each change by another program. */
  #epoch = 0;
  /** Serializes operations, so that the cache does not change during one. */
  readonly #lock = new Semaphore(1);

  constructor(options: FirewallOptions) {
    this.#options = options;
    this.#nft = requireTools(["nft"], options.path).nft;
    this.#links = options.links;
    this.#drift = new DriftWatcher({
      onDrift: () => this.#handleDrift(),
      onOtherTable: (message) => this.#foreign.handle(message),
      onOverrun: () => this.#foreign.scheduleNotification(),
      addon: options.addon,
    });
  }

  read(): Promise<Firewall | undefined> {
    return this.#lock.run(() => this.#read());
  }

  apply(change: FirewallChange, signal: AbortSignal): Promise<void> {
    return this.#lock.run(async () => {
      if (change.kind === "elements") return this.#changeElements(change.sets, signal);
      const hasMasqueraded = Boolean(this.#cache?.table?.firewall.sets.masquerade_from.length);
      await this.#replace(change.firewall, signal);
      if (!hasMasqueraded) this.#repairFlows(change.firewall);
    });
  }

  remove(): Promise<readonly string[]> {
    return this.#lock.run(async () => {
      const removed: string[] = [];
      for (const table of [TABLE, VXLAN_LOCK_TABLE]) {
        const { status } = await runProgram(this.#nft, ["-j", "list", "table", ...table.split(" ")], "");
        if (status === 0) removed.push(`nftables table ${table}`);
      }
      if (removed.length > 0) await this.#write([renderRemoval()], undefined);
      return removed;
    });
  }

  async foreignForwardDrops(packets: readonly ForwardedPacket[] = []): Promise<readonly string[]> {
    const nameOf = (role: LinkRole | undefined) => role && this.#links.nameOf(role);
    const samples = packets.map(({ from, to, input, output }) => {
      return { from, to, input: nameOf(input), output: nameOf(output) };
    });
    const { drops, chains } = await findForeignDrops(this.#nft, samples);
    this.#foreign.setForwardChains(chains);
    return drops;
  }

  watchForeign(listener: () => void): () => void {
    return this.#foreign.watch(listener);
  }

  watch(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  close(): void {
    this.#drift.close();
    this.#foreign.close();
  }

  async #read(): Promise<Firewall | undefined> {
    const table = this.#cache ? this.#cache.table : await this.#list();
    // Links can be renamed without any write to the table, and a starting agent discovers its private link late.
    const isCurrent = JSON.stringify(table?.links) === JSON.stringify(this.#tableLinks());
    return isCurrent ? table?.firewall : table && { ...table.firewall, outdated: true };
  }

  async #list(): Promise<ListedTable | undefined> {
    const epoch = this.#epoch;
    const { status, stdout, stderr } = await runProgram(this.#nft, LIST_TABLE, "");
    if (status !== 0 && !stderr.includes("No such file or directory")) {
      throw new FirewallError(
        "FIREWALL_REFUSED",
        `cannot list nftables table ${TABLE}: ${firstLine(stderr)}`,
      );
    }
    const table = status === 0 ? readFirewall(parseListing(stdout)) : undefined;
    this.#updateCache(table, epoch);
    return table;
  }

  async #replace({ outdated: _, ...firewall }: Firewall, signal: AbortSignal): Promise<void> {
    const links = this.#tableLinks();
    try {
      await this.#write([renderTable(firewall, links)], { firewall, links }, signal);
    } catch (error) {
      // The other rules keep traffic encrypted, so they must not depend on what an old kernel lacks.
      const stderr = error instanceof FirewallError ? String(error.cause) : "";
      if (!firewall.lacksMssClamp && rejectsMssClamp(stderr))
        return this.#replace({ ...firewall, lacksMssClamp: true }, signal);
      if (!firewall.lacksLinkKinds && rejectsLinkKinds(stderr))
        return this.#replace({ ...firewall, lacksLinkKinds: true }, signal);
      if (!firewall.lacksTime && rejectsTime(stderr))
        return this.#replace({ ...firewall, lacksTime: true }, signal);
      throw error;
    }
  }

  /** The table works without this, so a kernel that lacks nf_conntrack_netlink does not fail the change. */
  #repairFlows(firewall: Firewall): void {
    try {
      deleteUnmasqueradedFlows(firewall, this.#options.addon);
    } catch (error) {
      this.#options.onWarning?.(`flows that began before the agent may get no reply: ${errorMessage(error)}`);
    }
  }

  async #changeElements(changes: readonly SetChange[], signal: AbortSignal): Promise<void> {
    if (changes.every((change) => change.add.length === 0 && change.remove.length === 0)) return;
    const before = await this.#read();
    if (before === undefined) {
      throw new FirewallError(
        "FIREWALL_CHANGED",
        `cannot change sets of nftables table ${TABLE}: it is missing or was modified by another program`,
      );
    }
    const { outdated: _, ...after } = applyToFirewall(before, changes);
    // Adding the first IPv6 prefix or removing the last one also changes the rules.
    if (hasIPv6(before) !== hasIPv6(after)) return this.#replace(after, signal);
    const removals = changes.reduce((sum, change) => sum + change.remove.length, 0);
    if (removals > MAX_ELEMENT_REMOVALS) return this.#replace(after, signal);
    try {
      const result = { firewall: after, links: this.#cache?.table?.links };
      await this.#write(splitAdditions(changes).map(renderElements), result, signal);
    } catch (error) {
      // Older kernels reject some sequences of overlapping intervals. Replacing the table has the same
      // result.
      if (!(error instanceof FirewallError) || error.code !== "FIREWALL_REFUSED") throw error;
      await this.#replace(after, signal);
    }
  }

  /** Runs each text as one transaction. `result` is the state of the table afterwards. */
  async #write(
    texts: readonly string[],
    result: ListedTable | undefined,
    signal?: AbortSignal,
  ): Promise<void> {
    const epoch = this.#epoch;
    // An aborted transaction may or may not have been committed.
    this.#cache = undefined;
    for (const text of texts) await this.#runTransaction(text, signal);
    this.#updateCache(result, epoch);
  }

  #runTransaction(text: string, signal: AbortSignal | undefined): Promise<void> {
    return this.#drift.runOwnTransaction(async () => {
      const { status, stderr } = await loadRules(this.#nft, text, signal);
      if (status === 0) return;
      throw new FirewallError(
        "FIREWALL_REFUSED",
        `cannot write nftables table ${TABLE}: ${firstLine(stderr)}`,
        stderr,
      );
    });
  }

  /** Caches the table, unless another program has written to it since `epoch`. */
  #updateCache(table: ListedTable | undefined, epoch: number): void {
    if (this.#epoch === epoch) this.#cache = { table };
  }

  #tableLinks(): TableLinks {
    const nameOf = (role: LinkRole) => this.#links.nameOf(role);
    return { mesh: nameOf("mesh") ?? "", private: nameOf("private"), tunnel: nameOf("tunnel") };
  }

  #handleDrift(): void {
    this.#epoch++;
    this.#cache = undefined;
    for (const listener of this.#listeners) listener();
  }
}

/** Splits many additions into several transactions. Elements that replace others must be added atomically. */
function splitAdditions(changes: readonly SetChange[]): (readonly SetChange[])[] {
  const additions = changes.reduce((sum, { add }) => sum + add.length, 0);
  if (additions <= MAX_ELEMENT_ADDITIONS || changes.some(({ remove }) => remove.length > 0)) return [changes];
  return changes.flatMap((change) =>
    Array.from({ length: Math.ceil(change.add.length / MAX_ELEMENT_ADDITIONS) }, (_, index) => {
      const start = index * MAX_ELEMENT_ADDITIONS;
      return [{ ...change, add: change.add.slice(start, start + MAX_ELEMENT_ADDITIONS) }];
    }),
  );
}
