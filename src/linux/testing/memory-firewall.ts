/** An in-memory firewall driver. */
import { applyToFirewall, type Firewall, type FirewallChange } from "../../mesh/index.ts";
import type { FirewallDriver } from "../drivers.ts";
import { FirewallError } from "../firewall/errors.ts";

/** The table is initially missing. */
export function createMemoryFirewall(): MemoryFirewall {
  return new MemoryFirewall();
}

/** Counts transactions and can simulate changes by other programs. */
class MemoryFirewall implements FirewallDriver {
  #table: Firewall | undefined;
  #mutations = 0;
  #drops: readonly string[] = [];
  readonly #listeners = new Set<() => void>();
  readonly #foreignListeners = new Set<() => void>();

  /** Transactions so far. Empty changes and the removal of a missing table do not count. */
  get mutations(): number {
    return this.#mutations;
  }

  async read(): Promise<Firewall | undefined> {
    return this.#table;
  }

  async apply(change: FirewallChange, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    if (change.kind === "replace") {
      this.#set({ ...change.firewall });
      return;
    }
    if (change.sets.every((set) => set.add.length === 0 && set.remove.length === 0)) return;
    if (this.#table === undefined) {
      throw new FirewallError("FIREWALL_CHANGED", "cannot change sets of the table in memory: it is missing");
    }
    this.#set(applyToFirewall(this.#table, change.sets));
  }

  async remove(): Promise<readonly string[]> {
    if (this.#table === undefined) return [];
    this.#set(undefined);
    return ["nftables table in memory"];
  }

  async foreignForwardDrops(): Promise<readonly string[]> {
    return this.#drops;
  }

  watchForeign(listener: () => void): () => void {
    this.#foreignListeners.add(listener);
    return () => this.#foreignListeners.delete(listener);
  }

  watch(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  close(): void {
    this.#listeners.clear();
    this.#foreignListeners.clear();
  }

  /** Simulates `nft flush ruleset` by another program. */
  flushExternally(): void {
    this.#table = undefined;
    for (const listener of this.#listeners) listener();
  }

  /** Sets the result of `foreignForwardDrops` and notifies the listeners. */
  setForeignDrops(drops: readonly string[]): void {
    this.#drops = drops;
    for (const listener of this.#foreignListeners) listener();
  }

  #set(table: Firewall | undefined): void {
    this.#table = table;
    this.#mutations++;
  }
}
