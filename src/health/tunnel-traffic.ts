/**
 * Reads the health of tunnels from WireGuard's byte counters, which costs no packet. The timers and message
 * sizes are those of https://www.wireguard.com/protocol/.
 */
import { isSessionAlive, type PeerStatus } from "../wireguard/index.ts";
import { ROUND_MS } from "./path-tracker.ts";

const KEEPALIVE_BYTES = 32;

/** Besides the persistent ones: two that acknowledge data, and one that announces this host's address. */
const EXTRA_KEEPALIVES = 3;

/** Reading a device takes about 50 microseconds per peer, so these pauses cost 0.2% and 2.5% of a core. */
const IDLE_PAUSE_PER_PEER_MS = 25;
const SUSPECT_PAUSE_PER_PEER_MS = 2;
const MAX_PAUSE_MS = 60_000;

export type Counters = Pick<PeerStatus, "sentBytes" | "receivedBytes">;

/**
 * - `answered`: packets arrived within a session.
 * - `one-way`: packets arrived, but no handshake completes.
 * - `unanswered`: nothing arrived, although this host sent something that WireGuard must answer.
 * - `idle`: there is no evidence.
 */
export type TunnelTraffic = "answered" | "one-way" | "unanswered" | "idle";

/**
 * @param intervalMs the time between the two readings
 * @param now Unix seconds
 */
export function tunnelTraffic(
  before: Counters,
  after: Counters & Pick<PeerStatus, "latestHandshake" | "persistentKeepalive">,
  intervalMs: number,
  now: number,
): TunnelTraffic {
  // A counter restarts at 0 when the agent recreates the peer to retry a handshake.
  const growth = (counter: keyof Counters) =>
    after[counter] < before[counter] ? after[counter] : after[counter] - before[counter];
  const hasSession = isSessionAlive(after.latestHandshake, now);
  if (growth("receivedBytes") > 0) return hasSession ? "answered" : "one-way";
  const allowance = hasSession ? keepaliveBytes(after.persistentKeepalive, intervalMs) : 0;
  return growth("sentBytes") > allowance ? "unanswered" : "idle";
}

/** The most that a session sends in keepalives, which are never answered, during this interval. */
export function keepaliveBytes(persistentKeepalive: number, intervalMs: number): number {
  const persistent = persistentKeepalive && Math.ceil(intervalMs / 1_000 / persistentKeepalive);
  return (persistent + EXTRA_KEEPALIVES) * KEEPALIVE_BYTES;
}

/** The time between two readings of a device with this many peers. */
export function counterInterval(peers: number, hasSuspects: boolean): number {
  const pause = peers * (hasSuspects ? SUSPECT_PAUSE_PER_PEER_MS : IDLE_PAUSE_PER_PEER_MS);
  return Math.min(MAX_PAUSE_MS, Math.max(ROUND_MS, pause));
}
