/** The ClusterMesh CRD on the embedded server. Its CEL rules are tested against the real server. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { CLUSTER_MESH_CRD } from "../../../../src/clustermesh/index.ts";
import { type ApiServer, startApiServer } from "../../../../src/lab/control-plane/fake/index.ts";
import { patch, send } from "./client.ts";

const MESHES = "/apis/kilo.squat.ai/v1alpha1/namespaces/default/clustermeshes";

describe("ClusterMesh on the embedded server", () => {
  let server: ApiServer;
  before(async () => {
    server = await startApiServer({ objects: [JSON.parse(JSON.stringify(CLUSTER_MESH_CRD))] });
  });
  after(() => server.close());

  const member = (name: string) => ({ name, allowedNetworks: ["10.0.0.0/16"] });
  const mesh = (name: string, clusters: readonly object[]) => ({ metadata: { name }, spec: { clusters } });

  it("accepts a valid object, applies defaults, and serves its status subresource", async () => {
    const created = await send(
      server,
      "POST",
      MESHES,
      mesh("good", [{ ...member("a"), local: true }, member("b")]),
    );
    assert.equal(created.status, 201, String(created.body.message));
    const port = { wireguardPort: 51820 };
    assert.deepEqual(created.body.spec, {
      clusters: [
        { ...member("a"), local: true, ...port },
        { ...member("b"), local: false, ...port },
      ],
    });
    const status = { clustersReady: "1/2", clusters: [{ name: "a", registeredPeers: 1, skippedNodes: 0 }] };
    const updated = await patch(server, "merge-patch+json", `${MESHES}/good/status`, { status });
    assert.equal(updated.status, 200, String(updated.body.message));
    assert.deepEqual(updated.body.status, status);
  });

  for (const [field, clusters] of Object.entries<object[]>({
    "spec.clusters": [member("a")],
    "spec.clusters[1].name": [member("a"), member("B")],
    "spec.clusters[1].allowedNetworks": [member("a"), { name: "b" }],
    "spec.clusters[0].wireguardPort": [{ ...member("a"), wireguardPort: 0 }, member("b")],
    "spec.clusters[0].kubeconfigSecretRef.key": [
      { ...member("a"), kubeconfigSecretRef: { name: "s" } },
      member("b"),
    ],
  })) {
    it(`rejects an invalid ${field} and names the field`, async () => {
      const { status, body } = await send(server, "POST", MESHES, mesh("bad", clusters));
      assert.equal(status, 422);
      assert.ok(String(body.message).includes(`${field}: `), String(body.message));
    });
  }
});
