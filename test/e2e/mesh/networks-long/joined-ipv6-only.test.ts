/** Two clusters without any IPv4 network, whose followers reach their leaders through encapsulation. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  allPairs,
  describeFailures,
  joinClusters,
  type Scenario,
  waitForPaths,
} from "../../../../src/lab/index.ts";
import { startLab } from "../../kgctl/support.ts";

const CLUSTERS = ["one", "two"].map((name, index) => {
  const n = index + 1;
  return { name, n, pods: `fd00:1${n}::/56`, services: `fd00:2${n}::/112`, tunnels: `10.3${n}.0.0/16` };
});

const SCENARIO: Scenario = {
  name: "joined IPv6-only",
  clusters: CLUSTERS.map(({ name, tunnels }) => ({
    name,
    kg: ["--encapsulate=always", `--subnet=${tunnels}`],
  })),
  places: CLUSTERS.map(({ name, n }) => ({
    name,
    lan6: `fd00:${n}::/64`,
    hosts: [1, 2].map((i) => ({
      name: `${name}-${i}`,
      cluster: name,
      public6: `2001:db8::${n}${i}`,
      role: { kind: "node", podCIDR: `fd00:1${n}:0:${i}::/64` },
    })),
  })),
  hosts: CLUSTERS.map(({ name, n }) => {
    return { name: `api-${name}`, cluster: name, public6: `2001:db8::${n}`, role: { kind: "control-plane" } };
  }),
};

test("the pods and nodes of two IPv6-only clusters reach each other", async (t) => {
  const lab = await startLab(SCENARIO);
  t.after(() => lab.stop());
  const [pods] = await Promise.all([
    lab.addPodOnEveryNode(),
    ...lab.clusters.map((cluster) => cluster.startKg(["--wireguard=userspace"])),
  ]);
  await joinClusters(lab, { hub: "one", members: CLUSTERS });
  const nodes = await Promise.all(lab.nodes.map((node) => lab.hostPathEnd(node)));
  const paths = allPairs([...pods, ...nodes]);
  assert.equal(describeFailures(await waitForPaths(paths, { deadline: 30_000 })), "");
  const capture = await lab.captureLeaks([]);
  assert.equal(describeFailures(await waitForPaths(paths, { deadline: 30_000 })), "");
  assert.deepEqual(await capture.stop(), []);
});
