/**
 * Liveness as an agent sees it. The agent's own check-ins serve as a probe: while they do not come back
 * through the watch, those of other nodes probably cannot either. All times in this file are Unix seconds.
 */
import { type CheckIn, evaluateLiveness, isInGracePeriod, type Liveness, type Outage } from "./liveness.ts";

/**
 * The local check-in comes back every 30 s plus some latency, so a longer silence is an outage. 60 s would be
 * too long: a node that checked in 30 s before an outage of 31 s is already stale after it.
 */
const OUTAGE_SECONDS = 32;

/**
 * How far the reference time may run ahead of the local node's last check-in. A node that was alive at that
 * check-in is then at most 55 s old, which leaves 5 s for latency.
 */
const UNCONFIRMED_SECONDS = 25;

/** The state of the agent's Node watch. */
export interface WatchState {
  readonly now: number;
  /** When the API server last responded. */
  readonly lastContact: number;
  /** The local node's `last-seen` as the API server has it; 0 if it has none, or is paused. */
  readonly localLastSeen: number;
}

/** A node and the values that no two machines share. The internal IP is not one: locations may reuse it. */
export interface NodeIdentity extends CheckIn {
  readonly publicKey: string | undefined;
  readonly podCIDR: string | undefined;
}

/** What the previous agent left configured on this host for the nodes that it considered live. */
export interface ExistingConfiguration {
  readonly peerKeys: ReadonlySet<string>;
  /** Destinations of routes. A follower has routes, but no WireGuard peers. */
  readonly routedPrefixes: ReadonlySet<string>;
}

/** Recording an event takes constant time: in a large mesh nearly every Node event is a check-in. */
export class AgentLivenessTracker {
  readonly #receivedAt = new Map<string, number>();
  readonly #outages = new OutageDetector();

  /** Call it for every Node event and poll, so that the time between two reconciles is not taken for an outage. */
  recordContact({ lastContact, localLastSeen }: WatchState): void {
    this.#outages.recordContact(referenceTime(lastContact, localLastSeen));
  }

  recordCheckIn(name: string, now: number): void {
    this.#receivedAt.set(name, now);
  }

  forget(name: string): void {
    this.#receivedAt.delete(name);
  }

  /**
   * Counts the nodes that are configured on the host as having just checked in. Otherwise every restart of
   * the agent would drop the nodes whose clock is slow. The cost is that a dead node stays for another 60 s.
   */
  adopt(nodes: readonly NodeIdentity[], existing: ExistingConfiguration, lastContact: number): void {
    const claimed = new Set<string | undefined>();
    // A renamed machine leaves behind a Node with the same key or pod CIDR. Only the latest one is adopted.
    for (const { name, publicKey, podCIDR } of [...nodes].sort((a, b) => b.lastSeen - a.lastSeen)) {
      const isSuperseded = [publicKey, podCIDR].some((value) => value !== undefined && claimed.has(value));
      claimed.add(publicKey).add(podCIDR);
      if (isSuperseded || this.#receivedAt.has(name)) continue;
      const isPeer = publicKey !== undefined && existing.peerKeys.has(publicKey);
      const isRouted = podCIDR !== undefined && existing.routedPrefixes.has(podCIDR);
      if (isPeer || isRouted) this.#receivedAt.set(name, lastContact);
    }
  }

  /** The liveness to plan with. Call it once per reconcile. Events during the plan do not change the result. */
  evaluate({ now, lastContact, localLastSeen }: WatchState): Liveness {
    const time = referenceTime(lastContact, localLastSeen);
    const outage = this.#outages.update(time, localLastSeen);
    const receivedAt = new Map(this.#receivedAt);
    return evaluateLiveness({ now, lastContact, referenceTime: time, outage, receivedAt });
  }

  /** Liveness without the grace period after an outage, to decide whether to reconcile. Changes no state. */
  peek({ lastContact, localLastSeen }: WatchState): Liveness {
    return evaluateLiveness({
      now: lastContact,
      referenceTime: referenceTime(lastContact, localLastSeen),
      receivedAt: this.#receivedAt,
    });
  }
}

/**
 * Stops advancing soon after the last local check-in that succeeded. If an admission webhook rejects all Node
 * updates, every agent would otherwise drop all other nodes after a minute.
 */
function referenceTime(lastContact: number, localLastSeen: number): number {
  return localLastSeen === 0 ? lastContact : Math.min(lastContact, localLastSeen + UNCONFIRMED_SECONDS);
}

/**
 * Detects periods in which the API server or all agents were down. Every node looks stale in the first list
 * after such a period, although none has failed.
 */
export class OutageDetector {
  #time: number | undefined;
  #localLastSeen = 0;
  #outage: Outage | undefined;

  /**
   * Returns the outage whose grace period is running, if any.
   * @param time the reference time
   * @param localLastSeen in the first call, it shows when an agent last ran on this host
   */
  update(time: number, localLastSeen: number): Outage | undefined {
    const previousLastSeen = this.#localLastSeen;
    // A late local check-in also ends an outage, even if the watch delivered other events meanwhile.
    const isLate = previousLastSeen > 0 && localLastSeen - previousLastSeen >= OUTAGE_SECONDS;
    const previousTime = this.#time ?? localLastSeen;
    const start = isLate ? Math.min(previousTime, referenceTime(time, previousLastSeen)) : previousTime;
    this.#time = time;
    this.#localLastSeen = localLastSeen;
    if (start > 0 && (isLate || time - start >= OUTAGE_SECONDS)) {
      // Two outages merge only if no local check-in succeeded between them. Otherwise an API server that
      // delays every check-in a little would keep a dead node alive forever.
      const last = this.#outage;
      const continues = isInGracePeriod(last, start) && localLastSeen < last.end;
      this.#outage = { start: continues ? last.start : start, end: time };
    }
    if (!isInGracePeriod(this.#outage, time)) this.#outage = undefined;
    return this.#outage;
  }

  /** Does nothing before the first `update`. */
  recordContact(time: number): void {
    if (this.#time !== undefined) this.update(time, this.#localLastSeen);
  }
}
