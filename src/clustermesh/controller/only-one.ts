/** Old and new controllers must never run at once: they would undo each other's Peers. */
import { isForbidden, type KubeClient, LEASES, type LeaseObject } from "../../kube/index.ts";
import { sleep } from "../../runtime/index.ts";
import type { Logger } from "../../telemetry/index.ts";
import { LEASE } from "../api/names.ts";
import type { Surroundings } from "./surroundings.ts";

/** A holder renews its Lease every 2 s: one that has not done so within this time is not there any more. Clocks do not matter that way. */
const LOOK_AGAIN_MS = 6_000;

/** Another controller writes already. */
export class OtherControllerError extends Error {
  readonly code = "other-controller";
}

export interface OnlyOneOptions {
  readonly client: Pick<KubeClient, "list">;
  /** Where we compete for the Lease ourselves. */
  readonly namespace: string;
  readonly clock: Surroundings["clock"];
  readonly log: Logger;
}

/**
 * Looks for Leases of the controller's name in other namespaces: in ours we wait for it, there nobody would. Where the account may not look, the log
 * says so. @throws OtherControllerError while somebody holds one
 */
export async function refuseSecondController({
  client,
  namespace,
  clock,
  log,
}: OnlyOneOptions): Promise<void> {
  try {
    const before = await othersHeld(client, namespace);
    if (before.size === 0) return;
    log.info("another namespace has the Lease of a controller; looking whether it still runs", {
      namespaces: [...before.keys()],
      seconds: LOOK_AGAIN_MS / 1000,
    });
    await sleep(clock, LOOK_AGAIN_MS);
    for (const [where, { metadata, spec }] of await othersHeld(client, namespace)) {
      if (before.get(where)?.metadata.resourceVersion === metadata.resourceVersion) continue;
      throw new OtherControllerError(
        `cannot run clustermesh in namespace ${namespace}: a controller runs in namespace ${where} (${spec?.holderIdentity}); ` +
          `stop it first, or run this one there (POD_NAMESPACE=${where})`,
      );
    }
  } catch (error) {
    if (!isForbidden(error)) throw error;
    log.info("cannot look for other controllers; there must be none in another namespace", { lease: LEASE });
  }
}

async function othersHeld(
  client: OnlyOneOptions["client"],
  namespace: string,
): Promise<ReadonlyMap<string, LeaseObject>> {
  const { items } = await client.list(LEASES, { fieldSelector: `metadata.name=${LEASE}` });
  const held = items.filter(
    ({ metadata, spec }) => metadata.namespace !== namespace && Boolean(spec?.holderIdentity),
  );
  return new Map(held.map((lease) => [lease.metadata.namespace ?? "", lease]));
}
