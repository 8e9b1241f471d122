/** Plans the WireGuard device of a host, and finds the peers that it has to wait for. */
import { comparePrefixes, containsAddress, isPublic, type Prefix, uniquePrefixes } from "../../ip/index.ts";
import {
  type DeviceConfig,
  type PeerConfig,
  type PublicKey,
  type SocketEndpoint,
  sameEndpoint,
} from "../../wireguard/index.ts";
import type { OwnHost } from "../options.ts";
import { announcesInternalIP, endpointOwner, isBehindNat } from "../topology/endpoints.ts";
import { remoteSegments, type Segment, type Topology } from "../topology/topology.ts";
import { automaticKeepalive } from "./nat.ts";
import type { Holder, Ownership } from "./ownership.ts";

export interface DeviceOptions {
  readonly own: OwnHost;
  /** The listen port if this node announces no endpoint. */
  readonly port: number;
  /** Allowed IPs beyond a segment's claims. See `routeCiliumTunnels`. */
  readonly extraAllowedIPs?: ReadonlyMap<Segment, readonly Prefix[]> | undefined;
}

/**
 * A leader gets one peer per remote segment and per external Peer, sorted by key. A follower gets none. The
 * device listens on the port of this node's endpoint, so `force-endpoint` also changes the port.
 */
export function planDevice(
  topology: Topology,
  ownership: Ownership,
  { own, port, extraAllowedIPs }: DeviceOptions,
): DeviceConfig {
  const listenPort = topology.ownNode?.endpoints[0]?.port ?? port;
  const peers = topology.leader ? leaderPeers(topology, ownership, own, extraAllowedIPs) : [];
  return {
    privateKey: own.privateKey,
    listenPort,
    peers: peers.sort((a, b) => (a.publicKey < b.publicKey ? -1 : 1)),
  };
}

function leaderPeers(
  topology: Topology,
  ownership: Ownership,
  own: OwnHost,
  extra: DeviceOptions["extraAllowedIPs"],
): PeerConfig[] {
  const keepalive = topology.ownNode?.persistentKeepalive ?? 0;
  const automatic = automaticKeepalive(topology, own);
  const segments = remoteSegments(topology).filter(ownership.hasUsableKey);
  const peers = topology.peers.filter(ownership.hasUsableKey);
  return [
    ...segments.map((segment) =>
      withAllowedIPs(
        segmentPeer(segment, ownership, keepalive || automatic(segment.endpoint)),
        extra?.get(segment),
      ),
    ),
    ...peers.map((peer) => ({
      publicKey: peer.facts.publicKey,
      presharedKey: peer.facts.presharedKey,
      endpoint: peer.endpoint,
      allowedIPs: heldPrefixes(peer, peer.facts.allowedIPs, ownership),
      // The Peer's own setting comes first. One without an endpoint may be offline, and is left alone.
      persistentKeepalive: peer.facts.persistentKeepalive || automatic(peer.facts.endpoint && peer.endpoint),
    })),
  ];
}

function withAllowedIPs(peer: PeerConfig, extra: readonly Prefix[] = []): PeerConfig {
  if (extra.length === 0) return peer;
  return { ...peer, allowedIPs: uniquePrefixes([...peer.allowedIPs, ...extra]).sort(comparePrefixes) };
}

/** The keepalive is that of the local side, whose NAT mapping it keeps open. */
export function segmentPeer(segment: Segment, ownership: Ownership, persistentKeepalive: number): PeerConfig {
  const prefixes = [...segment.allowedIPs, ...segment.allowedLocationIPs];
  return {
    publicKey: segment.leader.publicKey,
    endpoint: segment.endpoint,
    allowedIPs: heldPrefixes(segment, prefixes, ownership),
    persistentKeepalive,
  };
}

/** The prefixes that the holder keeps after conflict resolution, sorted and without duplicates. */
export function heldPrefixes(holder: Holder, prefixes: readonly Prefix[], ownership: Ownership): Prefix[] {
  return uniquePrefixes(prefixes)
    .filter((prefix) => ownership.isHeldBy(prefix, holder))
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
  const leaders = remoteSegments(topology).filter(
    (segment) => segment.leader.reportsNat && hasInternalEndpoint(segment) && isHidden(segment.endpoint),
  );
  const peers = topology.peers.filter(
    ({ endpoint, facts }) =>
      endpoint === undefined ||
      (facts.persistentKeepalive > 0 && sameEndpoint(endpoint, facts.endpoint) && isHidden(endpoint)),
  );
  return new Set([
    ...inboundOnlyLeaders(topology),
    ...leaders.map(({ leader }) => leader.publicKey),
    ...peers.map(({ facts }) => facts.publicKey),
  ]);
}

/** Empty if this host is behind NAT too: it is no easier to reach, and both may be on the same network. */
function inboundOnlyLeaders(topology: Topology): PublicKey[] {
  const { ownNode } = topology;
  if (ownNode === undefined) return [];
  const own = endpointOwner(ownNode, ownNode.endpoints[0]);
  if (isBehindNat(own)) return [];
  const isInboundOnly = announcesInternalIP(own) ? awaitsDiscovery : hasInternalEndpoint;
  return remoteSegments(topology)
    .filter(isInboundOnly)
    .map(({ leader }) => leader.publicKey);
}

function hasInternalEndpoint({ leader, endpoint }: Segment): boolean {
  return announcesInternalIP(endpointOwner(leader, endpoint));
}

/**
 * Whether the leader is behind NAT and its only known endpoint is its private internal IP. Other locations
 * have to wait for its handshake.
 */
export function awaitsDiscovery({ leader, endpoint }: Segment): boolean {
  return isBehindNat(endpointOwner(leader, endpoint));
}
