/**
 * The elected gateway a1 reboots while the API server is away. The agent of a2 runs. That of a3 does not, so a3 keeps
 * sending through a1.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { execute } from "../../../../src/lab/hosts/command.ts";
import { findLeaks, meshPrefixes } from "../../../../src/lab/index.ts";
import { FailoverMesh, IPV6_ONLY, type MeshOptions, NO_FAILBACK } from "../failover/support.ts";
import { eventually } from "../networks/support.ts";

const phone = (fields: object) => ({
  ends: ["pods", "peers"],
  hosts: [{ name: "phone", kind: "peer", ...fields }],
});
const IPV4 = { sizes: { a: 3, b: 1 }, scenario: phone({ public: "198.51.100.200" }) };

const VARIANTS: Record<string, MeshOptions> = {
  "with a standby": { ...IPV4, flags: [NO_FAILBACK] },
  "without a standby": { ...IPV4, flags: ["--failover=false"] },
  "with only IPv6": { scenario: IPV6_ONLY, flags: ["--failover=false"] },
  "with VXLAN": { scenario: { ...IPV6_ONLY, kg: ["--failover=false", "--encapsulate=always"] } },
};

/** Long enough for a2 to see a1's port open, and for several probes after that. */
const PROBING_MS = 7_000;

for (const [name, options] of Object.entries(VARIANTS)) {
  test(`a rebooted gateway ${name} leaks nothing, and returns by itself`, async (t) => {
    const mesh = await FailoverMesh.start(options);
    t.after(() => mesh.stop());
    const { lab, network } = mesh;
    const a1 = lab.host("a1");
    const nodeAddresses = (node: string) => {
      const { privateAddress, privateAddress6 } = lab.host(node).resolved;
      return [privateAddress, privateAddress6].flatMap((text) => text?.split("/")[0] ?? []);
    };
    const targets = [
      ...(await network.paths("pod-a2 -> *")).map(({ to }) => to.address),
      ...nodeAddresses("b1"),
    ];
    const pingAll = `fping -q -c 3 -p 200 -t 200 ${targets.join(" ")} || true`;
    const leaksOf = async (nodes: readonly string[]) => {
      const capture = await lab.captureLeaks(meshPrefixes(network.plan));
      const senders = nodes.flatMap((node) => [lab.host(node), ...lab.host(node).pods]);
      await Promise.all(senders.map(({ target }) => execute(target, ["sh", "-c", pingAll])));
      return findLeaks(await capture.stop(), network.plan);
    };
    const isLost = async () => (await network.page("a2", "/status")).includes("gateway-lost-state");
    await mesh.settle();

    const restoreApi = await mesh.fault({ fault: "api-away" });
    await a1.stopKg();
    await sleep(PROBING_MS);
    await network.assertReachable("pod-a2 -> *");
    assert.equal(await isLost(), false, "a gateway without its agent still forwards");

    await lab.host("a3").stopKg();
    await a1.reboot(async () => {
      const bootedAt = performance.now();
      await eventually(async () => assert.ok(await isLost()), 10_000);
      t.diagnostic(`a2 stopped using a1 ${Math.round(performance.now() - bootedAt)} ms after its boot`);
    });
    // Before its agent starts, nothing keeps a1 from answering path checks.
    const isReply = (packet: string) => nodeAddresses("a1").some((address) => packet.includes(` ${address}`));
    assert.deepEqual(
      (await leaksOf(["a2"])).filter((packet) => !isReply(packet)),
      [],
    );

    await a1.startKg();
    await eventually(() => assert.match(network.log("a1"), /has just booted/));
    await a1.stopKg();
    assert.deepEqual(await leaksOf(["a1", "a2", "a3"]), []);

    const capture = await lab.captureLeaks(meshPrefixes(network.plan));
    await restoreApi();
    await Promise.all([a1.startKg(), lab.host("a3").startKg()]);
    await network.assertReachable("pod-a2 -> pod-*");
    // The barrier does not restrict the VXLAN link, so its traffic may return before the problem clears.
    await eventually(async () => assert.equal(await isLost(), false), 10_000);
    assert.deepEqual(findLeaks(await capture.stop(), network.plan), []);
  });
}
