/** Drivers for a VPN client: a Linux machine that is a Peer of the mesh and not a node. */
export { assertPortFree } from "../wireguard/port-probe.ts";
export { ClientLink, type ClientState, hasNetAdmin, type LocalNetwork, linkAliases } from "./link.ts";
