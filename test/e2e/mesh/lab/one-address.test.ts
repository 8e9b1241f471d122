/** Nodes whose single address is both their WireGuard endpoint and their internal IP. */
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

/** Two locations on one LAN. */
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

/** The only kube-proxy rule that matters here. */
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

  test("leaders and followers reach pods in other locations, and replies to the leader are encrypted", async () => {
    const hosts = await Promise.all(lab.nodes.map((node) => lab.hostPathEnd(node)));
    const leader = lab.host("node-11").address;
    const answers = await lab.capture("site", `icmp and src net ${PODS_OF_SOUTH} and dst host ${leader}`);
    const checked = await waitForPaths(crossPairs(hosts, pods), { deadline: 60_000 });
    assert.equal(describeFailures(checked), "");
    assert.deepEqual(await answers.stop(), []);
  });

  test("hosts and pods reach all hosts although kube-proxy drops packets with an invalid conntrack state", async () => {
    const hosts = await Promise.all(lab.nodes.map((node) => lab.hostPathEnd(node)));
    await Promise.all(lab.nodes.map((node) => node.run(["nft", "-f", "-"], { input: KUBE_PROXY })));
    const checked = await waitForPaths(crossPairs([...hosts, ...pods], hosts), { deadline: 60_000 });
    assert.equal(describeFailures(checked), "");
  });

  test("a follower reaches the remote leader when routed through its own leader, as with Kilo", async () => {
    const [follower, farLeader, leader] = ["node-12", "node-21", "node-11"].map((name) => lab.host(name));
    assert.ok(follower && farLeader && leader);
    await follower.run(["ip", "route", "replace", `${farLeader.address}/32`, "via", leader.address]);
    const paths = crossPairs([await lab.hostPathEnd(follower)], [await lab.hostPathEnd(farLeader)]);
    assert.equal(describeFailures(await waitForPaths(paths, { deadline: 30_000 })), "");
    const route = await follower.run(["ip", "route", "get", farLeader.address]);
    assert.match(String(route), new RegExp(`via ${leader.address}`), "the test's route was replaced");
  });
});
