/** Conditions as Kubernetes has them: the time of a transition is that of `status`, whatever reason and message do. */
import type { Condition } from "../api/mesh-object.ts";
import type { MeshReason } from "../api/reasons.ts";
import { shortened } from "./text.ts";

/** What a condition says, before it is known since when. */
export interface Finding {
  readonly status: Condition["status"];
  readonly reason: MeshReason;
  readonly message: string;
}

/** Makes the conditions of one object or cluster out of those that were written last. */
export class ConditionMaker {
  readonly #earlier: readonly Condition[];
  readonly #generation: number | undefined;
  readonly #now: string;

  /** @param now RFC 3339 */
  constructor(earlier: readonly Condition[] | undefined, generation: number | undefined, now: string) {
    this.#earlier = earlier ?? [];
    this.#generation = generation;
    this.#now = now;
  }

  earlier(type: string): Condition | undefined {
    return this.#earlier.find((condition) => condition.type === type);
  }

  make(type: string, { status, reason, message }: Finding): Condition {
    const earlier = this.earlier(type);
    return {
      type,
      status,
      reason,
      message: shortened(message),
      lastTransitionTime: earlier?.status === status ? earlier.lastTransitionTime : this.#now,
      ...(this.#generation === undefined ? {} : { observedGeneration: this.#generation }),
    };
  }
}
