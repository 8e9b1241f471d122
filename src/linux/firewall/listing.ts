/** Parses the output of `nft -j list table inet kilomesh`. */
import {
  type Address,
  type Family,
  familyBits,
  makeAddress,
  makePrefix,
  mergePrefixes,
  type Prefix,
  parseAddress,
  parsePrefix,
} from "../../ip/index.ts";
import {
  ADD_ON_SET_NAMES,
  type AnySetName,
  type Firewall,
  GATEWAY_SET_NAMES,
  type LinkRole,
  SET_NAMES,
  TRIAL_SET_NAMES,
} from "../../mesh/index.ts";
import { FirewallError } from "./errors.ts";
import { mssClampChains, NO_MSS_CLAMP } from "./mss-clamp.ts";
import {
  FAMILIES,
  type FixedChain,
  fixedChains,
  IP_KEYWORD,
  kernelSetName,
  overlayPortsIn,
  shapeOf,
  VXLAN_INPUT,
} from "./rules.ts";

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

/**
 * Reconstructs the firewall from a listing. Returns undefined if kg would not have written this table: a
 * chain or rule is missing, added, changed or reordered, a policy differs, or the table is dormant.
 */
export function readFirewall(
  entries: readonly ListingEntry[],
  nameOf: (role: LinkRole) => string | undefined,
): Firewall | undefined {
  const table = entriesOfKind(entries, "table")[0];
  const sets = readSets(entriesOfKind(entries, "set"));
  if (table === undefined || sets === undefined || hasFlags(table)) return undefined;
  const comments = commentsByChain(entriesOfKind(entries, "rule"));
  const keysOf = (isClamp: boolean) =>
    JSON.stringify(
      entriesOfKind(entries, "chain")
        .filter(({ name }) => String(name).startsWith("mss_") === isClamp)
        .map((chain) => listedChainKey(chain, comments.get(chain.name) ?? []))
        .sort(byText),
    );
  // A table with no clamp, or with another release's, is outdated but still readable.
  const clamp = [mssClampChains(nameOf), NO_MSS_CLAMP].find(
    (chains) => JSON.stringify(chains.map(expectedChainKey).sort(byText)) === keysOf(true),
  );
  const seen = keysOf(false);
  const addOn = sets.via_mesh && { overlayPorts: overlayPortsIn(comments.get("overlay_output")?.[0] ?? "") };
  const vxlan = comments.has(VXLAN_INPUT) && ({ guardsVxlan: true } as const);
  for (const links of GUARD_LINKS) {
    for (const flags of FLAG_COMBINATIONS) {
      const firewall: Firewall = { sets, ...links, ...flags, ...vxlan, ...addOn };
      const chains = fixedChains(shapeOf(firewall, nameOf));
      if (JSON.stringify(chains.map(expectedChainKey).sort(byText)) !== seen) continue;
      if (clamp === undefined || hasOutdatedSets(entries)) return { ...firewall, outdated: true };
      return clamp === NO_MSS_CLAMP ? { ...firewall, lacksMssClamp: true } : firewall;
    }
  }
  return undefined;
}

const FOLLOWER_LINKS = ["private", "tunnel", "vxlan"] as const;

/** The possible values of `remoteInternalLink` and `remoteInternalLink6`. */
const GUARD_LINKS: readonly Partial<Firewall>[] = [
  ...([undefined, "mesh", ...FOLLOWER_LINKS] as const).map((link) => ({ remoteInternalLink: link })),
  ...FOLLOWER_LINKS.flatMap((link) =>
    (["private", "vxlan"] as const).map((link6) => ({
      remoteInternalLink: link,
      remoteInternalLink6: link6,
    })),
  ),
  { remoteInternalLink: "private", remoteInternalLink6: "mesh" },
];

/** All combinations of the optional flags. */
const FLAG_COMBINATIONS: readonly Partial<Firewall>[] = [{}, { seesHalves: true } as const].flatMap(
  (flags) => [
    flags,
    { ...flags, guardsTunnel: true },
    { ...flags, hidesNodes: true },
    { ...flags, guardsTunnel: true, hidesNodes: true },
  ],
);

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

/** The rule comments of each chain, in order. */
function commentsByChain(rules: readonly ListingEntry[]): Map<unknown, string[]> {
  const byChain = new Map<unknown, string[]>();
  for (const { chain, comment } of rules) {
    const text = typeof comment === "string" ? comment : "";
    const others = byChain.get(chain);
    if (others === undefined) byChain.set(chain, [text]);
    else others.push(text);
  }
  return byChain;
}

/** Maps everything but strings and numbers to null. kg's table has no other attribute types. */
function scalar(value: unknown): string | number | null {
  return typeof value === "string" || typeof value === "number" ? value : null;
}

/** Returns undefined if a set is missing, unknown, of the wrong type or has an invalid element. */
function readSets(entries: readonly ListingEntry[]): Firewall["sets"] | undefined {
  const byName = new Map(entries.map((entry) => [entry.name, entry]));
  const optional = [ADD_ON_SET_NAMES, TRIAL_SET_NAMES, GATEWAY_SET_NAMES].filter(([first]) =>
    byName.has(kernelSetName(first, 4)),
  );
  const names = [...SET_NAMES, ...optional.flat()];
  if (entries.length !== names.length * FAMILIES.length) return undefined;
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

/**
 * Whether a set was declared with `type`, as Kilomesh 0.1.0 did. nft 1.1.3 lists `typeof` as an expression.
 * nft 1.0.6 lists both forms as a type name, but a successful listing shows that it can read the table.
 */
function hasOutdatedSets(entries: readonly ListingEntry[]): boolean {
  const [major = 0, minor = 0, patch = 0] = `${scalar(entriesOfKind(entries, "metainfo")[0]?.version)}`
    .split(".")
    .map(Number);
  const listsTypeof = major * 10_000 + minor * 100 + patch >= 1_01_03;
  return listsTypeof && entriesOfKind(entries, "set").some(({ type }) => typeof type === "string");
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

function byText(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}
