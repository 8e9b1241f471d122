import type { TunnelRecords } from "../../health/index.ts";
import type { LearnedEndpoint } from "../../mesh/index.ts";
import {
  type DeviceConfig,
  formatEndpoint,
  type PublicKey,
  SESSION_SECONDS,
  type SocketEndpoint,
} from "../../wireguard/index.ts";

interface Entry extends LearnedEndpoint {
  /** From the record, on the monotonic clock. */
  readonly heardAt: number;
  /** When the peer left the plan. */
  readonly removedAt?: number | undefined;
}

/**
 * Remembers the endpoints that WireGuard learned, so that a recreated device starts with them. Otherwise
 * peers without a configured endpoint would have to initiate, which takes up to 15 s. Times are Unix seconds.
 */
export class LearnedEndpoints {
  readonly #entries = new Map<PublicKey, Entry>();
  /** The endpoints that other nodes report, and since when. Undefined before the first plan. */
  #reports: ReadonlyMap<PublicKey, { readonly endpoint: string; readonly since: number }> | undefined;
  #lastReported: ReadonlyMap<PublicKey, SocketEndpoint> | undefined;

  observe(records: TunnelRecords, now: number): void {
    for (const { publicKey, heardFrom: endpoint, heardAt, latestHandshake, isRelayed } of records.values()) {
      if (endpoint === undefined || isRelayed || latestHandshake === 0) continue;
      if (heardAt === this.#entries.get(publicKey)?.heardAt) continue;
      this.#entries.set(publicKey, { publicKey, endpoint, latestHandshake, heardAt, lastReceivedAt: now });
    }
  }

  /**
   * Forgets peers that have been out of the plan for the length of a session. A peer that returns sooner
   * still uses its old session, and behind NAT only a handshake from here can correct that. On its own it
   * notices after 15 s of unanswered traffic, or after two minutes of keepalives.
   */
  retain(planned: DeviceConfig, now: number): void {
    const plannedKeys = new Set(planned.peers.map(({ publicKey }) => publicKey));
    for (const [publicKey, entry] of this.#entries) {
      const { removedAt } = entry;
      if (plannedKeys.has(publicKey)) {
        if (removedAt !== undefined) this.#entries.set(publicKey, { ...entry, removedAt: undefined });
      } else if (removedAt === undefined) {
        // Removing the peer ended the session on this side.
        const latestHandshake = Math.min(entry.latestHandshake, now - SESSION_SECONDS);
        this.#entries.set(publicKey, { ...entry, latestHandshake, removedAt: now });
      } else if (Math.abs(now - removedAt) >= SESSION_SECONDS) this.#entries.delete(publicKey);
    }
  }

  /** A report that disappears and returns, as when an agent restarts, does not count as a new one. */
  recordReports(current: ReadonlyMap<PublicKey, SocketEndpoint>, now: number): void {
    if (current === this.#lastReported) return;
    this.#lastReported = current;
    const previous = this.#reports;
    const isRelevant = (publicKey: PublicKey) => this.#entries.has(publicKey) || current.has(publicKey);
    const reports = new Map([...(previous ?? [])].filter(([publicKey]) => isRelevant(publicKey)));
    for (const [publicKey, reported] of current) {
      const endpoint = formatEndpoint(reported);
      if (previous?.get(publicKey)?.endpoint === endpoint) continue;
      reports.set(publicKey, { endpoint, since: previous === undefined ? 0 : now });
    }
    this.#reports = reports;
  }

  /** Includes endpoints whose session has expired. */
  list(): LearnedEndpoint[] {
    return [...this.#entries.values()].map(({ heardAt: _, removedAt: __, ...learned }): LearnedEndpoint => {
      if (this.#reports === undefined) return learned;
      return { ...learned, publishedSince: this.#reports.get(learned.publicKey)?.since ?? 0 };
    });
  }
}
