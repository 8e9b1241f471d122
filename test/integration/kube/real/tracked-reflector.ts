/** A Node reflector that caches one counter annotation per Node, and can be compared with a fresh list. */
import assert from "node:assert/strict";
import {
  createReflector,
  type KubeClient,
  type ListWatch,
  NODES,
  type RawObject,
  type Reflector,
  type ReflectorOptions,
  type ReflectorStatus,
} from "../../../../src/kube/index.ts";
import { eventually } from "../contract/fixture.ts";

/** Time allowed for a reflector to catch up after the server returns. */
const RECOVERY_TIMEOUT_MS = 15_000;

const COUNT = "kilo.squat.ai/count";

export interface TrackedReflector {
  readonly reflector: Reflector<string>;
  /** The kinds of the statuses reported so far. */
  readonly statuses: ReflectorStatus["kind"][];
  /** Waits until the reflector is live, and asserts that its cache matches a fresh list. */
  assertInSync(): Promise<void>;
}

export function trackNodes(
  client: ListWatch,
  admin: KubeClient,
  options: Partial<ReflectorOptions<string>> = {},
): TrackedReflector {
  const statuses: ReflectorStatus["kind"][] = [];
  const reflector = createReflector<string>({
    client,
    resource: NODES,
    project: counterOf,
    onStatus: ({ kind }) => statuses.push(kind),
    ...options,
  });
  reflector.start();
  return {
    reflector,
    statuses,
    async assertInSync() {
      await eventually("live", () => reflector.live, RECOVERY_TIMEOUT_MS);
      const listed = new Map(
        (await admin.list(NODES)).items.map((node) => [node.metadata.name, counterOf(node)]),
      );
      await eventually("a matching cache", () => same(reflector.items(), listed), RECOVERY_TIMEOUT_MS).catch(
        () => {},
      );
      assert.deepEqual(sorted(reflector.items()), sorted(listed));
    },
  };
}

export async function createNodes(
  admin: KubeClient,
  names: readonly string[],
  annotations: Readonly<Record<string, string>> = {},
): Promise<void> {
  for (const name of names) await admin.create(NODES, { metadata: { name, annotations } });
}

export async function deleteNodes(admin: KubeClient): Promise<void> {
  const { items } = await admin.list(NODES);
  for (const { metadata } of items) await admin.delete(NODES, metadata.name);
}

/** Sets the Node's counter annotation. */
export function setCounter(client: KubeClient, name: string, value: number): Promise<RawObject> {
  return client.patch(
    NODES,
    name,
    { metadata: { annotations: { [COUNT]: String(value) } } },
    { kind: "merge" },
  );
}

function counterOf(node: RawObject): string {
  return node.metadata.annotations?.[COUNT] ?? "";
}

function same(items: ReadonlyMap<string, string>, listed: ReadonlyMap<string, string>): boolean {
  return items.size === listed.size && [...listed].every(([name, value]) => items.get(name) === value);
}

function sorted(items: ReadonlyMap<string, string>): [string, string][] {
  return [...items].sort(([a], [b]) => (a < b ? -1 : 1));
}
