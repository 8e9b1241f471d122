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
  /** How long the last answer took, if it was too late to be measured. */
  #lateMs = 0;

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

  /** How long an answer may take. A late answer extends it until the next measurement. */
  get timeoutMs(): number {
    return this.#expectedMs + this.#lateMs;
  }

  /** The estimator is TCP's (RFC 6298). */
  get #expectedMs(): number {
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
  }

  /**
   * @param isConfirmed whether to measure the delay even if it is longer than expected
   * @returns whether it was measured
   */
  measure(delayMs: number, isConfirmed: boolean): boolean {
    if (!isConfirmed && delayMs > this.#expectedMs) {
      this.#lateMs = delayMs;
      return false;
    }
    this.#lateMs = 0;
    const smoothed = this.#smoothed ?? delayMs;
    this.#variation += (Math.abs(delayMs - smoothed) - this.#variation) / 4;
    this.#smoothed = smoothed + (delayMs - smoothed) / 8;
    return true;
  }
}

export type ProbeTarget = Omit<Probe, "id">;

interface InFlight {
  readonly target: ProbeTarget;
  readonly sentAt: number;
  readonly history: ProbeHistory;
  /** If this probe repeats one whose answer was late: how long that answer took. */
  readonly lateMs?: number;
  readonly onAnswer: ((sentAt: number, arrivedAt: number) => void) | undefined;
}

/**
 * A late answer is ambiguous. The path may have become slower, or the probe may have waited out an outage in
 * a queue, such as that of neighbour discovery or of a WireGuard handshake. Counting such a wait as a round
 * trip would delay the next takeover by seconds. So a late answer proves the path but is not measured. Its
 * probe is repeated now that the path works, and the quicker of the two is measured.
 */
export class Prober {
  /** When this process last resumed after a stall. */
  resumedAt = NEVER;

  readonly #inFlight = new Map<number, InFlight>();
  readonly #toRepeat = new Map<ProbeHistory, InFlight>();
  #queued: Probe[] = [];
  #lastId = 0;

  /** @param onAnswer called before the history records the answer */
  send(target: ProbeTarget, history: ProbeHistory, now: number, onAnswer?: InFlight["onAnswer"]): void {
    this.#start({ target, sentAt: now, history, onAnswer });
  }

  answered(id: number, arrivedAt: number): void {
    const probe = this.#inFlight.get(id);
    if (probe === undefined) return;
    this.#inFlight.delete(id);
    const { sentAt, history, lateMs } = probe;
    probe.onAnswer?.(sentAt, arrivedAt);
    history.answered(sentAt, arrivedAt);
    const delayMs = Math.min(arrivedAt - sentAt, lateMs ?? Number.POSITIVE_INFINITY);
    if (!history.measure(delayMs, lateMs !== undefined))
      this.#toRepeat.set(history, { ...probe, lateMs: delayMs });
  }

  notSent(id: number): void {
    const probe = this.#inFlight.get(id);
    this.#inFlight.delete(id);
    probe?.history.notSent(probe.sentAt);
  }

  take(now: number): Probe[] {
    for (const probe of this.#toRepeat.values()) this.#start({ ...probe, sentAt: now });
    this.#toRepeat.clear();
    const probes = this.#queued;
    this.#queued = [];
    return probes;
  }

  #start(probe: InFlight): void {
    for (const [id, { sentAt }] of this.#inFlight) {
      if (probe.sentAt - sentAt < EXPIRY_MS) break;
      this.#inFlight.delete(id);
    }
    this.#lastId += 1;
    this.#inFlight.set(this.#lastId, probe);
    this.#queued.push({ id: this.#lastId, ...probe.target });
    probe.history.sent(probe.sentAt);
  }
}
