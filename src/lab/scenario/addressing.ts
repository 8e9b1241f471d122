/** Where every host of a scenario stands and which addresses it has. Pure. */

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

/** A host with all that the scenario left to be worked out. */
export interface PlacedHost {
  readonly name: string;
  readonly spec: HostSpec;
  readonly place: Place | undefined;
  readonly publicAddress: string | undefined;
  readonly publicAddress6: string | undefined;
  /** Address and length in the LAN, e.g. `10.1.0.11/24`. */
  readonly privateAddress: string | undefined;
  /** The router of the LAN, where that is the way to the internet. */
  readonly gateway: string | undefined;
}

/** Hosts count from here in their LAN, so that they are told from routers at a glance. */
const FIRST_HOST_OFFSET = 11;

/**
 * Places all hosts of a scenario, in its order.
 * @throws ScenarioError when a name or address is used twice, is malformed, or lies outside its LAN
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

/** How a host reaches the internet: by an uplink of its own, by the router of its place, or not at all. */
export function reachesBy({
  spec,
  place,
}: Pick<PlacedHost, "spec" | "place">): "uplink" | "router" | undefined {
  if (spec.public !== undefined) return "uplink";
  if (place?.nat !== undefined) return "router";
  return spec.public6 === undefined ? undefined : "uplink";
}

/** The LAN of a place, parsed. */
export function lanOf(place: Place): Prefix {
  const lan = parsePrefix(place.lan);
  if (lan === undefined || lan.family !== 4 || lan.length < 16 || lan.length > 27) {
    throw new ScenarioError(
      `cannot build place ${place.name}: lan is no IPv4 prefix of /16 to /27 (${place.lan})`,
    );
  }
  return lan;
}

/** Address of the router in its LAN: the first one. */
export function routerAddress(place: Place): string {
  return addressText(lanOf(place), 1, place.name);
}

/** Public addresses that lead to a place's router. */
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
      throw new ScenarioError(`cannot place host ${spec.name}: ${address} is not in ${lan.text}`);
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
    throw new ScenarioError(`cannot place host ${spec.name}: it is in no place and has no public address`);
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
  if (address === undefined) throw new ScenarioError(`cannot place ${name}: ${lan.text} is full`);
  return address.text;
}

/** Of the internet's namespace, and of links of routers. */
const OWN_NAMES: ReadonlySet<string> = new Set(["internet", "lan", "wan", "lo"]);

function checkNames(names: readonly string[]): void {
  const seen = new Set<string>();
  for (const name of names) {
    if (!/^[a-z][a-z0-9-]{0,14}$/.test(name)) {
      throw new ScenarioError(`cannot use name ${name}: 1 to 15 characters of a-z, 0-9 and dash are allowed`);
    }
    if (OWN_NAMES.has(name)) throw new ScenarioError(`cannot use name ${name}: the lab itself uses it`);
    if (seen.has(name)) throw new ScenarioError(`cannot use name ${name}: it is used twice`);
    seen.add(name);
  }
}
