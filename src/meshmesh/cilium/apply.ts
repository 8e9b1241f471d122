/** Sends the writes of a plan, and batches those that restart pods. */
import {
  ignoreNotFound,
  type KubeClient,
  type RawObject,
  type Resource,
  sameValue,
} from "../../kube/index.ts";
import type { Clock } from "../../runtime/index.ts";
import { FIELD_MANAGER } from "../model/index.ts";
import { RESOURCES, targetOf } from "./objects.ts";
import { type CiliumPlan, isWorkload, type Write } from "./plan/index.ts";

/** A restart waits until the host aliases have been stable for this long, but not beyond the second limit. */
const QUIET_MS = 10_000;
const MAX_DELAY_MS = 60_000;

/**
 * Resolves to the names of the objects written. If one has changed since the snapshot, as after our own write
 * while the watch lags, nothing is written: the watch will deliver a newer snapshot. Rejects on a failed
 * request, including a conflict with a concurrent writer.
 */
export async function applyCilium(
  client: KubeClient,
  { namespace, writes }: Pick<CiliumPlan, "namespace" | "writes">,
): Promise<string[]> {
  const versions = new Map<string, string | undefined>();
  for (const { target } of writes) {
    if (versions.has(target.name)) continue;
    const resource: Resource = RESOURCES[target.kind];
    const live = await client.get(resource, target.name, { namespace }).catch(ignoreNotFound);
    if (!live || !sameValue(targetOf(target.kind, live), target)) return [];
    versions.set(target.name, live.metadata.resourceVersion);
  }

  for (const { target, kind, annotations, fields } of writes) {
    const { name, uid } = target;
    const resource: Resource = RESOURCES[target.kind];
    // With a UID, an apply cannot create the object. The resource version makes forcing safe: the plan has
    // seen who owns each key.
    const metadata = { name, uid, resourceVersion: versions.get(name), annotations };
    const body = { ...(kind === "apply" && { apiVersion: "v1", kind: target.kind }), metadata, ...fields };
    const written: RawObject = await client.patch(resource, name, body, {
      namespace,
      kind,
      fieldManager: FIELD_MANAGER,
      force: kind === "apply",
    });
    versions.set(name, written.metadata.resourceVersion);
  }
  return [...versions.keys()];
}

/** Holds back a restart and the writes after it, so that clusters that join together cause one restart. */
export function createRestartBatcher(clock: Clock, onDue: () => void) {
  let waiting: { restarts: unknown; firstAt: number; changedAt: number } | undefined;
  let cancel = () => {};
  return {
    due(writes: readonly Write[]): readonly Write[] {
      cancel();
      const isDelayed = ({ target }: Write) => isWorkload(target);
      const restarts = writes.filter(isDelayed).map(({ fields }) => fields);
      if (restarts.length === 0) {
        waiting = undefined;
        return writes;
      }
      const now = clock.elapsed();
      if (!waiting || !sameValue(restarts, waiting.restarts)) {
        waiting = { restarts, firstAt: waiting?.firstAt ?? now, changedAt: now };
      }
      const delay = Math.min(waiting.changedAt + QUIET_MS, waiting.firstAt + MAX_DELAY_MS) - now;
      if (delay <= 0) return writes;
      cancel = clock.after(delay, onDue);
      return writes.slice(0, writes.findIndex(isDelayed));
    },
    stop: () => cancel(),
  };
}
