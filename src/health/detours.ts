/**
 * Finds the way by which a stale node can be answered. Its Node does not say what state its host is in:
 *
 * - If the host kept its routes, it sends through the mesh, and expects the replies there.
 * - If it has rebooted, it has no tunnel until its agent runs, and the kubelet starts no agent before it has reached
 *   the API server. It sends outside the mesh, and the replies must go there too.
 * - If it led its location and was replaced, it sends through its own tunnel until its agent learns of that.
 *
 * The first is assumed. Another way is tried only while the node gives signs of life and yet gets no answer, so a
 * dead node causes no change. Times are milliseconds on a monotonic clock.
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
  /** Whether it has an established connection to this host. */
  readonly isConnected: boolean;
  /** Strict reverse path filtering has dropped packets, which may be its own. They leave no other trace. */
  readonly mayBeFiltered: boolean;
  /** It is a replaced leader, and has completed a handshake on its own tunnel since it went stale. */
  readonly hasSession: boolean;
  /** Whether it answers an echo through the mesh. Needed only if one of the last two is set. */
  readonly answers: boolean;
}

/** Lets a client that has backed off try again, and an agent check in. */
const TRIAL_MS = 20_000;

/** Longer than the kubelet's pauses between attempts, and than a restart of it. */
const UNUSED_BYPASS_MS = 120_000;

export class DetourSearch implements Detour {
  bypassesMesh = false;
  usesOwnTunnel = false;
  #bypassChangedAt = Number.NEGATIVE_INFINITY;
  #connectedAt = 0;
  /** Attempts that have had their turn. They linger for a minute after the client has given up. */
  #knownPorts: readonly number[] = [];
  #unansweredSince: number | undefined;

  /** Returns whether the detour changed. */
  observe(signs: StaleNodeSigns, now: number): boolean {
    const changesBypass = this.#shouldChangeBypass(signs, now);
    if (changesBypass) {
      this.bypassesMesh = !this.bypassesMesh;
      this.#bypassChangedAt = this.#connectedAt = now;
      this.#knownPorts = signs.unansweredPorts;
    }
    const isUnanswered = signs.hasSession && !signs.answers && !this.bypassesMesh;
    const since = this.#unansweredSince ?? now;
    const changesTunnel = isUnanswered && now - since >= TRIAL_MS;
    this.#unansweredSince = isUnanswered ? (changesTunnel ? now : since) : undefined;
    if (changesTunnel) this.usesOwnTunnel = !this.usesOwnTunnel;
    return changesBypass || changesTunnel;
  }

  #shouldChangeBypass(signs: StaleNodeSigns, now: number): boolean {
    const { unansweredPorts, isConnected, mayBeFiltered, answers } = signs;
    if (isConnected) this.#connectedAt = now;
    if (now - this.#bypassChangedAt < TRIAL_MS) return false;
    if (unansweredPorts.some((port) => !this.#knownPorts.includes(port))) return true;
    // A connection does not vouch for the mesh, because it may date from before a reboot.
    if (!this.bypassesMesh) return mayBeFiltered && !answers;
    return !isConnected && (mayBeFiltered || now - this.#connectedAt >= UNUSED_BYPASS_MS);
  }
}
