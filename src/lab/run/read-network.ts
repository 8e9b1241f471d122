/** Parses the output of `ip`, `nft -j` (libnftables-json(5)) and `wg` for the report. Pure. */
import type { HostReport } from "./report-schema.ts";

interface IpLink {
  readonly ifname: string;
  readonly mtu: number;
  readonly addr_info?: readonly {
    readonly local: string;
    readonly prefixlen: number;
    readonly scope: string;
  }[];
}

/** Omits the loopback link and link-local addresses. */
export function readAddresses(json: string): HostReport["links"] {
  return list<IpLink>(json)
    .filter((link) => link.ifname !== "lo" && link.ifname !== undefined)
    .map((link) => ({
      name: link.ifname,
      mtu: link.mtu,
      addresses: (link.addr_info ?? [])
        .filter(({ scope }) => scope !== "link")
        .map(({ local, prefixlen }) => `${local}/${prefixlen}`),
    }));
}

interface IpRoute {
  readonly type?: string;
  readonly dst: string;
  readonly gateway?: string;
  readonly dev?: string;
  readonly prefsrc?: string;
  readonly table?: string;
  readonly metric?: number;
}

/** Route types that the kernel adds to the local table automatically. */
const OWN_KINDS = new Set(["local", "broadcast", "multicast", "anycast"]);

/** Omits the routes that the kernel adds for every address and link. */
export function readRoutes(json: string): HostReport["routes"] {
  return list<IpRoute>(json)
    .filter((route) => !OWN_KINDS.has(route.type ?? "") && route.table !== "local")
    .filter((route) => !/^(fe80|ff00):/.test(route.dst) && route.dev !== "lo")
    .map((route) => ({
      destination: route.dst,
      ...(route.type !== undefined && route.type !== "unicast" && { type: route.type }),
      ...(route.gateway !== undefined && { via: route.gateway }),
      ...(route.dev !== undefined && { link: route.dev }),
      ...(route.prefsrc !== undefined && { source: route.prefsrc }),
      ...(route.table !== undefined && { table: route.table }),
      ...(route.metric !== undefined && { metric: route.metric }),
    }));
}

/** The priorities of the default rules: local, main and default. */
const EVERYWHERE = /^(0|32766|32767):/;

export function readRules(text: string): string[] {
  return text
    .split("\n")
    .map((line) => line.trim().replaceAll(/\s+/g, " "))
    .filter((line) => line !== "" && !EVERYWHERE.test(line));
}

interface NftSet {
  readonly family: string;
  readonly table: string;
  readonly name: string;
  readonly elem?: readonly unknown[];
}

export function readSets(json: string): HostReport["sets"] {
  const { nftables = [] } = (json.trim() === "" ? {} : JSON.parse(json)) as {
    nftables?: readonly { set?: NftSet }[];
  };
  return nftables
    .flatMap(({ set }) => (set === undefined ? [] : [set]))
    .map((set) => ({
      table: `${set.family} ${set.table}`,
      name: set.name,
      elements: (set.elem ?? []).map(elementText).sort(),
    }));
}

interface NftElement {
  readonly prefix?: { readonly addr: string; readonly len: number };
  readonly range?: readonly string[];
  readonly elem?: { readonly val: unknown };
  readonly concat?: readonly unknown[];
}

function elementText(element: unknown): string {
  if (typeof element !== "object" || element === null) return String(element);
  const { prefix, range, elem, concat } = element as NftElement;
  if (prefix !== undefined) return `${prefix.addr}/${prefix.len}`;
  if (range !== undefined) return range.join("-");
  if (concat !== undefined) return concat.map(elementText).join(" . ");
  return elem === undefined ? JSON.stringify(element) : elementText(elem.val);
}

function list<T>(json: string): readonly T[] {
  return json.trim() === "" ? [] : (JSON.parse(json) as T[]);
}
