/** The scenarios of docs/examples/lab, run as people run them: by the built program, judged by their own files and by what is looked at here. */
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { describe, test } from "node:test";
import { report } from "../../../e2e/mesh/lab/run-lab.ts";

const FOLDER = "docs/examples/lab";

test("every example is run here, or for the demo in test/e2e/mesh/lab/run.test.ts", () => {
  const names = readdirSync(FOLDER).map((file) => file.replace(/\.yaml$/, ""));
  assert.deepEqual(names.sort(), [...EXAMPLES].sort());
});

const EXAMPLES = [
  "api-away",
  "careless-neighbours",
  "demo",
  "home-router",
  "leader-dies",
  "small-mtu",
  "symmetric-nat",
];

describe("the example", () => {
  test("leader-dies: its agent costs nothing, its power something, and all is as before", async () => {
    const { faults, looks } = await report("leader-dies");
    const [agent, power] = faults;
    assert.equal(agent?.streams[0]?.lost, 0);
    assert.ok((agent?.lasted ?? 0) >= 2000);
    const through = power?.streams[0];
    assert.ok(through !== undefined && through.lost > 0, "the stream goes through it");
    assert.ok((through.recoveredAfter ?? 0) > 0);
    assert.deepEqual(
      looks.map(({ stage, ok, paths }) => [stage, ok === paths.length]),
      [
        ["before", true],
        ["after", true],
      ],
    );
  });

  test("api-away: nothing is lost while it is away, and afterwards another node leads", async () => {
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

  test("home-router: the node behind it is found again at its new address, and nobody else notices", async () => {
    const { faults, hosts } = await report("home-router");
    const [toHome, ofLaptop] = [0, 1].map((stream) => faults.map(({ streams }) => streams[stream]?.lost));
    // What the router forgets it may learn again at once, from an answer that is on its way out.
    assert.ok((toHome?.[1] ?? 0) > 0, "the address is another");
    assert.deepEqual(ofLaptop, [0, 0]);
    const cloud = hosts.find(({ name }) => name === "cloud-1");
    const home = cloud?.wireguard[0]?.peers.find(({ name }) => name === "home-1");
    assert.match(home?.endpoint ?? "", /^198\.51\.100\.9:/);
  });

  test("symmetric-nat: both homes reach the cloud, and not each other", async () => {
    const { looks } = await report("symmetric-nat");
    const failed = looks.flatMap(({ paths }) => paths.filter(({ ok }) => !ok));
    assert.equal(failed.length, 8);
    for (const { from, to } of failed) assert.match(`${from} ${to}`, /home.*cabin|cabin.*home/);
  });

  test("small-mtu: full packets still come through", async () => {
    const { looks, faults } = await report("small-mtu");
    assert.deepEqual([faults[0]?.fault, faults[0]?.lasted], ["mtu", undefined]);
    assert.deepEqual(
      looks.at(-1)?.paths.map(({ ok }) => ok),
      [true, true],
    );
  });

  test("careless-neighbours: what is deleted is felt and comes back, what is flushed is not even felt", async () => {
    const { faults, hosts } = await report("careless-neighbours");
    const lost = Object.fromEntries(faults.map(({ fault, streams }) => [fault, streams[0]?.lost ?? 0]));
    assert.ok((lost["delete-link"] ?? 0) > 0);
    assert.ok((lost.kill ?? 0) > 0);
    assert.equal(lost["foreign-route"], 0);
    assert.equal(hosts[0]?.wireguard[0]?.peers[0]?.name, "south-1");
  });
});
