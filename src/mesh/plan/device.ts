/** Plans the WireGuard device of a host, and finds the peers that it has to wait for. */
import {
  comparePrefixes,
  containsAddress,
  hostPrefix,
  isPublic,
  type Prefix,
  uniquePrefixes,
} from "../../ip/index.ts";
import {
  type DeviceConfig,
  type PeerConfig,
  type PublicKey,
  type SocketEndpoint,
  sameEndpoint,
} from "../../wireguard/index.ts";
import type { OwnHost } from "../options.ts";
import { announcesInternalIP, endpointOwner, isBehindNat } from "../topology/endpoints.ts";
import { servesPeer } from "../topology/serving.ts";
import { hasTunnels, type RemoteEnd, remoteEnds, type Segment, type Topology } from "../topology/topology.ts";
import { automaticKeepalive, tunnelKeepalive } from "./nat.ts";
import type { Holder, Ownership } from "./ownership.ts";
import { relayAllowedIPs } from "./relays.ts";

export interface DeviceOptions {
  readonly own: OwnHost;
  /** The listen port if this node announces no endpoint. */
  readonly port: number;
  /** Allowed IPs beyond a segment's claims. See `routeCiliumTunnels`. */
  readonly extraAllowedIPs?: ReadonlyMap<Segment, readonly Prefix[]> | undefined;
}

/**
 * A leader or standby gets one peer per remote gateway and per external Peer, sorted by key. A follower gets
 * none. The device listens on the port of this node's endpoint, so `force-endpoint` also changes the port.
 */
export function planDevice(
  topology: Topology,
  ownership: Ownership,
  { own, port, extraAllowedIPs }: DeviceOptions,
): DeviceConfig {
  const listenPort = topology.ownNode?.endpoints[0]?.port ?? port;
  const peers = hasTunnels(topology) ? gatewayPeers(topology, ownership, own, extraAllowedIPs) : [];
  return {
    privateKey: own.privateKey,
    listenPort,
    peers: peers.sort((a, b) => (a.publicKey < b.publicKey ? -1 : 1)),
  };
}

function gatewayPeers(
  topology: Topology,
  ownership: Ownership,
  own: OwnHost,
  extra: DeviceOptions["extraAllowedIPs"],
): PeerConfig[] {
  const keepaliveTo = tunnelKeepalive(topology, own);
  const keepaliveOfPeer = peerKeepalive(topology, own);
  // A device cannot peer with its own key, even if another object owns that key.
  const ownKey = topology.ownNode?.publicKey;
  const ends = remoteEnds(topology).filter(
    (end) => ownership.hasUsableKey(end) && end.node.publicKey !== ownKey,
  );
  const peers = topology.peers.filter(
    (peer) => ownership.hasUsableKey(peer) && peer.facts.publicKey !== ownKey,
  );
  return [
    ...ends.map((end) => ({
      publicKey: end.node.publicKey,
      endpoint: end.relay?.endpoint ?? end.endpoint,
      allowedIPs: allowedIPsOf(end, topology, ownership, extra?.get(end.segment)),
      persistentKeepalive: keepaliveTo(end),
    })),
    ...peers.map((peer) => {
      const { facts, endpoint } = peer;
      return {
        publicKey: facts.publicKey,
        presharedKey: facts.presharedKey,
        endpoint,
        allowedIPs: heldPrefixes(peer, ownership),
        persistentKeepalive: keepaliveOfPeer(peer),
      };
    }),
  ];
}

/** Returns the keepalive of this host's tunnel to a Peer, or 0. */
export function peerKeepalive(topology: Topology, own: OwnHost): (peer: Topology["peers"][number]) => number {
  const automatic = automaticKeepalive(topology, own);
  return ({ facts, endpoint }) => {
    // Only a joined cluster knows the gateways that do not serve it.
    if (!facts.isFromClusterMesh && !servesPeer(topology, facts)) return 0;
    // The Peer's own setting comes first. One without an endpoint may be offline, and is left alone.
    return facts.persistentKeepalive || automatic(facts.endpoint && endpoint);
  };
}

