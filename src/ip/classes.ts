/** Classifies addresses as local, private or public. */
import type { Address } from "./address.ts";
import { containsAddress, lastAddress, type Prefix, parsePrefix } from "./prefix.ts";
import { mergePrefixes } from "./prefix-set.ts";

/**
 * Addresses that cannot identify a host to other hosts: unspecified, loopback, link-local, multicast,
 * broadcast and IPv4-mapped (RFC 4291 §2.5.5.2).
 */
const LOCAL = tableOf(
  "0.0.0.0/8",
  "127.0.0.0/8",
  "169.254.0.0/16",
  "224.0.0.0/4",
  "255.255.255.255/32",
  "::/127",
  "::ffff:0:0/96",
  "fe80::/10",
  "ff00::/8",
);

/**
 * Ranges that the Internet does not route: private (RFC 1918, RFC 4193), carrier-grade NAT (RFC 6598),
 * benchmarking (RFC 2544) and class E (RFC 1112).
 */
const NOT_PUBLIC = tableOf(
  "10.0.0.0/8",
  "172.16.0.0/12",
  "192.168.0.0/16",
  "100.64.0.0/10",
  "198.18.0.0/15",
  "240.0.0.0/4",
  "fc00::/7",
);

/**
 * The ranges that Kilo treats as private. Leader election must use them while Kilo agents are in the mesh.
 */
const KILO_PRIVATE = tableOf("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "fd00::/16");

/** Everything that `isPublic` rejects. */
export const NON_PUBLIC_RANGES: readonly Prefix[] = mergePrefixes([...LOCAL.all, ...NOT_PUBLIC.all]);

/** Whether the address is unusable as the address of a remote host. */
export function isLocal(address: Address): boolean {
  return isIn(LOCAL, address);
}

/** Whether the address is routable on the Internet. Documentation ranges count as public. */
export function isPublic(address: Address): boolean {
  return !isLocal(address) && !isIn(NOT_PUBLIC, address);
}

/**
 * Kilo's definition of public. Unlike `isPublic`, it includes 100.64.0.0/10, 198.18.0.0/15, class E, most of
 * fc00::/7 and all local addresses.
 */
export function isPublicForKilo(address: Address): boolean {
  return !isIn(KILO_PRIVATE, address);
}

/**
 * IPv4 prefixes are stored as numeric ranges for speed: a large mesh classifies 100,000 addresses at startup.
 */
interface Table {
  readonly all: readonly Prefix[];
  readonly v4: readonly { readonly first: number; readonly last: number }[];
  readonly v6: readonly Prefix[];
}

function isIn({ v4, v6 }: Table, address: Address): boolean {
  if (address.family === 6) return v6.some((prefix) => containsAddress(prefix, address));
  const { value } = address;
  for (let i = 0; i < v4.length; i++) {
    const range = v4[i];
    if (range !== undefined && value >= range.first && value <= range.last) return true;
  }
  return false;
}

function tableOf(...texts: readonly string[]): Table {
  const prefixes = texts.map((text) => {
    const prefix = parsePrefix(text);
    if (prefix === undefined) throw new Error(`invalid prefix in an address class table: ${text}`);
    return prefix;
  });
  const range = (prefix: Prefix) => ({
    first: Number(prefix.base.value),
    last: Number(lastAddress(prefix).value),
  });
  return {
    all: prefixes,
    v4: prefixes.filter(({ family }) => family === 4).map(range),
    v6: prefixes.filter(({ family }) => family === 6),
  };
}
