/** The ClusterMesh definition on servers that check CEL: taken as it is, and each rule in its own words. */
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { after, before, describe, it } from "node:test";
import { load } from "js-yaml";
import {
  CLUSTER_MESH_CRD,
  CLUSTER_MESHES,
  type ClusterEntry,
  type ClusterMeshObject,
  MOST_CLUSTERS,
  MOST_NETWORKS,
} from "../../../../src/clustermesh/index.ts";
import {
  CUSTOM_RESOURCE_DEFINITIONS,
  createKubeClient,
  type KubeClient,
  StatusError,
} from "../../../../src/kube/index.ts";
import { configOf, type RealServer, startServer } from "./servers.ts";

const NAMESPACE = { namespace: "default" };

describe("kube-apiserver: the definition of ClusterMeshes", () => {
  let server: RealServer;
  let client: KubeClient;
  const warnings: string[] = [];
  before(async () => {
    server = await startServer();
    const onWarning = (what: string, text: string) => warnings.push(`${what}: ${text}`);
    client = createKubeClient({ config: configOf(server), onWarning });
    await client.create(CUSTOM_RESOURCE_DEFINITIONS, CLUSTER_MESH_CRD);
    await served(client);
  });
  after(async () => {
    client?.close();
    await server?.close();
  });

  const create = (name: string, clusters: readonly ClusterEntry[]) =>
    client.create(CLUSTER_MESHES, { metadata: { name, ...NAMESPACE }, spec: { clusters } });

  it("is accepted as it is: rules within their budget, no warning", () => assert.deepEqual(warnings, []));

  it("takes the example of docs/clustermesh.md", async () => {
    const [, example = ""] =
      /```yaml\n([\s\S]*?)```/.exec(await readFile("docs/clustermesh.md", "utf8")) ?? [];
    const { metadata, spec } = load(example) as ClusterMeshObject;
    assert.equal(spec?.clusters.length, 2);
    await client.create(CLUSTER_MESHES, { metadata: { name: metadata.name, ...NAMESPACE }, spec });
  });

  it("takes what the old one took: its own example, a mesh without a local cluster, host bits, IPv6", async () => {
    await create("example", [
      { name: "cluster-a", local: true, allowedNetworks: ["10.1.0.0/16", "10.200.0.0/24", "10.96.0.0/12"] },
      remote("cluster-b", ["10.2.0.0/16", "10.200.1.0/24", "10.112.0.0/12"]),
    ]);
    await create("remotes", [
      remote("a", ["10.0.1.5/16"]),
      remote("b", ["fd00::/48", "::ffff:10.9.0.0/112"]),
    ]);
  });

  it(`takes the largest: ${MOST_CLUSTERS} clusters of ${MOST_NETWORKS} networks, the longest of their kind`, async () => {
    const network = "ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff/128";
    const networks = new Array<string>(MOST_NETWORKS).fill(network);
    const named = (index: number) => `${"x".repeat(60)}${String(index).padStart(3, "0")}`;
    await create(
      "largest",
      Array.from({ length: MOST_CLUSTERS }, (_, index) => remote(named(index), networks)),
    );
  });

  const refusals: Record<string, [ClusterEntry[], string[]]> = {
    "two clusters of one name": [
      [remote("a"), remote("b"), remote("a")],
      ["spec.clusters: ", "each cluster needs a name of its own"],
    ],
    "two local clusters": [
      [local("a"), local("b")],
      ["spec.clusters: ", "at most one cluster can be local"],
    ],
    "a remote cluster without a kubeconfig": [
      [local("a"), { name: "b", allowedNetworks: ["10.0.0.0/8"] }],
      ["spec.clusters[1]: ", "a cluster that is not local needs a kubeconfigSecretRef"],
    ],
    "an address without a length": [
      [local("a"), remote("b", ["10.0.0.0/8", "10.0.0.1"])],
      ["spec.clusters[1].allowedNetworks[1]: ", "must be a network as address/length"],
    ],
    "a tunnel range that is none": [
      [{ ...local("a"), wireguardCIDR: "10.4/16" }, remote("b")],
      ["spec.clusters[0].wireguardCIDR: ", "must be a network as address/length"],
    ],
  };
  for (const [what, [clusters, texts]] of Object.entries(refusals)) {
    it(`W24: refuses ${what}`, async () => {
      await assert.rejects(create("bad", clusters), (error) => {
        assert.ok(error instanceof StatusError && error.status === 422, String(error));
        for (const text of texts) assert.ok(error.message.includes(text), `${text}: ${error.message}`);
        return true;
      });
    });
  }

  it("keeps all of a status", async () => {
    const made = await create("told", [local("a"), remote("b")]);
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
      ...{ clustersReady: "1/2", peersReady: "3/4", conditions },
      clusters: [
        {
          ...{
            name: "a",
            registeredPeers: 2,
            skippedNodes: 1,
            networks: ["10.0.0.0/8"],
            anchor: "n",
            conditions,
          },
          leaders: [{ location: "l", node: "n" }],
          problems: [{ reason: "NodeNoPodCIDR", count: 1, message: "m" }],
          targets: [{ name: "b", peers: 2, synced: time, held: 1, error: "e" }],
        },
      ],
    };
    const told = await client.patchStatus(
      CLUSTER_MESHES,
      made.metadata.name,
      { status },
      { kind: "merge", ...NAMESPACE },
    );
    assert.deepEqual(told.status, status);
  });
});

function local(name: string): ClusterEntry {
  return { name, local: true, allowedNetworks: ["10.0.0.0/8"] };
}

function remote(name: string, allowedNetworks: readonly string[] = ["10.0.0.0/8"]): ClusterEntry {
  return { name, kubeconfigSecretRef: { name: "s", key: "kubeconfig" }, allowedNetworks };
}

/** A definition is served some time after it was made. */
async function served(client: KubeClient): Promise<void> {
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
