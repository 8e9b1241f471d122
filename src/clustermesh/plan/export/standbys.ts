/**
 * Exports the standbys of a source cluster. Each becomes a Peer that has only its probe address, so that it can
 * test its own tunnel to the target, and so that a failover only has to move allowed IPs.
 */
import { hostPrefix, networkOf, type Prefix } from "../../../ip/index.ts";
import { assignProbeAddresses, type ReadyNode } from "../../../mesh/index.ts";
import type { PublicKey } from "../../../wireguard/index.ts";
import type { SegmentGateways } from "../model.ts";
import { peerName } from "../peers/manifest.ts";
import type { Member } from "../spec/parse.ts";
import type { ExportedSegment, SourceSegment } from "./leaders.ts";
import { isProblem, isTunnelAllowed } from "./node.ts";

/**
 * Has the shape of a segment, so that a target checks it in the same way. `tunnel` is the probe address, and
 * `hosts` are the node's addresses, which the leader's Peer carries.
 */
export interface ExportedStandby extends ExportedSegment {
  readonly standbyOf: { readonly node: string; readonly tunnel: Prefix };
}

/**
 * A standby that cannot be exported is omitted without a warning, because no traffic depends on it.
 * @param found All segments, because the probe addresses of unusable ones are taken too.
 */
export function exportStandbys(
  found: readonly SourceSegment[],
  exported: ReadonlySet<string>,
  member: Member,
): ExportedStandby[] {
  const subnet = found.find(({ gateways }) => gateways.length > 1)?.tunnel;
  if (subnet === undefined) return [];
  const ranked = found.flatMap(({ gateways }) => (gateways.length > 1 ? gateways : []));
  const addresses = assignProbeAddresses(
    ranked.map(({ facts }) => facts as ReadyNode),
    networkOf(subnet),
    found.map(({ tunnel }) => tunnel.address),
  );
  return found.flatMap(({ leader, gateways, tunnel }) =>
    gateways.flatMap(({ name, facts, key, endpoints, hosts }) => {
      const address = addresses.get(facts as ReadyNode);
      if (name === leader.name || !exported.has(leader.name) || isProblem(endpoints)) return [];
      if (address === undefined || !isTunnelAllowed(address, member)) return [];
      const standbyOf = { node: leader.name, tunnel: hostPrefix(tunnel.address) };
      const own = { node: name, publicKey: key as PublicKey, endpoints, tunnel: hostPrefix(address) };
      return { ...own, pods: [], hosts, undeclared: [], standbyOf };
    }),
  );
}

export function segmentGateways(found: readonly SourceSegment[], member: Member): SegmentGateways[] {
  return found.flatMap(({ leader, gateways, implied }) => {
    if (gateways.length === 0) return [];
    const peers = gateways.map(({ name }) => ({
      node: name,
      peer: peerName(member.mesh.name, member.name, name),
    }));
    return { leader: leader.name, implied, peers };
  });
}
