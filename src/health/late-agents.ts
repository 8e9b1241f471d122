/** Decides for which neighbours an agent vouches. Times are milliseconds on a monotonic clock. */
import { type CheckIn, PAUSED } from "./liveness.ts";

/** A check-in is due after 30 s. This leaves 15 s to probe and to vouch before the node is stale. */
const LATE_MS = 45_000;

/** A node without an agent follows no change of the mesh, so it cannot stay for good. */
export const MAX_LATE_MINUTES = 10;

/** Counted in probes and not in time, because this process may be paused too. */
const MAX_MISSES = 5;

interface Neighbour {
  readonly lastSeen: number;
  checkedInAt: number;
  /** Since the last answer. Infinite before the first. */
  misses: number;
}

export class LateAgents {
  #neighbours = new Map<string, Neighbour>();

  /**
   * Returns the late nodes that this agent must probe: those before it in a ring, up to the first punctual one.
   * @param rings in each, the nodes before this one, nearest first
   * @param unixMs dates a check-in whose arrival was not observed
   * @param wasVouched whether the previous agent vouched for the node
   */
  update<Node extends CheckIn>(
    rings: readonly (readonly Node[])[],
    now: number,
    unixMs: number,
    wasVouched: (node: Node) => boolean,
  ): Node[] {
    const known = this.#neighbours;
    this.#neighbours = new Map();
    for (const node of rings.flat()) {
      const { name, lastSeen } = node;
      const previous = known.get(name);
      const checkedInAt = previous ? now : now - Math.max(0, unixMs - lastSeen * 1000);
      const misses = !previous && wasVouched(node) ? 0 : Number.POSITIVE_INFINITY;
      this.#neighbours.set(
        name,
        previous?.lastSeen === lastSeen ? previous : { lastSeen, checkedInAt, misses },
      );
    }
    const ageOf = ({ name, lastSeen }: Node) =>
      lastSeen === PAUSED ? 0 : now - (this.#neighbours.get(name)?.checkedInAt ?? now);
    return rings.flatMap((predecessors) => {
      const punctual = predecessors.findIndex((node) => ageOf(node) < LATE_MS);
      return predecessors
        .slice(0, punctual < 0 ? undefined : punctual)
        .filter((node) => ageOf(node) < MAX_LATE_MINUTES * 60_000);
    });
  }

  /** While check-ins cannot arrive, no further node becomes late. */
  recordOutage(now: number): void {
    for (const each of this.#neighbours.values()) if (each.misses >= MAX_MISSES) each.checkedInAt = now;
  }

  recordProbe(name: string, isAnswered: boolean): void {
    const neighbour = this.#neighbours.get(name);
    if (neighbour) neighbour.misses = isAnswered ? 0 : neighbour.misses + 1;
  }

  answers(name: string): boolean {
    return (this.#neighbours.get(name)?.misses ?? MAX_MISSES) < MAX_MISSES;
  }
}
