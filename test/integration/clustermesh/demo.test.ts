/** Runs the commands that `make demo-clusters` suggests to the user. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { scaledTimeout } from "../../../src/lab/index.ts";
import { RunningDemo } from "../../e2e/mesh/lab/running-demo.ts";

const TIMEOUT_MS = scaledTimeout(180_000);

describe("the running multi-cluster demo", () => {
  let demo: RunningDemo;

  before(async () => {
    demo = new RunningDemo("--clusters");
    await demo.prints(/logs: /);
  });

  after(() => demo?.process.kill("SIGKILL"));

  /** Runs a command that the demo printed, with the variables that it printed. */
  function runSuggested(line: RegExp): string {
    const lines = demo.output.split("\n").map((text) => text.trim());
    const settings = lines.filter((text) => /^(export |[A-Z]+=)/.test(text));
    const command = lines.find((text) => line.test(text));
    assert.ok(command !== undefined, `no line ${line} in:\n${demo.output}`);
    return execFileSync("sh", ["-c", [...settings, command].join("\n")], { encoding: "utf8" });
  }

  /** The rows of `kubectl get peers`, without the header. */
  const countPeers = () =>
    runSuggested(/get peers/)
      .trim()
      .split("\n").length - 1;

  test("reports the reachable paths, and that one cluster has left", () => {
    assert.match(demo.output, /(\d+)\/\1 paths ok, (\d+)\/\2 closed after removing cluster three/);
    // One for the other cluster's leader, and one for its standby.
    assert.equal(countPeers(), 2);
  });

  test("prints a command that joins that cluster again", async () => {
    assert.match(runSuggested(/clustermesh status/), /^ClusterMesh clustermesh\/all: ready, /);
    runSuggested(/apply --server-side/);
    const deadline = Date.now() + TIMEOUT_MS;
    while (!/True +3\/3/.test(runSuggested(/get clustermeshes +#/))) {
      assert.ok(Date.now() < deadline, runSuggested(/get clustermeshes -o yaml/));
      await sleep(200);
    }
    assert.equal(countPeers(), 5);
  });

  test("restarts a killed controller, which removes all Peers when the mesh is deleted", async () => {
    runSuggested(/^kill -9 /);
    await demo.prints(/kg clustermesh exited; restarting it/);
    runSuggested(/delete clustermesh/);
    assert.equal(runSuggested(/get peers/).trim(), "");
  });

  test("exits with status 0 on Ctrl-C and leaves nothing behind", async () => {
    await demo.assertDashboardAnswers();
    demo.process.kill("SIGINT");
    assert.equal(await demo.end(), 0, demo.output);
    await assert.rejects(demo.assertDashboardAnswers(), /fetch failed/);
    assert.deepEqual(demo.leftovers, []);
  });
});
