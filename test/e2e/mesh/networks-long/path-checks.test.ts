/** The continuous path checks: what must not raise an alarm, and the faults of less common setups. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { applyFault } from "../../../../src/lab/index.ts";
import { startJoined } from "../../../integration/clustermesh/start-joined.ts";
import { withRule } from "../../kgctl/doctor-support.ts";
import { eventually, Network } from "../networks/support.ts";

/** Longer than an agent takes to report a broken path. */
const QUIET_MS = 32_000;

const ALARM = /a path is broken.*/;

const MIXED = `
name: mixed
podFamilies: [IPv4, IPv6]
ends: [pods]
places:
  - { name: a, lan: 10.0.1.0/24, hosts: [{ name: a1, public: 198.51.100.11 }, { name: a2, public: 198.51.100.12 }] }
  - name: b
    lan: 10.0.2.0/24
    lan6: fd00:2::/64
    hosts: [{ name: b1, public: 198.51.100.21 }, { name: b2, public: 198.51.100.22 }]
  - { name: c, lan6: "fd00:3::/64", hosts: [{ name: c1, public: 198.51.100.31 }, { name: c2, public: 198.51.100.32 }] }
hosts: [{ name: laptop, kind: peer, public: 198.51.100.200 }]
`;

const ENCAPSULATED = `
name: encapsulated
podFamilies: [IPv6, IPv4]
ends: [pods]
kg: [--encapsulate=always]
places:
  - { name: a, lan6: "fd00:1::/64", hosts: [{ name: a1, public6: "2001:db8::1" }, { name: a2, public6: "2001:db8::2" }] }
  - { name: b, lan6: "fd00:2::/64", hosts: [{ name: b1, public6: "2001:db8::3" }] }
`;

const PAIR = `
name: pair
ends: [pods]
places:
  - { name: a, lan: 10.0.1.0/24, hosts: [{ name: a1, public: 198.51.100.11 }] }
  - { name: b, lan: 10.0.2.0/24, hosts: [{ name: b1, public: 198.51.100.21 }] }
`;

describe("path checks", { concurrency: true }, () => {
  test("raise no alarm for a restart, a pause, filtered probes or an offline laptop", async (t) => {
    const network = await Network.start(MIXED);
    t.after(() => network.stop());
    await network.assertReachable();
    const { lab } = network;
    await withRule(lab, "laptop", "input", "drop")();
    await withRule(lab, "b1", "input", "iifname kilo0 drop")();
    await withRule(lab, "b2", "input", "meta l4proto { icmp, tcp } ct state new drop")();
    await lab.host("a1").stopKg();
    const resume = await applyFault(lab, { fault: "pause", host: "c2", process: "kg" });
    await sleep(QUIET_MS);
    await Promise.all([resume(), lab.host("a1").startKg()]);
    await sleep(QUIET_MS);
    for (const node of ["a1", "a2", "b2", "c1", "c2"]) assert.doesNotMatch(network.log(node), ALARM, node);
    assert.doesNotMatch(network.log("b1"), /a path is broken.*"tunnel"/);
  });

  test("find blocked VXLAN between IPv6 nodes", async (t) => {
    const network = await Network.start(ENCAPSULATED);
    t.after(() => network.stop());
    await network.assertReachable();
    await sleep(QUIET_MS);
    for (const node of ["a1", "a2", "b1"]) assert.doesNotMatch(network.log(node), ALARM, node);
    await withRule(network.lab, "a1", "input", "udp dport 4790 drop")();
    await eventually(
      () => assert.match(network.log("a2"), /ipip-blocked.*a1 \(fd00:1:.*UDP port 4790/),
      40_000,
    );
  });

  test("send nothing along a route that leaves the mesh, and report it", async (t) => {
    const network = await Network.start(PAIR);
    t.after(() => network.stop());
    await network.assertReachable();
    // The other end stays silent, because its probes would be answered along that route.
    await network.lab.host("b1").stopKg();
    await network.sh("a1", "ip route add 10.4.0.0/24 $(ip route show default | cut -d' ' -f2-5) onlink");
    await eventually(() => assert.match(network.log("a1"), /a path is broken.*Node\/b1.*no-route/), 40_000);
    assert.deepEqual(await network.leaks(), []);
  });

  test("find a dead tunnel to a joined cluster", async (t) => {
    const { lab } = await startJoined(60_000);
    t.after(() => lab.stop());
    const agents = lab.clusters.flatMap(({ nodes }) => nodes);
    const logOf = (host: (typeof agents)[number]) => readFileSync(host.kg?.log ?? assert.fail(), "utf8");
    await sleep(QUIET_MS);
    for (const host of agents) assert.doesNotMatch(logOf(host), ALARM, host.name);
    for (const { name } of lab.cluster("two").nodes) {
      const chains = ["input", "output"].map(
        (hook) =>
          `chain ${hook} { type filter hook ${hook} priority 0; udp dport 51820 drop; udp sport 51820 drop; }`,
      );
      await lab.host(name).run(["nft", `table inet test { ${chains.join("; ")}; }`]);
    }
    await eventually(
      () =>
        assert.match(
          lab.cluster("one").nodes.map(logOf).join(),
          /a path is broken.*Peer\/.*two.*peer-silent/,
        ),
      40_000,
    );
  });
});
