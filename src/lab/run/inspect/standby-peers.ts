/**
 * Separates the WireGuard peers that exist only for failover from the others. Pure.
 *
 * A host counts as a standby by the election, not by who is active, so that the result does not depend on whether
 * a hold time has ended yet.
 */
import { coveredBy, parsePrefix } from "../../../ip/index.ts";
import type { ApiObject } from "../../control-plane/objects.ts";
import type { HostReport } from "../report-schema.ts";

export function separateStandbyPeers(host: HostReport, items: readonly ApiObject[]): HostReport {
  const tunnelAddresses = new Map(
    items.flatMap(({ kind, metadata: { name, annotations } }) => {
      const address = (annotations as Record<string, string> | undefined)?.["kilo.squat.ai/wireguard-ip"];
      return kind === "Node" ? [[name, address ?? ""]] : [];
    }),
  );
  const isElected = tunnelAddresses.get(host.name) !== "";
  const prefixesOf = (texts: Iterable<string>) => [...texts].flatMap((text) => parsePrefix(text) ?? []);
  const isInSubnet = coveredBy(prefixesOf(tunnelAddresses.values()));
  const wireguard = host.wireguard.map((device) => {
    // A standby has its probe address on the link. A follower has no address, so its leftover peers still count.
    const hasAddress = host.links.some(({ name, addresses }) => name === device.link && addresses.length > 0);
    // A remote leader has a pod CIDR. The probe and relay addresses of a standby are all in the subnet.
    const standbyPeers = device.peers.filter(
      ({ name = "", allowedIPs }) =>
        (!isElected && hasAddress) || (tunnelAddresses.has(name) && prefixesOf(allowedIPs).every(isInSubnet)),
    );
    if (standbyPeers.length === 0) return device;
    return { ...device, peers: device.peers.filter((peer) => !standbyPeers.includes(peer)), standbyPeers };
  });
  return { ...host, wireguard };
}
