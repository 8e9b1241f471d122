/** Decides the state of a tunnel from what the agents at its ends report. */
import { SESSION_SECONDS } from "../../wireguard/index.ts";
import type { TunnelStatus } from "../live-status.ts";
import type { TunnelEnd, TunnelState } from "./model.ts";

/** What an end reports about a tunnel. */
export type EndView = Omit<TunnelEnd, "kind" | "name">;

/** If the two ends differ, the later state in this list is that of the tunnel. */
export const STATE_PRECEDENCE: readonly TunnelState[] = [
  "unknown",
  "no-handshake",
  "idle",
  "stale",
  "active",
  "missing",
];

/**
 * @param tunnel undefined if the device has no such peer
 * @param now Unix milliseconds on the reporting agent's clock
 */
export function endView(tunnel: TunnelStatus | undefined, now: number): EndView {
  if (tunnel === undefined) return { state: "missing" };
  const { latestHandshake, persistentKeepalive, endpoint, receivedBytes, sentBytes, relay } = tunnel;
  const view = {
    remoteEndpoint: endpoint,
    ...(relay && { relay: relay.via }),
    traffic: { receivedBytes, sentBytes },
  };
  if (latestHandshake === 0) return { state: "no-handshake", ...view };
  // The handshake is in the future if the host's clock has been set back.
  const age = Math.max(0, Math.floor(now / 1_000 - latestHandshake));
  return { state: stateAtAge(age, persistentKeepalive), handshakeAgeSeconds: age, ...view };
}

/** A handshake needs a packet to send, so an expired session is renewed by the next keepalive at the latest. */
function stateAtAge(age: number, keepalive: number): TunnelState {
  if (age <= SESSION_SECONDS) return "active";
  return keepalive > 0 && age > SESSION_SECONDS + keepalive ? "stale" : "idle";
}
