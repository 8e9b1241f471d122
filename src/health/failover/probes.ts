/** Matches answers to probes, and keeps the recent history of each probed path. */
import type { Probe } from "./types.ts";

export const NEVER = Number.NEGATIVE_INFINITY;

/** Later answers are ignored. */
const EXPIRY_MS = 5_000;
const MAX_UNANSWERED = 128;

/** Covers scheduling delays on a path whose round-trip time hardly varies. */
const SLACK_MS = 20;

/** The probes to one target over one path. */
export class ProbeHistory {
  /** When the probes after the last answered one were sent, oldest first. */
  unanswered: number[] = [];
  /** When the latest answered probe was sent. */
  provenAt = NEVER;
  /** When the last answer arrived. */
  answeredAt = NEVER;
  /** The number of answers that came after, or instead of, an earlier one. */
  gaps = 0;
  #smoothed: number | undefined;
  #variation = 0;

  get hasWorked(): boolean {
    return this.provenAt > NEVER;
  }

  /** Infinite if every probe is answered. */
  get silentSince(): number {
    return this.unanswered[0] ?? Number.POSITIVE_INFINITY;
  }

  get roundTripMs(): number {
    return this.#smoothed ?? 0;
  }

  /** How long an answer may take. The estimator is TCP's (RFC 6298). */
  get timeoutMs(): number {
    return this.roundTripMs + 4 * this.#variation + SLACK_MS;
  }

  isOverdue(now: number): boolean {
    return now - this.silentSince > this.timeoutMs;
  }

  /** The number of unanswered probes that were sent in a period. */
  missed(from: number, until: number): number {
    return this.unanswered.filter((sentAt) => sentAt >= from && sentAt <= until).length;
  }

  sent(now: number): void {
    // The first one dates the silence.
    if (this.unanswered.push(now) > MAX_UNANSWERED) this.unanswered.splice(1, 1);
  }

  notSent(sentAt: number): void {
    const index = this.unanswered.lastIndexOf(sentAt);
    if (index >= 0) this.unanswered.splice(index, 1);
  }

  answered(sentAt: number, arrivedAt: number): void {
    if (this.silentSince < sentAt) this.gaps += 1;
    this.provenAt = Math.max(this.provenAt, sentAt);
    this.answeredAt = Math.max(this.answeredAt, arrivedAt);
    this.unanswered = this.unanswered.filter((time) => time > sentAt);
    const delayMs = arrivedAt - sentAt;
    const smoothed = this.#smoothed ?? delayMs;
    this.#variation += (Math.abs(delayMs - smoothed) - this.#variation) / 4;
    this.#smoothed = smoothed + (delayMs - smoothed) / 8;
  }
}

export type ProbeTarget = Omit<Probe, "id">;

interface InFlight {
  readonly sentAt: number;
  readonly history: ProbeHistory;
  readonly onAnswer: ((sentAt: number, arrivedAt: number) => void) | undefined;
}

export class Prober {
  /** When this process last resumed after a stall. */
  resumedAt = NEVER;

  readonly #inFlight = new Map<number, InFlight>();
  #queued: Probe[] = [];
  #lastId = 0;

  /** @param onAnswer called before the history records the answer */
  send(target: ProbeTarget, history: ProbeHistory, now: number, onAnswer?: InFlight["onAnswer"]): void {
    for (const [id, { sentAt }] of this.#inFlight) {
      if (now - sentAt < EXPIRY_MS) break;
      this.#inFlight.delete(id);
    }
    this.#lastId += 1;
    this.#inFlight.set(this.#lastId, { sentAt: now, history, onAnswer });
    this.#queued.push({ id: this.#lastId, path: target.path, kind: target.kind, target: target.target });
    history.sent(now);
  }

  answered(id: number, arrivedAt: number): void {
    const probe = this.#inFlight.get(id);
    if (probe === undefined) return;
    this.#inFlight.delete(id);
    probe.onAnswer?.(probe.sentAt, arrivedAt);
    probe.history.answered(probe.sentAt, arrivedAt);
  }

  notSent(id: number): void {
    const probe = this.#inFlight.get(id);
    this.#inFlight.delete(id);
    probe?.history.notSent(probe.sentAt);
  }

  take(): Probe[] {
    const probes = this.#queued;
    this.#queued = [];
    return probes;
  }
}
