import {
  ANNOTATIONS,
  agentInfoOf,
  annotationsOf,
  type NodeObject,
  type Plan,
  rulesFor,
} from "../../mesh/index.ts";
import { isSpareStandby } from "./standby-failures.ts";

/** wireguard-go restarts within seconds, which is no reason to move all tunnels of a location and back. */
const FAILURE_TIMEOUT_MS = 30_000;

/**
 * A follower does not exercise everything that can fail, such as listening, so only leading again shows
 * whether the fault is gone. Each such attempt can cost `FAILURE_TIMEOUT_MS` of outage, so they are rare.
 */
const COOLDOWN_MS = 600_000;

export interface ReconcileOutcome {
  /** Whether the plan assumed that this node can lead. */
  readonly wasEligible: boolean;
  readonly wireguardWorks: boolean;
  readonly plan: Plan;
  /** The local Node as the API server has it. */
  readonly storedNode: NodeObject;
}

/**
 * Decides whether this node offers to lead its segment or be a standby. A leader without working WireGuard would
 * disconnect the whole segment. Times are monotonic milliseconds.
 */
export class LeaderEligibility {
  #failingSince: number | undefined;
  #cooldownUntil = 0;

  isEligible(now: number): boolean {
    return now >= this.#cooldownUntil;
  }

  /** Returns whether the annotations of this reconcile may be published. */
  record({ wasEligible, wireguardWorks, plan, storedNode }: ReconcileOutcome, now: number): boolean {
    if (wireguardWorks) {
      this.#failingSince = undefined;
      return true;
    }
    this.#failingSince ??= now;
    const isPersistent =
      agentInfoOf(storedNode).hasWireGuardFailure || now - this.#failingSince >= FAILURE_TIMEOUT_MS;
    if (isPersistent || !wasEligible) this.#cooldownUntil = now + COOLDOWN_MS;
    if (!wasEligible) return !isElectedDespiteFailure(plan);
    // An existing member keeps checking in. A new node waits until it is clear whether it can lead, unless it
    // would only be a standby, on which no traffic depends.
    const isMember = (annotationsOf(storedNode)[ANNOTATIONS.key] ?? "") !== "";
    return (isMember || isSpareStandby(plan)) && !isPersistent;
  }
}

/** Kilo's election ignores the `+no-tunnel` marker, so the node can only step down by not checking in. */
function isElectedDespiteFailure({ mode, leader, topology: { own } }: Plan): boolean {
  if (rulesFor(mode).skipsLeaderWithoutWireGuard) return false;
  return leader && own !== undefined && own.members.length > 1;
}
