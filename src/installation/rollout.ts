/** Waits for the agents after Helm has changed their DaemonSet. */
import {
  DAEMON_SETS,
  fieldsOf,
  isForbidden,
  itemsOf,
  type KubeClient,
  KubeError,
  PODS,
} from "../kube/index.ts";
import { systemClock as clock, InputError, sleep } from "../runtime/index.ts";
import { listOf } from "../status/doctor/index.ts";

const POLL_MS = 1_000;

/** The pods of an earlier attempt may still show its error. */
const IMAGE_GRACE_MS = 30_000;

/** The kubelet's reasons for an image that it has failed to get. */
const NO_IMAGE = /^(ImagePullBackOff|ErrImageNeverPull|InvalidImageName)$/;

export interface RolloutOptions {
  readonly namespace: string;
  readonly daemonSet: string;
  /** Without progress. A rollout in a large cluster takes longer in all. */
  readonly timeoutMs: number;
  readonly showProgress: (text: string) => void;
}

/** Resolves to whether all agents became ready. @throws InputError if a node cannot get the image */
export async function waitForAgents(client: KubeClient, options: RolloutOptions): Promise<boolean> {
  const { timeoutMs, showProgress } = options;
  let [most, progressAt] = [0, clock.elapsed()];
  for (; clock.elapsed() - progressAt < timeoutMs; await sleep(clock, POLL_MS)) {
    try {
      const { done, wanted } = await readProgress(client, options);
      if (wanted === undefined) continue;
      showProgress(`Starting agents: ${done} of ${wanted} are ready`);
      if (done >= wanted) return true;
      if (done > most) [most, progressAt] = [done, clock.elapsed()];
      if (clock.elapsed() - progressAt > IMAGE_GRACE_MS) await assertHaveImage(client, options);
    } catch (error) {
      // The way to the API server may change while the agents start.
      if (!(error instanceof KubeError) || isForbidden(error)) throw error;
    }
  }
  return false;
}

/** `wanted` is undefined until the DaemonSet's controller has seen the change. */
async function readProgress(client: KubeClient, { namespace, daemonSet }: RolloutOptions) {
  const found = await client.get(DAEMON_SETS, daemonSet, { namespace });
  const count = (field: string) => Number(fieldsOf(fieldsOf(found).status)[field] ?? 0);
  const isCurrent = count("observedGeneration") >= (found.metadata.generation ?? 0);
  return {
    done: Math.min(count("updatedNumberScheduled"), count("numberReady")),
    wanted: isCurrent ? count("desiredNumberScheduled") : undefined,
  };
}

async function assertHaveImage(client: KubeClient, { namespace, daemonSet }: RolloutOptions): Promise<void> {
  const labelSelector = `app.kubernetes.io/instance=${daemonSet},app.kubernetes.io/component=agent`;
  const { items } = await client.list(PODS, {
    namespace,
    labelSelector,
    fieldSelector: "status.phase=Pending",
  });
  const stuck = items.flatMap(({ spec, status }) => {
    const { initContainerStatuses, containerStatuses } = fieldsOf(status);
    return [...itemsOf(initContainerStatuses), ...itemsOf(containerStatuses)]
      .map((container) => fieldsOf(fieldsOf(fieldsOf(container).state).waiting))
      .filter(({ reason }) => NO_IMAGE.test(String(reason)))
      .map(({ message }) => ({ node: String(fieldsOf(spec).nodeName), message }));
  });
  if (stuck[0] === undefined) return;
  throw new InputError(
    `cannot get the image on ${listOf(stuck.map(({ node }) => node))}: ${stuck[0].message}. Push or import it, or give another --image, and run the same command again`,
  );
}
