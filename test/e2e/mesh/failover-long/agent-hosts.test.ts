/** Failover on hosts where its probes and messages need more than the defaults. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { metricOf } from "../../../../bench/mesh/demo-mesh.ts";
import { assertFailover, FailoverMesh, GATEWAY_FAULTS, IPV6_ONLY, NO_FAILBACK } from "../failover/support.ts";
import { eventually } from "../networks/support.ts";

const SIZES = { a: 3, b: 1 };
const FLAGS = ["--encapsulate=never", NO_FAILBACK];
const DROP = GATEWAY_FAULTS["firewall that drops forwarding"];

for (const [name, options] of Object.entries({
  "without routes to internal IPs": { flags: ["--route-internal-ip=false"] },
  "with --vxlan": { flags: ["--vxlan"] },
  "with only IPv6, and the default subnet": { scenario: IPV6_ONLY },
  "with only IPv6, and VXLAN": {
    scenario: { ...IPV6_ONLY, kg: ["--encapsulate=always", "--subnet=fd04::/64"] },
  },
})) {
  test(`a standby takes over ${name}`, async (t) => {
    const mesh = await FailoverMesh.start({ sizes: SIZES, ...options });
    t.after(() => mesh.stop());
    await assertFailover(mesh, DROP);
    assert.deepEqual(await mesh.network.leaks(), []);
  });
}

test("agents on restricted hosts", async (t) => {
  const mesh = await FailoverMesh.start({ sizes: SIZES, flags: [NO_FAILBACK] });
  t.after(() => mesh.stop());
  const a2 = mesh.lab.host("a2");

  await t.test("garbage on the port is counted", async () => {
    const send = `const s = dgram.createSocket("udp4"); let n = 0;
      (function next() { n++ < 2000 ? s.send(crypto.randomBytes(n % 300), 1108, "127.0.0.1", next) : s.close(); })();`;
    await mesh.settle();
    await a2.run([process.execPath, "-e", send]);
    await eventually(async () =>
      assert.ok((await metricOf(a2, "kilomesh_failover_messages_rejected_total")) > 100),
    );
    assert.equal(await mesh.takeovers(), 0);
  });

  await t.test("a taken port is reported, and the agent stays ready", async () => {
    await a2.stopKg();
    await a2.startKg({ flags: [...FLAGS, "--failover-port=51820"] });
    await eventually(async () =>
      assert.equal((await mesh.status("a2"))?.problems[0]?.reason, "failover-port-unavailable"),
    );
    assert.deepEqual(JSON.parse(await mesh.network.page("a2", "/status")).notReady, []);
  });

  await t.test("standbys without NET_RAW take over", async () => {
    for (const host of [a2, mesh.lab.host("a3")]) {
      await host.stopKg();
      await host.run(["sh", "-c", "echo 1 0 > /proc/sys/net/ipv4/ping_group_range"]);
      const command = ["setpriv", "--bounding-set=-net_raw", "--inh-caps=-all", ...host.kgCommand];
      await host.startKg({ command, flags: FLAGS });
    }
    await assertFailover(mesh, DROP);
  });
});
