import { LabError } from "../errors.ts";
import type { LabHost } from "../host.ts";
import { waitUntilStill } from "../probes/still.ts";

/** Milliseconds until the last change on any running host, or undefined if they still change after 30 s. */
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
