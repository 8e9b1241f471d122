/**
 * Netlink sockets, messages and attributes, for rtnetlink, generic netlink and nfnetlink.
 *
 * Parsers check all lengths and skip malformed data. Subscriptions report lost events and keep working
 * afterwards. Errors carry the errno name and the kernel's message.
 */

export { type IcmpAddon, type NetlinkAddon, nativeAddon, type TcpAddon } from "./addon.ts";
export * from "./bytes.ts";
export * from "./error.ts";
export * from "./message.ts";
export * from "./socket.ts";
