/**
 * Decides when a path is broken, from answers and their absence. It takes a long silence to break a path, and
 * one answer to restore it. Times are milliseconds on a monotonic clock.
 */

/** The time between the starts of two rounds of checks. */
export const ROUND_MS = 5_000;

/**
 * Four rounds, less an allowance for timers. WireGuard answers data with a keepalive after 10 s, and starts a
 * handshake after 15 s if that is lost, so a working tunnel is never silent for this long.
 */
const SILENCE_MS = 19_000;

/** Time alone proves nothing, because the process may have been paused. */
const MIN_MISSES = 3;

/** Misses further apart than this are unrelated. */
const FORGET_MS = 30_000;

interface Silence {
  readonly since: number;
  lastMiss: number;
  misses: number;
  lastTurn: number;
  isBroken: boolean;
}

/** Stores nothing for a path that answers. */
export class PathTracker {
  readonly #silent = new Map<string, Silence>();

  /** @param notBefore the earliest time at which the answer can have arrived */
  answered(path: string, notBefore: number): void {
    const silence = this.#silent.get(path);
    if (silence !== undefined && silence.since <= notBefore) this.#silent.delete(path);
  }

  /** Several misses in one round count once. */
  missed(path: string, sentAt: number): void {
    const silence = this.#silent.get(path);
    if (silence === undefined) {
      const lastTurn = Number.NEGATIVE_INFINITY;
      this.#silent.set(path, { since: sentAt, lastMiss: sentAt, misses: 1, lastTurn, isBroken: false });
    } else if (sentAt - silence.lastMiss >= ROUND_MS / 2) {
      silence.lastMiss = sentAt;
      silence.misses += 1;
    }
  }

  /** Call it only when all evidence up to `now` has been recorded. */
  decide(now: number): void {
    for (const [path, silence] of this.#silent) {
      if (silence.isBroken) continue;
      if (now - silence.lastMiss > FORGET_MS) this.#silent.delete(path);
      else silence.isBroken = silence.misses >= MIN_MISSES && now - silence.since >= SILENCE_MS;
    }
  }

  /** Forgets the paths that are no longer planned. */
  retain(isPlanned: (path: string) => boolean): void {
    for (const path of this.#silent.keys()) if (!isPlanned(path)) this.#silent.delete(path);
  }

  isSilent(path: string): boolean {
    return this.#silent.has(path);
  }

  /** When a broken path first failed to answer. Undefined for any other path. */
  brokenSince(path: string): number | undefined {
    const silence = this.#silent.get(path);
    return silence?.isBroken ? silence.since : undefined;
  }

  /** The paths that are silent, including the broken ones. */
  get silent(): string[] {
    return [...this.#silent.keys()];
  }

  /** Whether a path is silent but not yet broken. */
  get hasSuspects(): boolean {
    return [...this.#silent.values()].some(({ isBroken }) => !isBroken);
  }

  /** Chooses silent paths to probe. Those that have waited longest come first, so that all get a turn. */
  takeTurns(limit: number, now: number, isEligible: (path: string) => boolean): string[] {
    const due = [...this.#silent]
      .filter(([path]) => isEligible(path))
      .sort(([, a], [, b]) => (a.lastTurn === b.lastTurn ? 0 : a.lastTurn - b.lastTurn))
      .slice(0, limit);
    for (const [, silence] of due) silence.lastTurn = now;
    return due.map(([path]) => path);
  }
}
