/** Real API servers take every object of the charts, with strict field validation, and the node guard keeps its promise. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { cleanUpNodes, probeAgents } from "../../../../src/cli/kgctl/agents.ts";
import { createKubeClient, DAEMON_SETS, type KubeClient, LEASES, NODES } from "../../../../src/kube/index.ts";
import { EVENTS_LEASE, EVENTS_LEASE_NAMESPACE } from "../../../../src/mesh/index.ts";
import { objectsOf, renderChart } from "../../../repo/charts/render.ts";
import { createStrictly, pathOf } from "./created.ts";
import { configOf, type RealServer, startServer } from "./servers.ts";
import { HAS_POLICIES, MINOR } from "./versions.ts";

const NAMESPACE = "kube-system";
const ACCOUNT = "kilomesh";
const KUBELET = "system:node:a";

/** The DaemonSet's selector. */
const AGENT_LABELS = {
  "app.kubernetes.io/name": "kilomesh",
  "app.kubernetes.io/instance": "kilomesh",
  "app.kubernetes.io/component": "agent",
};

interface AgentSpec {
  readonly template: { readonly spec: { readonly containers: readonly { readonly command: string[] }[] } };
  readonly updateStrategy: { readonly rollingUpdate: { readonly maxUnavailable: string } };
}

/** A busy machine takes up a policy within this time. */
const PATIENCE_MS = 30_000;

/** Shortest life of a token that TokenRequest gives, in seconds. */
const TOKEN_SECONDS = 600;

