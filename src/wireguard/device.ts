/** The desired and the observed state of a WireGuard device, and the changes that can be sent to it. */
import type { Prefix } from "../ip/index.ts";
import type { SocketEndpoint } from "./endpoint.ts";
import type { PublicKey, SecretKey } from "./key.ts";

/** The peers of a device have unique keys, and each prefix belongs to at most one of them. */
export interface PeerConfig {
  readonly publicKey: PublicKey;
  readonly presharedKey?: SecretKey | undefined;
  /** Where to send the first handshake. If undefined, the device keeps any endpoint that it has learned. */
  readonly endpoint?: SocketEndpoint | undefined;
  /** Sorted, without duplicates. Nested prefixes are allowed: the longest match wins. */
  readonly allowedIPs: readonly Prefix[];
  /** Seconds; 0 is off. */
  readonly persistentKeepalive: number;
}

export interface DeviceConfig {
  /** Undefined leaves the device's key unchanged. `kg plan` has no private key. */
  readonly privateKey?: SecretKey | undefined;
  /** 0 lets the device choose a port. */
  readonly listenPort: number;
  readonly peers: readonly PeerConfig[];
}

/** The part of an applied configuration that the next reconcile needs. */
export interface AppliedDevice {
  readonly peers: readonly AppliedPeer[];
}

export type AppliedPeer = Pick<PeerConfig, "publicKey" | "endpoint" | "persistentKeepalive">;

export interface PeerStatus extends PeerConfig {
  /** Unix seconds of the last completed handshake; 0 if there was none. */
  readonly latestHandshake: number;
  readonly receivedBytes: number;
  readonly sentBytes: number;
}

export interface DeviceStatus extends DeviceConfig {
  readonly peers: readonly PeerStatus[];
}

/** Drops the allowed IPs, which take most of the memory of a large configuration. */
export function toAppliedDevice({ peers }: DeviceConfig): AppliedDevice {
  return {
    peers: peers.map(({ publicKey, endpoint, persistentKeepalive }) => {
      return { publicKey, endpoint, persistentKeepalive };
    }),
  };
}

/** The state of a newly created device. */
export const EMPTY_DEVICE: DeviceStatus = { listenPort: 0, peers: [] };

export type PeerChange = PeerRemoval | PeerSetting;

export interface PeerRemoval {
  readonly kind: "remove";
  readonly publicKey: PublicKey;
}

/** Absent fields are left unchanged on the device. */
export interface PeerSetting {
  /** `update` must not recreate a peer that has been removed since it was read (UPDATE_ONLY). */
  readonly kind: "add" | "update";
  readonly publicKey: PublicKey;
  /** `null` removes the preshared key. */
  readonly presharedKey?: SecretKey | null | undefined;
  readonly endpoint?: SocketEndpoint | undefined;
  /** Replaces this peer's list. WireGuard removes each listed prefix from any other peer that has it. */
  readonly allowedIPs?: readonly Prefix[] | undefined;
  /**
   * Adds `allowedIPs` instead of replacing the list. Replacing briefly removes every prefix from the peer,
   * which drops packets. Set only if the peer's other prefixes all move to other peers in the same change.
   */
  readonly onlyAdds?: boolean | undefined;
  /** The prefixes that replacing the list takes out of the device. See `withoutReplacedLists`. */
  readonly obsoleteIPs?: readonly Prefix[] | undefined;
  /** Seconds; 0 is off. */
  readonly persistentKeepalive?: number | undefined;
}

/** Changes are per peer, so that other peers keep their sessions. Apply them in order. */
export interface DeviceChange {
  readonly privateKey?: SecretKey | undefined;
  readonly listenPort?: number | undefined;
  readonly peers: readonly PeerChange[];
}

export function isEmptyDeviceChange(change: DeviceChange): boolean {
  return change.privateKey === undefined && change.listenPort === undefined && change.peers.length === 0;
}

/** WireGuard's Reject-After-Time: a session expires this long after its handshake (white paper §6.1). */
export const SESSION_SECONDS = 180;

/**
 * Both arguments are Unix seconds on the device's clock, and `latestHandshake` is 0 if there was none. A
 * handshake more than one session lifetime in the future means that the clock was set back, so it does not
 * count.
 */
export function isSessionAlive(latestHandshake: number, now: number): boolean {
  return latestHandshake > 0 && Math.abs(now - latestHandshake) < SESSION_SECONDS;
}
