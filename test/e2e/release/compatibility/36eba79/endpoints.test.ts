/** Upgrades and rolls back nodes whose endpoints 36eba79 chooses differently. The tests run in order. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { allPairs, Lab, type Path, type Scenario, waitUntilSettled } from "../../../../../src/lab/index.ts";
import { TIMEOUT_MS } from "../../../mesh/fault-table/mesh.ts";
import { assertNoLoss, assertPaths, CURRENT, release } from "../released.ts";

const RELEASED = release("36eba79");

const FLAGS = ["--encapsulate=never", "--mesh-granularity=full", "--wireguard=userspace"];

/** The ExternalIPs lead nowhere, as if a firewall covered them. */
const node = (n: number) =>
  ({
    name: `n${n}`,
    role: {
      kind: "node",
      podCIDR: `10.244.${n}.0/24`,
      externalIP: `198.51.100.1${n}`,
      annotations: { "kilo.squat.ai/location": `zone-${n}` },
    },
  }) as const;

const SCENARIO: Scenario = {
  name: "peered networks",
  places: [{ name: "vpc", lan: "10.0.8.0/24", nat: { address: "198.51.100.1" }, hosts: [node(1), node(2)] }],
  hosts: [{ name: "api", public: "203.0.113.2", role: { kind: "control-plane" } }],
};

/** With a /32 address, the other node is reached by a route, as in another subnet. */
const leaveSubnet = (address: string) =>
  `ip addr add ${address}/32 dev eth0; ip addr del ${address}/24 dev eth0
   ip route replace 10.0.8.0/24 dev eth0; ip route replace default via 10.0.8.1`;

describe("nodes on a private network that also have a firewalled ExternalIP", () => {
  let lab: Lab;
  let paths: Path[];

  before(async () => {
    lab = await Lab.start(SCENARIO, { program: `${CURRENT}/dist/lab.cjs`, kg: [`${RELEASED}/bin/kg`] });
    for (const n of [1, 2]) await lab.host(`n${n}`).run(["sh", "-ec", leaveSubnet(`10.0.8.1${n}`)]);
    const [pods] = await Promise.all([lab.addPodOnEveryNode(TIMEOUT_MS), lab.startKg(FLAGS)]);
    paths = allPairs(pods);
    await assertPaths(paths);
  });
  after(() => lab?.stop());

  test("keep their tunnel when one is upgraded", () => replaceAgent("n1", CURRENT));

  test("keep it when both are upgraded", () => replaceAgent("n2", CURRENT));

  test("keep it when one is rolled back", () => replaceAgent("n1", RELEASED));

  async function replaceAgent(name: string, version: string) {
    const host = lab.host(name);
    await assertNoLoss(lab, async () => {
      await host.stopKg();
      await host.startKg({ ...host.kgOptions, command: [`${version}/bin/kg`] });
      await waitUntilSettled(lab.nodes, { paths: [] });
    });
    await assertPaths(paths);
    assert.match(await lab.host("n1").run(["wg", "show", "kilo0", "endpoints"]), /\t10\.0\.8\.12:51820\n/);
    await lab.host("n2").run(["ping", "-c", "1", "-w", "5", "10.0.8.11"]);
  }
});
