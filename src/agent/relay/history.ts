/**
 * Decides for one tunnel when it may move to a better path, which relays are worth a try, and when to look again. Pure.
 * Times are monotonic milliseconds.
 */
import { NEVER } from "../../health/index.ts";

/** How often a relayed tunnel is checked, and one that has just left its relay or failed. */
export const CHECK_MS = 2_000;
const MAX_CHECK_MS = 30_000;

/** Shorter than the life of a NAT mapping that gets no reply, so that the probes of both ends meet. */
const LOOK_MS = 10_000;

/** A better path must answer every probe for this long. */
const HOLD_MS = 10_000;

/**
 * Each time that a better path fails this soon after the move, the hold time doubles, up to 43 minutes. A network may pass
 * probes and still block WireGuard, and every attempt then costs some seconds of traffic.
 */
const FLAP_MS = 600_000;
const MAX_FLAPS = 8;

/** After a move to a better path, the tunnel is checked as closely as a relayed one for this long. */
const PROBATION_MS = 30_000;

/** The time for a handshake through a relay. One that has not led to a session then leaves the turn to the other paths. */
const TRIAL_MS = 5_000;
const REST_MS = 60_000;

export class PathHistory {
  /** The rank of the last path: -1 for a direct one, and otherwise that of the relay. */
  #rank = -1;
  #improvedAt = NEVER;
  #flaps = 0;
  #lookedAt = NEVER;
  #better: { readonly path: string; readonly since: number } | undefined;
  #failingSince: number | undefined;
  /** When each relay was first tried since the tunnel last worked. */
  readonly #triedAt = new Map<string, number>();

  /** Call it at each check. Either end may have moved the tunnel. */
  observe(rank: number, works: boolean, now: number): void {
    if (rank < this.#rank) this.#improvedAt = now;
    if (rank > this.#rank) this.#flaps = this.isRecent(now) ? Math.min(this.#flaps + 1, MAX_FLAPS) : 0;
    if (rank !== this.#rank) this.#better = undefined;
    this.#rank = rank;
    this.#failingSince = works ? undefined : (this.#failingSince ?? now);
    if (works) this.#triedAt.clear();
  }

  /** Whether a failure now would count as a flap. */
  isRecent(now: number): boolean {
    return now - this.#improvedAt < FLAP_MS;
  }

  /** Whether to probe the better paths in this check. */
  looksForBetter(now: number): boolean {
    // During a long hold time, a probe in every check would only make a lossy path start again more often.
    const isHolding = this.#better !== undefined && this.#lookedAt - this.#better.since < HOLD_MS;
    return isHolding || now - this.#lookedAt >= LOOK_MS;
  }

  /**
   * Returns whether to move to the path.
   * @param path the best one that answered
   */
  recordBetter(path: string | undefined, now: number): boolean {
    this.#lookedAt = now;
    if (path !== this.#better?.path) this.#better = path === undefined ? undefined : { path, since: now };
    return this.#better !== undefined && now - this.#better.since >= HOLD_MS * 2 ** this.#flaps;
  }

  mayTry(path: string, now: number): boolean {
    const age = now - (this.#triedAt.get(path) ?? now);
    return age < TRIAL_MS || age >= REST_MS;
  }

  recordTry(path: string, now: number): void {
    if (now - (this.#triedAt.get(path) ?? NEVER) >= REST_MS) this.#triedAt.set(path, now);
  }

  /** Undefined if the tunnel needs no further check. */
  nextCheckInMs(now: number): number | undefined {
    if (this.#failingSince !== undefined)
      return Math.min(Math.max((now - this.#failingSince) / 8, CHECK_MS / 2), MAX_CHECK_MS);
    return this.#rank >= 0 || now - this.#improvedAt < PROBATION_MS ? CHECK_MS : undefined;
  }
}
