/** The main path of relays. The faults are in ../networks-long/relay-faults.test.ts. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { applyFault, measureDisruption, waitUntilReady } from "../../../../src/lab/index.ts";
import { untilFinding, untilHealthy } from "../../kgctl/doctor-support.ts";
import { kgctlOutput } from "../../kgctl/support.ts";
import { assertEncryptedEndToEnd, assertSurvives, podsOf, twoSymmetricNats, untilRelay } from "./relays.ts";
import { eventually, Network } from "./support.ts";

describe("two locations behind symmetric NAT", () => {
  let network: Network;
  before(async () => {
    network = await Network.start(twoSymmetricNats({ more: "podFamilies: [IPv4, IPv6]" }));
    await network.lab.publishAgents();
  });
  after(() => network?.stop());

  test("connect through a third, which sees only ciphertext", () => assertEncryptedEndToEnd(network));

  test("need no fragments, and publish no relay address", async () => {
    // The link's 1420 bytes, less the headers of IPv4 (20), UDP (8) and WireGuard (32).
    const [, office] = podsOf(network, "h1", "o1");
    await eventually(async () =>
      assert.match(await network.sh("h1", `ip route get ${office.address}`), /mtu 1360/),
    );
    const { items } = await network.lab.controlPlane.objects();
    const published = JSON.stringify(items).match(/(?<=\\"IP\\":\\")[\d.]+/g);
    assert.deepEqual([...new Set(published)].sort(), ["198.51.100.7", "198.51.100.8"]);
  });

  test("are shown as relayed, with the way to a direct path", async () => {
    const { lab } = network;
    const status = await kgctlOutput(lab, "status");
    assert.match(status, /^h1 +o1 +via c1 +active/m);
    assert.match(
      status,
      /^Relayed: the tunnel h1 <-> o1 runs through the relay c1, because both ends are behind NAT$/m,
    );
    assert.match(await kgctlOutput(lab, "trace", "h1", "o1"), /^ +Node h1 +Node o1 +WireGuard via c1 +yes/m);
    assert.match((await untilFinding(lab, "warning tunnel-relayed h1 o1")).fix, /^Forward a UDP port/);
    assert.match(await network.page("h1", "/metrics"), /^kilomesh_relayed_tunnels\{relay="c1"\} 1$/m);
  });

  test("lose nothing while the agents restart", async () => {
    const disruption = await measureDisruption(network.lab, podsOf(network, "h1", "o1"), async () => {
      for (const host of network.lab.nodes) {
        await host.stopKg();
        await host.startKg();
        await waitUntilReady(host);
      }
      await untilRelay(network, ["h1", "o1"], "c1");
    });
    assert.deepEqual(disruption, { lost: 0, outage: 0, losses: [], recovered: true, connection: "ok" });
  });

  test("return to a direct path when one appears", async () => {
    const pods = podsOf(network, "h1", "o1");
    assertSurvives(
      await measureDisruption(network.lab, pods, async () => {
        await applyFault(network.lab, { fault: "nat-kind", place: "home", kind: "full-cone" });
        await untilRelay(network, ["h1", "o1"], undefined, 120_000);
      }),
    );
    await eventually(async () =>
      assert.doesNotMatch(await network.sh("h1", `ip route get ${pods[1].address}`), /mtu/),
    );
    await network.assertReachable();
    await untilHealthy(network.lab);
    assert.deepEqual(await network.leaks(), []);
  });
});
