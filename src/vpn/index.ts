/**
 * The VPN client behind `kgctl connect`: it runs the tunnel of one Peer on a Linux machine.
 *
 * `plan`, `identity` and `handshakes` are pure and make the decisions. `connection` starts and ends everything:
 * `host` claims the link, `runs` tracks which Peers this machine created, `gateways` follows a failover, and
 * `tunnel` is the reconcile loop. `peers/` also serves `kgctl peer` and `kgctl showconf`.
 */
export { runConnection } from "./connection.ts";
export { requirePrivileges, SUDO_ADVICE } from "./host.ts";
export { ownAddresses, peerNameOf } from "./identity.ts";
export { planTunnel, type TunnelRequest } from "./plan.ts";
export type { Report } from "./report.ts";
export * from "./session.ts";
