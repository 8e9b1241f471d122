/** `kg clustermesh` with the account of its chart, on a server that refuses what is not allowed. */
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
  makeControllerAccount,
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

/** Needed, and not in the log: servers without WatchList are asked for lists, and who applies an object that is not there yet must be allowed to create it. */
const UNSEEN = [
  "list nodes",
  "list peers.kilo.squat.ai",
  "create peers.kilo.squat.ai",
  "create customresourcedefinitions.apiextensions.k8s.io",
];

/** A busy machine starts a program and takes up roles within this time. */
const PATIENCE_MS = 60_000;

describe("kube-apiserver: the account of kg clustermesh", () => {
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
    await makeControllerAccount(server);
  });
  after(async () => {
    admin?.close();
    await remote?.api.close();
    await server?.close();
    await rm(folder, { recursive: true });
  });

  it("W27: is enough for all that it does, from the definition to the last Peer", async () => {
    const controller = await startController(server, admin, folder);
    try {
      await eventually("the definition", () => admin.list(CLUSTER_MESHES));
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
      await eventually("a status that says so", async () => {
        const { status } = await admin.get(CLUSTER_MESHES, "m", { namespace: NAMESPACE });
        assert.equal(status?.peersReady, "2/2");
      });
      await eventually("an event", async () => {
        const { items } = await admin.list(EVENTS, { namespace: NAMESPACE });
        assert.ok(items.some(({ involvedObject }) => involvedObject.kind === "ClusterMesh"));
      });
      assert.equal((await admin.get(LEASES, LEASE, { namespace: NAMESPACE })).metadata.name, LEASE);

      await admin.delete(CLUSTER_MESHES, "m", { namespace: NAMESPACE });
      await eventually("nothing left", async () => {
        assert.deepEqual((await admin.list(PEERS)).items, []);
        assert.deepEqual((await admin.list(CLUSTER_MESHES)).items, []);
      });
      assert.doesNotMatch(controller.output(), /403|forbidden/i);
      const asked = readAudit(join(folder, "audit.log"));
      assert.deepEqual(refusedCalls(asked), []);
      const inVain = unusedGrants(CONTROLLER_ACCESS, asked).filter((grant) => !UNSEEN.includes(grant));
      assert.deepEqual(inVain, []);
    } catch (error) {
      throw new Error(`${String(error)}\n${controller.output()}`, { cause: error });
    } finally {
      await controller.stop();
    }
  });
});

async function eventually(what: string, check: () => Promise<unknown>): Promise<void> {
  for (const deadline = Date.now() + PATIENCE_MS; ; ) {
    const error = await check().then(
      () => undefined,
      (reason: unknown) => reason,
    );
    if (error === undefined) return;
    if (Date.now() > deadline) throw new Error(`waited in vain for ${what}`, { cause: error });
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
}
