/** A standby carries every path on each kind of network, while the elected node keeps serving a static Peer. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { assertRecovered, FailoverMesh } from "../failover/support.ts";

const NAMES = ["a1", "a2", "a3", "b1"];

function scenario(family: 4 | 6, podFamilies: readonly string[]) {
  const addressOf = (number: number) =>
    family === 4 ? { public: `203.0.113.${number}` } : { public6: `2001:db8::${number}` };
  const places = ["a", "b"].map((name, index) => ({
    name,
    ...(family === 4 ? { lan: `10.${index + 1}.0.0/24` } : { lan6: `fd00:${index + 1}::/64` }),
    hosts: NAMES.flatMap((host, i) => (host.startsWith(name) ? { name: host, ...addressOf(i + 1) } : [])),
  }));
  const hosts = [{ name: "server", kind: "peer", ...addressOf(100) }];
  return { podFamilies, places, hosts, ends: ["pods", "peers"] };
}

const NETWORKS = {
  "dual-stack pods on an IPv4 network, without routed internal IPs": {
    scenario: scenario(4, ["IPv4", "IPv6"]),
    flags: ["--route-internal-ip=false"],
  },
  "dual-stack pods with IPv6 next hops": { scenario: scenario(6, ["IPv4", "IPv6"]) },
  "dual-stack pods, with --vxlan": { scenario: scenario(4, ["IPv4", "IPv6"]), flags: ["--vxlan"] },
  "IPv6 only, in VXLAN": {
    scenario: { ...scenario(6, ["IPv6"]), kg: ["--encapsulate=always", "--subnet=fd00:4::/64"] },
  },
};

for (const [name, options] of Object.entries(NETWORKS)) {
  test(`hands over with ${name}`, async (t) => {
    const mesh = await FailoverMesh.start(options);
    t.after(() => mesh.stop());
    await mesh.dropInvalidPackets();
    await mesh.settle();
    await mesh.network.assertReachable();
    assertRecovered(
      await mesh.measure(async () => {
        await mesh.fault({ fault: "cordon", host: "a1" });
        // The second standby takes its turn if the first has not started the handover within 2 s.
        await mesh.waitForLeader(["a2", "a3"]);
      }),
    );
    await mesh.network.assertReachable();
    assert.deepEqual(await mesh.network.leaks(), []);
  });
}
