/**
 * Builds configuration changes that make WireGuard send a packet immediately.
 *
 * WireGuard has no "connect" operation. It initiates a handshake when it has a packet to send, or when
 * persistent keepalive is switched on while the link is up (kernel: `set_peer`; wireguard-go:
 * `persistent_keepalive_interval`). It sends at most one initiation per peer every 5 s (REKEY_TIMEOUT). That
 * timer belongs to the peer object, so re-adding a peer resets it.
 */
import { type Address, addressToBytes, hostPrefix } from "../../ip/index.ts";
import type {
  DeviceChange,
  DeviceStatus,
  PeerChange,
  PeerStatus,
  PublicKey,
  SocketEndpoint,
} from "../../wireguard/index.ts";

/** Any nonzero interval works, because the original value is restored immediately. */
const TEMPORARY_KEEPALIVE_SECONDS = 25;

/**
 * Re-adds peers and toggles their keepalive, so that a handshake starts immediately. Skips peers without an
 * endpoint, and peers that have had a handshake, which would lose their session.
 */
export function handshakeChange(device: DeviceStatus, publicKeys: Iterable<PublicKey>): DeviceChange {
  const unconnected = peersWithEndpoint(device, publicKeys).filter((peer) => peer.latestHandshake === 0);
  return { peers: unconnected.flatMap(readdPeer) };
}

/**
 * Toggles the keepalive of peers, so that each receives a packet and learns this host's new address.
 *
 * The endpoint is rewritten with the same value to clear the source address that wireguard-go caches.
 * Otherwise it would keep sending from the old address, and lose every packet, for 15 s.
 */
export function announceChange(device: DeviceStatus, publicKeys: Iterable<PublicKey>): DeviceChange {
  return {
    peers: peersWithEndpoint(device, publicKeys).flatMap(
      ({ publicKey, endpoint, persistentKeepalive }): PeerChange[] => [
        { kind: "update", publicKey, endpoint, persistentKeepalive: 0 },
        { kind: "update", publicKey, persistentKeepalive: TEMPORARY_KEEPALIVE_SECONDS },
        { kind: "update", publicKey, persistentKeepalive },
      ],
    ),
  };
}

export interface Move {
  readonly publicKey: PublicKey;
  readonly endpoint: SocketEndpoint;
  /** Whether the peer has a session to keep. Otherwise a handshake starts at once. */
  readonly hasSession: boolean;
  /** The relay address that the peer uses so far. */
  readonly leaves?: Address | undefined;
}

/**
 * Gives a peer another endpoint, and sends it a packet so that it follows.
 *
 * Packets that are still on their way through the old relay would move the endpoint back. So a temporary peer takes their
 * source address, which makes WireGuard drop them when they come out of the relay's tunnel.
 */
export function moveChange(
  device: DeviceStatus,
  { publicKey, endpoint, hasSession, leaves }: Move,
): DeviceChange {
  const peer = device.peers.find((each) => each.publicKey === publicKey);
  if (peer === undefined) return { peers: [] };
  const moved = { ...peer, endpoint };
  const contact = hasSession
    ? announceChange({ ...device, peers: [moved] }, [publicKey]).peers
    : readdPeer(moved);
  if (leaves === undefined) return { peers: contact };
  return {
    peers: [{ kind: "add", publicKey: mutingKey(leaves), allowedIPs: [hostPrefix(leaves)] }, ...contact],
  };
}

/** The public key of the temporary peer that mutes a relay address. Its bytes are readable text, so nobody has a private key for it. */
export function mutingKey(address: Address): PublicKey {
  const key = Buffer.alloc(32, "kilomesh: muted ");
  key.set(addressToBytes(address), 15);
  return key.toString("base64") as PublicKey;
}

function peersWithEndpoint(device: DeviceStatus, publicKeys: Iterable<PublicKey>): PeerStatus[] {
  const selected = new Set(publicKeys);
  return device.peers.filter((peer) => selected.has(peer.publicKey) && peer.endpoint !== undefined);
}

/** Adds the peer with keepalive off, so that the next update switches it on. */
function readdPeer(peer: PeerStatus): PeerChange[] {
  const { publicKey, presharedKey, endpoint, allowedIPs } = peer;
  return [
    { kind: "remove", publicKey },
    { kind: "add", publicKey, presharedKey, endpoint, allowedIPs, persistentKeepalive: 0 },
    { kind: "update", publicKey, persistentKeepalive: TEMPORARY_KEEPALIVE_SECONDS },
    { kind: "update", publicKey, persistentKeepalive: peer.persistentKeepalive },
  ];
}
