/** Nodes that have one address each, at which everybody reaches them: it is endpoint and internal IP. */
import assert from "node:assert/strict";
import { resolve } from "node:path";
import { after, before, describe, test } from "node:test";
import {
  crossPairs,
  DEMO_KG_FLAGS,
  describeFailures,
  Lab,
  type PathEnd,
  type Scenario,
  waitForPaths,
} from "../../../../src/lab/index.ts";

/** One network with the nodes of two places. */
const FLAT: Scenario = {
  name: "one-address",
  places: [
    {
      name: "site",
      lan: "10.1.0.0/24",
      nat: { address: "198.51.100.7" },
      hosts: [11, 12, 21, 22].map((number) => ({
        name: `node-${number}`,
        role: {
          kind: "node",
          podCIDR: `10.244.${number}.0/24`,
          annotations: { "kilo.squat.ai/location": number < 20 ? "north" : "south" },
        },
      })),
    },
  ],
  hosts: [{ name: "api", public: "203.0.113.200", role: { kind: "control-plane" } }],
};

/** What it does with forwarded packets, as far as it matters here. */
const KUBE_PROXY = `table ip kube-proxy {
  chain filter-forward {
    type filter hook forward priority -110;
    ct state invalid drop
  }
}
`;

const PODS_OF_SOUTH = "10.244.20.0/22";

describe("nodes with one address each", () => {
  let lab: Lab;
  let pods: PathEnd[];

  before(async () => {
    lab = await Lab.start(FLAT, { program: resolve("dist/lab.cjs"), kg: [resolve("bin/kg")] });
    [pods] = await Promise.all([lab.addPodOnEveryNode(), lab.startKg(DEMO_KG_FLAGS)]);
  });

  after(() => lab?.stop());

  test("nodes that lead their place, and those that do not, reach pods elsewhere, and no answer to them is in clear", async () => {
    const hosts = await Promise.all(lab.nodes.map((node) => lab.hostEnd(node)));
    const leader = lab.host("node-11").address;
    const answers = await lab.capture("site", `icmp and src net ${PODS_OF_SOUTH} and dst host ${leader}`);
    const checked = await waitForPaths(crossPairs(hosts, pods), { deadline: 60_000 });
    assert.equal(describeFailures(checked), "");
    assert.deepEqual(await answers.stop(), []);
  });

  test("all reach all hosts, although kube-proxy drops what belongs to no connection that it knows", async () => {
    const hosts = await Promise.all(lab.nodes.map((node) => lab.hostEnd(node)));
    await Promise.all(lab.nodes.map((node) => node.run(["nft", "-f", "-"], { input: KUBE_PROXY })));
    const checked = await waitForPaths(crossPairs([...hosts, ...pods], hosts), { deadline: 60_000 });
    assert.equal(describeFailures(checked), "");
  });

  test("the same where a follower's way to the far leader is its own leader, as Kilo's agents make it", async () => {
    const [follower, farLeader, leader] = ["node-12", "node-21", "node-11"].map((name) => lab.host(name));
    assert.ok(follower && farLeader && leader);
    await follower.run(["ip", "route", "replace", `${farLeader.address}/32`, "via", leader.address]);
    const paths = crossPairs([await lab.hostEnd(follower)], [await lab.hostEnd(farLeader)]);
    assert.equal(describeFailures(await waitForPaths(paths, { deadline: 30_000 })), "");
    const way = await follower.run(["ip", "route", "get", farLeader.address]);
    assert.match(String(way), new RegExp(`via ${leader.address}`), "the route stands still");
  });
});
