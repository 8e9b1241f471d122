/**
 * Where packets of a host can be got at on their way: the router next to the host, where its packets still have (and those for it have
 * again) the address by which it is told from others.
 */

import { LabError } from "../errors.ts";
import type { Lab } from "../lab.ts";
import type { Namespace } from "../namespace.ts";
import { INTERNET } from "../scenario/blueprint.ts";

/** Packets from one host, at one router. */
export interface Flow {
  /** The router that they pass. */
  readonly router: Namespace;
  /** Whether the router passes them as a bridge, i.e. within a LAN. */
  readonly bridged: boolean;
  /** Source address at that router; undefined for any. */
  readonly from: string | undefined;
  /** Destination address at that router; undefined for any. */
  readonly to: string | undefined;
}

/** Which way packets take between two hosts: over the internet, or within the LAN of their place. */
export type Way = "internet" | "lan";

/**
 * The flow of packets from a host to another one, or to all. `back` turns it around: packets from the other one, or from all, to the host.
 * @throws LabError `missing` when they do not pass there, or cannot be told from those of other hosts
 */
export function flowBetween(lab: Lab, ends: Ends): Flow {
  const { host, other, way = "internet", back = false } = ends;
  const bridged = way === "lan";
  if (other !== undefined && !bridged && isHidden(lab, other) && !isHidden(lab, host)) {
    // Behind a NAT hosts are told from each other only on its inner side.
    return flowBetween(lab, { host: other, other: host, way, back: !back });
  }
  const near = bridged ? inLan(lab, host) : onInternet(lab, host);
  const far =
    other === undefined ? undefined : bridged ? inLan(lab, other).address : farAddress(lab, host, other);
  const router = lab.underlay.namespace(near.router);
  const [from, to] = back ? [far, near.address] : [near.address, far];
  return { router, bridged, from, to };
}

export interface Ends {
  readonly host: string;
  /** @default all others */
  readonly other?: string | undefined;
  /** @default "internet" */
  readonly way?: Way | undefined;
  /** @default false */
  readonly back?: boolean | undefined;
}

/** Whether a host reaches the internet by a NAT only. */
function isHidden(lab: Lab, name: string): boolean {
  return lab.underlay.publicAddress(name) === undefined && lab.host(name).placed.place?.nat !== undefined;
}

function onInternet(lab: Lab, name: string): { router: string; address: string } {
  const { placed } = lab.host(name);
  const own = lab.underlay.publicAddress(name);
  if (own !== undefined) return { router: INTERNET, address: own };
  const address = placed.privateAddress?.split("/")[0];
  if (placed.place?.nat === undefined || address === undefined)
    throw new LabError("missing", `cannot find packets of ${name} on the internet: it has no way there`);
  return { router: placed.place.name, address };
}

function inLan(lab: Lab, name: string): { router: string; address: string } {
  const { placed } = lab.host(name);
  const address = placed.privateAddress?.split("/")[0];
  if (placed.place === undefined || address === undefined)
    throw new LabError("missing", `cannot find packets of ${name} in a LAN: it is in none`);
  return { router: placed.place.name, address };
}

/** The other host's address as packets have it beside the first host. */
function farAddress(lab: Lab, host: string, other: string): string {
  const own = lab.underlay.publicAddress(other);
  if (own !== undefined) return own;
  const place = lab.host(other).placed.place;
  if (place?.nat === undefined)
    throw new LabError("missing", `cannot find packets of ${other} on the internet: it has no way there`);
  const mapped = lab.underlay.natOf(place.name).oneToOne?.find((mapping) => mapping.host === other)?.address;
  if (mapped !== undefined) return mapped;
  if (place.hosts.filter((spec) => spec.public === undefined).length > 1) {
    throw new LabError(
      "missing",
      `cannot tell packets between ${host} and ${other}: others share the public address of ${place.name}`,
    );
  }
  const address = lab.underlay.publicAddress(place.name);
  if (address === undefined)
    throw new LabError("missing", `cannot find packets of ${other}: ${place.name} has no address`);
  return address;
}
