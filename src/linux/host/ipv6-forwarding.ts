/**
 * Enables IPv6 forwarding. A host that forwards ignores router advertisements and drops the default route that
 * it learned from them, except on links with `accept_ra=2`, so that is set first.
 */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { MAIN_TABLE } from "../../mesh/index.ts";
import { errorMessage } from "../../runtime/index.ts";
import { listLinks } from "../links/links.ts";
import type { NetlinkSocket } from "../netlink/index.ts";
import { listAllRoutes } from "../routes/codec.ts";

/** /proc/sys is read-only in a container without privileges, so the chart mounts the host's. */
const HOST_SETTINGS = "/host/proc/sys/net/ipv6/conf";
const SETTINGS = "/proc/sys/net/ipv6/conf";

/** linux/rtnetlink.h: a route from a router advertisement. */
const RTPROT_RA = 9;

/**
 * Returns why it failed, or undefined. Only the private link and links with a default route get `accept_ra=2`,
 * so that a pod cannot advertise itself as the host's router.
 */
export function enableIPv6Forwarding(
  socket: NetlinkSocket,
  privateLink: string | undefined,
): string | undefined {
  const folder = existsSync(HOST_SETTINGS) ? HOST_SETTINGS : SETTINGS;
  const read = (setting: string) => readFileSync(`${folder}/${setting}`, "utf8").trim();
  let isEnabled = false;
  try {
    isEnabled = read("all/forwarding") !== "0";
    const defaults = listAllRoutes(socket, { table: MAIN_TABLE, selects: ([, length]) => length === 0 });
    // If another program, such as the CNI's bridge plugin, has enabled forwarding, an advertised default route is
    // gone or will expire.
    const hasStaticRoute = defaults.some(({ family, protocol }) => family === 6 && protocol !== RTPROT_RA);
    if (isEnabled && hasStaticRoute) return undefined;
    const links = listLinks(socket).filter(
      ({ name, index }) => name === privateLink || defaults.some(({ link }) => link === index),
    );
    for (const { name } of links) {
      const setting = `${name}/accept_ra`;
      if (existsSync(`${folder}/${setting}`) && read(setting) === "1")
        writeFileSync(`${folder}/${setting}`, "2");
    }
    if (!isEnabled) writeFileSync(`${folder}/all/forwarding`, "1");
    return undefined;
  } catch (error) {
    if (isEnabled) return undefined;
    return `cannot enable IPv6 forwarding: ${errorMessage(error)}; set accept_ra=2 on the uplink and net.ipv6.conf.all.forwarding=1`;
  }
}
