import assert from "node:assert/strict";
import { it } from "node:test";
import { answer, fullMesh, report, statusOf } from "../../status/cluster/fixtures.test-kit.ts";
import { noAnswer } from "../../status/cluster/index.ts";
import { sampleOf } from "./doctor.ts";

it("the dashboard's doctor checks every agent of a small mesh, and starts a sample with the faults", () => {
  const reply = (node: string) => (node === "n99" ? noAnswer("timeout", "") : answer(report(node)));
  assert.equal(sampleOf(statusOf(fullMesh(100), reply)).size, 100);
  const sample = [...sampleOf(statusOf(fullMesh(300), reply))];
  assert.deepEqual([sample[0], sample.length], ["n99", 187]);
});
