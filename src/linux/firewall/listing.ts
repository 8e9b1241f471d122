/** Parses the output of `nft -j list table inet kilomesh`. */
import {
  type Address,
  FAMILIES,
  type Family,
  familyBits,
  makeAddress,
  makePrefix,
  mergePrefixes,
  type Prefix,
  parseAddress,
  parsePrefix,
} from "../../ip/index.ts";
import { ALL_SET_NAMES, type AnySetName, type Firewall, groupBy, SET_NAMES } from "../../mesh/index.ts";
import {
  droppedSetName,
  type FixedChain,
  IP_KEYWORD,
  kernelSetName,
  type TableLinks,
  type VerdictMap,
} from "./chain.ts";
import { FirewallError } from "./errors.ts";
import { fixedChains } from "./rules.ts";
import { readSettings, SETTINGS_CHAIN } from "./settings.ts";

/** One entry of a listing: `{table: …}`, `{chain: …}`, `{set: …}`, `{rule: …}`. */
export type ListingEntry = Readonly<Record<string, unknown>>;

/** Parses one JSON document per line, as nft prints them. Throws `FirewallError` for invalid input. */
export function parseListing(json: string): ListingEntry[] {
  const entries: ListingEntry[] = [];
  for (const line of json.split("\n")) {
    if (line.trim() === "") continue;
    const list = field(parseJson(line), "nftables");
    if (!Array.isArray(list))
      throw new FirewallError("FIREWALL_LISTING", "cannot parse the output of nft: it has no nftables array");
    entries.push(...list.filter(isRecord));
  }
  return entries;
}

export interface ListedTable {
  readonly firewall: Firewall;
  /** The names in its rules. Undefined in the table of an older agent. */
  readonly links?: TableLinks | undefined;
}

/**
 * Reconstructs the firewall from a listing. Returns undefined if kg would not have written this table: a
 * chain, rule or map element is missing, added, changed or reordered, a policy differs, or the table is dormant.
 * Of an older agent's table, which records no settings, only the sets are read.
 */
export function readFirewall(entries: readonly ListingEntry[]): ListedTable | undefined {
  const table = entriesOfKind(entries, "table")[0];
  const sets = readSets(entriesOfKind(entries, "set"));
  if (table === undefined || sets === undefined || hasFlags(table)) return undefined;
  const chains = entriesOfKind(entries, "chain");
  if (!chains.some(({ name }) => name === SETTINGS_CHAIN)) return { firewall: { sets } };

  const rules = groupBy(entriesOfKind(entries, "rule"), ({ chain }) => chain);
  const commentsOf = (chain: unknown) =>
    rules.get(chain)?.map(({ comment }) => (typeof comment === "string" ? comment : "")) ?? [];
  const { settings, links } = readSettings(commentsOf(SETTINGS_CHAIN));
  const firewall = { sets, ...settings };
  const listed = chains.map((chain) => listedChainKey(chain, commentsOf(chain.name)));
  const isPlanned = ({ name }: ListingEntry) => FAMILIES.every((family) => name !== droppedSetName(family));
  const expected = fixedChains(firewall, links);
  const maps = new Map(entriesOfKind(entries, "map").map(({ name, elem }) => [name, elem]));
  const isIntact =
    entriesOfKind(entries, "set").filter(isPlanned).length === Object.keys(sets).length * FAMILIES.length &&
    expected.map(expectedChainKey).sort().join() === listed.sort().join() &&
    expected.every((chain) => (chain.maps ?? []).every((map) => hasElements(map, maps.get(map.name))));
  return isIntact ? { firewall, links } : undefined;
}

function hasElements({ family, elements }: VerdictMap, listed: unknown): boolean {
  if (!Array.isArray(listed)) return false;
  const found = listed.filter(Array.isArray).map(([key, verdict]) => {
    const prefixes = readElement(key, family)?.map(({ text }) => text);
    return `${prefixes} ${field(field(verdict, "goto"), "target")}`;
  });
  const expected = elements.map(([{ text }, chain]) => `${text} ${chain}`);
  return found.sort().join() === expected.sort().join();
}

/** A comparable form of a chain: its hook, then its rule comments in order. */
function expectedChainKey({ name, hook, rules }: FixedChain): string {
  const comments = rules.map((rule) => rule.comment);
  if (hook === undefined) return JSON.stringify([name, null, null, null, null, ...comments]);
  return JSON.stringify([name, hook.type, hook.name, hook.priority, "accept", ...comments]);
}

function listedChainKey(chain: ListingEntry, comments: readonly string[]): string {
  const head = [chain.name, chain.type, chain.hook, chain.prio, chain.policy].map(scalar);
  return JSON.stringify([...head, ...comments]);
}

