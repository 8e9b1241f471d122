/** The agent of 36eba79 has no block list, but leaves its routes in the kernel. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { deleteNode } from "../../../../../src/lab/faults/index.ts";
import {
  allPairs,
  connectPeers,
  DEMO,
  DEMO_KG_FLAGS,
  Lab,
  waitUntilReady,
} from "../../../../../src/lab/index.ts";
import { TIMEOUT_MS } from "../../../mesh/fault-table/mesh.ts";
import { assertPaths, CURRENT, release } from "../released.ts";

const RELEASED = release("36eba79");

test("an upgrade keeps the pod CIDRs of Nodes that are deleted meanwhile, and a rollback copes", async (t) => {
  const lab = await Lab.start(DEMO, { program: `${CURRENT}/dist/lab.cjs`, kg: [`${RELEASED}/bin/kg`] });
  t.after(() => lab.stop());
  const [pods] = await Promise.all([
    lab.addPodOnEveryNode(TIMEOUT_MS),
    lab.startKg([...DEMO_KG_FLAGS, "--wireguard=userspace"]),
  ]);
  await assertPaths(allPairs([...pods, ...(await connectPeers(lab, DEMO_KG_FLAGS))]));
  const nodes = [lab.host("north-1"), lab.host("north-2")];
  const blockedAfter = async (version: string, meanwhile = async () => {}) => {
    await Promise.all(nodes.map((node) => node.stopKg()));
    await meanwhile();
    return Promise.all(
      nodes.map(async (node) => {
        await node.startKg({ ...node.kgOptions, command: [`${version}/bin/kg`] });
        await waitUntilReady(node);
        return (await node.run(["ip", "route"])).match(/(?<=unreachable )\S+(?= .*metric 4000000001)/g) ?? [];
      }),
    );
  };
  const gone = lab.host("south-2").pods[0]?.address.replace(/\d+$/, "0/24");

  const upgraded = await blockedAfter(CURRENT, async () => {
    await deleteNode(lab, "south-2");
    await lab.controlPlane.api.expect("DELETE", "/apis/kilo.squat.ai/v1alpha1/peers/laptop");
  });
  assert.deepEqual(upgraded, [[gone], [gone]]);
  assert.deepEqual(await blockedAfter(RELEASED), [[], []]);
  assert.deepEqual(await blockedAfter(CURRENT), [[gone], [gone]]);
});
