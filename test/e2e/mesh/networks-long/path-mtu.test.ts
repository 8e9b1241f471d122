/** Path MTU discovery for each size, with and without ICMP errors. The tests of a lab run in order. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { run } from "../../../../src/lab/hosts/command.ts";
import { applyFault, type Heal, waitUntilReady, waitUntilSettled } from "../../../../src/lab/index.ts";
import { INTERNET } from "../../../../src/lab/scenario/blueprint.ts";
import { assertBulkFlows, openBulkConnection, routeMtu, shrink, startMesh } from "../networks/small-paths.ts";
import { eventually, Network } from "../networks/support.ts";

const SIZES = [
  { host: "s1460", bytes: 1460, mtu: 1376 },
  { host: "s1400", bytes: 1400, mtu: 1328 },
  { host: "s1280", bytes: 1280, mtu: 1216 },
];

for (const answer of [true, false]) {
  describe(`small paths ${answer ? "with" : "without"} ICMP errors`, () => {
    const paths = SIZES.map((size) => ({ ...size, answer }));
    const connections = new Map<string, () => number>();
    const heals: Heal[] = [];
    let network: Network;
    const mtus = () =>
      Promise.all(
        paths.flatMap(({ host }) => [routeMtu(network, "a1", host), routeMtu(network, host, "a2")]),
      );
    const lowered = paths.flatMap(({ mtu }) => [mtu, mtu]);
    /** The tunnels between the remote locations are idle, and change later. */
    const changes = () => [
      network.log("a1").match(/MTU of a tunnel.*/g),
      ...paths.map(({ host }) => network.log(host).match(/MTU of a tunnel.*Node\/a1.*/g)),
    ];
    const assertAllFlow = () =>
      Promise.all([...connections].map(([what, blocks]) => assertBulkFlows(blocks, what)));

    before(async () => {
      network = await startMesh(paths);
      // The kernel keeps a learned path MTU for ten minutes by default.
      for (const { name } of network.lab.nodes)
        await network.sh(name, "sysctl net.ipv4.route.mtu_expires=20");
      for (const { host, bytes } of paths) {
        connections.set(`IPv4 to ${host}`, await openBulkConnection(network, "a2", host));
        if (bytes > 1280)
          connections.set(`IPv6 to ${host}`, await openBulkConnection(network, "a2", host, 6));
      }
    });
    after(() => network?.stop());

    test("carry the open connections, and the path that is too small for IPv6 is reported", async () => {
      for (const path of paths) heals.push(await shrink(network, path));
      await assertAllFlow();
      await eventually(async () => assert.deepEqual(await mtus(), lowered));
      for (const node of ["a1", "s1280"])
        await eventually(() => assert.match(network.log(node), /underlay-mtu-too-small.*1216 bytes/));
      await assertBulkFlows(await openBulkConnection(network, "a2", "s1280", 6), "a new IPv6 connection");
    });

    test("keep their MTU when the kernel's expires, and when an agent restarts", async () => {
      await network.lab.host("a1").restartKg();
      await waitUntilReady(network.lab.host("a1"));
      const before = changes();
      for (let second = 0; second < 45; second++) {
        assert.deepEqual(await mtus(), lowered);
        await sleep(1_000);
      }
      assert.deepEqual(changes(), before);
    });

    test("get their full MTU back when they recover", async () => {
      for (const heal of heals) await heal();
      await eventually(async () => assert.deepEqual(await mtus(), Array(6).fill(1420)), 60_000);
      await assertAllFlow();
    });

    if (answer) return;

    test("are not mistaken for lossy ones", async () => {
      const before = changes();
      for (const [at, { host }] of paths.entries())
        await applyFault(network.lab, { fault: "loss", from: "a1", to: host, percent: [3, 10, 30][at] ?? 0 });
      await sleep(90_000);
      assert.deepEqual(changes(), before);
    });
  });
}

test("a small link beyond the router is followed for an IPv6 endpoint and an explicit --mtu", async (t) => {
  const network = await Network.start(`
name: IPv6 endpoints
ends: [pods]
kg: [--encapsulate=never, --mtu=1420]
places:
  - { name: a, lan: 10.0.1.0/24, hosts: [{ name: a1, public6: "2001:db8::1" }] }
  - { name: b, lan: 10.0.2.0/24, hosts: [{ name: b1, public6: "2001:db8::2" }] }
`);
  t.after(() => network.stop());
  await waitUntilSettled(network.lab.nodes);
  const blocks = await openBulkConnection(network, "a1", "b1");
  // The router sends errors to a1, and silently drops what b1 sends over that link.
  await run(network.lab.underlay.namespace(INTERNET), ["ip", "link", "set", "b1", "mtu", "1400"]);
  await assertBulkFlows(blocks, "a1 to b1");
  await eventually(async () => assert.equal(await routeMtu(network, "a1", "b1"), 1312));
  assert.match(await network.sh("a1", "ip -6 route get 2001:db8::2"), / mtu 1400 /);
});
