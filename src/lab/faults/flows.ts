/**
 * Finds the router at which a host's packets can be matched by address. For a host behind NAT that is the NAT
 * router, where the packets still carry the host's private address.
 */

import { LabError } from "../errors.ts";
import type { Lab } from "../lab.ts";
import type { Namespace } from "../network/namespace.ts";
import { INTERNET } from "../scenario/blueprint.ts";

/** One direction of traffic, as seen at one router. */
export interface Flow {
  readonly router: Namespace;
  /** True within a LAN, where the router acts as a bridge. */
  readonly bridged: boolean;
  /** Source address at that router; undefined for any. */
  readonly from: string | undefined;
  /** Destination address at that router; undefined for any. */
  readonly to: string | undefined;
}

export type Network = "internet" | "lan";

/**
 * Returns the flow from `host` to `other`, or to all hosts. `back` reverses the direction.
 *
 * @throws LabError `missing` if the packets do not take that path, or cannot be distinguished from those of
 * other hosts
 */
export function flowBetween(lab: Lab, ends: Ends): Flow {
  const { host, other, way = "internet", reverse = false } = ends;
  const bridged = way === "lan";
  if (other !== undefined && !bridged && isBehindNat(lab, other) && !isBehindNat(lab, host)) {
    // Hosts behind a NAT can only be distinguished on its LAN side.
    return flowBetween(lab, { host: other, other: host, way, reverse: !reverse });
  }
  const near = bridged ? inLan(lab, host) : onInternet(lab, host);
  const far =
    other === undefined ? undefined : bridged ? inLan(lab, other).address : farAddress(lab, host, other);
  const router = lab.underlay.namespace(near.router);
  const [from, to] = reverse ? [far, near.address] : [near.address, far];
  return { router, bridged, from, to };
}

export interface Ends {
  readonly host: string;
  /** @default all others */
  readonly other?: string | undefined;
  /** @default "internet" */
  readonly way?: Network | undefined;
  /** @default false */
  readonly reverse?: boolean | undefined;
}

/** Whether a host reaches the internet only through a NAT. */
function isBehindNat(lab: Lab, name: string): boolean {
  return lab.underlay.publicAddress(name) === undefined && lab.host(name).resolved.site?.nat !== undefined;
}

function onInternet(lab: Lab, name: string): { router: string; address: string } {
  const { resolved } = lab.host(name);
  const own = lab.underlay.publicAddress(name);
  if (own !== undefined) return { router: INTERNET, address: own };
  const address = resolved.privateAddress?.split("/")[0];
  if (resolved.site?.nat === undefined || address === undefined)
    throw new LabError("missing", `cannot match packets of ${name} on the internet: it has no route to it`);
  return { router: resolved.site.name, address };
}

function inLan(lab: Lab, name: string): { router: string; address: string } {
  const { resolved } = lab.host(name);
  const address = resolved.privateAddress?.split("/")[0];
  if (resolved.site === undefined || address === undefined)
    throw new LabError("missing", `cannot match packets of ${name} in a LAN: it is not in a site`);
  return { router: resolved.site.name, address };
}

/** The address of `other` as seen from the router next to `host`. */
function farAddress(lab: Lab, host: string, other: string): string {
  const own = lab.underlay.publicAddress(other);
  if (own !== undefined) return own;
  const site = lab.host(other).resolved.site;
  if (site?.nat === undefined)
    throw new LabError("missing", `cannot match packets of ${other} on the internet: it has no route to it`);
  const mapped = lab.underlay.natOf(site.name).oneToOne?.find((mapping) => mapping.host === other)?.address;
  if (mapped !== undefined) return mapped;
  if (site.hosts.filter((spec) => spec.public === undefined).length > 1) {
    throw new LabError(
      "missing",
      `cannot match packets between ${host} and ${other}: several hosts share the public address of ${site.name}`,
    );
  }
  const address = lab.underlay.publicAddress(site.name);
  if (address === undefined)
    throw new LabError("missing", `cannot match packets of ${other}: ${site.name} has no address`);
  return address;
}
