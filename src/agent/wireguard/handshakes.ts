/** Interprets the handshake times and counters of a WireGuard device. Times are Unix seconds. */
import type { LearnedEndpoint } from "../../mesh/index.ts";
import {
  type AppliedDevice,
  type DeviceStatus,
  type Endpoint,
  formatEndpoint,
  isSessionAlive,
  type PublicKey,
  SESSION_SECONDS,
} from "../../wireguard/index.ts";

/** Per peer. A joining node is known everywhere within about a second. */
const MAX_RETRIES = 4;

/**
 * Peers without a session that should have one: they have a keepalive, or an endpoint and never responded.
 */
export function peersAwaitingHandshake(
  planned: AppliedDevice,
  observed: DeviceStatus,
  now: number,
): PublicKey[] {
  const handshakes = new Map(observed.peers.map((peer) => [peer.publicKey, peer.latestHandshake]));
  return planned.peers
    .filter(({ publicKey, persistentKeepalive, endpoint }) => {
      const handshake = handshakes.get(publicKey) ?? 0;
      const isExpected = persistentKeepalive > 0 || (endpoint !== undefined && handshake === 0);
      return isExpected && !isSessionAlive(handshake, now);
    })
    .map(({ publicKey }) => publicKey);
}

/**
 * Limits extra handshake attempts. A joining node's first handshake often arrives before the others know its
 * key, they cannot reach it if it is behind NAT, and WireGuard itself retries only after 5 s.
 */
export class HandshakeRetries {
  #attempts = new Map<PublicKey, number>();
  #polls = new Map<PublicKey, number>();

  /**
   * Returns the peers to retry now. Peers that are no longer awaited are forgotten.
   * @param paused peers that get no retry now, and keep the ones that they have left
   */
  next(awaited: readonly PublicKey[], paused: ReadonlySet<PublicKey> = new Set()): PublicKey[] {
    const count = (key: PublicKey) => this.#attempts.get(key) ?? 0;
    this.#attempts = new Map(awaited.map((key) => [key, count(key) + (paused.has(key) ? 0 : 1)]));
    this.#polls = new Map(awaited.map((key) => [key, this.polls(key) + 1]));
    return awaited.filter((key) => !paused.has(key) && count(key) <= MAX_RETRIES);
  }

  /** The number of polls for which the peer has been awaited. */
  polls(publicKey: PublicKey): number {
    return this.#polls.get(publicKey) ?? 0;
  }

  reset(): void {
    this.#polls.clear();
    this.#attempts.clear();
  }
}

/**
 * The endpoints of current sessions. One without a handshake is only what was configured, and proves nothing.
 */
export function learnedEndpoints(observed: DeviceStatus | undefined, now: number): LearnedEndpoint[] {
  return (observed?.peers ?? []).flatMap(({ publicKey, endpoint, latestHandshake }) =>
    endpoint !== undefined && isSessionAlive(latestHandshake, now)
      ? [{ publicKey, endpoint, latestHandshake }]
      : [],
  );
}

/** For each planned peer, the endpoint of its current session and the planned one. Empty means none. */
export type EndpointSnapshot = ReadonlyMap<PublicKey, { readonly actual: string; readonly planned: string }>;

export function snapshotEndpoints(
  planned: AppliedDevice,
  observed: DeviceStatus,
  now: number,
): EndpointSnapshot {
  const learned = new Map(learnedEndpoints(observed, now).map((peer) => [peer.publicKey, peer.endpoint]));
  const format = (endpoint: Endpoint | undefined) => (endpoint === undefined ? "" : formatEndpoint(endpoint));
  return new Map(
    planned.peers.map(({ publicKey, endpoint }) => [
      publicKey,
      { actual: format(learned.get(publicKey)), planned: format(endpoint) },
    ]),
  );
}

/** Whether an endpoint was learned, moved or lost. A move that the agent itself configured does not count. */
export function endpointsChanged(before: EndpointSnapshot, after: EndpointSnapshot): boolean {
  return [...after].some(([publicKey, { actual, planned }]) => {
    const previous = before.get(publicKey) ?? { actual: "", planned };
    const followsPlan = previous.actual !== "" && planned !== previous.planned && actual === planned;
    return actual !== previous.actual && !followsPlan;
  });
}

interface SendActivity {
  readonly sentBytes: number;
  /** When `sentBytes` was last seen to grow. */
  readonly sentAt: number | undefined;
}

/** Finds the peers that should raise an alert. An idle peer without a session is healthy. */
export class UnresponsivePeers {
  #withoutSession: ReadonlyMap<PublicKey, SendActivity> = new Map();

  /**
   * Returns peers without a session that were sent to in the last three minutes, or that have an endpoint and
   * never responded.
   * @param roaming peers without a configured endpoint, such as laptops, which may be offline
   */
  find(
    planned: AppliedDevice,
    observed: DeviceStatus,
    roaming: ReadonlySet<PublicKey>,
    now: number,
  ): ReadonlySet<PublicKey> {
    const plannedPeers = new Map(planned.peers.map((peer) => [peer.publicKey, peer]));
    const withoutSession = new Map<PublicKey, SendActivity>();
    const found = new Set<PublicKey>();
    for (const { publicKey, latestHandshake, sentBytes } of observed.peers) {
      const peer = plannedPeers.get(publicKey);
      if (peer === undefined || roaming.has(publicKey) || isSessionAlive(latestHandshake, now)) continue;
      const previous = this.#withoutSession.get(publicKey);
      const sentAt = previous !== undefined && sentBytes > previous.sentBytes ? now : previous?.sentAt;
      withoutSession.set(publicKey, { sentBytes, sentAt });
      const neverResponded = latestHandshake === 0 && peer.endpoint !== undefined;
      if (neverResponded || (sentAt !== undefined && now - sentAt < SESSION_SECONDS)) found.add(publicKey);
    }
    this.#withoutSession = withoutSession;
    return found;
  }
}
