/**
 * The liveness rule. Every agent checks in every 30 s by writing the time to the `last-seen` annotation of
 * its Node, unless it has paused its check-ins. All times in this file are Unix seconds.
 */

/**
 * A node is stale this long after its last check-in. Kilo's agents use the same value, so it cannot change.
 */
export const STALE_AFTER_SECONDS = 60;

/** Takes the place of a node's last check-in while its pause holds. It never ages. */
export const PAUSED = Number.MAX_SAFE_INTEGER;

/**
 * What a paused agent writes to `last-seen`, and so its last check-in once the pause has ended. It is the same on all
 * nodes, so that programs that know no pauses see an outage of the control plane, in which they remove nobody.
 */
export const PAUSE_ENDED = 1;

/** Whether the value is a time, which says something about the node's clock. */
export function isTimestamp(lastSeen: number): boolean {
  return lastSeen > PAUSE_ENDED && lastSeen < PAUSED;
}

export interface CheckIn {
  /** The node's name. */
  readonly name: string;
  /** The `last-seen` annotation, by the node's own clock; 0 if it has none, or `PAUSED`. */
  readonly lastSeen: number;
}

/**
 * How a check-in is dated. `receipt` uses the local time at which it arrived, so that a wrong clock does not
 * empty the mesh. `timestamp` uses `last-seen`, as Kilo does; a mesh with Kilo agents needs it, because all
 * agents must agree on its members.
 */
export type CheckInTiming = "receipt" | "timestamp";

/** The liveness of each node at one moment. */
export interface Liveness {
  isAlive(node: CheckIn, timing: CheckInTiming): boolean;
  /** Seconds by which the node's clock is ahead of the local one; undefined if that is unknown. */
  clockOffset(node: CheckIn): number | undefined;
}

/** A period in which check-ins could not be written or received. */
export interface Outage {
  readonly start: number;
  readonly end: number;
}

export interface Observations {
  readonly now: number;
  /** When the API server last responded. @default now */
  readonly lastContact?: number | undefined;
  /** The time against which check-ins are aged. It stands still during an outage. @default lastContact */
  readonly referenceTime?: number | undefined;
  /** The most recent outage. Nodes that were alive at its start get 60 s from its end to check in again. */
  readonly outage?: Outage | undefined;
  /**
   * By node name, the local time at which `last-seen` was seen to change, which includes the end of a pause. The
   * initial list does not count.
   */
  readonly receivedAt?: ReadonlyMap<string, number> | undefined;
}

/** Given only `now`, it compares each `last-seen` with that time. */
export function evaluateLiveness(observations: Observations): Liveness {
  const { now, outage, receivedAt } = observations;
  const lastContact = Math.min(now, observations.lastContact ?? now);
  const referenceTime = Math.min(lastContact, observations.referenceTime ?? lastContact);
  const agedAt = isInGracePeriod(outage, referenceTime)
    ? Math.min(outage.start, referenceTime)
    : referenceTime;

  return {
    isAlive({ name, lastSeen }, timing) {
      if (lastSeen === PAUSED) return true;
      const received = timing === "receipt" ? receivedAt?.get(name) : undefined;
      // A receipt in the future was recorded before the local clock was set back, and is meaningless.
      const isUsable = received !== undefined && received - lastContact < STALE_AFTER_SECONDS;
      return agedAt - (isUsable ? received : lastSeen) < STALE_AFTER_SECONDS;
    },
    clockOffset({ name, lastSeen }) {
      const received = receivedAt?.get(name);
      const isRecent = received !== undefined && Math.abs(now - received) < STALE_AFTER_SECONDS;
      const offset = lastSeen - (isRecent ? received : now);
      // An old timestamp proves a slow clock only if it has just been written. Otherwise the node may be
      // dead, or an outage may have delayed the check-in.
      const isKnown = offset > -STALE_AFTER_SECONDS || (isRecent && outage === undefined);
      return isTimestamp(lastSeen) && isKnown ? offset : undefined;
    },
  };
}

/** The distance is absolute, so that a clock that is set far back ends the grace period. */
export function isInGracePeriod(outage: Outage | undefined, time: number): outage is Outage {
  return outage !== undefined && Math.abs(time - outage.end) < STALE_AFTER_SECONDS;
}
