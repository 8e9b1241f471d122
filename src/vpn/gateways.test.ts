import assert from "node:assert/strict";
import test from "node:test";
import { type KubeClient, StatusError } from "../kube/index.ts";
import { systemClock } from "../runtime/index.ts";
import { GatewayAnnotation } from "./gateways.ts";

const { signal } = new AbortController();

function setUp(failure?: Error) {
  const patches: string[] = [];
  const warnings: string[] = [];
  const patch = async (_resource: unknown, _name: string, body: unknown) => {
    patches.push(JSON.stringify(body));
    if (failure !== undefined) throw failure;
  };
  const annotation = new GatewayAnnotation({
    client: { patch: patch as unknown as KubeClient["patch"] },
    clock: systemClock,
    peer: "laptop",
    report: (severity, message) => void (severity === "warn" && warnings.push(message)),
  });
  return { annotation, patches, warnings };
}

test("only names that this run wrote are withdrawn", async () => {
  const { annotation, patches } = setUp();
  await annotation.withdraw();
  await annotation.write(["a2", "b3"], signal);
  await annotation.withdraw();
  assert.deepEqual(patches, [
    '{"metadata":{"annotations":{"kilomesh.io/gateways":"a2,b3"}}}',
    '{"metadata":{"annotations":{"kilomesh.io/gateways":null}}}',
  ]);
});

test("a denial is reported once, and is not repeated at once", async () => {
  const { annotation, patches, warnings } = setUp(new StatusError(403, "Forbidden", "no"));
  await annotation.write(["a2"], signal);
  await annotation.write(["a3"], signal);
  await annotation.withdraw();
  assert.deepEqual([patches.length, warnings.length], [1, 1]);
});

test("other failures are left to the caller to retry", async () => {
  await assert.rejects(setUp(new Error("reset")).annotation.write(["a2"], signal), /reset/);
});
