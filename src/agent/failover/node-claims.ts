/** Follows the Node cache for what it says about claims, which is ahead of the last topology. */
import type { StoredClaim } from "../../health/index.ts";
import type { Change } from "../../kube/index.ts";
import {
  ANNOTATIONS,
  agentInfoOf,
  annotationsOf,
  claimEpochIn,
  locationOf,
  type NodeObject,
} from "../../mesh/index.ts";
import type { ObjectCache } from "../dependencies.ts";

export class NodeClaims {
  readonly #nodes: Pick<ObjectCache<NodeObject>, "items">;
  readonly #topologyLabel: string;
  /** The claims that have appeared on Nodes. Such a change causes no reconcile, so the topology may lack them. */
  readonly newEpochs = new Map<string, number>();

  constructor(nodes: Pick<ObjectCache<NodeObject>, "items">, topologyLabel: string) {
    this.#nodes = nodes;
    this.#topologyLabel = topologyLabel;
  }

  /** Returns the name of the node's segment if the node has a new claim. */
  record(change: Change<NodeObject>): string | undefined {
    const epoch = change.kind === "changed" ? this.#epochOf(change.object) : 0;
    if (epoch === 0) this.newEpochs.delete(change.name);
    if (epoch === 0 || change.kind !== "changed" || epoch === this.#epochOf(change.previous))
      return undefined;
    this.newEpochs.set(change.name, epoch);
    return this.#segmentOf(change.object);
  }

  /** Whether the Node still exists, with the same key and in the same location. */
  isValid({ node: name, key, segment }: StoredClaim): boolean {
    const node = this.#nodes.items().get(name);
    return node !== undefined && keyOf(node) === key && this.#segmentOf(node) === segment;
  }

  /** Whether the change can alter the result of `isValid`. */
  changesIdentity(change: Change<NodeObject>): boolean {
    if (change.kind !== "changed") return true;
    const { previous, object } = change;
    return keyOf(previous) !== keyOf(object) || this.#locationOf(previous) !== this.#locationOf(object);
  }

  #epochOf(node: NodeObject): number {
    return claimEpochIn(agentInfoOf(node), this.#locationOf(node));
  }

  /** Only the segment of a whole location has standbys. */
  #segmentOf(node: NodeObject): string {
    return `location:${this.#locationOf(node)}`;
  }

  #locationOf(node: NodeObject): string {
    return locationOf(node, this.#topologyLabel) ?? "";
  }
}

function keyOf(node: NodeObject): string | undefined {
  return annotationsOf(node)[ANNOTATIONS.key]?.trim();
}
