/** The demo as people run it: what it does with signals, and when something of it is killed under it. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { after, before, describe, test } from "node:test";
import { wireguardOfThisMachine } from "../../../../src/lab/index.ts";
import { RunningDemo } from "./running-demo.ts";

test("Ctrl-C while it starts is heeded at once, at whatever step", async (t) => {
  for (const step of ["network namespaces", "API ?server", "kg on every node", "waiting for paths"]) {
    const demo = new RunningDemo();
    t.after(() => demo.process.kill("SIGKILL"));
    // A step is printed when it has ended: the one after it goes on.
    await demo.prints(new RegExp(step, "i"));
    const asked = Date.now();
    demo.process.kill("SIGINT");
    assert.equal(await demo.end(), 130, demo.output);
    // A third of a second on a quiet machine, 3 s seen on a busy one; waiting for a path that does not come up would last 30 s.
    assert.ok(Date.now() - asked < 10_000, `${step}: ${Date.now() - asked} ms`);
    assert.match(demo.output, /removing everything.*\nlab: stopped; nothing is left\n$/);
    assert.deepEqual(demo.leftovers, []);
  }
});

test("WIREGUARD=kernel works where the kernel has WireGuard, and fails elsewhere before anything is built", async () => {
  const served = wireguardOfThisMachine() === "kernel";
  const demo = new RunningDemo("--once", "--wireguard=kernel");
  const status = await demo.end();
  assert.equal(status, served ? 0 : 1, demo.output);
  if (served) return assert.match(demo.output, /demo: (\d+)\/\1 paths ok/);
  assert.match(demo.output, /\nlab: cannot use the kernel's WireGuard: .*modprobe wireguard/);
  assert.doesNotMatch(demo.output, /network namespaces, cables/);
});

describe("a demo that stays up", () => {
  let demo: RunningDemo;

  before(async () => {
    demo = new RunningDemo();
    await demo.prints(/logs: /);
  });

  after(() => demo?.process.kill("SIGKILL"));

  test("a kg that is killed is started again, one that is stopped is not", async () => {
    process.kill(demo.pid("kill -9", /# kg of north-1/), "SIGKILL");
    await demo.prints(/kg on north-1 was killed; starting it again/);
    process.kill(demo.pid("kill -TERM", /# kg of north-2/), "SIGTERM");
    await demo.prints(/kg on north-2 was stopped and stays so/);
  });

  test("the line for clean-up cleans up, also where the Node object is gone already", async () => {
    const line = /nsenter -t \d+ -a \S+ clean-up .*--hostname=north-2.*/.exec(demo.output)?.[0] ?? "";
    assert.match(execFileSync("sh", ["-c", line]).toString(), /clean; the private key is kept\n$/);
    const ofNone = execFileSync("sh", [
      "-c",
      line.replace("--hostname=north-2", "--hostname=gone"),
    ]).toString();
    assert.match(ofNone, /^there is no Node gone, .*\n(.*\n)*clean;/);
  });

  test("a host whose first process is killed is started again, with kg and a pod", async () => {
    process.kill(demo.pid("kill -9", /# south-1 loses power/), "SIGKILL");
    await demo.prints(/south-1 has lost power/);
    await demo.prints(/south-1 is up again/);
  });

  test("without what holds the objects it ends by itself, says why, and leaves nothing", async () => {
    const [folder] = demo.leftovers;
    const keeper =
      process.env.LAB_API === "real"
        ? `etcd.* --data-dir=/tmp/${folder}/`
        : `node .*lab.cjs apiserver /tmp/${folder}/`;
    const server = execFileSync("pgrep", ["-f", `^[^ ]*${keeper}`])
      .toString()
      .trim();
    process.kill(Number(server), "SIGKILL");
    assert.equal(await demo.end(), 1, demo.output);
    assert.match(demo.output, /the objects of the API server has ended/);
    assert.deepEqual(demo.leftovers, []);
  });
});
