/**
 * Drivers for a Linux host: links, addresses, routes, policy rules, the WireGuard device, the firewall, the
 * CNI file and the key file.
 *
 * The drivers read a `HostState` and apply `HostChanges`; the planner makes the decisions. They never change
 * what other programs own, a failed operation does not stop the others, and an empty change sends nothing.
 * Drift is detected through netlink events, so no process is spawned while the host is idle.
 *
 * The drivers make one decision themselves: they kill a hung wireguard-go, so that the device is recreated
 * (see `wireguard/hang-detector.ts`).
 */

export { adoptKiloCniFile, createCniFile } from "./cni/config-file.ts";
export { installCniPlugins } from "./cni/plugins.ts";
export { type PodBridge, removePodBridge } from "./cni/pod-bridge.ts";
export { replaceFile } from "./cni/replace-file.ts";
export * from "./drivers.ts";
export { isPortTaken } from "./failures.ts";
export { countAccessPackets } from "./firewall/access-counters.ts";
export { createFirewallDriver } from "./firewall/driver.ts";
export { createHost } from "./host/driver.ts";
export { createIptables, type Iptables } from "./iptables/driver.ts";
export type { KiloAccepts } from "./iptables/kilo.ts";
export { LinkRoles } from "./links/roles.ts";
export { openPacketQueue } from "./netlink/packet-queue.ts";
export * from "./probe/connections.ts";
export { EchoSockets } from "./probe/echo-sockets.ts";
export * from "./probe/host-inspector.ts";
export * from "./probe/prober.ts";
export { RouteChecker } from "./probe/route-checker.ts";
export * from "./routes/kilo.ts";
export { formatRule } from "./routes/rules.ts";
export { createDeviceDriver } from "./wireguard/driver.ts";
export { kernelHasWireguard } from "./wireguard/kernel.ts";
export { generateKey, loadOrCreateKey, publicKeyOf, readKey } from "./wireguard/key-file.ts";
export { runUserspace } from "./wireguard/userspace.ts";