/** Every gateway has its probe and relay addresses, and the leader has the prefixes of its segment too. */
function allowedIPsOf(
  end: RemoteEnd,
  { relays }: Topology,
  ownership: Ownership,
  extra: readonly Prefix[] = [],
): Prefix[] {
  const { segment, isLeader, probeAddress } = end;
  const own = [...(probeAddress ? [hostPrefix(probeAddress)] : []), ...relayAllowedIPs(relays, end)];
  if (!isLeader) return own.sort(comparePrefixes);
  const held = ownership.heldBy(segment).map(({ prefix }) => prefix);
  return uniquePrefixes([...own, ...held, ...extra]).sort(comparePrefixes);
}

/** The keepalive is that of the local side, whose NAT mapping it keeps open. */
export function segmentPeer(segment: Segment, ownership: Ownership, persistentKeepalive: number): PeerConfig {
  return {
    publicKey: segment.leader.publicKey,
    endpoint: segment.endpoint,
    allowedIPs: heldPrefixes(segment, ownership),
    persistentKeepalive,
  };
}

/** The prefixes that the holder has won, sorted. */
export function heldPrefixes(holder: Holder, { heldBy }: Ownership): Prefix[] {
  return heldBy(holder)
    .map(({ prefix }) => prefix)
    .sort(comparePrefixes);
}

/**
 * Returns the peers that must initiate the handshake because this host cannot reach them: undiscovered nodes
 * behind NAT, and external Peers without an endpoint or with a keepalive and a private one.
 *
 * A node that announces its private internal IP but has no keepalive may or may not be behind NAT. It is
 * included if this host announces a better endpoint, which that node can reach either way.
 */
export function inboundOnlyPeers(topology: Topology, { connected = [] }: OwnHost): ReadonlySet<PublicKey> {
  const { ownNode } = topology;
  const isPublicHost =
    ownNode !== undefined &&
    (ownNode.externalEndpoints.length > 0 ||
      !announcesInternalIP(endpointOwner(ownNode, ownNode.endpoints[0])));
  const isHidden = (endpoint: SocketEndpoint | undefined) =>
    isPublicHost &&
    endpoint !== undefined &&
    !isPublic(endpoint.address) &&
    !connected.some((prefix) => containsAddress(prefix, endpoint.address));
  const gateways = remoteEnds(topology).filter(
    (end) => end.node.reportsNat && hasInternalEndpoint(end) && isHidden(end.endpoint),
  );
  const peers = topology.peers.filter(
    ({ endpoint, facts }) =>
      endpoint === undefined ||
      (facts.persistentKeepalive > 0 && sameEndpoint(endpoint, facts.endpoint) && isHidden(endpoint)),
  );
  return new Set([
    ...inboundOnlyGateways(topology),
    ...gateways.map(({ node }) => node.publicKey),
    ...peers.map(({ facts }) => facts.publicKey),
  ]);
}

/** Empty if this host is behind NAT too: it is no easier to reach, and both may be on the same network. */
function inboundOnlyGateways(topology: Topology): PublicKey[] {
  const { ownNode } = topology;
  if (ownNode === undefined) return [];
  const own = endpointOwner(ownNode, ownNode.endpoints[0]);
  if (isBehindNat(own)) return [];
  const isInboundOnly = announcesInternalIP(own) ? isBehindNat : announcesInternalIP;
  return remoteEnds(topology)
    .filter(({ node, endpoint }) => isInboundOnly(endpointOwner(node, endpoint)))
    .map(({ node }) => node.publicKey);
}

function hasInternalEndpoint({ node, endpoint }: RemoteEnd): boolean {
  return announcesInternalIP(endpointOwner(node, endpoint));
}

/**
 * Whether the leader is behind NAT and its only known endpoint is its private internal IP. Other locations
 * have to wait for its handshake.
 */
export function awaitsDiscovery({ leader, endpoint }: Segment): boolean {
  return isBehindNat(endpointOwner(leader, endpoint));
}
