/** Access lists: their entries, such as `10.96.4.7:5432/tcp`, and the ranges that the keywords stand for. */
import {
  containsPrefix,
  hostPrefix,
  networkOf,
  type Prefix,
  parseAddress,
  parseInterfaceAddress,
  parsePrefix,
} from "../../ip/index.ts";
import { parsePort } from "../../wireguard/index.ts";
import { quoted } from "../problems.ts";

/** What Peers without a list may reach. */
export const PEER_ACCESS = ["any", "mesh"] as const;
export type PeerAccess = (typeof PEER_ACCESS)[number];

/** A packet is compared with a list's entries one by one, so a long list would slow its Peer's gateway down. */
export const MAX_ACCESS_ENTRIES = 256;

const PROTOCOLS = ["tcp", "udp", "sctp", "icmp"] as const;

export interface AccessEntry {
  /** `mesh` is pods, nodes, Services and allowed-location-ips. `internet` is all public addresses. */
  readonly to: Prefix | "mesh" | "internet";
  /** `icmp` includes ICMPv6. */
  readonly protocol?: (typeof PROTOCOLS)[number] | undefined;
  /** `5432` or `8000-8099`. */
  readonly ports?: string | undefined;
  /** The canonical form. */
  readonly text: string;
}

export const WHOLE_MESH: AccessEntry = { to: "mesh", text: "mesh" };
export const INTERNET: AccessEntry = { to: "internet", text: "internet" };

/** Link-local ranges, and the other addresses at which clouds give a machine its credentials or configuration. */
export const METADATA_RANGES: readonly Prefix[] = [
  "169.254.0.0/16",
  "fe80::/10",
  "100.100.100.200/32", // Alibaba Cloud
  "168.63.129.16/32", // Azure's WireServer
  "192.0.0.192/32", // Oracle Cloud Classic
  "fd00:42::42/128", // Scaleway
  "fd00:c1::a9fe:a9fe/128", // Oracle Cloud
  "fd00:100::100:200/128", // Alibaba Cloud
  "fd00:ec2::/64", // AWS
  "fd00:a9fe:a9fe::1/128", // Linode
  "fd20:ce::254/128", // Google Cloud
].flatMap((text) => parsePrefix(text) ?? []);

/** Whether an administrator who lists this prefix means a metadata address. A wider range merely contains one. */
export function namesMetadata(prefix: Prefix): boolean {
  return METADATA_RANGES.some((range) => containsPrefix(range, prefix));
}

/** Splits at commas and white space. */
export function accessEntryTexts(text: string): string[] {
  return text.split(/[\s,]+/).filter((each) => each !== "");
}

/** A list with any invalid entry allows nothing, because a guess at its meaning could allow too much. */
export function readAccessList(texts: readonly string[]): { allow: AccessEntry[]; errors: string[] } {
  if (texts.length > MAX_ACCESS_ENTRIES)
    return { allow: [], errors: [`it has ${texts.length} entries, but the limit is ${MAX_ACCESS_ENTRIES}`] };
  const entries = new Map<string, AccessEntry>();
  const errors: string[] = [];
  for (const text of texts) {
    const entry = readEntry(text.trim().toLowerCase());
    if (typeof entry === "string") errors.push(`${quoted(text)} ${entry}`);
    else entries.set(entry.text, entry);
  }
  return { allow: errors.length === 0 ? [...entries.values()] : [], errors };
}

/** Returns the entry, or what is wrong with it. */
function readEntry(text: string): AccessEntry | string {
  const [, target = text, name] = /^(.*)\/([a-z]+)$/.exec(text) ?? [];
  const protocol = PROTOCOLS.find((each) => each === name);
  if (name !== undefined && protocol === undefined)
    return `has an unknown protocol; use ${PROTOCOLS.join(", ")}`;
  const [, destination = target, written] =
    /^\[(.*)\](?::(.*))?$/.exec(target) ?? /^([^:]*):([^:]*)$/.exec(target) ?? [];
  const to = readDestination(destination);
  if (to === undefined)
    return "is not an address, a CIDR, mesh or internet; write ports as in 10.0.0.7:443/tcp or [fd00::7]:443/tcp";
  if (typeof to === "object" && "address" in to)
    return `has host bits; write ${to.address.text} or ${networkOf(to).text}`;
  const ports = written === undefined ? undefined : readPorts(written);
  if (written !== undefined && ports === undefined)
    return "needs a port from 1 to 65535, or a range such as 8000-8099";
  if (ports !== undefined && (protocol === undefined || protocol === "icmp"))
    return "has a port, so it must end in /tcp, /udp or /sctp";
  return accessEntry(to, protocol, ports);
}

export function accessEntry(
  to: AccessEntry["to"],
  protocol?: AccessEntry["protocol"],
  ports?: string,
): AccessEntry {
  const name = typeof to === "string" ? to : hostPrefix(to.base).text === to.text ? to.base.text : to.text;
  const target = ports === undefined ? name : `${name.includes(":") ? `[${name}]` : name}:${ports}`;
  return { to, protocol, ports, text: protocol === undefined ? target : `${target}/${protocol}` };
}

/** A CIDR with host bits is returned as it is, because it could mean the host or the network. */
function readDestination(text: string) {
  if (text === "mesh" || text === "internet") return text;
  const address = parseAddress(text);
  if (address !== undefined) return hostPrefix(address);
  const written = parseInterfaceAddress(text);
  return written && networkOf(written).text === written.text ? networkOf(written) : written;
}

function readPorts(text: string): string | undefined {
  const ends = text.split("-").map((end) => parsePort(end) ?? 0);
  const [first = 0, last = first] = ends;
  if (ends.length > 2 || first === 0 || last < first) return undefined;
  return first === last ? `${first}` : `${first}-${last}`;
}

/** Unix seconds, from RFC 3339. A time without a zone is invalid, because hosts could disagree on it. */
export function readExpiry(text: string): number | undefined {
  const [, day] = /^(\d{4}-\d\d-\d\d)T\d\d:\d\d:\d\d(?:\.\d+)?(?:Z|[+-]\d\d:\d\d)$/.exec(text) ?? [];
  const milliseconds = Date.parse(text);
  // Date.parse would move the 30th of February into March.
  const isDay =
    day !== undefined && !Number.isNaN(milliseconds) && new Date(day).toISOString().startsWith(day);
  return isDay ? Math.min(Math.max(0, Math.floor(milliseconds / 1000)), LATEST_EXPIRY) : undefined;
}

/** In the year 2255. The kernel compares nanoseconds in 64 bits. */
const LATEST_EXPIRY = 9e9;
