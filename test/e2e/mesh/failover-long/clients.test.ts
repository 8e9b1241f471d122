/** What `kgctl connect` and a static WireGuard file do when the leader changes. The tests run in order. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import {
  applyFault,
  connectPeers,
  DEMO_KG_FLAGS,
  type Lab,
  readFailoverStatus,
  type Scenario,
  waitUntilSettled,
} from "../../../../src/lab/index.ts";
import { Laptop } from "../../kgctl/laptop.ts";
import { kgctlOutput, startMesh } from "../../kgctl/support.ts";
import { NO_FAILBACK } from "../failover/support.ts";
import { eventually } from "../networks/support.ts";

const node = (name: string, number: number) =>
  ({
    name,
    public: `203.0.113.${number}`,
    role: { kind: "node", podCIDR: `10.244.${number}.0/24` },
  }) as const;

const SCENARIO: Scenario = {
  name: "clients",
  places: [
    { name: "a", lan: "10.1.0.0/24", hosts: [node("a1", 1), node("a2", 2), node("a3", 3)] },
    { name: "b", lan: "10.2.0.0/24", hosts: [node("b1", 4)] },
    { name: "home", lan: "192.168.1.0/24", nat: { address: "198.51.100.7" }, hosts: [{ name: "laptop" }] },
  ],
  hosts: [
    { name: "api", public: "203.0.113.200", role: { kind: "control-plane" } },
    { name: "static", public: "198.51.100.200", role: { kind: "peer", allowedIPs: ["10.5.0.1/32"] } },
  ],
};

describe("clients of a location that changes its leader", () => {
  let lab: Lab;
  let laptop: Laptop;
  let run: Awaited<ReturnType<Laptop["connect"]>>;

  const podOn = (name: string) => lab.host(name).pods[0] ?? assert.fail(name);
  const leader = async () => (await readFailoverStatus(lab.host("a3")))?.leader;
  const laptopUses = (endpoint: string) =>
    eventually(async () => {
      const endpoints = await laptop.host.run(["wg", "show", "kilo0", "endpoints"]);
      assert.deepEqual(endpoints.match(/203[\d.]+/g)?.sort(), [endpoint, "203.0.113.4"]);
    });

  before(async () => {
    ({ lab } = await startMesh(SCENARIO, [...DEMO_KG_FLAGS, NO_FAILBACK]));
    await connectPeers(lab, []);
    laptop = new Laptop(lab, "laptop");
    run = await laptop.connect();
    for (const client of [laptop, new Laptop(lab, "static")]) await client.reaches(podOn("a3").address);
  });
  after(() => lab?.stop());

  test("after a cordon, connect moves to the new leader and a static file keeps working", async () => {
    // The laptop's endpoint appears with the first check-in after it has connected.
    const staticFile = async () =>
      (await kgctlOutput(lab, "showconf", "peer", "static")).replace(/^Endpoint = 198\.51\.100\.7:.*\n/m, "");
    const file = await staticFile();
    const stream = await lab.stream(podOn("a3"), "10.5.0.1");
    await applyFault(lab, { fault: "cordon", host: "a1" });
    await eventually(async () => assert.equal(await leader(), "a2"));
    await laptopUses("203.0.113.2");
    await laptop.reaches(podOn("a3").address);
    await sleep(1000);
    assert.equal((await stream.stop()).lost, 0);
    assert.equal(await staticFile(), file);
  });

  test("connect follows when that leader dies", async (t) => {
    await waitUntilSettled(lab.nodes, { paths: [] });
    const stream = await lab.stream(podOn("a3"), "10.10.10.10");
    await applyFault(lab, { fault: "power-off", host: "a2" });
    await laptopUses("203.0.113.3");
    await laptop.reaches(podOn("a3").address);
    await sleep(500);
    const { outages } = await stream.stop();
    t.diagnostic(JSON.stringify(outages));
    assert.ok(outages.every(({ until }) => until !== undefined));
    assert.equal(await run.stop("SIGINT"), 0, run.output());
  });
});
