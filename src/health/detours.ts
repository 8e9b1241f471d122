/**
 * Finds the way by which a stale node can be answered. Its Node does not say what state its host is in:
 *
 * - If the host kept its routes, it sends through the mesh, and expects the replies there.
 * - If it has rebooted, it has no tunnel until its agent runs, and the kubelet starts no agent before it has reached
 *   the API server. It sends outside the mesh, and the replies must go there too.
 * - If it led its location and was replaced, it sends through its own tunnel until its agent learns of that.
 *
 * The first is assumed. Another way is tried only while the node gives signs of life and yet gets no answer. One
 * sign, a filtered packet, does not reveal its sender, so the trials that it starts are short and become rare.
 * Times are milliseconds on a monotonic clock.
 */

/** How packets to a stale node's internal IPs differ from those to a live node's. */
export interface Detour {
  /** This host's own packets are routed as without Kilomesh. Forwarded ones are dropped. */
  readonly bypassesMesh: boolean;
  /** The addresses are allowed IPs of the node's own peer instead of its leader's. */
  readonly usesOwnTunnel: boolean;
}

/** What this host has observed of one stale node. */
export interface StaleNodeSigns {
  /** The source ports of its connection attempts to this host whose replies have been lost repeatedly. */
  readonly unansweredPorts: readonly number[];
  /** Its ports of the established connections with this host, unless their packets are being lost. */
  readonly connectedPorts: readonly number[];
  /** Strict reverse path filtering has dropped packets, which may be its own. They leave no other trace. */
  readonly mayBeFiltered: boolean;
  /** It is a replaced leader, and has lately been heard on its own tunnel. */
  readonly hasSession: boolean;
  /** Whether it answers an echo through the mesh. Needed only if one of the last two is set. */
  readonly answers: boolean;
}

/** Lets a client that has backed off try again, and an agent check in. */
const TRIAL_MS = 20_000;

/** The node is retrying when its packets are filtered, so it needs less time to connect. */
const SHORT_TRIAL_MS = 10_000;

/** The longest pause between short trials. It bounds how long a rebooted node waits on a host that always filters. */
const MAX_PAUSE_MS = 300_000;

/** Longer than the 45 s after which the kubelet replaces a dead connection. */
const MAX_TUNNEL_TRIAL_MS = 80_000;

/** Longer than the kubelet's pauses between attempts, and than a restart of it. */
const UNUSED_BYPASS_MS = 120_000;

export class DetourSearch implements Detour {
  bypassesMesh = false;
  usesOwnTunnel = false;
  #bypassChangedAt = Number.NEGATIVE_INFINITY;
  #connectedAt = 0;
  /** Attempts that have had their turn. They linger for a minute after the client has given up. */
  #knownPorts: readonly number[] = [];
  /** Connections from before the last change. An idle one stays established although its path is gone. */
  #oldPorts: readonly number[] | undefined;
  /** Only filtered packets speak for the current bypass. */
  #isShortTrial = false;
  #pauseMs = TRIAL_MS;
  #unansweredSince: number | undefined;
  #tunnelTrialMs = TRIAL_MS;

  /** Returns whether the detour changed. */
  observe(signs: StaleNodeSigns, now: number): boolean {
    const { connectedPorts } = signs;
    const old = this.#oldPorts?.filter((port) => connectedPorts.includes(port)) ?? connectedPorts;
    const isConnected = connectedPorts.some((port) => !old.includes(port));
    const changesBypass = this.#updateBypass(signs, isConnected, now);
    const changesTunnel = this.#updateTunnel(signs, isConnected, now);
    this.#oldPorts = changesBypass || changesTunnel ? connectedPorts : old;
    return changesBypass || changesTunnel;
  }

  #updateBypass(signs: StaleNodeSigns, isConnected: boolean, now: number): boolean {
    const { unansweredPorts, mayBeFiltered, answers } = signs;
    if (isConnected) this.#connectedAt = now;
    if (this.bypassesMesh ? isConnected : answers) {
      this.#isShortTrial = false;
      this.#pauseMs = TRIAL_MS;
    }
    const age = now - this.#bypassChangedAt;
    const isUnanswered = age >= TRIAL_MS && unansweredPorts.some((port) => !this.#knownPorts.includes(port));
    const isUnused = this.#isShortTrial
      ? age >= SHORT_TRIAL_MS
      : now - this.#connectedAt >= (mayBeFiltered ? TRIAL_MS : UNUSED_BYPASS_MS);
    // A connection does not vouch for the mesh, because it may date from before a reboot.
    const isFiltered = mayBeFiltered && !answers && age >= this.#pauseMs;
    if (!isUnanswered && !(this.bypassesMesh ? isUnused : isFiltered)) return false;

    if (this.#isShortTrial) this.#pauseMs = Math.min(2 * this.#pauseMs, MAX_PAUSE_MS);
    this.bypassesMesh = !this.bypassesMesh;
    this.#isShortTrial = this.bypassesMesh && !isUnanswered;
    this.#bypassChangedAt = this.#connectedAt = now;
    this.#knownPorts = unansweredPorts;
    return true;
  }

  /** Trials grow longer, so that a node that ignores echoes and clings to an old connection has to make a new one. */
  #updateTunnel({ hasSession, answers }: StaleNodeSigns, isConnected: boolean, now: number): boolean {
    if (!hasSession || answers || isConnected || this.bypassesMesh) {
      this.#unansweredSince = undefined;
      this.#tunnelTrialMs = TRIAL_MS;
      return false;
    }
    this.#unansweredSince ??= now;
    if (now - this.#unansweredSince < this.#tunnelTrialMs) return false;
    this.usesOwnTunnel = !this.usesOwnTunnel;
    this.#unansweredSince = now;
    this.#tunnelTrialMs = Math.min(2 * this.#tunnelTrialMs, MAX_TUNNEL_TRIAL_MS);
    return true;
  }
}
