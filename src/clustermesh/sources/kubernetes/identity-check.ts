import { type KubeClient, NODES } from "../../../kube/index.ts";
import type { NodeObject } from "../../../mesh/index.ts";
import { type Clock, WorkQueue } from "../../../runtime/index.ts";

/** There is no backoff: the request is small, and writes are paused until it succeeds. */
const RETRY_MS = 1_000;

/**
 * Verifies that a new credential leads to the same cluster, by looking up a node known from before. A proxy
 * can serve many clusters at one address and route by credential.
 */
export class IdentityCheck {
  readonly #queue: WorkQueue;
  #knownNode: NodeObject | undefined;
  /** Why the pending check has no result yet. */
  error: unknown;

  constructor(client: Pick<KubeClient, "listPage">, clock: Clock, onResult: (isSame: boolean) => void) {
    this.#queue = new WorkQueue({
      clock,
      reconcile: async (_, signal) => {
        const { name, uid } = this.#knownNode?.metadata ?? {};
        const { items } = await client.listPage(NODES, { fieldSelector: `metadata.name=${name}`, signal });
        if (signal.aborted) return;
        this.#knownNode = this.error = undefined;
        onResult(items.some(({ metadata }) => metadata.uid === uid));
      },
      retryPolicy: () => ({ failed: () => RETRY_MS, succeeded() {} }),
      onFailure: (error) => {
        this.error = error;
      },
    });
    this.#queue.start();
  }

  get isPending(): boolean {
    return this.#knownNode !== undefined;
  }

  /** Restarts a pending check with its original node, because newer nodes may be from the other cluster. */
  start(knownNode: NodeObject | undefined): void {
    this.#knownNode ??= knownNode;
    if (!this.isPending) return;
    this.error = undefined;
    void this.#queue.remove();
    this.#queue.add();
  }

  stop(): Promise<void> {
    return this.#queue.stop();
  }
}
