/** Runs `lab demo` and checks how it handles signals and killed processes. */

import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { tmpdir } from "node:os";
import { after, before, describe, test } from "node:test";
import { detectWireguard } from "../../../../src/lab/index.ts";
import { RunningDemo } from "./running-demo.ts";

test("Ctrl-C stops the demo promptly at every step of its startup", async (t) => {
  for (const step of [
    "network namespaces",
    "API ?server",
    "starting kg and a pod on every node",
    "waiting for paths",
  ]) {
    const demo = new RunningDemo();
    t.after(() => demo.process.kill("SIGKILL"));
    // A step is printed when it ends, so the signal interrupts the next one.
    await demo.prints(new RegExp(step, "i"));
    const interruptedAt = Date.now();
    demo.process.kill("SIGINT");
    assert.equal(await demo.end(), 130, demo.output);
    // Stopping takes 0.3 s on an idle machine and up to 3 s on a busy one. Ignoring the signal while waiting
    // for paths would take 30 s.
    assert.ok(Date.now() - interruptedAt < 10_000, `${step}: ${Date.now() - interruptedAt} ms`);
    assert.match(demo.output, /removing the lab.*\nlab: interrupted; the lab was removed\n$/);
    assert.deepEqual(demo.leftovers, []);
  }
});

test("--wireguard=kernel works if the kernel has WireGuard, and otherwise fails before building the lab", async () => {
  const supported = detectWireguard() === "kernel";
  const demo = new RunningDemo("--once", "--wireguard=kernel");
  const status = await demo.end();
  assert.equal(status, supported ? 0 : 1, demo.output);
  if (supported) return assert.match(demo.output, /demo: (\d+)\/\1 paths ok/);
  assert.match(demo.output, /\nlab: cannot use kernel WireGuard: .*modprobe wireguard/);
  assert.doesNotMatch(demo.output, /network namespaces/);
});

describe("a running demo", () => {
  let demo: RunningDemo;

  before(async () => {
    demo = new RunningDemo();
    await demo.prints(/logs: /);
  });

  after(() => demo?.process.kill("SIGKILL"));

  test("prints kgctl commands that work", () => {
    const suggested = (command: string) => {
      const lines = demo.output
        .split("\n")
        .filter((line) => /^ {2}export /.test(line) || line.startsWith(`  ${command} `));
      assert.ok(lines.at(-1)?.includes(command), demo.output);
      const { status, stdout, stderr } = spawnSync("sh", ["-c", lines.join("\n")], { encoding: "utf8" });
      assert.equal(status, 0, stdout + stderr);
      return stdout;
    };
    assert.match(suggested("kgctl status"), /^Agents: +5 ready\nTunnels: +6 active$/m);
    // On a busy machine, the path checks can stall north-1's wireguard-go until north-2 takes over.
    assert.match(
      suggested("kgctl trace"),
      /Node north-2.*Node north-[12] +Node home-1 +WireGuard.*Delivered/s,
    );
    assert.match(suggested("kgctl doctor"), /The mesh is healthy/);
  });

  test("prints the address of a dashboard, and goes on if that exits", async () => {
    await demo.assertDashboardAnswers();
    const pid = execFileSync("pgrep", ["-P", String(demo.process.pid), "-f", "kgctl.cjs dashboard"]);
    process.kill(Number(pid.toString()), "SIGINT");
    await demo.prints(/kgctl dashboard exited with status 0/);
  });

  test("restarts a killed agent but not a stopped one", async () => {
    process.kill(demo.pid("kill -9", /# kill kg on north-1/), "SIGKILL");
    await demo.prints(/kg on north-1 was killed; restarting it/);
    process.kill(demo.pid("kill -TERM", /# stop kg on north-2/), "SIGTERM");
    await demo.prints(/kg on north-2 was stopped and will not be restarted/);
  });

  test("prints a clean-up command that works, even if the Node no longer exists", async () => {
    const line = /nsenter -t \d+ -a \S+ clean-up .*--hostname=north-2.*/.exec(demo.output)?.[0] ?? "";
    assert.match(execFileSync("sh", ["-c", line]).toString(), /clean; the private key is kept\n$/);
    const withoutNode = execFileSync("sh", [
      "-c",
      line.replace("--hostname=north-2", "--hostname=gone"),
    ]).toString();
    assert.match(withoutNode, /^there is no Node gone, .*\n(.*\n)*clean;/);
  });

  test("reboots a host whose init process is killed", async () => {
    process.kill(demo.pid("kill -9", /# power-cycle south-1/), "SIGKILL");
    await demo.prints(/south-1 has lost power/);
    await demo.prints(/south-1 is up again/);
  });

  test("exits with an explanation and cleans up when the API server's storage is killed", async () => {
    const [folder] = demo.leftovers;
    const storage =
      process.env.LAB_API === "real"
        ? `etcd.* --data-dir=${tmpdir()}/${folder}/`
        : `node .*lab.cjs apiserver ${tmpdir()}/${folder}/`;
    const server = execFileSync("pgrep", ["-f", `^[^ ]*${storage}`])
      .toString()
      .trim();
    process.kill(Number(server), "SIGKILL");
    assert.equal(await demo.end(), 1, demo.output);
    assert.match(demo.output, /The storage of the API server has exited/);
    assert.deepEqual(demo.leftovers, []);
  });
});
