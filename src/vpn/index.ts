/**
 * The VPN client behind `kgctl connect`: it runs the tunnel of one Peer on a Linux machine.
 *
 * `plan`, `identity` and `handshakes` are pure and make the decisions. `host` claims the link, `runs` tracks
 * which Peers this machine created, `gateways` follows a failover, and `tunnel` is the reconcile loop.
 */
export { ApiServerAddresses } from "./api-server.ts";
export { GatewayAnnotation } from "./gateways.ts";
export { choosePort, claimLink, requirePrivileges, SUDO_ADVICE } from "./host.ts";
export { DEFAULT_ADDRESS, type Identity, ownAddresses, peerNameOf, whyNotUsable } from "./identity.ts";
export { planTunnel, type TunnelRequest } from "./plan.ts";
export type { Report } from "./report.ts";
export { RUNS_FOLDER, Run } from "./runs.ts";
export { Tunnel } from "./tunnel.ts";
