/** Parses the output of `ip`, `nft -j` (libnftables-json(5)) and `wg` for the report. Pure. */

import type { ApiObject } from "../../control-plane/objects.ts";
import type { HostReport } from "../report-schema.ts";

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
const LOCAL_TYPES = new Set(["local", "broadcast", "multicast", "anycast"]);

/** Omits the routes that the kernel adds for every address and link. */
export function readRoutes(json: string): HostReport["routes"] {
  return list<IpRoute>(json)
    .filter((route) => !LOCAL_TYPES.has(route.type ?? "") && route.table !== "local")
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
const DEFAULT_RULE = /^(0|32766|32767):/;

export function readRules(text: string): string[] {
  return text
    .split("\n")
    .map((line) => line.trim().replaceAll(/\s+/g, " "))
    .filter((line) => line !== "" && !DEFAULT_RULE.test(line));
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

type Device = HostReport["wireguard"][number];

/**
 * Parses `wg show all dump` after its secret fields have been removed. Fields are separated by tabs:
 * - device: link, public key, port
 * - peer: link, public key, endpoint, allowed IPs, last handshake, bytes received, bytes sent, keepalive
 *
 * @param now Unix seconds
 */
export function readDevices(text: string, owners: KeyOwners, now: number): Device[] {
  const lines = text
    .split("\n")
    .filter((line) => line.includes("\t"))
    .map((line) => line.split("\t"));
  return lines
    .filter((fields) => fields.length === 3)
    .map(([link = "", publicKey = "", port = "0"]) => ({
      link,
      publicKey,
      port: Number(port),
      peers: lines
        .filter((fields) => fields.length === 8 && fields[0] === link)
        .map((fields) => readPeer(fields, owners, now))
        .sort((a, b) => ((a.name ?? a.publicKey) < (b.name ?? b.publicKey) ? -1 : 1)),
    }));
}

function readPeer(fields: readonly string[], owners: KeyOwners, now: number): Device["peers"][number] {
  const [, publicKey = "", endpoint, allowedIPs, handshake, received, sent, keepalive] = fields;
  const name = owners.get(publicKey);
  return {
    publicKey,
    ...(name !== undefined && { name }),
    ...(endpoint !== undefined && endpoint !== "(none)" && { endpoint }),
    allowedIPs: allowedIPs === undefined || allowedIPs === "(none)" ? [] : allowedIPs.split(",").sort(),
    persistentKeepalive: Number(keepalive) || 0,
    // Zero means that there was no handshake. With a shifted clock the age can be negative.
    ...(Number(handshake) > 0 && { handshakeAge: Math.round(now - Number(handshake)) }),
    received: Number(received),
    sent: Number(sent),
  };
}

/** Node and Peer names by public key. */
export type KeyOwners = ReadonlyMap<string, string>;

export function keyOwners(items: readonly ApiObject[]): KeyOwners {
  return new Map(
    items.flatMap((item) => {
      const annotations = item.metadata.annotations as Readonly<Record<string, string>> | undefined;
      const spec = item.spec as { readonly publicKey?: string } | undefined;
      const key = item.kind === "Peer" ? spec?.publicKey : annotations?.["kilo.squat.ai/key"];
      return key === undefined ? [] : [[key, item.metadata.name] as const];
    }),
  );
}
