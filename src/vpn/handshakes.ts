/** Decides from a device's handshakes what to tell the user, and which leaders to contact again. Pure. */
import { recordReading, type TunnelRecords } from "../health/index.ts";
import { type DeviceStatus, formatEndpoint, isSessionAlive, type PublicKey } from "../wireguard/index.ts";
import type { Leader } from "./plan.ts";
import { abbreviate } from "./report.ts";

/**
 * The first handshake often arrives before the leader knows this Peer, and WireGuard repeats it only after
 * 5 s. It is repeated sooner a few times, but not for long: each repeat discards a response in flight.
 */
const RETRY_MS = 1_000;
const MAX_RETRIES = 4;

/** Covers the retries and one of WireGuard's own, and the 10 s within which WireGuard answers data. */
const TIMEOUT_MS = 12_000;

interface Entry {
  state: "waiting" | "up" | "down";
  readonly since: number;
  retries: number;
  /** Since when packets to an endpoint other than the planned one have gone unanswered. */
  strandedSince?: number | undefined;
}

export interface HandshakeFindings {
  readonly retry: readonly PublicKey[];
  /**
   * Leaders that must return to their planned endpoint. A late packet from a leader's old endpoint moves the tunnel back
   * there, and this machine's NAT then drops the packets from the new one.
   */
  readonly stranded: readonly PublicKey[];
  /** Set if a tunnel has come up since the last check. */
  readonly success: string | undefined;
  readonly warnings: readonly string[];
  /** Whether a result is expected soon. */
  readonly isWaiting: boolean;
}

export class HandshakeTracker {
  #entries = new Map<PublicKey, Entry>();
  #records: TunnelRecords = new Map();

  /** @param now Unix seconds @param elapsed monotonic milliseconds */
  check(leaders: readonly Leader[], device: DeviceStatus, now: number, elapsed: number): HandshakeFindings {
    const peers = new Map(device.peers.map((peer) => [peer.publicKey, peer]));
    const entries = new Map<PublicKey, Entry>();
    const retry: PublicKey[] = [];
    const stranded: PublicKey[] = [];
    const up: string[] = [];
    const failed: Leader[] = [];
    this.#records = recordReading(this.#records, device.peers, elapsed, now);
    for (const leader of leaders) {
      const { name, publicKey } = leader;
      const peer = peers.get(publicKey);
      if (peer === undefined) continue;
      // Without a keepalive, the session of an idle tunnel expires.
      const isIdle = peer.persistentKeepalive === 0 && peer.latestHandshake > 0;
      const isUp = isIdle || isSessionAlive(peer.latestHandshake, now);
      let entry = this.#entries.get(publicKey);
      if (entry === undefined || (entry.state === "up" && !isUp))
        entry = { state: "waiting", since: elapsed, retries: 0 };
      entries.set(publicKey, entry);
      if (this.#isStranded(leader, entry, elapsed)) stranded.push(publicKey);
      const waited = elapsed - entry.since;
      if (isUp) {
        if (entry.state !== "up") up.push(name);
        entry.state = "up";
      } else if (entry.state === "waiting" && waited >= TIMEOUT_MS) {
        entry.state = "down";
        failed.push(leader);
      } else if (entry.retries < MAX_RETRIES && waited >= (entry.retries + 1) * RETRY_MS) {
        entry.retries += 1;
        retry.push(publicKey);
      }
    }
    this.#entries = entries;
    return {
      retry,
      stranded,
      success: up.length > 0 ? `the tunnel is up: handshake with ${abbreviate(up)}` : undefined,
      warnings: failureWarnings(failed),
      isWaiting: [...entries.values()].some(({ state }) => state === "waiting"),
    };
  }

  #isStranded({ publicKey, endpoint }: Leader, entry: Entry, elapsed: number): boolean {
    const record = this.#records.get(publicKey);
    const hasRoamed = endpoint && record?.endpoint && formatEndpoint(record.endpoint) !== endpoint;
    const isSilent = hasRoamed && record.state === "unanswered";
    entry.strandedSince = isSilent ? (entry.strandedSince ?? elapsed) : undefined;
    return elapsed - (entry.strandedSince ?? elapsed) >= TIMEOUT_MS;
  }
}

function failureWarnings(leaders: readonly Leader[]): string[] {
  const silent = leaders.flatMap(({ name, endpoint }) =>
    endpoint === undefined ? [] : `${name} (${endpoint})`,
  );
  const hidden = leaders.flatMap(({ name, endpoint }) => (endpoint === undefined ? name : []));
  const warning = (names: readonly string[], advice: string) =>
    names.length === 0 ? [] : [`no handshake with ${abbreviate(names)}: ${advice}`];
  return [
    ...warning(silent, "still trying; check that no firewall or NAT blocks UDP, and run: kgctl doctor"),
    ...warning(hidden, "no endpoint is known, so the node has to connect first"),
  ];
}
