/** Reads and sets the addresses that kg adds to the loopback, the private link and the VXLAN link. See `HostAddress`. */
import { type Address, familyBits, interfaceAddress } from "../../ip/index.ts";
import { type HostAddress, LINK_LOCAL_PREFIX, ROUTE_PROTOCOL } from "../../mesh/index.ts";
import type { ApplyFailure } from "../drivers.ts";
import { createFailure, failureOf } from "../failures.ts";
import { isNetlinkError, type NetlinkSocket } from "../netlink/index.ts";
import {
  addMarkedAddressRequest,
  type LinkAddress,
  listAddresses,
  removeAddressRequest,
} from "./addresses.ts";
import type { Link } from "./links.ts";
import type { LinksByRole } from "./roles.ts";

/** The loopback has this index in every network namespace. */
const LOOPBACK = { index: 1, name: "lo" };

/** Addresses have no protocol field before Linux 5.18, so kg marks its own with the metric. */
export function isHostAddress(
  { link, cidr: { address, length }, metric }: LinkAddress,
  vxlan?: Link,
): boolean {
  if (metric !== ROUTE_PROTOCOL || length !== familyBits(address.family)) return false;
  if (link === vxlan?.index) return true;
  return (
    link === LOOPBACK.index || (address.family === 6 && address.value >> 32n === LINK_LOCAL_PREFIX >> 32n)
  );
}

function linksOf(roles: LinksByRole) {
  return { loopback: LOOPBACK, private: roles.get("private"), vxlan: roles.get("vxlan") };
}

/** Omits an address on a former private link. The next change removes it. */
export function readHostAddresses(all: readonly LinkAddress[], roles: LinksByRole): HostAddress[] {
  const links = linksOf(roles);
  return all
    .filter((each) => isHostAddress(each, links.vxlan))
    .flatMap(({ link: index, cidr: { address } }): HostAddress[] => {
      const link = (["loopback", "private", "vxlan"] as const).find((role) => links[role]?.index === index);
      return link === undefined ? [] : [{ link, address }];
    });
}

export interface AddressResult {
  readonly removed: string[];
  readonly failures: ApplyFailure[];
}

/** Adds the missing addresses and removes all others of kg's. Throws NetlinkError if it cannot list them. */
export function setHostAddresses(
  socket: NetlinkSocket,
  desired: readonly HostAddress[],
  roles: LinksByRole,
): AddressResult {
  const links = linksOf(roles);
  const keyOf = (index: number, { text }: Address) => `${index} ${text}`;
  const existing = listAddresses(socket).filter((each) => isHostAddress(each, links.vxlan));
  const surplus = new Map(existing.map((each) => [keyOf(each.link, each.cidr.address), each]));
  const result: AddressResult = { removed: [], failures: [] };
  for (const { link: part, address } of desired) {
    const link = links[part];
    if (link === undefined || surplus.delete(keyOf(link.index, address))) continue;
    try {
      const cidr = interfaceAddress(address, familyBits(address.family));
      socket.request(addMarkedAddressRequest(link, cidr, ROUTE_PROTOCOL));
    } catch (error) {
      if (isNetlinkError(error, "EEXIST")) continue;
      const disabled = `cannot add address ${address.text} to ${link.name}: IPv6 is disabled; set net.ipv6.conf.${link.name}.disable_ipv6=0`;
      result.failures.push(
        isNetlinkError(error, "EACCES")
          ? createFailure(part, link.name, "EACCES", disabled)
          : failureOf(part, link.name, error),
      );
    }
  }
  for (const { link: index, cidr } of surplus.values()) {
    const link = Object.values(links).find((each) => each?.index === index) ?? { index, name: `${index}` };
    try {
      socket.request(removeAddressRequest(link, cidr));
      result.removed.push(`address ${cidr.text} of link ${link.name}`);
    } catch (error) {
      result.failures.push(failureOf("address", link.name, error));
    }
  }
  return result;
}
