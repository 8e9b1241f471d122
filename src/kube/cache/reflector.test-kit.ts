/** A harness for reflector tests. */

import { createFakeClock } from "../../runtime/fake-clock.test-kit.ts";
import { StatusError, UnreachableError } from "../errors.ts";
import type { RawObject } from "../objects.ts";
import { NODES } from "../resources.ts";
import { createFakeListWatch, type FakeListWatch } from "./fake-list-watch.test-kit.ts";
import { createReflector } from "./reflector.ts";
import type { ReflectorOptions } from "./reflector-options.ts";

export const GONE = new StatusError(410, "Expired", "too old resource version");
export const UNREACHABLE = new UnreachableError("ECONNREFUSED", "connection refused");

type Projection = { uid: string | undefined };

/** Creates a reflector on a fake client and clock, without jitter, and records its callbacks. */
export function createHarness(options: Partial<ReflectorOptions<Projection>> = {}) {
  const clock = createFakeClock();
  const fake = createFakeListWatch();
  const log: string[] = [];
  const retries: number[] = [];
  const statuses: string[] = [];
  const signs = { added: "+", changed: "~", removed: "-" } as const;
  const reflector = createReflector<Projection>({
    client: fake,
    resource: NODES,
    project: (node: RawObject) => ({ uid: node.metadata.uid }),
    onChange: (change) => log.push(signs[change.kind] + change.name),
    onSynced: () => log.push("synced"),
    onStatus: (status) => {
      statuses.push(status.kind);
      if (status.kind === "failed") retries.push(status.retryInMs);
    },
    clock,
    random: () => 0,
    ...options,
  });
  return { clock, fake, log, reflector, retries, statuses, settle: () => clock.settle() };
}

/** Starts the reflector and completes its first list. The watch that follows is `fake.watches[0]`. */
export async function sync(
  fake: FakeListWatch,
  reflector: { start(): void },
  settle: () => Promise<void>,
  objects: readonly (string | RawObject)[],
): Promise<void> {
  reflector.start();
  await settle();
  fake.lists[0]?.respond(objects, "10");
  await settle();
}
