import assert from "node:assert/strict";
import { test } from "node:test";
import { waitForPaths } from "../../../../src/lab/index.ts";
import { ProxiedCluster } from "./proxied-api.ts";

const SCENARIO = `
name: the barrier without agents
kg: [--encapsulate=never]
ends: [pods, nodes]
places:
  - name: cloud
    lan: 10.1.0.0/24
    nat: { address: 203.0.113.7 }
    hosts: [{ name: server, public: 203.0.113.11 }, { name: follower }]
  - name: edge
    lan: 10.2.0.0/24
    hosts: [{ name: worker, public: 203.0.113.21 }]
`;

test("without agents, routes or pod bridges, only the API server's traffic leaves unencrypted", async (t) => {
  const cluster = await ProxiedCluster.start(SCENARIO);
  const { network } = cluster;
  t.after(() => network.stop());
  await network.assertReachable();
  const { nodes } = network.lab;
  await Promise.all(nodes.map((node) => node.stopKg()));
  for (const { name } of nodes) await network.sh(name, "ip route flush table all proto 171");

  await cluster.assertReachesApi("worker");
  await waitForPaths(await network.paths(), { deadline: 1_000 });
  for (const { name, pods } of nodes)
    await network.sh(name, `ip link set kube-bridge down; ! ping -c 1 -W 0.2 ${pods[0]?.address}`);

  for (const { name } of nodes)
    assert.match(await network.sh(name, "nft list chain inet kilomesh exceptions"), /packets [1-9].* drop/);
  const leaks = await network.leaks();
  assert.deepEqual(
    leaks.filter((leak) => !/\b6443\b/.test(leak)),
    [],
  );
});
