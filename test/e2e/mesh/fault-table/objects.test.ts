/** API server faults: broken watches, simultaneous relists and very large objects. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { memoryOf } from "../../../../bench/process.ts";
import { apiKindFromEnvironment } from "../../../../src/lab/control-plane/api-server.ts";
import { generateKeyPair } from "../../../../src/lab/hosts/peers/configuration.ts";
import { applyFault } from "../../../../src/lab/index.ts";
import { MAX_ALLOWED_IPS } from "../../../../src/mesh/facts/peer.ts";
import { eventually, FaultMesh, NODES, PEERS, resetPeers } from "./mesh.ts";
import { TABLE } from "./table.ts";

/** Covers traffic between locations, through NAT, and inside a location. */
const EVERYWHERE = [
  ["n2", "s1"],
  ["h1", "n2"],
  ["s1", "h1"],
  ["n1", "n2"],
] as const;

/** Nodes outside the mesh, which give the lists a realistic size. */
const BYSTANDERS = 200;

/** How often all watches are broken. */
const CUTS = 6;

/** The size of the embedded server's watch history. A watch that is further behind gets status 410. */
const HISTORY = 1_000;

/** Concurrent requests from the test. */
const CONCURRENCY = 25;

const MEGABYTE = 1_000_000;

describe("API server faults", () => {
  let mesh: FaultMesh;

  before(async () => {
    mesh = await FaultMesh.up({ flags: ["--log-level=debug"] });
  });

  after(() => mesh?.down());

  test(TABLE["relist-storm"].fault, async (t) => {
    const { api } = mesh.lab.controlPlane;
    for (let index = 0; index < BYSTANDERS; index += 1)
      await api.expect("POST", NODES, bystander(`bystander-${index}`));
    await sleep(2_000);
    const before = await mesh.devices();
    const [applies, lists] = [await mesh.metric("kilomesh_applies_total"), countLists(mesh)];
    await mesh.assertLoss(t, "relist-storm", { through: EVERYWHERE, elsewhere: [] }, async () => {
      for (let cut = 0; cut < CUTS; cut += 1) {
        const heal = await applyFault(mesh.lab, { fault: "api-away" });
        if (cut % 3 === 0) await expireWatches(mesh);
        await sleep(500);
        await heal();
        await sleep(1_500);
      }
      await sleep(4_000);
    });
    const listed = countLists(mesh) - lists;
    t.diagnostic(`${listed} lists`);
    assert.ok(listed >= mesh.lab.nodes.length, `only ${listed} lists: the agents did not relist`);
    assert.deepEqual(resetPeers(before, await mesh.devices()), []);
    assert.equal(await mesh.metric("kilomesh_applies_total"), applies);
  });

  test(TABLE["object-1mb"].fault, async (t) => {
    const { api } = mesh.lab.controlPlane;
    const before = await mesh.devices();
    const peer = largePeer();
    t.diagnostic(`a Peer of ${JSON.stringify(peer).length} bytes, ${peer.spec.allowedIPs.length} prefixes`);
    await mesh.assertLoss(t, "object-1mb", { through: EVERYWHERE, elsewhere: [] }, async () => {
      const started = Date.now();
      await api.expect("POST", NODES, largeNode());
      await api.expect("POST", PEERS, peer);
      const last = peer.spec.allowedIPs[MAX_ALLOWED_IPS - 1] ?? "";
      await eventually(
        "the last accepted prefix is routed",
        async () => (await mesh.host("s1").run(["ip", "route", "show", last])) !== "",
      );
      await mesh.annotate("h1", { "persistent-keepalive": "11" });
      await eventually("another change is applied", async () =>
        (await mesh.host("h1").run(["wg", "show", "kilo0", "persistent-keepalive"])).includes("\t11"),
      );
      t.diagnostic(`applied after ${((Date.now() - started) / 1000).toFixed(1)} s`);
      await sleep(3_000);
    });
    for (const node of mesh.lab.nodes) {
      const { resident } = memoryOf(node.kg?.pid ?? 0);
      t.diagnostic(`${node.name}: ${resident.toFixed(0)} MB resident`);
    }
    await api.expect("DELETE", `${PEERS}/large`);
    await api.expect("DELETE", `${NODES}/large`);
    await eventually(
      "the large Peer's routes are removed",
      async () => !(await mesh.host("s1").run(["ip", "route"])).includes("172.16."),
    );
    for (const node of mesh.lab.nodes) {
      await eventually(
        `the large Peer's firewall elements are removed on ${node.name}`,
        async () => !(await node.run(["nft", "list", "table", "inet", "kilomesh"])).includes("172.16."),
      );
      assert.doesNotMatch(readFileSync(node.kg?.log ?? "", "utf8"), /cannot apply/);
    }
    assert.deepEqual(resetPeers(before, await mesh.devices()), []);
  });
});

function bystander(name: string) {
  return { apiVersion: "v1", kind: "Node", metadata: { name } };
}

/** Real Nodes grow large through the image list in their status. */
function largeNode() {
  const images = Array.from({ length: MEGABYTE / 100 }, (_, index) => ({
    names: [`registry.example/${"x".repeat(60)}:${index}`],
    sizeBytes: index,
  }));
  return {
    ...bystander("large"),
    metadata: { name: "large", annotations: { "example.org/large": "x".repeat(250_000) } },
    status: { images },
  };
}

function largePeer() {
  const allowedIPs: string[] = [];
  for (let index = 0; allowedIPs.length * 18 < MEGABYTE; index += 2) {
    allowedIPs.push(`172.${16 + (index >> 16)}.${(index >> 8) & 255}.${index & 255}/32`);
  }
  const { publicKey } = generateKeyPair();
  return {
    apiVersion: "kilo.squat.ai/v1alpha1",
    kind: "Peer",
    metadata: { name: "large" },
    spec: { publicKey, allowedIPs },
  };
}

/**
 * Expires the agents' resource versions: by overflowing the embedded server's watch history, or by compacting
 * etcd and restarting a real server.
 */
async function expireWatches(mesh: FaultMesh): Promise<void> {
  if (apiKindFromEnvironment(process.env) === "real") {
    const { api } = mesh.lab.controlPlane;
    await changeBystanders(mesh);
    await api.compact();
    await api.kill();
    await api.start();
    return;
  }
  for (let round = 0; round * BYSTANDERS <= HISTORY; round += 1) await changeBystanders(mesh);
}

async function changeBystanders(mesh: FaultMesh): Promise<void> {
  const metadata = { annotations: { "example.org/change": String(Date.now()) } };
  const names = Array.from({ length: BYSTANDERS }, (_, index) => `bystander-${index}`);
  for (let at = 0; at < BYSTANDERS; at += CONCURRENCY) {
    await Promise.all(
      names.slice(at, at + CONCURRENCY).map((name) => mesh.lab.controlPlane.patchNode(name, { metadata })),
    );
  }
}

function countLists(mesh: FaultMesh): number {
  const logs = mesh.lab.nodes.map(({ kg }) => readFileSync(kg?.log ?? "", "utf8"));
  return logs.reduce((sum, log) => sum + (log.match(/"kind":"listing"/g) ?? []).length, 0);
}
