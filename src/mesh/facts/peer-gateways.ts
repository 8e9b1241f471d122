/** The Peer annotations by which a WireGuard peer outside the cluster follows a gateway failover. */
import { type Address, hostPrefix, type Prefix, parseAddress } from "../../ip/index.ts";
import type { PeerObject } from "../objects.ts";
import { type Problem, peerProblem, quoted } from "../problems.ts";

export const PEER_ANNOTATIONS = {
  /** Comma-separated names of the nodes that the Peer uses instead of their locations' elected nodes. */
  gateways: "kilomesh.io/gateways",
  /** On a ClusterMesh Peer: the tunnel address of the segment of which it is a gateway. */
  segment: "kilomesh.io/segment",
  /** On the ClusterMesh Peer of a standby: its probe address. */
  probeAddress: "kilomesh.io/probe-address",
  /** On a ClusterMesh Peer: its controller does not need this cluster's agents to check in. */
  checkIns: "kilomesh.io/check-ins",
} as const;

/** One for each location of the largest supported mesh. So many of the longest names fit into an object. */
export const MAX_PEER_GATEWAYS = 1000;

const NODE_NAME = /^[a-z0-9](?:[a-z0-9.-]{0,251}[a-z0-9])?$/;
const NO_GATEWAYS: readonly string[] = [];

export interface PeerGateways {
  /** The nodes of this cluster that the Peer sends to. In any other location, it uses the elected node. */
  readonly gateways: readonly string[];
  /**
   * The tunnel address of the joined cluster's segment of which this Peer is a gateway. It is set only if that
   * cluster also has tunnels to this cluster's standbys.
   */
  readonly segment?: Address | undefined;
  /** Set if that gateway is a standby. It is one of the allowed IPs. */
  readonly probeAddress?: Address | undefined;
}

interface PeerSpecFacts {
  readonly allowedIPs: readonly Prefix[];
  readonly isFromClusterMesh: boolean;
}

/** Invalid values are ignored and appended to `problems`. */
export function readPeerGateways(peer: PeerObject, spec: PeerSpecFacts, problems: Problem[]): PeerGateways {
  const { name, annotations } = peer.metadata;
  if (annotations === undefined) return { gateways: NO_GATEWAYS };
  const report = (key: string, message: string) =>
    problems.push(peerProblem(name, "peer-invalid", `${key}: ${message}`, `metadata.annotations[${key}]`));
  const address = (key: string) => {
    const text = spec.isFromClusterMesh ? annotations[key] : undefined;
    const parsed = text === undefined ? undefined : parseAddress(text);
    if (text !== undefined && parsed === undefined) report(key, `${quoted(text)} is not an IP address`);
    return parsed;
  };

  const items = (annotations[PEER_ANNOTATIONS.gateways] ?? "").split(",", MAX_PEER_GATEWAYS + 1);
  if (items.length > MAX_PEER_GATEWAYS)
    report(PEER_ANNOTATIONS.gateways, `only the first ${MAX_PEER_GATEWAYS} names are used`);
  const names = items.slice(0, MAX_PEER_GATEWAYS).flatMap((item) => item.trim() || []);
  const invalid = names.find((item) => !NODE_NAME.test(item));
  if (invalid !== undefined) report(PEER_ANNOTATIONS.gateways, `${quoted(invalid)} is not a node name`);

  // The accept list bounds the allowed IPs, and so it bounds this address too.
  const probeAddress = address(PEER_ANNOTATIONS.probeAddress);
  return {
    gateways: names.filter((item) => NODE_NAME.test(item)),
    segment: address(PEER_ANNOTATIONS.segment),
    probeAddress: probeAddress && carries(spec, probeAddress) ? probeAddress : undefined,
  };
}

function carries({ allowedIPs }: PeerSpecFacts, address: Address): boolean {
  const { text } = hostPrefix(address);
  return allowedIPs.some((prefix) => prefix.text === text);
}

/** Whether the Peer is a joined cluster's standby, which has no allowed IP but its probe address. */
export function isStandbyPeer(peer: PeerGateways & PeerSpecFacts): boolean {
  return peer.probeAddress !== undefined && peer.allowedIPs.length === 1;
}

/**
 * The Peers that carry the tunnel address of a joined cluster's segment, one for each segment. The remote
 * cluster answers an echo request to `segment` from any gateway of this cluster, so a standby can probe it.
 */
export function witnessPeers<Peer extends PeerGateways & PeerSpecFacts>(
  peers: readonly Peer[],
): (Peer & { readonly segment: Address })[] {
  return peers.filter(
    (peer): peer is Peer & { readonly segment: Address } =>
      peer.segment !== undefined && carries(peer, peer.segment),
  );
}
