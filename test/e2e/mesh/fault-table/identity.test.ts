/** Nodes that change their address, key, pod CIDR or name, or that share an endpoint. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { ApiObject } from "../../../../src/lab/control-plane/objects.ts";
import { generateKeyPair } from "../../../../src/lab/hosts/peers/configuration.ts";
import { applyFault, waitUntilReady } from "../../../../src/lab/index.ts";
import { eventually, FaultMesh, NODES, resetPeers, TWO_AT_HOME } from "./mesh.ts";
import { TABLE } from "./table.ts";

const THROUGH_S1 = [
  ["n2", "s1"],
  ["s1", "h1"],
] as const;
const AVOIDING_S1 = [["h1", "n2"]] as const;

const NEW_ADDRESS = "203.0.113.29";

/** Seconds; well beyond the 60 s for which a check-in keeps a node alive. */
const LONG_AGO = 7200;

describe("nodes whose identity changes", () => {
  let mesh: FaultMesh;

  before(async () => {
    mesh = await FaultMesh.up({ scenario: TWO_AT_HOME, later: ["h2"] });
  });

  after(() => mesh?.down());

  test(TABLE["node-stale-twin"].fault, async (t) => {
    const before = await mesh.devices();
    const s1 = await mesh.object("Node", "s1");
    for (const duplicate of [
      staleDuplicate(s1, {}),
      staleDuplicate(s1, { key: generateKeyPair().publicKey }),
    ]) {
      await mesh.assertLoss(
        t,
        "node-stale-twin",
        { through: THROUGH_S1, elsewhere: AVOIDING_S1 },
        async () => {
          await mesh.lab.controlPlane.api.expect("POST", NODES, duplicate);
          await sleep(3_000);
          await mesh.lab.controlPlane.api.expect("DELETE", `${NODES}/${duplicate.metadata.name}`);
        },
      );
    }
    assert.deepEqual(resetPeers(before, await mesh.devices()), []);
  });

  test(TABLE["nat-shared"].fault, async (t) => {
    const before = await mesh.devices();
    await mesh.assertLoss(
      t,
      "nat-shared",
      {
        through: [
          ["h1", "n2"],
          ["s1", "h1"],
        ],
        elsewhere: [["n2", "s1"]],
      },
      async () => {
        await mesh.start(mesh.host("h2"));
        await mesh.waitForFlows([
          ["h2", "n2"],
          ["s1", "h2"],
        ]);
        await sleep(2_000);
      },
    );
    assert.deepEqual(resetPeers(before, await mesh.devices()), []);
  });

  test(TABLE["endpoint-shared"].fault, async (t) => {
    const through = [
      ["h1", "n2"],
      ["h2", "n2"],
      ["s1", "h1"],
      ["s1", "h2"],
    ] as const;
    await mesh.assertLoss(t, "endpoint-shared", { through, elsewhere: [["n2", "s1"]] }, async () => {
      for (const name of ["h1", "h2"]) await mesh.annotate(name, { "force-endpoint": "198.51.100.7:51820" });
      await sleep(3_000);
      for (const name of ["h1", "h2"]) {
        await mesh.host(name).restartKg();
        await waitUntilReady(mesh.host(name));
      }
      await sleep(2_000);
      for (const name of ["h1", "h2"]) await mesh.annotate(name, { "force-endpoint": null });
      await sleep(2_000);
    });
  });

  test(TABLE["address-changed"].fault, async (t) => {
    await mesh.assertLoss(t, "address-changed", { through: THROUGH_S1, elsewhere: AVOIDING_S1 }, async () => {
      await applyFault(mesh.lab, { fault: "address", host: "s1", address: NEW_ADDRESS });
    });
    await eventually(
      "the new address is announced",
      async () => (await mesh.annotation("s1", "endpoint"))?.startsWith(NEW_ADDRESS) === true,
    );
  });

  test(TABLE["key-changed"].fault, async (t) => {
    const old = (await mesh.annotation("s1", "key")) ?? "";
    await mesh.assertLoss(t, "key-changed", { through: THROUGH_S1, elsewhere: AVOIDING_S1 }, async () => {
      await applyFault(mesh.lab, { fault: "key", host: "s1" });
    });
    await eventually(
      "all nodes have dropped the old key",
      async () =>
        (await mesh.annotation("s1", "key")) !== old &&
        [...(await mesh.devices()).values()].every((device) => !device.has(old)),
    );
  });

  test(TABLE["node-renumbered"].fault, async (t) => {
    const s1 = mesh.host("s1");
    await mesh.assertLoss(t, "node-renumbered", { through: [], elsewhere: AVOIDING_S1 }, async () => {
      await applyFault(mesh.lab, { fault: "replace-node", host: "s1", podCIDR: "10.244.33.0/24" });
      await eventually("the CNI file has the new range", async () =>
        (await s1.run(["cat", "/etc/cni/net.d/10-kilo.conflist"])).includes("10.244.33.0/24"),
      );
      await s1.removePod("pod-s1");
      await s1.addPod("pod-renumbered");
    });
    assert.match(mesh.pod("s1").address, /^10\.244\.33\./);
    await mesh.assertLoss(
      t,
      "node-renumbered",
      { through: THROUGH_S1, elsewhere: AVOIDING_S1 },
      async () => {},
    );
    for (const name of ["n1", "n2", "h1"]) {
      assert.doesNotMatch(
        await mesh.host(name).run(["ip", "route", "show", "type", "unicast"]),
        /10\.244\.3\.0/,
      );
    }
  });
});

/** The Node object left behind when a host is renamed: it has the same data but an old check-in. */
function staleDuplicate(node: ApiObject, { key }: { readonly key?: string }): ApiObject {
  const old = Math.floor(Date.now() / 1000) - LONG_AGO;
  const own = (node.metadata.annotations ?? {}) as Readonly<Record<string, string>>;
  const version = own["kilomesh.io/agent"]?.split(" ")[0] ?? "";
  const annotations = {
    ...own,
    ...(key === undefined ? {} : { "kilo.squat.ai/key": key }),
    "kilo.squat.ai/last-seen": String(old),
    "kilomesh.io/agent": `${version} ${old}`,
  };
  const { labels } = node.metadata;
  return {
    apiVersion: "v1",
    kind: "Node",
    metadata: { name: "a-former-name", labels, annotations },
    spec: node.spec,
    status: node.status,
  };
}
