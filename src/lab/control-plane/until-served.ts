/** Waiting for an API server to serve what it was just given: its own namespaces, or what a new definition defines. */
import { setTimeout as sleep } from "node:timers/promises";
import { LabError } from "../errors.ts";
import { patient } from "../wait.ts";
import type { ApiAdmin } from "./api-server.ts";

/** Milliseconds. A second, more on a crowded machine. */
const LIMIT = 30_000;

/** Milliseconds between looks. */
const LOOK_INTERVAL = 50;

/** @throws LabError `timeout` with the status that it still answers with */
export async function untilServed(
  api: ApiAdmin,
  path: string,
  signal: AbortSignal | undefined,
): Promise<void> {
  const deadline = Date.now() + patient(LIMIT);
  for (;;) {
    const { status } = await api.send("GET", path);
    if (status === 200) return;
    if (Date.now() > deadline)
      throw new LabError("timeout", `cannot use the API server: ${path} is still answered with ${status}`);
    await sleep(LOOK_INTERVAL, undefined, { signal });
  }
}
