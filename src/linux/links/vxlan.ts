/**
 * The VXLAN link. It is in "external" mode, so each route gives the outer addresses, and uses the Generic
 * Protocol Extension (GPE), so it carries IP packets without an Ethernet header and needs no neighbour entries.
 */
import { VXLAN_LINK, VXLAN_PORT, type VxlanChange } from "../../mesh/index.ts";
import type { ApplyFailure } from "../drivers.ts";
import { createFailure, failureOf } from "../failures.ts";
import { isNetlinkError, type NetlinkSocket } from "../netlink/index.ts";
import { createLinkRequest, findLink, type Link, mtuRequest, removeLinkRequest, upRequest } from "./links.ts";

/** linux/if_link.h */
const IFLA_VXLAN_LEARNING = 7;
const IFLA_VXLAN_PORT = 15;
const IFLA_VXLAN_COLLECT_METADATA = 25;
const IFLA_VXLAN_GPE = 27;

/** @param expect see `LinkJob` */
export function changeVxlan(
  socket: NetlinkSocket,
  change: VxlanChange,
  expect: (link: Link) => void,
): ApplyFailure[] {
  try {
    if (change === "remove") removeVxlan(socket);
    else setUp(socket, change.mtu, expect);
    return [];
  } catch (error) {
    const fail = (code: string, reason: string) => [
      createFailure("vxlan", VXLAN_LINK, code, `cannot set up link ${VXLAN_LINK}: ${reason}`),
    ];
    if (isNetlinkError(error, "EOPNOTSUPP"))
      return fail("EOPNOTSUPP", "the kernel does not support VXLAN; load the vxlan module");
    if (isNetlinkError(error, "EADDRINUSE", "EEXIST"))
      return fail("EADDRINUSE", `UDP port ${VXLAN_PORT} is in use; stop the program that has it`);
    return [failureOf("vxlan", VXLAN_LINK, error)];
  }
}

/** Returns descriptions of what was removed. Throws NetlinkError. */
export function removeVxlan(socket: NetlinkSocket): string[] {
  const link = findLink(socket, VXLAN_LINK);
  if (link === undefined) return [];
  socket.request(removeLinkRequest(link));
  return [`VXLAN link ${link.name}`];
}

function setUp(socket: NetlinkSocket, mtu: number, expect: (link: Link) => void): void {
  const link = findLink(socket, VXLAN_LINK) ?? create(socket);
  if (link === undefined) return;
  expect(link);
  expect({ ...link, mtu });
  if (link.mtu !== mtu) socket.request(mtuRequest(link, mtu));
  if (link.up) return;
  socket.request(upRequest(link, true));
  expect({ ...link, mtu, up: true });
}

function create(socket: NetlinkSocket): Link | undefined {
  socket.request(
    createLinkRequest(VXLAN_LINK, "vxlan", (data) => {
      data.attributeU8(IFLA_VXLAN_LEARNING, 0);
      data.attribute(IFLA_VXLAN_PORT, Uint8Array.of(VXLAN_PORT >> 8, VXLAN_PORT & 0xff));
      data.attributeU8(IFLA_VXLAN_COLLECT_METADATA, 1);
      data.attribute(IFLA_VXLAN_GPE, new Uint8Array());
    }),
  );
  return findLink(socket, VXLAN_LINK);
}
