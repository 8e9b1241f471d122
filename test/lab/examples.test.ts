/** The scenarios of docs/examples/lab, run as people run them: by the built program, judged by their own files and by what is looked at here. */
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { describe, test } from "node:test";
import { REPORT_SCHEMA, type Report } from "../../src/lab/run/report-schema.ts";
import { mistakesOf, pathText } from "../../src/lab/scenario-file/index.ts";
import { lab } from "./run-lab.ts";

const FOLDER = "docs/examples/lab";

/** Runs an example, and gives its report, whose shape is the published one. */
async function report(name: string): Promise<Report> {
  const { status, stdout, stderr } = await lab(["run", `${FOLDER}/${name}.yaml`, "-o", "json"]);
  assert.notEqual(stdout, "", stderr);
  const seen = JSON.parse(stdout) as Report;
  const misshapen = mistakesOf(REPORT_SCHEMA, seen).map(
    ({ path, message }) => `${pathText(path)} ${message}`,
  );
  assert.deepEqual(misshapen, []);
  assert.deepEqual([seen.failures, seen.error], [[], undefined]);
  assert.deepEqual([status, seen.ok], [0, true]);
  assert.doesNotMatch(stdout, /privateKey|presharedKey/);
  return seen;
}

test("every example is run here", () => {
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
  test("demo: every path is ok, and who has which peer is told by name", async () => {
    const { looks, hosts } = await report("demo");
    assert.deepEqual(
      looks.map(({ stage, ok, paths }) => [stage, ok, paths.length]),
      [["before", 110, 110]],
    );
    const home = hosts.find(({ name }) => name === "home-1");
    assert.deepEqual(
      home?.wireguard[0]?.peers.map(({ name }) => name),
      ["laptop", "north-1", "south-1"],
    );
    const north = home?.wireguard[0]?.peers.find(({ name }) => name === "north-1");
    assert.equal(north?.endpoint, "203.0.113.11:51820");
    assert.deepEqual(
      north?.allowedIPs.filter((prefix) => prefix.startsWith("10.244.")),
      ["10.244.1.0/24", "10.244.2.0/24"],
    );
    assert.ok(
      home?.routes.some(({ destination, link }) => destination === "10.244.4.0/24" && link === "kilo0"),
    );
    assert.ok(home?.sets.some(({ table }) => table === "inet kilomesh"));
  });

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
