/** Runs `kg clustermesh` under its chart's service account, on a server that enforces RBAC. */
import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { CONTROLLER_ACCESS, PEER_CRD } from "../../../../src/api/index.ts";
import { CLUSTER_MESHES, LEASE } from "../../../../src/clustermesh/index.ts";
import {
  CUSTOM_RESOURCE_DEFINITIONS,
  createKubeClient,
  EVENTS,
  type KubeClient,
  LEASES,
  PEERS,
  SECRETS,
} from "../../../../src/kube/index.ts";
import { kubeconfigOf, startCluster, type TestCluster } from "../../clustermesh/clusters.ts";
import { readAudit, refusedCalls, unusedGrants } from "./audit.ts";
import {
  installControllerChart,
  CONTROLLER_NAMESPACE as NAMESPACE,
  KUBECONFIG_SECRET as SECRET,
  startController,
} from "./clustermesh-controller.ts";
import { configOf, type RealServer, startServer } from "./servers.ts";

const AUDIT_POLICY = {
  apiVersion: "audit.k8s.io/v1",
  kind: "Policy",
  omitStages: ["RequestReceived"],
  rules: [{ level: "Metadata", userGroups: [`system:serviceaccounts:${NAMESPACE}`] }, { level: "None" }],
};

/**
 * Needed, but absent from the audit log: `list` is used only without WatchList, and a server-side apply of a
 * new object needs `create` although it is logged as `patch`.
 */
const NOT_AUDITED = [
  "list nodes",
  "list peers.kilo.squat.ai",
  "create peers.kilo.squat.ai",
  "create customresourcedefinitions.apiextensions.k8s.io",
];

/** Time for a program to start and for RBAC rules to take effect on a busy machine. */
const TIMEOUT_MS = 60_000;

describe("kube-apiserver: the permissions of kg clustermesh", () => {
  let server: RealServer;
  let admin: KubeClient;
  let remote: TestCluster;
  let folder: string;
  before(async () => {
    folder = await mkdtemp(join(tmpdir(), "kilomesh-account-"));
    const policy = join(folder, "policy.json");
    await writeFile(policy, JSON.stringify(AUDIT_POLICY));
    const flags = [`--audit-policy-file=${policy}`, `--audit-log-path=${join(folder, "audit.log")}`];
    server = await startServer({ flags });
    admin = createKubeClient({ config: configOf(server) });
    remote = await startCluster("b", 2);
    await admin.create(CUSTOM_RESOURCE_DEFINITIONS, PEER_CRD);
    await installControllerChart(server);
  });
  after(async () => {
    admin?.close();
    await remote?.api.close();
    await server?.close();
    await rm(folder, { recursive: true });
  });

  it("cover everything from installing the CRD to deleting the last Peer, and all are used", async () => {
    const controller = await startController(server, admin, folder);
    try {
      await eventually("the CRD", () => admin.list(CLUSTER_MESHES));
      const kubeconfig = Buffer.from(kubeconfigOf(remote, "first")).toString("base64");
      const inNamespace = (name: string) => ({ name, namespace: NAMESPACE });
      await admin.create(SECRETS, { metadata: inNamespace(SECRET), data: { kubeconfig } });
      const kubeconfigSecretRef = { name: SECRET, key: "kubeconfig" };
      const clusters = [
        { name: "a", local: true, allowedNetworks: ["10.1.0.0/16"] },
        { name: "b", kubeconfigSecretRef, allowedNetworks: ["10.2.0.0/16", "100.64.2.0/24"] },
      ];
      await admin.create(CLUSTER_MESHES, { metadata: inNamespace("m"), spec: { clusters } });

      await eventually("Peers", async () => {
        const { items } = await admin.list(PEERS);
        assert.deepEqual(items.map(({ metadata }) => metadata.name).sort(), ["m--b--b-1", "m--b--b-2"]);
      });
      await eventually("the ready status", async () => {
        const { status } = await admin.get(CLUSTER_MESHES, "m", { namespace: NAMESPACE });
        assert.equal(status?.peersReady, "2/2");
      });
      await eventually("an Event", async () => {
        const { items } = await admin.list(EVENTS, { namespace: NAMESPACE });
        assert.ok(items.some(({ involvedObject }) => involvedObject.kind === "ClusterMesh"));
      });
      assert.equal((await admin.get(LEASES, LEASE, { namespace: NAMESPACE })).metadata.name, LEASE);

      await admin.delete(CLUSTER_MESHES, "m", { namespace: NAMESPACE });
      await eventually("the cleanup", async () => {
        assert.deepEqual((await admin.list(PEERS)).items, []);
        assert.deepEqual((await admin.list(CLUSTER_MESHES)).items, []);
      });
      assert.doesNotMatch(controller.output(), /403|forbidden/i);
      const requests = readAudit(join(folder, "audit.log"));
      assert.deepEqual(refusedCalls(requests), []);
      const unused = unusedGrants(CONTROLLER_ACCESS, requests).filter(
        (grant) => !NOT_AUDITED.includes(grant),
      );
      assert.deepEqual(unused, []);
    } catch (error) {
      throw new Error(`${String(error)}\n${controller.output()}`, { cause: error });
    } finally {
      await controller.stop();
    }
  });
});

async function eventually(what: string, check: () => Promise<unknown>): Promise<void> {
  for (const deadline = Date.now() + TIMEOUT_MS; ; ) {
    const error = await check().then(
      () => undefined,
      (reason: unknown) => reason,
    );
    if (error === undefined) return;
    if (Date.now() > deadline) throw new Error(`timed out waiting for ${what}`, { cause: error });
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
}
