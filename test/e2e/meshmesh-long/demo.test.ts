/** Runs the commands that `make demo-meshmesh` suggests to the user. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { after, before, describe, it } from "node:test";
import { pollUntil } from "../../../src/lab/wait.ts";
import { RunningDemo } from "../mesh/lab/running-demo.ts";

describe("the running meshmesh demo", () => {
  let demo: RunningDemo;

  before(async () => {
    demo = new RunningDemo("--meshmesh");
    await demo.prints(/logs: /);
  });
  after(() => demo?.process.kill("SIGKILL"));

  /** Runs a command that the demo printed, with the variables that it printed, until its output matches. */
  async function assertSuggested(line: RegExp, expected: RegExp): Promise<void> {
    const lines = demo.output
      .slice(demo.output.indexOf("In another terminal"))
      .split("\n")
      .map((text) => text.trim());
    const settings = lines.filter((text) => /^(export |[A-Z]+=)/.test(text));
    const command =
      lines.find((text) => line.test(text)) ?? assert.fail(`no line ${line} in:\n${demo.output}`);
    let output = "";
    const matches = () => {
      const { stdout, stderr } = spawnSync("sh", ["-c", [...settings, command].join("\n")], {
        encoding: "utf8",
      });
      output = stdout + stderr;
      return expected.test(output);
    };
    await pollUntil(matches, { timeoutMs: 90_000, intervalMs: 1000 });
    assert.match(output, expected);
  }

  it("has proven every link, and shows the mesh", async () => {
    assert.match(demo.output, /^24\/24 links ok/m);
    await assertSuggested(/meshmesh status/, /west +3 .* accepted +reachable .* written +up/);
    await assertSuggested(/meshmesh doctor/, /The mesh is healthy/);
    await assertSuggested(/meshmesh plan/, /Cluster: +south \(ID 2 of 255\)/);
    await assertSuggested(/keyring list/, /primary +west/);
    await assertSuggested(/get events/, /north/);
    await assertSuggested(/get secret/, /https:\/\/west\.mesh\.cilium\.io:2379/);
  });

  it("finds a setting that differs", async () => {
    await assertSuggested(/patch configmap/, /patched/);
    await assertSuggested(/meshmesh doctor/, /routing-mode/);
  });

  it("restarts a killed kg meshmesh, and lets a cluster leave and return", async () => {
    await assertSuggested(/kill kg meshmesh/, /^$/);
    await demo.prints(/kg meshmesh in south exited; restarting it/);
    await assertSuggested(/leave --kubeconfig/, /has left the mesh/);
    await assertSuggested(/leave --undo/, /the mesh again/);
  });

  it("evicts a cluster that was powered off", async () => {
    await assertSuggested(/power off/, /^$/);
    await assertSuggested(/meshmesh evict/, /^Evicted west/);
  });

  it("exits with status 0 on Ctrl-C and leaves nothing behind", async () => {
    await demo.assertDashboardAnswers();
    demo.process.kill("SIGINT");
    assert.equal(await demo.end(), 0, demo.output);
    await assert.rejects(demo.assertDashboardAnswers(), /fetch failed/);
    assert.deepEqual(demo.leftovers, []);
  });
});
