/** How the client reports denials by RBAC, the Node authorizer and NodeRestriction. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { PEER_CRD } from "../../../../src/api/index.ts";
import {
  CUSTOM_RESOURCE_DEFINITIONS,
  createKubeClient,
  createReflector,
  type KubeClient,
  LEASES,
  NODES,
  PEERS,
  SECRETS,
  StatusError,
} from "../../../../src/kube/index.ts";
import { eventually } from "../contract/fixture.ts";
import { configOf, type RealServer, startServer } from "./servers.ts";
import { createNodes } from "./tracked-reflector.ts";
import { MINOR } from "./versions.ts";

const KUBELET = "system:node:a";
const RBAC = "/apis/rbac.authorization.k8s.io/v1";

describe("kube-apiserver: permissions", () => {
  let server: RealServer;
  let admin: KubeClient;
  const clients: KubeClient[] = [];
  before(async () => {
    const users = [{ name: KUBELET, groups: ["system:nodes"] }, { name: "reader" }, { name: "late" }];
    server = await startServer({ clients: users });
    admin = connect("admin");
    await admin.create(CUSTOM_RESOURCE_DEFINITIONS, PEER_CRD);
    await createNodes(admin, ["a", "b"]);
  });
  after(async () => {
    for (const client of clients) client.close();
    await server?.close();
  });

  it("an RBAC denial names the missing rule", async () => {
    await allow("reader", { kind: "User", name: "reader" }, [
      { apiGroups: [""], resources: ["nodes"], verbs: ["get", "list"] },
    ]);
    const reader = connect("reader");
    await eventuallyAllowed(() => reader.list(NODES));
    const metadata = { name: "x", namespace: "default" };
    const watching = reader.watch(NODES, { resourceVersion: "1", timeoutSeconds: 5, onEvent: () => {} });
    await assertForbidden(watching, /cannot watch nodes: 403 .*resources \["nodes"\], verbs \["watch"\]/);
    await assertForbidden(
      reader.patch(NODES, "a", {}, { kind: "merge" }),
      /cannot patch Node a: 403 .*verbs \["patch"\]/,
    );
    await assertForbidden(
      reader.patchStatus(NODES, "a", {}, { kind: "merge" }),
      /resources \["nodes\/status"\]/,
    );
    await assertForbidden(reader.delete(NODES, "a"), /verbs \["delete"\]/);
    await assertForbidden(reader.get(PEERS, "p"), /apiGroups \["kilo.squat.ai"\], resources \["peers"\]/);
    await assertForbidden(
      reader.create(LEASES, { metadata }),
      /a Role in default with .*resources \["leases"\]/,
    );
    await assertForbidden(
      reader.list(SECRETS),
      /a ClusterRole with .*resources \["secrets"\], verbs \["list"\]/,
    );
    await assertForbidden(reader.create(CUSTOM_RESOURCE_DEFINITIONS, PEER_CRD), /customresourcedefinitions/);
  });

  it("a running reflector recovers when its permission is granted later", async () => {
    const reflector = createReflector({ client: connect("late"), resource: NODES, project: () => true });
    reflector.start();
    try {
      await eventually("the denial", () => reflector.lastError instanceof StatusError);
      assert.match(String(reflector.lastError), /User "late" cannot list resource "nodes"/);
      await allow("late", { kind: "User", name: "late" }, [
        { apiGroups: [""], resources: ["nodes"], verbs: ["list", "watch"] },
      ]);
      await eventually("live", () => reflector.live, 20_000);
      assert.deepEqual([...reflector.items().keys()].sort(), ["a", "b"]);
    } finally {
      await reflector.stop();
    }
  });

  it("an anonymous request is reported as missing credentials", async () => {
    const { ca } = server.cluster;
    const anonymous = createKubeClient({ config: { ...configOf(server), credentials: () => ({ ca }) } });
    clients.push(anonymous);
    await assertForbidden(anonymous.list(NODES), /system:anonymous.*received no credentials/);
  });

  it("a kubelet certificate alone is not enough for an agent, and the error names the missing rule", async () => {
    const kubelet = connect(KUBELET);
    assert.equal((await kubelet.get(NODES, "a")).metadata.name, "a");
    // Before AuthorizeNodeWithSelectors was on by default, a kubelet could read all Nodes.
    if (MINOR >= 32) {
      await assertForbidden(
        kubelet.list(NODES),
        /cannot list nodes: 403 .*only its own Node.*resources \["nodes"\], verbs \["list"\]/,
      );
      await assertForbidden(kubelet.get(NODES, "b"), /only its own Node/);
    }
    await assertForbidden(kubelet.list(PEERS), /apiGroups \["kilo.squat.ai"\]/);
  });

  it("with a role for system:nodes, a kubelet certificate can watch the mesh and write its own Node", async () => {
    const verbs = ["get", "list", "watch"];
    await allow("agents", { kind: "Group", name: "system:nodes" }, [
      { apiGroups: [""], resources: ["nodes"], verbs },
      { apiGroups: ["kilo.squat.ai"], resources: ["peers"], verbs },
    ]);
    const kubelet = connect(KUBELET);
    const reflectors = [NODES, PEERS].map((resource) =>
      createReflector({ client: kubelet, resource, watchList: true, project: () => true }),
    );
    for (const reflector of reflectors) reflector.start();
    try {
      await eventually("live", () => reflectors.every((reflector) => reflector.live), 20_000);
      assert.deepEqual([...(reflectors[0]?.items().keys() ?? [])].sort(), ["a", "b"]);
    } finally {
      for (const reflector of reflectors) await reflector.stop();
    }
    await annotate(kubelet, "a");
    assert.equal((await admin.get(NODES, "a")).metadata.annotations?.["kilo.squat.ai/key"], "k");
  });

  it("a NodeRestriction denial is not reported as a missing RBAC rule", async () => {
    const kubelet = connect(KUBELET);
    await assertDeniedByAdmission(annotate(kubelet, "b"), /node "a" is not allowed to modify node "b"/);
    const labels = { "node-restriction.kubernetes.io/zone": "x" };
    await assertDeniedByAdmission(
      kubelet.patch(NODES, "a", { metadata: { labels } }, { kind: "merge" }),
      /not allowed to modify labels: node-restriction.kubernetes.io\/zone/,
    );
    await kubelet.patch(NODES, "a", { metadata: { labels: { "kilo.squat.ai/x": "y" } } }, { kind: "merge" });
  });

  function connect(user: string): KubeClient {
    const client = createKubeClient({ config: configOf(server, user) });
    clients.push(client);
    return client;
  }

  async function allow(name: string, subject: object, rules: readonly object[]): Promise<void> {
    const { cluster } = server;
    const group = "rbac.authorization.k8s.io";
    await cluster.expect("POST", `${RBAC}/clusterroles`, { metadata: { name }, rules });
    await cluster.expect("POST", `${RBAC}/clusterrolebindings`, {
      metadata: { name },
      roleRef: { apiGroup: group, kind: "ClusterRole", name },
      subjects: [{ apiGroup: group, ...subject }],
    });
  }
});

const annotate = (client: KubeClient, node: string) =>
  client.patch(NODES, node, { metadata: { annotations: { "kilo.squat.ai/key": "k" } } }, { kind: "merge" });

/** A new RBAC rule takes effect with a delay. */
async function eventuallyAllowed(call: () => Promise<unknown>): Promise<void> {
  const isAllowed = () =>
    call().then(
      () => true,
      () => false,
    );
  for (const deadline = Date.now() + 60_000; !(await isAllowed()); await sleep(50))
    assert.ok(Date.now() < deadline, "the rule did not take effect");
}

async function assertForbidden(call: Promise<unknown>, message: RegExp): Promise<void> {
  await assert.rejects(call, (error) => {
    assert.ok(error instanceof StatusError, String(error));
    assert.equal(error.status, 403, error.message);
    assert.match(error.message, message);
    return true;
  });
}

async function assertDeniedByAdmission(call: Promise<unknown>, message: RegExp): Promise<void> {
  await assertForbidden(call, message);
  await assert.rejects(call, (error: Error) => !error.message.includes("RBAC"));
}
