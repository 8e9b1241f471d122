/** Tests the ClusterMesh CRD and its CEL rules on a real API server. */
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { after, before, describe, it } from "node:test";
import { load } from "js-yaml";
import {
  CLUSTER_MESH_CRD,
  CLUSTER_MESHES,
  type ClusterEntry,
  type ClusterMeshObject,
  MAX_CLUSTERS,
  MAX_NETWORKS,
} from "../../../../src/clustermesh/index.ts";
import {
  CUSTOM_RESOURCE_DEFINITIONS,
  createKubeClient,
  type KubeClient,
  StatusError,
} from "../../../../src/kube/index.ts";
import { configOf, type RealServer, startServer } from "./servers.ts";

const NAMESPACE = { namespace: "default" };

describe("kube-apiserver: the ClusterMesh CRD", () => {
  let server: RealServer;
  let client: KubeClient;
  const warnings: string[] = [];
  before(async () => {
    server = await startServer();
    const onWarning = (what: string, text: string) => warnings.push(`${what}: ${text}`);
    client = createKubeClient({ config: configOf(server), onWarning });
    await client.create(CUSTOM_RESOURCE_DEFINITIONS, CLUSTER_MESH_CRD);
    await waitUntilServed(client);
  });
  after(async () => {
    client?.close();
    await server?.close();
  });

  const create = (name: string, clusters: readonly ClusterEntry[]) =>
    client.create(CLUSTER_MESHES, { metadata: { name, ...NAMESPACE }, spec: { clusters } });

  it("installs without warnings, within the CEL cost budget", () => assert.deepEqual(warnings, []));

  it("accepts the example in docs/clusters/clustermesh.md", async () => {
    const [, example = ""] =
      /```yaml\n(apiVersion: kilo[\s\S]*?)```/.exec(await readFile("docs/clusters/clustermesh.md", "utf8")) ??
      [];
    const { metadata, spec } = load(example) as ClusterMeshObject;
    assert.equal(spec?.clusters.length, 2);
    await client.create(CLUSTER_MESHES, { metadata: { name: metadata.name, ...NAMESPACE }, spec });
  });

  it("accepts what kilo-clustermesh-operator did: its example, no local cluster, host bits, IPv6", async () => {
    await create("example", [
      { name: "cluster-a", local: true, allowedNetworks: ["10.1.0.0/16", "10.200.0.0/24", "10.96.0.0/12"] },
      remote("cluster-b", ["10.2.0.0/16", "10.200.1.0/24", "10.112.0.0/12"]),
    ]);
    await create("remotes", [
      remote("a", ["10.0.1.5/16"]),
      remote("b", ["fd00::/48", "::ffff:10.9.0.0/112"]),
    ]);
  });

  it(`accepts the largest mesh: ${MAX_CLUSTERS} clusters with ${MAX_NETWORKS} networks each`, async () => {
    const network = "ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff/128";
    const networks = new Array<string>(MAX_NETWORKS).fill(network);
    const named = (index: number) => `${"x".repeat(60)}${String(index).padStart(3, "0")}`;
    await create(
      "largest",
      Array.from({ length: MAX_CLUSTERS }, (_, index) => remote(named(index), networks)),
    );
  });

  const invalidSpecs: Record<string, [ClusterEntry[], string[]]> = {
    "duplicate cluster names": [
      [remote("a"), remote("b"), remote("a")],
      ["spec.clusters: ", "cluster names must be unique"],
    ],
    "two local clusters": [
      [local("a"), local("b")],
      ["spec.clusters: ", "at most one cluster can be local"],
    ],
    "a remote cluster without a kubeconfig": [
      [local("a"), { name: "b", allowedNetworks: ["10.0.0.0/8"] }],
      ["spec.clusters[1]: ", "a cluster that is not local needs a kubeconfigSecretRef"],
    ],
    "an address without a prefix length": [
      [local("a"), remote("b", ["10.0.0.0/8", "10.0.0.1"])],
      ["spec.clusters[1].allowedNetworks[1]: ", "must be a CIDR, such as"],
    ],
    "an invalid wireguardCIDR": [
      [{ ...local("a"), wireguardCIDR: "10.4/16" }, remote("b")],
      ["spec.clusters[0].wireguardCIDR: ", "must be a CIDR, such as"],
    ],
  };
  for (const [what, [clusters, texts]] of Object.entries(invalidSpecs)) {
    it(`rejects ${what}`, async () => {
      await assert.rejects(create("bad", clusters), (error) => {
        assert.ok(error instanceof StatusError && error.status === 422, String(error));
        for (const text of texts) assert.ok(error.message.includes(text), `${text}: ${error.message}`);
        return true;
      });
    });
  }

  it("preserves every status field", async () => {
    const created = await create("with-status", [local("a"), remote("b")]);
    const time = "2026-12-01T00:00:00Z";
    const conditions = [
      {
        type: "Ready",
        status: "True",
        reason: "Reconciled",
        message: "m",
        lastTransitionTime: time,
        observedGeneration: 1,
      },
    ] as const;
    const status: ClusterMeshObject["status"] = {
      clustersReady: "1/2",
      peersReady: "3/4",
      conditions,
      clusters: [
        {
          name: "a",
          registeredPeers: 2,
          skippedNodes: 1,
          networks: ["10.0.0.0/8"],
          anchor: "n",
          conditions,
          leaders: [{ location: "l", node: "n" }],
          problems: [{ reason: "NodeNoPodCIDR", count: 1, message: "m" }],
          targets: [{ name: "b", peers: 2, synced: time, held: 1, error: "e" }],
        },
      ],
    };
    const patched = await client.patchStatus(
      CLUSTER_MESHES,
      created.metadata.name,
      { status },
      { kind: "merge", ...NAMESPACE },
    );
    assert.deepEqual(patched.status, status);
  });
});

function local(name: string): ClusterEntry {
  return { name, local: true, allowedNetworks: ["10.0.0.0/8"] };
}

function remote(name: string, allowedNetworks: readonly string[] = ["10.0.0.0/8"]): ClusterEntry {
  return { name, kubeconfigSecretRef: { name: "s", key: "kubeconfig" }, allowedNetworks };
}

/** A server starts serving a custom resource shortly after its CRD is created. */
async function waitUntilServed(client: KubeClient): Promise<void> {
  for (const deadline = Date.now() + 20_000; ; ) {
    const error = await client.list(CLUSTER_MESHES, {}).then(
      () => undefined,
      (reason: unknown) => reason,
    );
    if (error === undefined) return;
    if (Date.now() > deadline) throw error;
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
}
