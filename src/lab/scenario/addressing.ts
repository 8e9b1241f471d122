/** Assigns addresses to the hosts of a scenario, and validates names and addresses. Pure. */

import {
  addressAt,
  containsAddress,
  type Family,
  isLocal,
  isPublic,
  lastAddress,
  type Prefix,
  parseAddress,
  parsePrefix,
} from "../../ip/index.ts";
import { ScenarioError } from "../errors.ts";
import type { HostSpec, Scenario, SiteSpec } from "./scenario.ts";

/** The default gateway of everything with a public IPv4 address. From TEST-NET-1 (RFC 5737). */
export const INTERNET_ADDRESS = "192.0.2.1";

/** The DNS server in every host's resolv.conf. Nothing listens there until `Lab.nameServer` is called. */
export const NAME_SERVER_ADDRESS = "192.0.2.53";

/** A host with its site and all defaults resolved. */
export interface ResolvedHost {
  readonly name: string;
  readonly spec: HostSpec;
  readonly site: SiteSpec | undefined;
  readonly publicAddress: string | undefined;
  readonly publicAddress6: string | undefined;
  /** LAN address with prefix length, e.g. `10.1.0.11/24`. */
  readonly privateAddress: string | undefined;
  /** IPv6 LAN address with prefix length, e.g. `fd00:1::b/64`. */
  readonly privateAddress6: string | undefined;
  /** The LAN's router, if the host's IPv4 default route uses it. */
  readonly gateway: string | undefined;
}

/** Host addresses start at this offset in the LAN, so that they are easy to tell from routers. */
const FIRST_HOST_OFFSET = 11;

/**
 * Resolves all hosts, in scenario order.
 *
 * @throws ScenarioError if a name or address is malformed, duplicated or outside its LAN
 */
export function resolveHosts(scenario: Scenario): ResolvedHost[] {
  const sites = scenario.places ?? [];
  const inSites = sites.flatMap((site) => resolveSiteHosts(site));
  const onInternet = (scenario.hosts ?? []).map((spec) => resolveInternetHost(spec));
  const hosts = [...inSites, ...onInternet];

  checkNames([...sites.map((site) => site.name), ...hosts.map((host) => host.name)]);
  const publicAddresses = [
    ...hosts.flatMap((host) => host.publicAddress ?? []),
    ...sites.flatMap((site) => natAddresses(site)),
  ];
  checkPublicAddresses(publicAddresses);
  const publicAddresses6 = hosts.flatMap((host) => host.publicAddress6 ?? []);
  checkPublicAddresses6(hosts.flatMap((host) => internetAddresses6(host)));
  for (const site of sites) {
    for (const lan of lansOf(site)) checkLan(site.name, lan, [...publicAddresses, ...publicAddresses6]);
  }
  checkClusters(scenario, hosts);
  return hosts;
}

/** How a host reaches the internet: through its own uplink, through its site's router, or not at all. */
export function internetAccess({
  spec,
  site,
}: Pick<ResolvedHost, "spec" | "site">): "uplink" | "router" | undefined {
  if (spec.public !== undefined) return "uplink";
  if (site?.nat !== undefined) return "router";
  return spec.public6 === undefined ? undefined : "uplink";
}

/** A host's IPv6 addresses that are routed on the internet. */
export function internetAddresses6(host: ResolvedHost): string[] {
  const lan = parseAddress(host.privateAddress6?.split("/")[0] ?? "");
  const isRouted = lan !== undefined && isPublic(lan) && internetAccess(host) === "router";
  return [
    ...(host.publicAddress6 === undefined ? [] : [host.publicAddress6]),
    ...(isRouted ? [lan.text] : []),
  ];
}

/** Whether a host has a route to the internet in this family. */
export function reachesInternet(host: ResolvedHost, family: Family): boolean {
  return family === 4
    ? (host.publicAddress ?? host.gateway) !== undefined
    : internetAddresses6(host).length > 0;
}

/** The keys and the allowed prefix lengths of a LAN. */
const LANS = {
  4: { key: "lan", hostKey: "private", shortest: 16, longest: 27 },
  6: { key: "lan6", hostKey: "private6", shortest: 48, longest: 112 },
} as const;

