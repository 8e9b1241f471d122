/** Who may do what: RBAC, the Node authorizer and NodeRestriction, and how our client tells a refusal. */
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
import { eventually } from "../contract/kube/workplace.ts";
import { createNodes } from "./followed.ts";
import { configOf, type RealServer, startServer } from "./servers.ts";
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

  it("RBAC: each verb that is not allowed is refused with the rule that is missing", async () => {
    await allow("reader", { kind: "User", name: "reader" }, [
      { apiGroups: [""], resources: ["nodes"], verbs: ["get", "list"] },
    ]);
    const reader = connect("reader");
    await eventuallyAllowed(() => reader.list(NODES));
    const metadata = { name: "x", namespace: "default" };
    const watching = reader.watch(NODES, { resourceVersion: "1", timeoutSeconds: 5, onEvent: () => {} });
    await denied(watching, /cannot watch nodes: 403 .*resources \["nodes"\], verbs \["watch"\]/);
    await denied(
      reader.patch(NODES, "a", {}, { kind: "merge" }),
      /cannot patch Node a: 403 .*verbs \["patch"\]/,
    );
    await denied(reader.patchStatus(NODES, "a", {}, { kind: "merge" }), /resources \["nodes\/status"\]/);
    await denied(reader.delete(NODES, "a"), /verbs \["delete"\]/);
    await denied(reader.get(PEERS, "p"), /apiGroups \["kilo.squat.ai"\], resources \["peers"\]/);
    await denied(reader.create(LEASES, { metadata }), /a Role in default with .*resources \["leases"\]/);
    await denied(reader.list(SECRETS), /a ClusterRole with .*resources \["secrets"\], verbs \["list"\]/);
    await denied(reader.create(CUSTOM_RESOURCE_DEFINITIONS, PEER_CRD), /customresourcedefinitions/);
  });

  it("a permission that comes late is taken up by a running reflector", async () => {
    const reflector = createReflector({ client: connect("late"), resource: NODES, project: () => true });
    reflector.start();
    try {
      await eventually("the refusal", () => reflector.lastError instanceof StatusError);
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

  it("without credentials: told as such, not as a missing permission", async () => {
    const { ca } = server.cluster;
    const nobody = createKubeClient({ config: { ...configOf(server), credentials: () => ({ ca }) } });
    clients.push(nobody);
    await denied(nobody.list(NODES), /system:anonymous.*saw no credentials/);
  });

  it("a kubelet's certificate alone is not enough for an agent: it reads its own Node only, and says what to allow", async () => {
    const kubelet = connect(KUBELET);
    assert.equal((await kubelet.get(NODES, "a")).metadata.name, "a");
    // Before AuthorizeNodeWithSelectors was on by default, a kubelet could read all Nodes.
    if (MINOR >= 32) {
      await denied(
        kubelet.list(NODES),
        /cannot list nodes: 403 .*only its own Node.*resources \["nodes"\], verbs \["list"\]/,
      );
      await denied(kubelet.get(NODES, "b"), /only its own Node/);
    }
    await denied(kubelet.list(PEERS), /apiGroups \["kilo.squat.ai"\]/);
  });

  it("with a role for system:nodes beside it, the same certificate follows all nodes and Peers, and writes its own Node", async () => {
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

  it("NodeRestriction: another node's object and protected labels are refused, and no permission is said to be missing", async () => {
    const kubelet = connect(KUBELET);
    await forbidden(annotate(kubelet, "b"), /node "a" is not allowed to modify node "b"/);
    const labels = { "node-restriction.kubernetes.io/zone": "x" };
    await forbidden(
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

/** A rule is in force some time after it was made. */
async function eventuallyAllowed(call: () => Promise<unknown>): Promise<void> {
  const isAllowed = () =>
    call().then(
      () => true,
      () => false,
    );
  for (const deadline = Date.now() + 60_000; !(await isAllowed()); await sleep(50))
    assert.ok(Date.now() < deadline, "the rule did not come into force");
}

async function denied(call: Promise<unknown>, message: RegExp): Promise<void> {
  await assert.rejects(call, (error) => {
    assert.ok(error instanceof StatusError, String(error));
    assert.equal(error.status, 403, error.message);
    assert.match(error.message, message);
    return true;
  });
}

async function forbidden(call: Promise<unknown>, message: RegExp): Promise<void> {
  await denied(call, message);
  await assert.rejects(call, (error: Error) => !error.message.includes("RBAC"));
}
