/** Typhoon's in-cluster kubeconfig has one context without a name, and no current-context. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { dump, load } from "js-yaml";
import { KUBECONFIG } from "../../../../src/lab/hosts/host.ts";
import { Network } from "./support.ts";

interface Kubeconfig {
  clusters: unknown;
  users: unknown;
  contexts: [{ context: unknown }];
}

const SCENARIO = `
name: unnamed context
ends: [pods]
places:
  - { name: a, lan: 10.0.1.0/24, hosts: [{ name: a1, public: 198.51.100.1 }] }
  - { name: b, lan: 10.0.2.0/24, hosts: [{ name: b1, public: 203.0.113.1 }] }
`;

test("an agent whose kubeconfig has only an unnamed context joins the mesh", async (t) => {
  const network = await Network.start(SCENARIO, async ({ lab }) => {
    const host = lab.host("b1");
    const { clusters, users, contexts } = load(await host.run(["cat", KUBECONFIG])) as Kubeconfig;
    const input = dump({
      apiVersion: "v1",
      clusters,
      users,
      contexts: [{ context: contexts[0].context }],
    });
    await host.run(["tee", KUBECONFIG], { input });
  });
  t.after(() => network.stop());
  await network.assertReachable();
  assert.deepEqual(await network.leaks(), []);
});
