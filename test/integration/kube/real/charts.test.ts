/** Applies the chart to a real API server with strict field validation, and tests its admission policies. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { cleanUpNodes, probeAgents } from "../../../../src/inspection/agents/index.ts";
import { createKubeClient, DAEMON_SETS, type KubeClient, LEASES, NODES } from "../../../../src/kube/index.ts";
import { EVENTS_LEASE, EVENTS_LEASE_NAMESPACE } from "../../../../src/mesh/index.ts";
import { objectsOf, renderChart } from "../../../repo/charts/render.ts";
import { configOf, type RealServer, startServer } from "./servers.ts";
import { createStrictly, pathOf } from "./strict-create.ts";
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

/** Time for a policy to take effect on a busy machine. */
const TIMEOUT_MS = 30_000;

/** The shortest lifetime that TokenRequest allows. */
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

  it("every object passes strict field validation", async () => {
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
    it("an agent may change only the agent annotations of its own Node", async () => {
      const agent = connect(await tokenOnNode("a"));
      const key = { "kilo.squat.ai/key": "k" };
      await waitUntilDenied(() => change(agent, "b", { annotations: key }));
      await agent.patch(NODES, "a", { metadata: { annotations: key } }, { kind: "merge" });
      await assert.rejects(change(agent, "b", { annotations: key }), /the agent of a may not change Node b/);
      await assert.rejects(change(agent, "a", { labels: { place: "away" } }), /annotations only/);
      await assert.rejects(
        change(agent, "a", { annotations: { "example.com/note": "x" } }),
        /only the annotations that agents write/,
      );
      await assert.rejects(
        change(agent, "a", { annotations: { "example.com/note": null } }),
        /only the annotations that agents write/,
      );
      const leader = { "kilo.squat.ai/leader": "true" };
      await assert.rejects(
        change(agent, "a", { annotations: leader }),
        /only the annotations that agents write/,
      );
      const taints = [{ key: "x", effect: "NoSchedule" }];
      await assert.rejects(
        agent.patch(NODES, "a", { spec: { taints } }, { kind: "merge" }),
        /annotations only/,
      );
      await change(agent, "a", { annotations: { "kilo.squat.ai/key": null } });
      await change(admin, "b", { annotations: key });
    });

    it("a kubelet may change its Node, except the mesh annotations reserved for administrators", async () => {
      const kubelet = createKubeClient({ config: configOf(server, KUBELET) });
      clients.push(kubelet);
      await change(admin, "a", { annotations: { "kilo.squat.ai/location": "home" } });
      const leader = { "kilo.squat.ai/leader": "true" };
      await waitUntilDenied(() => change(kubelet, "a", { annotations: leader }));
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

    it("an agent whose token has no node name may only check in", async () => {
      const agent = connect(await tokenFor(ACCOUNT));
      const checkIn = { "kilo.squat.ai/last-seen": "1796083200", "kilomesh.io/agent": "1 1796083200" };
      await change(agent, "b", { annotations: checkIn });
      const more = { ...checkIn, "kilo.squat.ai/endpoint": "203.0.113.9:51820" };
      await assert.rejects(change(agent, "b", { annotations: more }), /may only check in/);
      const less = { "example.com/note": null };
      await assert.rejects(change(agent, "b", { annotations: less }), /may only check in/);
    });

    it("an agent may create only the Lease for Events", async () => {
      const agent = connect(await tokenFor(ACCOUNT));
      let count = 0;
      const createLease = (name: string) => {
        return agent.create(LEASES, { metadata: { name } }, { namespace: EVENTS_LEASE_NAMESPACE });
      };
      await waitUntilDenied(() => createLease(`program-${count++}`));
      await assert.rejects(createLease("kube-scheduler"), /may create only the Lease kilomesh-events/);
      await createLease(EVENTS_LEASE);
    });
  } else {
    it("without admission policies, RBAC alone lets an agent annotate its Node", async () => {
      await change(connect(await tokenOnNode("a")), "a", { annotations: { "kilo.squat.ai/key": "k" } });
      assert.equal((await admin.get(NODES, "a")).metadata.annotations?.["kilo.squat.ai/key"], "k");
    });
  }

  it("the helm test account can find the agents", async () => {
    const client = connect(await tokenFor(`${ACCOUNT}-test`));
    const results = await probeAgents({ client, namespace: NAMESPACE, name: ACCOUNT }, 1107);
    assert.deepEqual(results, [{ node: "a", problem: "its pod has not started" }]);
  });

  it("the clean-up account can replace every agent and list the nodes that are not clean", async () => {
    const client = connect(await tokenFor(`${ACCOUNT}-clean-up`));
    const place = { namespace: NAMESPACE, name: ACCOUNT };
    const progress: string[] = [];
    const cleanUp = () => cleanUpNodes({ client, ...place }, 0, (line) => progress.push(line));
    assert.deepEqual(await cleanUp(), ["a"], "the pod on a is not ready");
    const { spec, metadata } = await admin.get(DAEMON_SETS, ACCOUNT, place);
    const { template, updateStrategy } = spec as unknown as AgentSpec;
    assert.deepEqual(template.spec.containers[0]?.command, ["kg", "clean-up", "--wait"]);
    assert.equal(updateStrategy.rollingUpdate.maxUnavailable, "100%");
    const status = { observedGeneration: metadata.generation, desiredNumberScheduled: 2, numberReady: 2 };
    await setStatus({ ...status, updatedNumberScheduled: 1 });
    assert.deepEqual(
      await cleanUp(),
      ["a", "1 without a pod"],
      "a ready pod of the old revision still runs the agent",
    );
    await setStatus({ ...status, updatedNumberScheduled: 2 });
    assert.deepEqual(await cleanUp(), []);
    assert.deepEqual(progress, [
      "waiting for the rollout to start",
      "1 of 2 nodes are clean",
      "2 of 2 nodes are clean",
    ]);
  });

  /** Writes the status as the DaemonSet controller would. */
  async function setStatus(status: object): Promise<void> {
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

  /** Returns a token bound to an agent pod on the node, as the kubelet would request it. */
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
    const response = await server.cluster.expect("POST", `${accounts}/${account}/token`, {
      apiVersion: "authentication.k8s.io/v1",
      kind: "TokenRequest",
      spec: { expirationSeconds: TOKEN_SECONDS, boundObjectRef },
    });
    return (response as { status: { token: string } }).status.token;
  }
});

const change = (client: KubeClient, node: string, metadata: object) =>
  client.patch(NODES, node, { metadata }, { kind: "merge" });

/** Repeats a harmless call until it is denied, because a new policy takes effect with a delay. */
async function waitUntilDenied(call: () => Promise<unknown>): Promise<void> {
  const deadline = Date.now() + TIMEOUT_MS;
  const succeeds = () =>
    call().then(
      () => true,
      () => false,
    );
  while (await succeeds()) {
    if (Date.now() > deadline) throw new Error("the policy did not take effect");
    await sleep(50);
  }
}