function lanOf(site: SiteSpec, family: Family): Prefix | undefined {
  const { key, shortest, longest } = LANS[family];
  const text = site[key];
  if (text === undefined) return undefined;
  const lan = parsePrefix(text);
  if (lan?.family !== family || lan.length < shortest || lan.length > longest) {
    throw new ScenarioError(
      `cannot build site ${site.name}: ${key} must be an IPv${family} prefix from /${shortest} to /${longest}, not ${text}`,
    );
  }
  return lan;
}

/** One prefix for each family that the site has. */
export function lansOf(site: SiteSpec): Prefix[] {
  const lans = [lanOf(site, 4), lanOf(site, 6)].filter((lan) => lan !== undefined);
  if (lans.length === 0) throw new ScenarioError(`cannot build site ${site.name}: it needs lan or lan6`);
  return lans;
}

/** The router has the first address of its LAN. */
export function routerAddress(lan: Prefix): string {
  return addressText(lan, 1, "the router");
}

/** The public addresses that are routed to a site's router. */
export function natAddresses(site: SiteSpec): string[] {
  if (site.nat === undefined) return [];
  return [site.nat.address, ...(site.nat.oneToOne ?? []).map((mapping) => mapping.address)];
}

function resolveSiteHosts(site: SiteSpec): ResolvedHost[] {
  const lan = lanOf(site, 4);
  const addresses = lanAddresses(site, 4);
  const addresses6 = lanAddresses(site, 6);
  return site.hosts.map((spec, index) => ({
    name: spec.name,
    spec,
    site,
    publicAddress: spec.public,
    publicAddress6: spec.public6,
    privateAddress: addresses[index],
    privateAddress6: addresses6[index],
    gateway:
      lan !== undefined && internetAccess({ spec, site }) === "router" ? routerAddress(lan) : undefined,
  }));
}

/** The address of each host of a site with its prefix length, or none if the site lacks the family. */
function lanAddresses(site: SiteSpec, family: Family): string[] {
  const { key, hostKey } = LANS[family];
  const lan = lanOf(site, family);
  const written = site.hosts.flatMap((spec) => spec[hostKey] ?? []);
  if (lan === undefined) {
    if (written.length === 0) return [];
    throw new ScenarioError(`cannot use address ${written[0]}: its site has no ${key}`);
  }
  const taken = checkAddresses([routerAddress(lan), ...written], family);
  let offset = FIRST_HOST_OFFSET;

  const nextFree = (name: string): string => {
    for (;;) {
      const address = addressText(lan, offset, name);
      offset += 1;
      if (!taken.has(address)) return address;
    }
  };

  return site.hosts.map((spec) => {
    const address = spec[hostKey] ?? nextFree(spec.name);
    const parsed = parseAddress(address);
    if (parsed === undefined || !containsAddress(lan, parsed)) {
      throw new ScenarioError(`cannot create host ${spec.name}: ${address} is not in ${lan.text}`);
    }
    checkHostAddress(parsed.text, lan);
    return `${parsed.text}/${lan.length}`;
  });
}

function resolveInternetHost(spec: HostSpec): ResolvedHost {
  if (spec.public === undefined && spec.public6 === undefined) {
    throw new ScenarioError(`cannot create host ${spec.name}: it needs a site or a public address`);
  }
  return {
    name: spec.name,
    spec,
    site: undefined,
    publicAddress: spec.public,
    publicAddress6: spec.public6,
    privateAddress: undefined,
    privateAddress6: undefined,
    gateway: undefined,
  };
}

function addressText(lan: Prefix, offset: number, name: string): string {
  const address = addressAt(lan, offset);
  if (address === undefined)
    throw new ScenarioError(`cannot assign an address to ${name}: ${lan.text} is full`);
  return address.text;
}

/** Used for the internet's namespace and for the links of routers. */
const RESERVED_NAMES: ReadonlySet<string> = new Set(["internet", "lan", "wan", "lo"]);