/** Maps everything but strings and numbers to null. kg's table has no other attribute types. */
function scalar(value: unknown): string | number | null {
  return typeof value === "string" || typeof value === "number" ? value : null;
}

/** Returns undefined if a set is missing, of the wrong type or has an invalid element. */
function readSets(entries: readonly ListingEntry[]): Firewall["sets"] | undefined {
  const byName = new Map(entries.map((entry) => [entry.name, entry]));
  const names = ALL_SET_NAMES.filter(
    (name) => (SET_NAMES as readonly string[]).includes(name) || byName.has(kernelSetName(name, 4)),
  );
  const sets: [AnySetName, readonly Prefix[]][] = [];
  for (const name of names) {
    const both = FAMILIES.map((family) => readSet(byName.get(kernelSetName(name, family)), family));
    if (both.includes(undefined)) return undefined;
    sets.push([name, mergePrefixes(both.flatMap((prefixes) => prefixes ?? []))]);
  }
  return Object.fromEntries(sets) as Firewall["sets"];
}

function readSet(entry: ListingEntry | undefined, family: Family): Prefix[] | undefined {
  if (entry === undefined || !isAddressType(entry.type, family)) return undefined;
  if (!isInterval(entry.flags)) return undefined;
  const elements = entry.elem ?? [];
  if (!Array.isArray(elements)) return undefined;
  const prefixes: Prefix[] = [];
  for (const element of elements) {
    const read = readElement(element, family);
    if (read === undefined) return undefined;
    prefixes.push(...read);
  }
  return prefixes;
}

function isAddressType(type: unknown, family: Family): boolean {
  if (type === `ipv${family}_addr`) return true;
  const payload = field(field(type, "typeof"), "payload");
  return field(payload, "protocol") === IP_KEYWORD[family] && field(payload, "field") === "daddr";
}

/** nft 1.1.4 writes one flag without a list (netfilter bug 1806). */
function isInterval(flags: unknown): boolean {
  const [flag, ...others] = Array.isArray(flags) ? flags : [flags];
  return flag === "interval" && others.length === 0;
}

/**
 * Parses an address, prefix or range, which nft wraps once if it has a comment, counter or timeout. Returns
 * undefined for anything else.
 */
export function readElement(element: unknown, family: Family): Prefix[] | undefined {
  const bare = field(field(element, "elem"), "val") ?? element;
  if (typeof bare === "string") return readPrefix(`${bare}/${familyBits(family)}`, family);
  const prefix = field(bare, "prefix");
  if (prefix !== undefined)
    return readPrefix(`${scalar(field(prefix, "addr"))}/${scalar(field(prefix, "len"))}`, family);
  const range = field(bare, "range");
  return Array.isArray(range) ? readRange(range, family) : undefined;
}

function readPrefix(text: string, family: Family): Prefix[] | undefined {
  const prefix = parsePrefix(text);
  return prefix?.family === family ? [prefix] : undefined;
}

function readRange(range: readonly unknown[], family: Family): Prefix[] | undefined {
  const first = parseAddress(`${scalar(range[0])}`);
  const last = parseAddress(`${scalar(range[1])}`);
  if (first?.family !== family || last?.family !== family) return undefined;
  return prefixesOfRange(first, last);
}

/** Covers a range with the fewest prefixes, by repeatedly taking the widest one that fits. */
function prefixesOfRange(first: Address, last: Address): Prefix[] {
  const bits = familyBits(first.family);
  const prefixes: Prefix[] = [];
  let at = BigInt(first.value);
  while (at <= last.value) {
    let size = 0;
    while (size < bits && at % (2n << BigInt(size)) === 0n && at + (2n << BigInt(size)) - 1n <= last.value)
      size++;
    prefixes.push(makePrefix(makeAddress(first.family, at), bits - size));
    at += 1n << BigInt(size);
  }
  return prefixes;
}

/** kg sets no table flags, and `dormant` would disable the table. */
function hasFlags(table: ListingEntry): boolean {
  const { flags } = table;
  const isEmpty = flags === undefined || flags === null || flags === "";
  return !isEmpty && !(Array.isArray(flags) && flags.length === 0);
}

export function entriesOfKind(entries: readonly ListingEntry[], kind: string): ListingEntry[] {
  return entries.map((entry) => entry[kind]).filter(isRecord);
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (cause) {
    throw new FirewallError("FIREWALL_LISTING", "cannot parse the output of nft: invalid JSON", cause);
  }
}

export function field(value: unknown, name: string): unknown {
  return isRecord(value) ? value[name] : undefined;
}

function isRecord(value: unknown): value is ListingEntry {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
