/** Whether a mesh comes to rest. */
import { LabError } from "../errors.ts";
import type { LabHost } from "../host.ts";
import { waitUntilStill } from "../probes/still.ts";

/** Milliseconds from now to the last change of any host that is up; undefined when they still change after 30 s. */
export async function timeToRest(
  hosts: readonly LabHost[],
  signal: AbortSignal,
): Promise<number | undefined> {
  try {
    return await waitUntilStill(
      hosts.filter((host) => host.alive),
      { signal },
    );
  } catch (error) {
    if (error instanceof LabError && error.code === "timeout") return undefined;
    throw error;
  }
}
