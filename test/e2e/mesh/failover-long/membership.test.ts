/** Changes to the members and addresses of a location that has standbys. The tests run in order. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { key } from "../../../../src/mesh/fixtures.test-kit.ts";
import {
  assertFailover,
  assertNoLoss,
  FailoverMesh,
  GATEWAY_FAULTS,
  NO_FAILBACK,
} from "../failover/support.ts";
import { eventually } from "../networks/support.ts";

describe("a location with standbys", () => {
  let mesh: FailoverMesh;
  const api = () => mesh.lab.controlPlane.api;
  const probeAddress = async (node: string) =>
    /inet (\S+) scope host/.exec(await mesh.network.sh(node, "ip address show kilo0"))?.[1];
  const gatewayState = async (node: string) =>
    (await mesh.network.sh(node, "ip rule; ip route show table all")).match(/(lookup|table) 11(09|10)/g);

  /** Also waits for the agents to react. */
  const assertHarmless = async (action: () => Promise<unknown>) =>
    assertNoLoss(await mesh.measure(() => action().then(() => sleep(4_000))));

  before(async () => {
    mesh = await FailoverMesh.start({ sizes: { a: 3, b: 2 }, flags: [NO_FAILBACK] });
    await mesh.settle();
  });
  after(() => mesh?.stop());

  test("loses nothing when a Peer takes the probe addresses, and still fails over", async () => {
    const taken = await Promise.all(["a1", "a2", "b1"].map(probeAddress));
    await assertHarmless(() =>
      api().expect("POST", "/apis/kilo.squat.ai/v1alpha1/peers", {
        apiVersion: "kilo.squat.ai/v1alpha1",
        kind: "Peer",
        metadata: { name: "inside" },
        spec: { publicKey: key(1), allowedIPs: taken },
      }),
    );
    await eventually(async () => assert.ok(!taken.includes(await probeAddress("a2"))));
    assert.equal(await mesh.takeovers(), 0);
    const heal = await assertFailover(mesh, GATEWAY_FAULTS["firewall that drops forwarding"]);
    await heal();
  });

  test("loses nothing when the elected node is deleted while another one leads", async () => {
    await mesh.lab.host("a1").stopKg();
    await assertHarmless(() => api().expect("DELETE", "/api/v1/nodes/a1"));
    assert.equal(await mesh.leader("a"), "a2");
  });

  test("a leader that is left alone gives up its probe address", async () => {
    const pods = [mesh.pod("a3"), mesh.pod("b1")] as const;
    await mesh.lab.host("b2").stopKg();
    const deletion = () =>
      api()
        .expect("DELETE", "/api/v1/nodes/b2")
        .then(() => sleep(4_000));
    assertNoLoss(await mesh.measure(deletion, pods));
    await eventually(async () => assert.equal(await probeAddress("b1"), undefined));
    assert.ok(!(await gatewayState("b1"))?.some((text) => text.endsWith("1109")));
    assert.deepEqual(await mesh.network.leaks(), []);
  });

  // Runs after the leak check, because a host that has been cleaned up replies by the default route.
  test("kg clean-up removes a standby's rules and tables", async () => {
    for (const [name, flags] of [
      ["a1", []],
      ["b2", ["--for-kilo"]],
    ] as const) {
      const host = mesh.lab.host(name);
      assert.ok(await gatewayState(name));
      await host.run([...host.kgCommand, "clean-up", ...flags, ...host.kgFlags]);
      assert.equal(await gatewayState(name), null);
    }
  });
});
