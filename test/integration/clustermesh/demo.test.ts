/** `make demo-clusters` while it stays up: what it tells people to try. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { patient } from "../../../src/lab/index.ts";
import { RunningDemo } from "../../e2e/mesh/lab/running-demo.ts";

/** Milliseconds. */
const PATIENCE = patient(180_000);

describe("a demo of joined clusters that stays up", () => {
  let demo: RunningDemo;

  before(async () => {
    demo = new RunningDemo("--clusters");
    await demo.prints(/logs: /);
  });

  after(() => demo?.process.kill("SIGKILL"));

  /** Runs lines that it printed, after those that set variables. */
  function type(line: RegExp): string {
    const lines = demo.output.split("\n").map((text) => text.trim());
    const settings = lines.filter((text) => /^(export |[A-Z]+=)/.test(text));
    const command = lines.find((text) => line.test(text));
    assert.ok(command !== undefined, `no line ${line} in:\n${demo.output}`);
    return execFileSync("sh", ["-c", [...settings, command].join("\n")], { encoding: "utf8" });
  }

  test("has shown who reaches whom, and that one cluster has left", () => {
    assert.match(demo.output, /(\d+)\/\1 paths ok, (\d+)\/\2 closed when cluster three had left/);
    assert.equal(
      type(/get peers/)
        .trim()
        .split("\n").length,
      2,
    );
  });

  test("the line with which it joins again does so", async () => {
    assert.match(type(/clustermesh status/), /^ClusterMesh clustermesh\/all: ready, /);
    type(/apply --server-side/);
    const deadline = Date.now() + PATIENCE;
    while (!/True +3\/3/.test(type(/get clustermeshes +#/))) {
      assert.ok(Date.now() < deadline, type(/get clustermeshes -o yaml/));
      await sleep(200);
    }
    assert.equal(
      type(/get peers/)
        .trim()
        .split("\n").length,
      5,
    );
  });

  test("a controller that is killed is started again, and deleting the mesh ends it", async () => {
    type(/^kill -9 /);
    await demo.prints(/kg clustermesh has ended; starting it again/);
    type(/delete clustermesh/);
    assert.equal(type(/get peers/).trim(), "");
  });

  test("Ctrl-C ends it with status 0, and nothing is left", async () => {
    demo.process.kill("SIGINT");
    assert.equal(await demo.end(), 0, demo.output);
    assert.deepEqual(demo.leftovers, []);
  });
});
