/** Paths that are smaller than any link of the hosts. networks-long has the other sizes, loss and recovery. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { assertBulkFlows, openBulkConnection, podOn, routeMtu, shrink, startMesh } from "./small-paths.ts";
import { eventually } from "./support.ts";

const PATHS = [
  { host: "told", bytes: 1460, answer: true, mtu: 1376 },
  { host: "silent", bytes: 1400, answer: false, mtu: 1328 },
];

test("open connections between jumbo-frame sites continue when their path shrinks", async (t) => {
  const network = await startMesh(PATHS);
  t.after(() => network.stop());
  assert.deepEqual([podOn(network, "a2").mtu, await routeMtu(network, "a1", "told")], [8920, 1420]);
  await Promise.all(
    PATHS.map(async (path) => {
      const { host, mtu } = path;
      const blocks = await openBulkConnection(network, "a2", host);
      await shrink(network, path);
      await assertBulkFlows(blocks, host);
      await eventually(async () =>
        assert.deepEqual(
          [await routeMtu(network, "a1", host), await routeMtu(network, host, "a2")],
          [mtu, mtu],
        ),
      );
      const back = await podOn(network, host).prober.transfer(podOn(network, "a2").address, 10_000);
      assert.equal(back.reason, undefined);
    }),
  );
  assert.deepEqual(await network.leaks(), []);
});
