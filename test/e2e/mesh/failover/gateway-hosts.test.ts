/** What the kernel does with the state of a gateway, on hosts with strict filters. The tests run in order. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { eventually } from "../networks/support.ts";
import { limitWindows, makeConntrackStrict, untrackedPackets, WINDOWS_PASSED_MS } from "./conntrack.ts";
import { assertRecovered, FailoverMesh, QUICK_FAILBACK } from "./support.ts";

const STRICT_FILTER = 'for filter in /proc/sys/net/ipv4/conf/*/rp_filter; do echo 1 > "$filter"; done';

describe("gateways with strict reverse path filtering and conntrack", () => {
  let mesh: FailoverMesh;
  const sh = (host: string, script: string) => mesh.network.sh(host, script);
  const address = async (host: string, scope: "host" | "global") =>
    /inet ([\d.]+)/.exec(await sh(host, `ip -4 address show kilo0 scope ${scope}`))?.[1];
  const untracked = (host: string) => untrackedPackets(mesh.lab.host(host));
  const firewall = (host: string) => sh(host, "nft --handle --stateless list table inet kilomesh");

  before(async () => {
    mesh = await FailoverMesh.start({
      sizes: { a: 3, b: 2 },
      flags: [QUICK_FAILBACK],
      prepare: (network) => Promise.all(network.lab.nodes.map(({ name }) => network.sh(name, STRICT_FILTER))),
    });
    await Promise.all(mesh.lab.nodes.map(makeConntrackStrict));
    await limitWindows([mesh.pod("a3"), mesh.pod("b2")]);
    await mesh.dropInvalidPackets();
    await mesh.settle();
  });
  after(() => mesh?.stop());

  test("a standby uses its own tunnels from its probe address, and only from that", async () => {
    const own = await address("a2", "host");
    for (const target of [await address("b1", "global"), await address("b2", "host")]) {
      assert.match(await sh("a2", `ip route get ${target} from ${own}`), / dev kilo0 /);
      assert.match(await sh("a2", `ip route get ${target}`), / via 10\.1\.0\.\d+ .*src 10\.1\.0\./);
      await eventually(() => sh("a2", `ping -c 1 -W 1 -I ${own} ${target}; ping -c 1 -W 1 ${target}`));
    }
  });

  test("open connections survive a failover and the failback, and no firewall changes", async () => {
    const nodes = mesh.lab.nodes.map(({ name }) => name);
    const firewalls = await Promise.all(nodes.map(firewall));
    const disruption = await mesh.measure(async () => {
      const heal = await mesh.fault({ fault: "cordon", host: "a1" });
      await mesh.waitForLeader(["a2"]);
      await sleep(WINDOWS_PASSED_MS);
      // The probe address was on the link first, which would make it the default source.
      const source = await sh("a2", `ip route get ${await address("b1", "global")}`);
      assert.match(source, new RegExp(` dev kilo0 src ${await address("a1", "global")} `));
      await heal();
      await mesh.waitForLeader(["a1"], 30_000);
      await sleep(1000);
    });
    assertRecovered(disruption);
    assert.notEqual(await untracked("a2"), 0, "conntrack picked the connections up");
    assert.notEqual(await untracked("a1"), 0, "the old entries were still valid");
    assert.deepEqual(await Promise.all(nodes.map(firewall)), firewalls);
    assert.deepEqual(await mesh.network.leaks(), []);
  });
});
