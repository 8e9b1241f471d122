/**
 * Runs the scenarios in docs/examples/lab with the built program, and checks more than their own
 * expectations.
 */
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { describe, test } from "node:test";
import { report } from "../../../e2e/mesh/lab/run-lab.ts";
import { standIn } from "../../../e2e/mesh/lab/stand-in.ts";

const FOLDER = "docs/examples/lab";

test("every example is covered here, except the demo, which test/e2e/mesh/lab/run.test.ts runs", () => {
  const names = readdirSync(FOLDER).map((file) => file.replace(/\.yaml$/, ""));
  assert.deepEqual(names.sort(), [...EXAMPLES].sort());
});

const EXAMPLES = [
  "api-away",
  "careless-neighbours",
  "demo",
  "fixed-egress",
  "from-kilo",
  "gateway-fails",
  "home-router",
  "k3s-home-and-vps",
  "leader-dies",
  "small-mtu",
  "symmetric-nat",
  "two-clouds",
];

describe("the example", () => {
  test("leader-dies: killing the agent loses nothing, and a reboot causes a temporary outage", async () => {
    const { faults, looks } = await report("leader-dies");
    const [agent, power] = faults;
    assert.equal(agent?.streams[0]?.lost, 0);
    assert.ok((agent?.lasted ?? 0) >= 2000);
    const through = power?.streams[0];
    assert.ok(through !== undefined && through.lost > 0, "the stream must go through the rebooted leader");
    assert.ok((through.recoveredAfter ?? 0) > 0);
    assert.deepEqual(
      looks.map(({ stage, ok, paths }) => [stage, ok === paths.length]),
      [
        ["before", true],
        ["after", true],
      ],
    );
  });

  test("gateway-fails: standbys take over long before each fault ends", async () => {
    const { faults } = await report("gateway-fails");
    for (const { streams, lasted = 0 } of faults.slice(1))
      assert.ok((streams[0]?.recoveredAfter ?? lasted) < lasted, JSON.stringify(streams));
  });

  test("api-away: no traffic is lost during the outage, and the leader can change afterwards", async () => {
    const { faults, hosts } = await report("api-away");
    for (const { fault, streams, lasted } of faults.filter(({ fault }) => fault === "api-away")) {
      assert.ok((lasted ?? 0) >= 10_000, `${fault} lasted ${lasted} ms`);
      assert.deepEqual(
        streams.map(({ lost }) => lost),
        [0],
      );
    }
    const south = hosts.find(({ name }) => name === "south-1");
    assert.deepEqual(
      south?.wireguard[0]?.peers.map(({ name }) => name),
      ["north-2"],
    );
  });

  test("from-kilo: every node ends up with Kilomesh, and the new node is reached", async (t) => {
    const { looks, hosts } = await report("from-kilo", `--agent=kilo=${standIn(t)}`, "--wireguard=userspace");
    assert.deepEqual(
      looks.map(({ ok }) => ok),
      [110, 156],
    );
    assert.deepEqual(
      hosts.flatMap(({ agentName }) => agentName ?? []),
      Array(6).fill("kilomesh"),
    );
  });

  test("home-router: the node is reached at its new address, and the laptop is unaffected", async () => {
    const { faults, hosts } = await report("home-router");
    const [toHome, ofLaptop] = [0, 1].map((stream) => faults.map(({ streams }) => streams[stream]?.lost));
    // A flushed mapping may be recreated at once by an outgoing reply, so only the address change must lose
    // pings.
    assert.ok((toHome?.[1] ?? 0) > 0, "the address change must lose pings");
    assert.deepEqual(ofLaptop, [0, 0]);
    const cloud = hosts.find(({ name }) => name === "cloud-1");
    const home = cloud?.wireguard[0]?.peers.find(({ name }) => name === "home-1");
    assert.match(home?.endpoint ?? "", /^198\.51\.100\.9:/);
  });

  test("symmetric-nat: the homes reach each other through the cloud", async () => {
    const { looks, hosts } = await report("symmetric-nat");
    assert.deepEqual(
      looks.flatMap(({ paths }) => paths.filter(({ ok }) => !ok)),
      [],
    );
    const home = hosts.find(({ name }) => name === "home-1");
    const cabin = home?.wireguard[0]?.peers.find(({ name }) => name === "cabin-1");
    assert.match(cabin?.endpoint ?? "", /^10\.4\./);
  });

  // test/repo/docs/recipes.test.ts runs the recipes' commands on these scenarios.
  for (const recipe of ["fixed-egress", "k3s-home-and-vps", "two-clouds"]) {
    test(`${recipe}: the finished recipe meets its expectations`, async () => {
      const { looks } = await report(recipe);
      assert.ok(looks.every(({ ok, paths }) => ok > 0 && ok === paths.length));
    });
  }

  test("small-mtu: full-size packets still get through", async () => {
    const { looks, faults } = await report("small-mtu");
    assert.deepEqual([faults[0]?.fault, faults[0]?.lasted], ["mtu", undefined]);
    assert.deepEqual(
      looks.at(-1)?.paths.map(({ ok }) => ok),
      [true, true],
    );
  });

  test("careless-neighbours: the mesh recovers from a deleted link and a killed process, and ignores a foreign route", async () => {
    const { faults, hosts } = await report("careless-neighbours");
    const lost = Object.fromEntries(faults.map(({ fault, streams }) => [fault, streams[0]?.lost ?? 0]));
    assert.ok((lost["delete-link"] ?? 0) > 0);
    assert.ok((lost.kill ?? 0) > 0);
    assert.equal(lost["foreign-route"], 0);
    assert.equal(hosts[0]?.wireguard[0]?.peers[0]?.name, "south-1");
  });
});
