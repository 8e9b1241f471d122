/** Finds the WireGuard peers whose silence is not a fault: those that wait for a failover, and stale nodes. Pure. */
import { hasTunnels, type Plan, servesPeer, standbyTunnels, type Topology } from "../../mesh/index.ts";
import type { PublicKey } from "../../wireguard/index.ts";

export interface StandbyPeers {
  readonly all: ReadonlySet<PublicKey>;
  /** Those Peers among them that may not have this host's key, so a handshake would be pointless. */
  readonly unknowing: ReadonlySet<PublicKey>;
}

export function standbyPeers(topology: Topology): StandbyPeers {
  const all = standbyTunnels(topology);
  const unknowing = new Set<PublicKey>();
  for (const { facts } of hasTunnels(topology) ? topology.peers : []) {
    const isServed = servesPeer(topology, facts);
    // A joined cluster's standby has no prefix but its probe address.
    const isRemoteStandby = facts.probeAddress !== undefined && facts.allowedIPs.length === 1;
    if (!isServed || isRemoteStandby) all.add(facts.publicKey);
    if (!isServed && facts.segment === undefined) unknowing.add(facts.publicKey);
  }
  return { all, unknowing };
}

/** The names of the stale nodes that keep a tunnel of their own. */
export function staleTunnels({ staleNodes }: Plan): Map<PublicKey, string> {
  return new Map(
    staleNodes.filter(({ isMember }) => !isMember).map(({ publicKey, name }) => [publicKey, name]),
  );
}
