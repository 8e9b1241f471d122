/**
 * Interprets the counters of a WireGuard device, into one record for each tunnel. This costs no packet. The timers
 * and message sizes are those of https://www.wireguard.com/protocol/.
 *
 * WireGuard answers every packet except a keepalive: data within 10 s, and a handshake initiation at once. So
 * silence means something only after this host has sent more than keepalives. Here the replies get lost, then
 * everything does, and then the path recovers (d: data, k: keepalive, h: handshake message):
 *
 * ```text
 * sent       h d  d   k    k    d  d    h    h    h    h    h                    h d  d
 * received    h d  d                         h    h                               h d  d
 * session   ──┤ current, for 180 s        ├── expired ────────────────────────────┤ current
 * state   idle│ answered        │ unanswered │ one-way    │ unanswered     │ idle │ answered
 *                                                 ├─ 15 s ┤ ├──── 180 s ───┤
 * ```
 *
 * The device is read at irregular intervals, for several purposes. A record therefore holds the time of each kind of
 * evidence, and a consumer compares those with its own last look. Times are monotonic milliseconds, and are those
 * of the reading that showed the evidence.
 */
import {
  isSessionAlive,
  type PeerStatus,
  type PublicKey,
  SESSION_SECONDS,
  type SocketEndpoint,
  sameEndpoint,
} from "../wireguard/index.ts";

/**
 * - `answered`: there is a session, and nothing has gone unanswered since the last packet arrived.
 * - `unanswered`: this host has sent something that WireGuard must answer, and nothing has arrived since. On a
 *   working tunnel this lasts for up to 10 s.
 * - `one-way`: packets arrive, but no handshake completes.
 * - `idle`: there is no session, and nobody has lately tried to start one.
 */
export type TunnelState = "answered" | "unanswered" | "one-way" | "idle";

/** With `none`, no handshake has completed since the peer was added to the device. */
export type SessionState = "none" | "current" | "expired";

export type TunnelRecord = Readonly<Omit<Tunnel, "update">>;

export type TunnelRecords = ReadonlyMap<PublicKey, TunnelRecord>;

/** The time of evidence that has not been seen. */
export const NEVER = Number.NEGATIVE_INFINITY;

const KEEPALIVE_BYTES = 32;

/** Besides the persistent ones: two that acknowledge data, and one that announces this host's address. */
const EXTRA_KEEPALIVES = 3;

/** Handshake initiations come every 5 s, so a single reading may see none. */
const ONE_WAY_MS = 15_000;

/**
 * Returns the records after a reading. Those of known peers are updated in place, because a device may have
 * thousands of peers and be read every few seconds.
 * @param unixSeconds the wall clock, for the age of handshakes
 * @param isRelay whether an endpoint is a relay address
 */
export function recordReading(
  known: TunnelRecords,
  peers: readonly PeerStatus[],
  now: number,
  unixSeconds: number,
  isRelay: (endpoint: SocketEndpoint) => boolean = () => false,
): TunnelRecords {
  const records = new Map<PublicKey, TunnelRecord>();
  for (const peer of peers) {
    const before = known.get(peer.publicKey);
    const tunnel = before instanceof Tunnel ? before : new Tunnel(peer.publicKey);
    const { heardFrom } = tunnel;
    tunnel.update(peer, now, unixSeconds);
    // After an upgrade, the device may have a relay address before it has that relay's block again.
    if (tunnel.heardFrom !== heardFrom || !tunnel.isRelayed)
      tunnel.isRelayed = tunnel.heardFrom !== undefined && isRelay(tunnel.heardFrom);
    records.set(tunnel.publicKey, tunnel);
  }
  return records;
}

class Tunnel {
  readonly publicKey: PublicKey;
  readAt = NEVER;
  session: SessionState = "none";
  /** Unix seconds; 0 if there was none. */
  latestHandshake = 0;
  /** Where the device sends to. It may be a candidate that has never answered. */
  endpoint: SocketEndpoint | undefined;
  /** Where the last authenticated packet came from. */
  heardFrom: SocketEndpoint | undefined;
  /** Whether that is a relay address, which says nothing about where the peer is. */
  isRelayed = false;
  /** When that packet arrived. */
  heardAt = NEVER;
  /** When a packet last arrived within a session. */
  answeredAt = NEVER;
  /** When something last went unanswered, or arrived without leading to a session. */
  missedAt = NEVER;
  /** Unlike the device's counter, this does not restart when the peer is recreated. */
  totalSentBytes = 0;
  #sentBytes = 0;
  #receivedBytes = 0;

  constructor(publicKey: PublicKey) {
    this.publicKey = publicKey;
  }

  get state(): TunnelState {
    const { readAt, heardAt, answeredAt, missedAt } = this;
    if (missedAt <= answeredAt || readAt - missedAt >= SESSION_SECONDS * 1_000)
      return this.session === "current" ? "answered" : "idle";
    return heardAt > answeredAt && readAt - heardAt <= ONE_WAY_MS ? "one-way" : "unanswered";
  }

  update(peer: PeerStatus, now: number, unixSeconds: number): void {
    const { latestHandshake, sentBytes, receivedBytes } = peer;
    const session = sessionState(latestHandshake, unixSeconds);
    const sent = growth(this.#sentBytes, sentBytes);
    // Keeping the old object lets the whole reading be collected while it is young.
    if (!sameEndpoint(peer.endpoint, this.endpoint)) this.endpoint = peer.endpoint;
    if (this.readAt === NEVER) this.#adopt(session, now);
    else this.#compare(peer, session, sent, now);
    this.readAt = now;
    this.session = session;
    this.latestHandshake = latestHandshake;
    this.totalSentBytes += sent;
    this.#sentBytes = sentBytes;
    this.#receivedBytes = receivedBytes;
  }

  /** The first counters may have grown at any time, such as under an earlier agent. Only the handshake is dated. */
  #adopt(session: SessionState, now: number): void {
    if (session !== "none") this.heardFrom = this.endpoint;
    if (session === "current") this.heardAt = this.answeredAt = now;
  }

  #compare(peer: PeerStatus, session: SessionState, sent: number, now: number): void {
    const hasNewHandshake = session !== "none" && peer.latestHandshake !== this.latestHandshake;
    // A session that has just expired may still have carried the packets.
    const hadSession = session === "current" || (session === "expired" && this.session === "current");
    if (hasNewHandshake || growth(this.#receivedBytes, peer.receivedBytes) > 0) {
      // WireGuard sets the endpoint to the source of every authenticated packet.
      this.heardFrom = this.endpoint;
      this.heardAt = now;
      if (hadSession || hasNewHandshake) this.answeredAt = now;
      else this.missedAt = now;
    } else if (sent > (hadSession ? keepaliveBytes(peer.persistentKeepalive, now - this.readAt) : 0)) {
      this.missedAt = now;
    }
  }
}

function sessionState(latestHandshake: number, unixSeconds: number): SessionState {
  if (latestHandshake === 0) return "none";
  return isSessionAlive(latestHandshake, unixSeconds) ? "current" : "expired";
}

/** A counter restarts at 0 when its peer is recreated. */
function growth(before: number, after: number): number {
  return after < before ? after : after - before;
}

/** The most that a session sends in keepalives during this interval. */
function keepaliveBytes(persistentKeepalive: number, intervalMs: number): number {
  const persistent = persistentKeepalive && Math.ceil(intervalMs / 1_000 / persistentKeepalive);
  return (persistent + EXTRA_KEEPALIVES) * KEEPALIVE_BYTES;
}
