/**
 * Separates the WireGuard peers that exist only for failover from the others. Pure.
 *
 * A host counts as a standby by the election, not by who is active, so that the result does not depend on whether
 * a hold time has ended yet.
 */
import type { ApiObject } from "../../control-plane/objects.ts";
import type { HostReport } from "../report-schema.ts";

export function separateStandbyPeers(host: HostReport, items: readonly ApiObject[]): HostReport {
  const nodes = new Map(
    items.flatMap(({ kind, metadata }) => (kind === "Node" ? [[metadata.name, metadata]] : [])),
  );
  const node = nodes.get(host.name);
  const annotations = node?.annotations as Readonly<Record<string, string>> | undefined;
  const isElected = node === undefined || Boolean(annotations?.["kilo.squat.ai/wireguard-ip"]);
  const wireguard = host.wireguard.map((device) => {
    // A standby has its probe address on the link. A follower has no address, so its leftover peers still count.
    const hasAddress = host.links.some(({ name, addresses }) => name === device.link && addresses.length > 0);
    // A remote leader has at least its tunnel address and a pod CIDR.
    const standbyPeers = device.peers.filter(
      ({ name = "", allowedIPs }) =>
        (!isElected && hasAddress) || (nodes.has(name) && allowedIPs.length === 1),
    );
    if (standbyPeers.length === 0) return device;
    return { ...device, peers: device.peers.filter((peer) => !standbyPeers.includes(peer)), standbyPeers };
  });
  return { ...host, wireguard };
}
