/** The IPIP check of `kgctl doctor`, which needs a kernel with IPIP. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { DEMO } from "../../../../src/lab/index.ts";
import { untilFinding, untilHealthy, whileBroken, withRule } from "../../kgctl/doctor-support.ts";
import { startLab } from "../../kgctl/support.ts";

test("kgctl doctor reports blocked IPIP inside a location", async (t) => {
  // kgctl reaches the lab over loopback, which is down in this suite's new network namespace.
  execFileSync("ip", ["link", "set", "lo", "up"]);
  const places = DEMO.places?.filter(({ name }) => name === "north");
  const hosts = DEMO.hosts?.filter(({ name }) => name === "api");
  const lab = await startLab({ name: "doctor-ipip", places, hosts }, { wireguard: "kernel" });
  t.after(() => lab.stop());
  await lab.startKg(["--encapsulate=always", "--wireguard=kernel"]);
  await lab.publishAgents();
  // Each node probes the other directly and through IPIP.
  assert.equal((await untilHealthy(lab)).summary.paths, 4);

  await whileBroken(lab, withRule(lab, "north-2", "prerouting", "ip protocol 4 drop"), async () => {
    const { details, fix } = await untilFinding(lab, "error ipip-blocked north-2");
    assert.deepEqual(details, { nodes: ["north-1"] });
    assert.match(fix, /Allow IP protocol 4/);
  });
});