function checkNames(names: readonly string[]): void {
  const seen = new Set<string>();
  for (const name of names) {
    if (!/^[a-z][a-z0-9-]{0,14}$/.test(name)) {
      throw new ScenarioError(
        `cannot use name ${name}: it must be 1 to 15 lowercase letters, digits or dashes`,
      );
    }
    if (RESERVED_NAMES.has(name))
      throw new ScenarioError(`cannot use name ${name}: it is reserved for the lab`);
    if (seen.has(name)) throw new ScenarioError(`cannot use name ${name}: it is used twice`);
    seen.add(name);
  }
}

/**
 * @returns the addresses in canonical form
 * @throws ScenarioError if an address is not a usable host address of the family, or is a duplicate
 */
function checkAddresses(addresses: readonly string[], family: Family): ReadonlySet<string> {
  const seen = new Set<string>();
  for (const address of addresses) {
    const parsed = parseAddress(address);
    if (parsed?.family !== family)
      throw new ScenarioError(`cannot use address ${address}: not an IPv${family} address`);
    if (isLocal(parsed)) throw new ScenarioError(`cannot use address ${address}: it is not routable`);
    if (seen.has(parsed.text)) throw new ScenarioError(`cannot use address ${address}: it is used twice`);
    seen.add(parsed.text);
  }
  return seen;
}

function checkPublicAddresses(addresses: readonly string[]): void {
  checkAddresses(addresses, 4);
  const reserved = addresses.find((address) => [INTERNET_ADDRESS, NAME_SERVER_ADDRESS].includes(address));
  if (reserved !== undefined)
    throw new ScenarioError(`cannot use address ${reserved}: it is reserved for the lab`);
}

function checkPublicAddresses6(addresses: readonly string[]): void {
  const seen = new Set<string>();
  for (const address of addresses) {
    const parsed = parseAddress(address);
    if (parsed?.family !== 6 || !isPublic(parsed))
      throw new ScenarioError(`cannot use address ${address}: not a public IPv6 address`);
    if (seen.has(parsed.text)) throw new ScenarioError(`cannot use address ${address}: it is used twice`);
    seen.add(parsed.text);
  }
}

/** Rejects a LAN that contains a public address: its hosts would treat that address as on-link. */
function checkLan(site: string, lan: Prefix, publicAddresses: readonly string[]): void {
  const inside = [INTERNET_ADDRESS, NAME_SERVER_ADDRESS, ...publicAddresses].find((address) => {
    const parsed = parseAddress(address);
    return parsed !== undefined && containsAddress(lan, parsed);
  });
  if (inside === undefined) return;
  throw new ScenarioError(
    `cannot build site ${site}: its LAN ${lan.text} contains the public address ${inside}`,
  );
}

function checkHostAddress(address: string, lan: Prefix): void {
  if (address === lan.base.text || address === lastAddress(lan).text)
    throw new ScenarioError(
      `cannot use address ${address}: it is the network or broadcast address of the LAN`,
    );
}

/** Checks that every host with a role belongs to a known cluster, and no cluster has two control planes. */
function checkClusters(
  scenario: Scenario,
  hosts: readonly { readonly name: string; readonly spec: HostSpec }[],
): void {
  const names: (string | undefined)[] = scenario.clusters?.map((cluster) => cluster.name) ?? [undefined];
  for (const { name, spec } of hosts) {
    if (names.includes(spec.cluster) || (spec.role === undefined && spec.cluster === undefined)) continue;
    const reason = spec.cluster === undefined ? "no cluster is specified" : `unknown cluster ${spec.cluster}`;
    throw new ScenarioError(`cannot find the cluster of host ${name}: ${reason}`);
  }
  if (new Set(names).size < names.length)
    throw new ScenarioError(`cannot build scenario ${scenario.name}: two clusters have the same name`);
  for (const name of names) {
    const planes = hosts.filter(({ spec }) => spec.role?.kind === "control-plane" && spec.cluster === name);
    if (planes.length <= 1) continue;
    const where = name === undefined ? "" : ` in cluster ${name}`;
    throw new ScenarioError(`cannot build scenario ${scenario.name}: more than one control plane${where}`);
  }
}
