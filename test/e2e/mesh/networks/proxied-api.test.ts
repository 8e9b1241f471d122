import { test } from "node:test";
import { applyFault, waitUntilReady } from "../../../../src/lab/index.ts";
import { ProxiedCluster } from "./proxied-api.ts";

const SCENARIO = `
name: API server behind a proxy
kg: [--encapsulate=never, --mesh-granularity=full]
ends: [pods]
places:
  - name: cloud
    lan: 10.1.0.0/24
    hosts: [{ name: server, public: 203.0.113.11 }, { name: worker, public: 203.0.113.12 }]
faults: [{ fault: join, host: worker }]
`;

test("a worker joins although its proxy reaches the API server at an address that the mesh routes", async (t) => {
  const cluster = await ProxiedCluster.start(SCENARIO);
  t.after(() => cluster.network.stop());
  const { lab } = cluster.network;
  // Otherwise the worker soon tries the server's internal IP as an endpoint, which happens to remove the route.
  const annotations = { "kilo.squat.ai/force-endpoint": "203.0.113.11:51820" };
  await lab.controlPlane.patchNode("server", { metadata: { annotations } });
  // Only once the server has published its internal IP does the worker's first plan route it.
  await waitUntilReady(lab.host("server"));
  await applyFault(lab, { fault: "join", host: "worker" });
  await cluster.network.assertReachable();
  await cluster.assertReachesApi("worker");
});
