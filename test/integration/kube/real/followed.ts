/** A reflector of nodes that is compared with the truth: what it keeps of a node is the annotation that these tests count in. */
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
import { eventually } from "../contract/kube/workplace.ts";

/** Milliseconds within which a reflector has to be complete and live after its server came back. */
const BACK_WITHIN = 15_000;

const COUNT = "kilo.squat.ai/count";

export interface Followed {
  readonly reflector: Reflector<string>;
  /** Kinds of all statuses so far. */
  readonly statuses: ReflectorStatus["kind"][];
  /** Waits until it is live and holds exactly what a list does. */
  agrees(): Promise<void>;
}

export function follow(
  client: ListWatch,
  admin: KubeClient,
  options: Partial<ReflectorOptions<string>> = {},
): Followed {
  const statuses: ReflectorStatus["kind"][] = [];
  const reflector = createReflector<string>({
    client,
    resource: NODES,
    project: countOf,
    onStatus: ({ kind }) => statuses.push(kind),
    ...options,
  });
  reflector.start();
  return {
    reflector,
    statuses,
    async agrees() {
      await eventually("live", () => reflector.live, BACK_WITHIN);
      const truth = new Map(
        (await admin.list(NODES)).items.map((node) => [node.metadata.name, countOf(node)]),
      );
      await eventually("what a list says", () => same(reflector.items(), truth), BACK_WITHIN).catch(() => {});
      assert.deepEqual(sorted(reflector.items()), sorted(truth));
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

/** Deletes all nodes. */
export async function deleteNodes(admin: KubeClient): Promise<void> {
  const { items } = await admin.list(NODES);
  for (const { metadata } of items) await admin.delete(NODES, metadata.name);
}

/** Writes a number into a node. */
export function count(client: KubeClient, name: string, value: number): Promise<RawObject> {
  return client.patch(
    NODES,
    name,
    { metadata: { annotations: { [COUNT]: String(value) } } },
    { kind: "merge" },
  );
}

function countOf(node: RawObject): string {
  return node.metadata.annotations?.[COUNT] ?? "";
}

function same(items: ReadonlyMap<string, string>, truth: ReadonlyMap<string, string>): boolean {
  return items.size === truth.size && [...truth].every(([name, value]) => items.get(name) === value);
}

function sorted(items: ReadonlyMap<string, string>): [string, string][] {
  return [...items].sort(([a], [b]) => (a < b ? -1 : 1));
}
