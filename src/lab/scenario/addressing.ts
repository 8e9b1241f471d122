/** Assigns addresses to the hosts of a scenario, and validates names and addresses. Pure. */

import { addressAt, containsAddress, type Prefix, parseAddress, parsePrefix } from "../../ip/index.ts";
import { ScenarioError } from "../errors.ts";
import {
  checkAddresses,
  checkHostAddress,
  checkLan,
  checkPublicAddresses,
  checkPublicAddresses6,
} from "./address-checks.ts";
import { checkClusters } from "./cluster-checks.ts";
import type { HostSpec, Place, Scenario } from "./scenario.ts";

/** A host with its site and all defaults resolved. */
export interface PlacedHost {
  readonly name: string;
  readonly spec: HostSpec;
  readonly place: Place | undefined;
  readonly publicAddress: string | undefined;
  readonly publicAddress6: string | undefined;
  /** LAN address with prefix length, e.g. `10.1.0.11/24`. */
  readonly privateAddress: string | undefined;
  /** The LAN's router, if the host's default route uses it. */
  readonly gateway: string | undefined;
}

/** Host addresses start at this offset in the LAN, so that they are easy to tell from routers. */
const FIRST_HOST_OFFSET = 11;

/**
 * Resolves all hosts, in scenario order.
 *
 * @throws ScenarioError if a name or address is malformed, duplicated or outside its LAN
 */
export function placeHosts(scenario: Scenario): PlacedHost[] {
  const places = scenario.places ?? [];
  const inPlaces = places.flatMap((place) => placeInLan(place));
  const onInternet = (scenario.hosts ?? []).map((spec) => placeOnInternet(spec));
  const hosts = [...inPlaces, ...onInternet];

  checkNames([...places.map((place) => place.name), ...hosts.map((host) => host.name)]);
  const publicAddresses = [
    ...hosts.flatMap((host) => host.publicAddress ?? []),
    ...places.flatMap((place) => natAddresses(place)),
  ];
  checkPublicAddresses(publicAddresses);
  checkPublicAddresses6(hosts.flatMap((host) => host.publicAddress6 ?? []));
  for (const place of places) checkLan(place.name, lanOf(place), publicAddresses);
  checkClusters(scenario, hosts);
  return hosts;
}

/** How a host reaches the internet: through its own uplink, through its site's router, or not at all. */
export function reachesBy({
  spec,
  place,
}: Pick<PlacedHost, "spec" | "place">): "uplink" | "router" | undefined {
  if (spec.public !== undefined) return "uplink";
  if (place?.nat !== undefined) return "router";
  return spec.public6 === undefined ? undefined : "uplink";
}

export function lanOf(place: Place): Prefix {
  const lan = parsePrefix(place.lan);
  if (lan === undefined || lan.family !== 4 || lan.length < 16 || lan.length > 27) {
    throw new ScenarioError(
      `cannot build site ${place.name}: lan must be an IPv4 prefix from /16 to /27, not ${place.lan}`,
    );
  }
  return lan;
}

/** The router has the first address of its LAN. */
export function routerAddress(place: Place): string {
  return addressText(lanOf(place), 1, place.name);
}

/** The public addresses that are routed to a site's router. */
export function natAddresses(place: Place): string[] {
  if (place.nat === undefined) return [];
  return [place.nat.address, ...(place.nat.oneToOne ?? []).map((mapping) => mapping.address)];
}

function placeInLan(place: Place): PlacedHost[] {
  const lan = lanOf(place);
  const router = routerAddress(place);
  const written = place.hosts.flatMap((spec) => spec.private ?? []);
  const taken = new Set(written);
  checkAddresses([router, ...written]);
  let offset = FIRST_HOST_OFFSET;

  const nextFree = (name: string): string => {
    for (;;) {
      const address = addressText(lan, offset, name);
      offset += 1;
      if (!taken.has(address)) return address;
    }
  };

  return place.hosts.map((spec) => {
    const address = spec.private ?? nextFree(spec.name);
    const parsed = parseAddress(address);
    if (parsed === undefined || !containsAddress(lan, parsed)) {
      throw new ScenarioError(`cannot create host ${spec.name}: ${address} is not in ${lan.text}`);
    }
    checkHostAddress(address, lan);
    return {
      name: spec.name,
      spec,
      place,
      publicAddress: spec.public,
      publicAddress6: spec.public6,
      privateAddress: `${address}/${lan.length}`,
      gateway: reachesBy({ spec, place }) === "router" ? router : undefined,
    };
  });
}

function placeOnInternet(spec: HostSpec): PlacedHost {
  if (spec.public === undefined && spec.public6 === undefined) {
    throw new ScenarioError(`cannot create host ${spec.name}: it needs a site or a public address`);
  }
  return {
    name: spec.name,
    spec,
    place: undefined,
    publicAddress: spec.public,
    publicAddress6: spec.public6,
    privateAddress: undefined,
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
const OWN_NAMES: ReadonlySet<string> = new Set(["internet", "lan", "wan", "lo"]);

function checkNames(names: readonly string[]): void {
  const seen = new Set<string>();
  for (const name of names) {
    if (!/^[a-z][a-z0-9-]{0,14}$/.test(name)) {
      throw new ScenarioError(
        `cannot use name ${name}: it must be 1 to 15 lowercase letters, digits or dashes`,
      );
    }
    if (OWN_NAMES.has(name)) throw new ScenarioError(`cannot use name ${name}: it is reserved for the lab`);
    if (seen.has(name)) throw new ScenarioError(`cannot use name ${name}: it is used twice`);
    seen.add(name);
  }
}
