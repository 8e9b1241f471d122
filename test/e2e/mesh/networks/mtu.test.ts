/** Small links and routes below the mesh. The tests share one lab and run in order. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { after, before, describe, test } from "node:test";
import { run } from "../../../../src/lab/hosts/command.ts";
import type { Pod } from "../../../../src/lab/hosts/pod.ts";
import { eventually, Network } from "./support.ts";

const SCENARIO = `
name: small paths
ends: [pods]
podFamilies: [IPv4, IPv6]
kg: [--encapsulate=never]
places:
  - { name: a, lan: 10.0.1.0/24, hosts: [{ name: a1, public: 198.51.100.1 }, { name: a2, public: 198.51.100.2 }] }
  - { name: b, lan: 10.0.2.0/24, hosts: [{ name: b1, public: 203.0.113.1 }] }
  - { name: c, lan: 10.0.3.0/24, hosts: [{ name: c1, public: 203.0.113.9 }] }
`;

describe("the MTU", () => {
  let network: Network;
  const pod = (node: string): Pod => [...network.lab.host(node).pods.values()][0] ?? assert.fail();
  const ipv6Of = ({ addresses }: Pod) => addresses.find((text) => text.includes(":")) ?? assert.fail();

  before(async () => {
    network = await Network.start(SCENARIO);
    await network.assertReachable();
    // From here on, path MTU discovery cannot help.
    const drop = `add table inet pmtu; add chain inet pmtu in { type filter hook input priority 0; }
      add rule inet pmtu in icmp type destination-unreachable drop
      add rule inet pmtu in icmpv6 type packet-too-big drop`;
    for (const node of ["a1", "a2", "b1", "c1"]) await run(pod(node).target, ["nft", drop]);
  });
  after(() => network?.stop());

  test("paths that fit keep their MSS, also between two pods on one bridge", async () => {
    const neighbour = await network.lab.host("b1").addPod("neighbour");
    await assertTransfers(pod("b1"), neighbour, 1420);
    await assertTransfers(pod("b1"), pod("a2"), 1420);
  });

  test("a small second uplink lowers the routes to one location, and TCP works without ICMP", async () => {
    const [a1, b1] = ["a1", "b1"].map((name) => network.lab.host(name).target.pid);
    execFileSync("ip", `link add up1 netns ${a1} type veth peer name up1 netns ${b1}`.split(" "));
    // Only a1 knows that the path is small, and b1 accepts no fragments on it.
    await network.sh(
      "b1",
      `ip link set up1 up; ip route add 198.51.100.1 dev up1 src 203.0.113.1
       nft 'add table ip path; add chain ip path in { type filter hook prerouting priority -450; }'
       nft 'add rule ip path in iifname up1 ip frag-off & 0x3fff != 0 drop'`,
    );
    await network.sh("a1", "ip link set up1 mtu 1400 up; ip route add 203.0.113.1 dev up1 src 198.51.100.1");
    await eventually(async () => assert.equal(await routeMtu("a1", pod("b1").address), 1320));
    assert.equal(await routeMtu("a1", pod("c1").address), undefined);
    assert.deepEqual(await linkMtus("a1"), { mesh: 1420, bridge: 1420, file: 1420 });
    for (const node of ["a1", "a2"]) {
      await assertTransfers(pod(node), pod("b1"), 1320);
      await assertTransfers(pod(node), pod("b1"), 1320, ipv6Of);
    }
  });

  test("the route's own MTU counts, and the routes recover when it is gone", async () => {
    await network.sh("a1", "ip route add 203.0.113.9 $(ip route show default | cut -d' ' -f2-) mtu 1360");
    // Now both paths are small, so the link follows the larger of them.
    await eventually(async () =>
      assert.deepEqual(await linkMtus("a1"), { mesh: 1320, bridge: 1320, file: 1320 }),
    );
    assert.equal(await routeMtu("a1", pod("c1").address), 1280);
    await assertTransfers(pod("a2"), pod("c1"), 1280);
    await network.sh("a1", "ip route del 203.0.113.9");
    await eventually(async () => assert.equal(await routeMtu("a1", pod("c1").address), undefined));
  });

  test("a change of the uplink reaches the mesh link, the pod bridge and running pods", async () => {
    await network.sh("c1", "ip link set eth0 mtu 1400");
    await eventually(async () =>
      assert.deepEqual(await linkMtus("c1"), { mesh: 1320, bridge: 1320, file: 1320 }),
    );
    assert.equal(pod("c1").mtu, 1420);
    await assertTransfers(pod("c1"), pod("b1"), 1320);
    const newer = await network.lab.host("c1").addPod("newer");
    assert.equal(newer.mtu, 1320);
    await assertTransfer(pod("c1"), newer.address);
    await assertTransfer(newer, pod("c1").address);
    await network.sh("c1", "ip link set eth0 mtu 1500");
    await eventually(async () =>
      assert.deepEqual(await linkMtus("c1"), { mesh: 1420, bridge: 1320, file: 1420 }),
    );
    await network.lab.host("c1").removePod("newer");
    await network.lab.host("c1").restartKg();
    await eventually(async () =>
      assert.deepEqual(await linkMtus("c1"), { mesh: 1420, bridge: 1420, file: 1420 }),
    );
    await network.assertReachable("pod-b1 -> pod-c1");
  });

  test("an underlay too small for 1280 is reported, and carries both families", async () => {
    await network.sh("c1", "ip link set eth0 mtu 1200");
    // The agent changes the routes first and the bridge last.
    await eventually(async () => {
      assert.equal(await routeMtu("c1", pod("b1").address), 1136);
      assert.deepEqual(await linkMtus("c1"), { mesh: 1280, bridge: 1280, file: 1280 });
    });
    await eventually(() =>
      assert.match(network.log("c1"), /underlay-mtu-too-small.*eth0 has an MTU of 1200/),
    );
    await assertTransfers(pod("c1"), pod("b1"), 1136);
    await assertTransfer(pod("c1"), ipv6Of(pod("b1")));
    await run(pod("c1").target, ["nft", "delete table inet pmtu"]);
    assert.equal((await pod("c1").prober.pings(pod("b1").address, 1280, 10_000)).reason, undefined);
    assert.deepEqual(await network.leaks(), []);
  });

  /** Sends a megabyte each way. Both pods drop a handshake unless its MSS is the one for this MTU. */
  async function assertTransfers(one: Pod, other: Pod, mtu: number, addressOf = (end: Pod) => end.address) {
    const filter = `add table inet mss; add chain inet mss in { type filter hook input priority 0; }
      add rule inet mss in meta nfproto ipv4 tcp option maxseg size != ${mtu - 40} drop
      add rule inet mss in meta nfproto ipv6 tcp option maxseg size != ${mtu - 60} drop`;
    for (const { target } of [one, other]) await run(target, ["nft", filter]);
    await assertTransfer(one, addressOf(other));
    await assertTransfer(other, addressOf(one));
    for (const { target } of [one, other]) await run(target, ["nft", "delete table inet mss"]);
  }

  async function assertTransfer(from: Pod, to: string) {
    assert.equal((await from.prober.transfer(to, 10_000)).reason, undefined, `${from.name} to ${to}`);
  }

  async function routeMtu(node: string, to: string): Promise<number | undefined> {
    const mtu = / mtu (\d+)/.exec(await network.sh(node, `ip route get fibmatch ${to}`))?.[1];
    return mtu === undefined ? undefined : Number(mtu);
  }

  async function linkMtus(node: string) {
    const text = await network.sh(node, "ip link show kilo0; ip link show kube-bridge; cat /etc/cni/net.d/*");
    const [mesh, bridge, file] = [...text.matchAll(/mtu"?:? (\d+)/g)].map(([, mtu]) => Number(mtu));
    return { mesh, bridge, file };
  }
});