describe("charts on kube-apiserver", () => {
  let server: RealServer;
  let admin: KubeClient;
  const clients: KubeClient[] = [];
  before(async () => {
    server = await startServer({ clients: [{ name: KUBELET, groups: ["system:nodes"] }] });
    admin = connect();
    for (const name of ["a", "b"]) {
      const metadata = { name, labels: { place: "home" }, annotations: { "example.com/note": "kept" } };
      await admin.create(NODES, { metadata });
    }
  });
  after(async () => {
    for (const client of clients) client.close();
    await server?.close();
  });

  it("every object of the mesh is accepted strictly", async () => {
    const values = {
      accept: { "cluster-b": ["10.2.0.0/16"] },
      "dashboard.enabled": true,
      webhook: { enabled: true, replicas: 2 },
    };
    const objects = objectsOf(
      renderChart({ chart: "kilomesh", release: ACCOUNT, values, kubernetes: `1.${MINOR}.0` }),
    );
    assert.ok(objects.length > 10, `${objects.length} objects`);
    for (const object of objects) await createStrictly(server, object);
    const wrong = { ...objects[0], metadata: { name: "wrong", namespace: NAMESPACE }, nonsense: 1 };
    await assert.rejects(
      createStrictly(server, { apiVersion: "v1", kind: "ServiceAccount", ...wrong }),
      /nonsense/,
    );
  });

  if (HAS_POLICIES) {
    it("an agent changes the annotations of its own Node, and nothing else of any", async () => {
      const agent = connect(await tokenOnNode("a"));
      const key = { "kilo.squat.ai/key": "k" };
      await untilInForce(() => change(agent, "b", { annotations: key }));
      await agent.patch(NODES, "a", { metadata: { annotations: key } }, { kind: "merge" });
      await assert.rejects(change(agent, "b", { annotations: key }), /the agent of a may not change Node b/);
      await assert.rejects(change(agent, "a", { labels: { place: "away" } }), /annotations only/);
      await assert.rejects(
        change(agent, "a", { annotations: { "example.com/note": "x" } }),
        /that it writes itself/,
      );
      await assert.rejects(
        change(agent, "a", { annotations: { "example.com/note": null } }),
        /that it writes itself/,
      );
      const leader = { "kilo.squat.ai/leader": "true" };
      await assert.rejects(change(agent, "a", { annotations: leader }), /that it writes itself/);
      const taints = [{ key: "x", effect: "NoSchedule" }];
      await assert.rejects(
        agent.patch(NODES, "a", { spec: { taints } }, { kind: "merge" }),
        /annotations only/,
      );
      await change(agent, "a", { annotations: { "kilo.squat.ai/key": null } });
      await change(admin, "b", { annotations: key });
    });

    it("a kubelet changes its Node, but not what an administrator decides about the mesh", async () => {
      const kubelet = createKubeClient({ config: configOf(server, KUBELET) });
      clients.push(kubelet);
      await change(admin, "a", { annotations: { "kilo.squat.ai/location": "home" } });
      const leader = { "kilo.squat.ai/leader": "true" };
      await untilInForce(() => change(kubelet, "a", { annotations: leader }));
      const refusal = /a kubelet may not change the annotations.*nodeGuard\.kubelets=false/;
      await assert.rejects(change(kubelet, "a", { annotations: { "kilo.squat.ai/location": "x" } }), refusal);
      await assert.rejects(
        change(kubelet, "a", { annotations: { "kilo.squat.ai/location": null } }),
        refusal,
      );
      const status = { metadata: { annotations: leader } };
      await assert.rejects(kubelet.patchStatus(NODES, "a", status, { kind: "merge" }), refusal);
      const place = { "node-restriction.kubernetes.io/place": "x" };
      await assert.rejects(change(kubelet, "a", { labels: place }), /is not allowed to modify labels/);
      const conditions = [{ type: "Ready", status: "True" }];
      await kubelet.patchStatus(NODES, "a", { status: { conditions } }, { kind: "merge" });
      await change(kubelet, "a", { annotations: { "example.com/by": "kubelet", "kilo.squat.ai/key": "k" } });
    });

    it("agents go on checking in with a token of an older API server, which names no node", async () => {
      const agent = connect(await tokenFor(ACCOUNT));
      const checkIn = { "kilo.squat.ai/last-seen": "1796083200", "kilomesh.io/agent": "1 1796083200" };
      await change(agent, "b", { annotations: checkIn });
      const more = { ...checkIn, "kilo.squat.ai/endpoint": "203.0.113.9:51820" };
      await assert.rejects(change(agent, "b", { annotations: more }), /may check in and nothing else/);
      const less = { "example.com/note": null };
      await assert.rejects(change(agent, "b", { annotations: less }), /may check in and nothing else/);
    });

    it("an agent makes the Lease for Events, and no other that somebody may want to lead by", async () => {
      const agent = connect(await tokenFor(ACCOUNT));
      let count = 0;
      const make = (name: string) => {
        return agent.create(LEASES, { metadata: { name } }, { namespace: EVENTS_LEASE_NAMESPACE });
      };
      await untilInForce(() => make(`program-${count++}`));
      await assert.rejects(make("kube-scheduler"), /kilomesh-events, and no other/);
      await make(EVENTS_LEASE);
    });
  } else {
    it("without admission policies, RBAC alone lets an agent annotate its Node", async () => {
      await change(connect(await tokenOnNode("a")), "a", { annotations: { "kilo.squat.ai/key": "k" } });
      assert.equal((await admin.get(NODES, "a")).metadata.annotations?.["kilo.squat.ai/key"], "k");
    });
  }

  it("helm test finds the agents, under exactly its account", async () => {
    const client = connect(await tokenFor(`${ACCOUNT}-test`));
    const answers = await probeAgents({ client, namespace: NAMESPACE, name: ACCOUNT }, 1107);
    assert.deepEqual(answers, [{ node: "a", problem: "its pod has not started" }]);
  });

  it("before its removal every agent is replaced, and who does not report is named; under exactly the account for that", async () => {
    const client = connect(await tokenFor(`${ACCOUNT}-clean-up`));
    const place = { namespace: NAMESPACE, name: ACCOUNT };
    const told: string[] = [];
    const cleanUp = () => cleanUpNodes({ client, ...place }, 0, (line) => told.push(line));
    assert.deepEqual(await cleanUp(), ["a"], "the pod on a is not ready");
    const { spec, metadata } = await admin.get(DAEMON_SETS, ACCOUNT, place);
    const { template, updateStrategy } = spec as unknown as AgentSpec;
    assert.deepEqual(template.spec.containers[0]?.command, ["kg", "clean-up", "--wait"]);
    assert.equal(updateStrategy.rollingUpdate.maxUnavailable, "100%");
    const status = { observedGeneration: metadata.generation, desiredNumberScheduled: 2, numberReady: 2 };
    await report({ ...status, updatedNumberScheduled: 1 });
    assert.deepEqual(await cleanUp(), ["a", "1 without a pod"], "a ready pod of old is an agent");
    await report({ ...status, updatedNumberScheduled: 2 });
    assert.deepEqual(await cleanUp(), []);
    assert.deepEqual(told, [
      "waiting for the nodes to be told",
      "1 of 2 nodes are clean",
      "2 of 2 nodes are clean",
    ]);
  });

  /** Says what the DaemonSet controller would. */
  async function report(status: object): Promise<void> {
    const counts = { currentNumberScheduled: 2, numberMisscheduled: 0, ...status };
    await admin.patchStatus(
      DAEMON_SETS,
      ACCOUNT,
      { status: counts },
      { kind: "merge", namespace: NAMESPACE },
    );
  }

  function connect(token?: string): KubeClient {
    const config = configOf(server);
    const { ca } = server.cluster;
    const client = createKubeClient({
      config: token === undefined ? config : { ...config, credentials: () => ({ ca, token }) },
    });
    clients.push(client);
    return client;
  }

  /** A token as the kubelet gets it for a pod of the agents on this node. */
  async function tokenOnNode(nodeName: string): Promise<string> {
    const pod = await createStrictly(server, {
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name: `kg-${nodeName}`, namespace: NAMESPACE, labels: AGENT_LABELS },
      spec: { nodeName, serviceAccountName: ACCOUNT, containers: [{ name: "kg", image: "kg" }] },
    });
    const { uid } = pod.metadata as unknown as { uid: string };
    return tokenFor(ACCOUNT, { apiVersion: "v1", kind: "Pod", name: pod.metadata.name, uid });
  }

  async function tokenFor(account: string, boundObjectRef?: object): Promise<string> {
    const metadata = { name: account, namespace: NAMESPACE };
    const accounts = pathOf({ apiVersion: "v1", kind: "ServiceAccount", metadata });
    const answer = await server.cluster.expect("POST", `${accounts}/${account}/token`, {
      apiVersion: "authentication.k8s.io/v1",
      kind: "TokenRequest",
      spec: { expirationSeconds: TOKEN_SECONDS, boundObjectRef },
    });
    return (answer as { status: { token: string } }).status.token;
  }
});

const change = (client: KubeClient, node: string, metadata: object) =>
  client.patch(NODES, node, { metadata }, { kind: "merge" });

/** A policy is in force some time after it was made; until then the call succeeds, and does no harm. */
async function untilInForce(call: () => Promise<unknown>): Promise<void> {
  const deadline = Date.now() + PATIENCE_MS;
  const succeeds = () =>
    call().then(
      () => true,
      () => false,
    );
  while (await succeeds()) {
    if (Date.now() > deadline) throw new Error("the policy did not come into force");
    await sleep(50);
  }
}
