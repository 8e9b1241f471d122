/** Reads and sets the addresses that kg adds to links that it does not own. See `HostAddress`. */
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

/** The loopback has this index in every network namespace. */
const LOOPBACK = { index: 1, name: "lo" };

/** Addresses have no protocol field before Linux 5.18, so kg marks its own with the metric. */
export function isHostAddress({ link, cidr: { address, length }, metric }: LinkAddress): boolean {
  if (metric !== ROUTE_PROTOCOL || length !== familyBits(address.family)) return false;
  return (
    link === LOOPBACK.index || (address.family === 6 && address.value >> 32n === LINK_LOCAL_PREFIX >> 32n)
  );
}

/** Omits an address on a former private link. The next change removes it. */
export function readHostAddresses(all: readonly LinkAddress[], privateLink: Link | undefined): HostAddress[] {
  return all.filter(isHostAddress).flatMap(({ link, cidr: { address } }): HostAddress[] => {
    if (link === LOOPBACK.index) return [{ link: "loopback", address }];
    return link === privateLink?.index ? [{ link: "private", address }] : [];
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
  privateLink: Link | undefined,
): AddressResult {
  const keyOf = (index: number, { text }: Address) => `${index} ${text}`;
  const existing = listAddresses(socket).filter(isHostAddress);
  const surplus = new Map(existing.map((each) => [keyOf(each.link, each.cidr.address), each]));
  const result: AddressResult = { removed: [], failures: [] };
  for (const { link: part, address } of desired) {
    const link = part === "loopback" ? LOOPBACK : privateLink;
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
    const link = [LOOPBACK, privateLink].find((each) => each?.index === index) ?? { index, name: `${index}` };
    try {
      socket.request(removeAddressRequest(link, cidr));
      result.removed.push(`address ${cidr.text} of link ${link.name}`);
    } catch (error) {
      result.failures.push(failureOf("address", link.name, error));
    }
  }
  return result;
}
