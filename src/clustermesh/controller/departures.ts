/** Clusters that a mesh leaves, until nothing of it is left there, or nobody can do anything about it. */
import type { Clock } from "../../runtime/index.ts";
import type { ClusterId } from "../plan/index.ts";

/**
 * A cluster in which the mesh's Peers do not become fewer for so long is left as it is: who deletes a mesh, or an entry of it, often does so because the
 * cluster is gone for good, and must not wait for it.
 */
const PATIENCE_MS = 60_000;

/** A write that was on its way when the mesh left may still be carried out: nothing has to be there for so long. */
const SETTLED_MS = 1_000;

/** What is left of a mesh in a cluster. */
export interface Remains {
  /** Undefined: nobody knows, the cluster was never read. */
  readonly peers: number | undefined;
  /** Why they stay, for people. */
  readonly reason?: string | undefined;
}

export class Departures {
  readonly #clock: Clock;
  readonly #seen = new Map<ClusterId, { readonly peers: number | undefined; readonly since: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** `gone`: nothing is left. `given up`: what is left stays. */
  look(id: ClusterId, { peers }: Remains): "gone" | "given up" | "leaving" {
    const now = this.#clock.elapsed();
    const known = this.#seen.get(id);
    if (known === undefined || known.peers !== peers) {
      this.#seen.set(id, { peers, since: now });
      return "leaving";
    }
    if (peers === 0 && now - known.since >= SETTLED_MS) return "gone";
    return now - known.since >= PATIENCE_MS ? "given up" : "leaving";
  }

  /** The cluster has left, or is a member again. */
  forget(id: ClusterId): void {
    this.#seen.delete(id);
  }
}
