/** Watches nftables events, so that no process has to poll the ruleset. */
import { setImmediate } from "node:timers/promises";
import { NFT_TABLE } from "../../mesh/index.ts";
import {
  NETLINK_NETFILTER,
  type NetlinkAddon,
  type NetlinkMessage,
  readAttributes,
  readText,
  subscribe,
} from "../netlink/index.ts";

// Constants from linux/netfilter/nf_tables.h and nfnetlink.h.
const NFNLGRP_NFTABLES = 7;
/** The high byte of the message type. */
const SUBSYSTEM_NFTABLES = 10;
/** Each message starts with the family, version and resource ID. */
const NFGENMSG_LENGTH = 4;

/** The low byte of the message type. */
const NFT_MSG_NEWTABLE = 0;
const NFT_MSG_DELTABLE = 2;
const NFT_MSG_NEWCHAIN = 3;
const NFT_MSG_DELCHAIN = 5;
const NFT_MSG_NEWRULE = 6;
const NFT_MSG_DELRULE = 8;
/** Marks the end of a transaction (a "generation"). */
const NFT_MSG_NEWGEN = 15;

/** Attribute 1 is the table name in table, chain, rule, set, element and object messages. */
const TABLE_NAME = 1;
const RULE_CHAIN = 2;
const CHAIN_NAME = 3;
const CHAIN_HOOK = 4;
const HOOK_NUMBER = 1;

const NFPROTO_INET = 1;
const NF_INET_FORWARD = 2;

export interface DriftOptions {
  /** Called when another program changed kg's table, or events were lost. */
  readonly onDrift: () => void;
  /** Called for each event about another table. */
  readonly onOtherTable?: ((message: NetlinkMessage) => void) | undefined;
  /** Called after `onDrift` when events were lost. */
  readonly onOverrun?: (() => void) | undefined;
  /** @default the native addon */
  readonly addon?: NetlinkAddon | undefined;
}

/**
 * Detects changes to kg's table by other programs.
 *
 * It recognizes kg's own transactions by counting, because process IDs differ between PID namespaces: while
 * kg runs a transaction, exactly one generation that touches the table is its own.
 */
export class DriftWatcher {
  readonly #close: () => void;
  readonly #onDrift: () => void;
  readonly #onOtherTable: (message: NetlinkMessage) => void;
  /** Whether the generation being received has touched the table. */
  #touched = false;
  /** Generations that touched the table during kg's current transaction. Undefined outside of one. */
  #generations: number | undefined;

  constructor({ onDrift, onOtherTable, onOverrun, addon }: DriftOptions) {
    this.#onDrift = onDrift;
    this.#onOtherTable = onOtherTable ?? (() => undefined);
    this.#close = subscribe({
      protocol: NETLINK_NETFILTER,
      groups: [NFNLGRP_NFTABLES],
      addon,
      onMessage: (message) => this.#handle(message),
      onOverrun: () => {
        onDrift();
        onOverrun?.();
      },
    });
  }

  /** Runs one of kg's own transactions. If it succeeds, it must have touched the table exactly once. */
  async runOwnTransaction<T>(transaction: () => Promise<T>): Promise<T> {
    this.#generations = 0;
    let expected = 0;
    try {
      const result = await transaction();
      expected = 1;
      return result;
    } finally {
      // The kernel queued the events before nft exited. Two event loop iterations are enough to read them.
      await setImmediate();
      await setImmediate();
      const seen = this.#generations;
      this.#generations = undefined;
      if (seen > expected) this.#onDrift();
    }
  }

  close(): void {
    this.#close();
  }

  #handle(message: NetlinkMessage): void {
    if (message.type >> 8 !== SUBSYSTEM_NFTABLES) return;
    if ((message.type & 0xff) !== NFT_MSG_NEWGEN) {
      if (isAboutTable(message.payload)) this.#touched = true;
      else this.#onOtherTable(message);
      return;
    }
    if (!this.#touched) return;
    this.#touched = false;
    if (this.#generations === undefined) this.#onDrift();
    else this.#generations++;
  }
}

function isAboutTable(payload: Uint8Array): boolean {
  if (payload[0] !== NFPROTO_INET) return false;
  return readText(readAttributes(payload.subarray(NFGENMSG_LENGTH)).get(TABLE_NAME)) === NFT_TABLE;
}

/** Docker and firewalld run dozens of transactions in their first second. Check once, after they finish. */
const DEBOUNCE_MS = 2_000;

/** The families whose forward hook sees mesh traffic, by their number in linux/netfilter.h. */
const FAMILIES = new Map([
  [1, "inet"],
  [2, "ip"],
  [10, "ip6"],
]);

/** Identifies a chain, with the names that `nft list` prints. */
export interface ChainName {
  readonly family: string;
  readonly table: string;
  readonly chain: string;
}

/**
 * Signals when to check again for foreign chains that drop forwarded packets.
 *
 * Only tables, chains at the forward hook and the rules of those chains count. Frequent changes, such as
 * kube-proxy's Service rules, CNI port mappings and set updates, are ignored. iptables-legacy emits no
 * events, so a change of its policy is found only by the next check.
 */
export class ForeignChainWatcher {
  readonly #listeners = new Set<() => void>();
  /** The chains at the forward hook that the last check found. */
  #forwardChains = new Set<string>();
  #timer: NodeJS.Timeout | undefined;

  /** Calls `listener` once for each burst of events. Returns a function that unsubscribes. */
  watch(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Sets the foreign chains whose rule changes are reported from now on. */
  setForwardChains(chains: readonly ChainName[]): void {
    this.#forwardChains = new Set(chains.map(keyOf));
  }

  /** Handles an event about a foreign table. */
  handle(message: NetlinkMessage): void {
    if (this.#isRelevant(message)) this.scheduleNotification();
  }

  /** Notifies the listeners after the debounce delay. */
  scheduleNotification(): void {
    if (this.#listeners.size === 0) return;
    this.#timer ??= setTimeout(() => this.#notify(), DEBOUNCE_MS).unref();
  }

  close(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#listeners.clear();
  }

  #notify(): void {
    this.#timer = undefined;
    for (const listener of this.#listeners) listener();
  }

  #isRelevant({ type, payload }: NetlinkMessage): boolean {
    const family = FAMILIES.get(payload[0] ?? 0);
    if (family === undefined) return false;
    const attributes = readAttributes(payload.subarray(NFGENMSG_LENGTH));
    const isKnown = (name: number): boolean => {
      const table = readText(attributes.get(TABLE_NAME)) ?? "";
      return this.#forwardChains.has(keyOf({ family, table, chain: readText(attributes.get(name)) ?? "" }));
    };
    switch (type & 0xff) {
      case NFT_MSG_NEWTABLE:
      case NFT_MSG_DELTABLE:
        return true;
      case NFT_MSG_NEWCHAIN:
      case NFT_MSG_DELCHAIN:
        return isForwardHook(attributes.get(CHAIN_HOOK)) || isKnown(CHAIN_NAME);
      case NFT_MSG_NEWRULE:
      case NFT_MSG_DELRULE:
        return isKnown(RULE_CHAIN);
      default:
        return false;
    }
  }
}

/** nfnetlink numbers are in network byte order. */
function isForwardHook(hook: Uint8Array | undefined): boolean {
  const number = hook === undefined ? undefined : readAttributes(hook).get(HOOK_NUMBER);
  return number?.length === 4 && number[3] === NF_INET_FORWARD;
}

function keyOf({ family, table, chain }: ChainName): string {
  return `${family} ${table} ${chain}`;
}
