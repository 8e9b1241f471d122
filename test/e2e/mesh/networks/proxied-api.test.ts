import { test } from "node:test";
import { ProxiedCluster } from "./proxied-api.ts";

const SCENARIO = `
name: API server behind a proxy
kg: [--encapsulate=never, --mesh-granularity=full]
ends: [pods]
places:
  - name: cloud
    lan: 10.1.0.0/24
    hosts: [{ name: server, public: 203.0.113.11 }, { name: worker, public: 203.0.113.12 }]
`;

test("a worker joins although its proxy reaches the API server at an address that the mesh routes", async (t) => {
  const cluster = await ProxiedCluster.start(SCENARIO);
  t.after(() => cluster.network.stop());
  await cluster.network.assertReachable();
  await cluster.assertReachesApi("worker");
});
