/**
 * `kgctl clustermesh join`, `leave` and `status` on embedded API servers, mostly with wrong names or
 * contexts.
 */
import assert from "node:assert/strict";
import { afterEach, describe, it } from "node:test";
import {
  type ClusterContext,
  type JoinInput,
  planJoin,
  planLeave,
  readMeshReports,
} from "../../../src/clustermesh/index.ts";
import { parsePrefix } from "../../../src/ip/index.ts";
import { createKubeClient, type KubeClient, SECRETS } from "../../../src/kube/index.ts";
import { systemClock } from "../../../src/runtime/index.ts";
import type { TestCluster } from "./clusters.ts";
import { putPeer, useMeshFixture } from "./fixture.ts";
import { proxyByToken } from "./proxy.ts";

const NAMESPACE = "kilo";

describe("joining and leaving", () => {
  const { startMesh } = useMeshFixture();
  const clients: KubeClient[] = [];
  afterEach(() => {
    for (const client of clients.splice(0)) client.close();
  });

  it("leave rejects a name that is not in the mesh, and removes nothing", async () => {
    const { hub, b, c } = await startMesh(2);
    hub.putMesh("m", [{ cluster: hub }, { cluster: b, entry: "prod-b" }, { cluster: c }]);
    putPeer(b, "m--a--a-1", "k", { "kilo-clustermesh.io/mesh": "m" });
    const leave = async () => {
      for (const step of await planLeave(leaveInput(hub, b))) await step.run();
    };
    await assert.rejects(leave(), /ClusterMesh kilo\/m has no cluster b; its members are prod-b, c;/);
    assert.deepEqual(b.peers(), ["m--a--a-1"]);
  });

  it("leave rejects the former name of a renamed entry", async () => {
    const { hub, b, c } = await startMesh(2);
    putJoinSecret(hub, "b", uidOf(b));
    const renamed = { cluster: b, entry: "prod-b", secret: "clustermesh-m-b" };
    hub.putMesh("m", [{ cluster: hub }, renamed, { cluster: c }]);
    await assert.rejects(planLeave(leaveInput(hub, b)), /has no cluster b; its members are prod-b, c;/);
  });

  it("an interrupted leave can be repeated after the entry is gone", async () => {
    const { hub, b } = await startMesh(2);
    const input = leaveInput(hub, b);
    const { client } = input.hub;
    putJoinSecret(hub, "b", undefined);
    const first = await planLeave(input);
    for (const step of first.slice(0, -1)) await step.run();
    assert.deepEqual(
      hub.mesh("m")?.spec?.clusters.map(({ name }) => name),
      ["a", "c"],
    );
    for (const step of await planLeave(input)) await step.run();
    const { items } = await client.list(SECRETS);
    assert.ok(!items.some(({ metadata }) => metadata.name === "clustermesh-m-b"));
  });

  it("an interrupted leave finds the Secret of a renamed entry", async () => {
    const { hub, b, c } = await startMesh(2);
    putJoinSecret(hub, "b", uidOf(b));
    const leave = () => planLeave({ ...leaveInput(hub, b), leaving: [{ ...memberOf(b), name: "prod-b" }] });
    hub.putMesh("m", [{ cluster: hub }, { cluster: c }]);
    assert.match((await leave()).at(-1)?.text ?? "", /a: remove Secret kilo\/clustermesh-m-b$/);
    await hub.removeMesh("m");
    assert.match((await leave()).at(-1)?.text ?? "", /a: remove Secret kilo\/clustermesh-m-b$/);
  });

  for (const [when, isRecorded] of [
    ["", true],
    [", even without recorded cluster UIDs", false],
  ] as const) {
    it(`leave rejects the context of another member${when}`, async () => {
      const { hub, b, c } = await startMesh(2);
      for (const cluster of [b, c]) putJoinSecret(hub, cluster.name, isRecorded ? uidOf(cluster) : undefined);
      const [ofB, ofC] = ["clustermesh-m-b", "clustermesh-m-c"];
      hub.putMesh("m", [{ cluster: hub }, { cluster: b, secret: ofB }, { cluster: c, secret: ofC }]);
      const leave = (cluster: TestCluster) =>
        planLeave({ ...leaveInput(hub, c), leaving: [{ ...memberOf(cluster), name: "c" }] });
      await assert.rejects(
        leave(b),
        /the context of c leads to b; give the right one as --context c=CONTEXT$/,
      );
      await assert.rejects(leave(hub), /the context of c leads to a; /);
      assert.match(
        (await leave(c)).map(({ text }) => text).join("\n"),
        /^a: ClusterMesh kilo\/m of a, b only\n/,
      );
    });
  }

  it("an interrupted leave rejects the context of another member", async () => {
    const { hub, b, c } = await startMesh(2);
    for (const cluster of [b, c]) putJoinSecret(hub, cluster.name, undefined);
    hub.putMesh("m", [{ cluster: hub }, { cluster: c, secret: "clustermesh-m-c" }]);
    const leave = (cluster: TestCluster) =>
      planLeave({ ...leaveInput(hub, b), leaving: [{ ...memberOf(cluster), name: "b" }] });
    await assert.rejects(leave(c), /the context of b leads to c; give the right one as --context b=CONTEXT$/);
    assert.match((await leave(b)).at(-1)?.text ?? "", /a: remove Secret kilo\/clustermesh-m-b$/);
  });

  it("leave rejects a cluster that never joined, with advice for a rebuilt one", async () => {
    const { hub, b } = await startMesh(2);
    putJoinSecret(hub, "b", "another");
    await assert.rejects(
      planLeave(leaveInput(hub, b)),
      /leads to a cluster that never joined as b; .*if b was rebuilt, join it again first/,
    );
  });

  it("leave verifies an unreachable cluster before it removes anything there", async () => {
    const { hub, b } = await startMesh(2);
    putJoinSecret(hub, "b", "another");
    await b.api.pause();
    const steps = await planLeave(leaveInput(hub, b));
    await b.api.resume();
    const at = steps.findIndex(({ text }) => text.startsWith("b: "));
    assert.match(steps[at]?.text ?? "", /unreachable; verify that it is the cluster that joined/);
    await assert.rejects(async () => steps[at]?.run(), /never joined as b/);
  });

  it("leave treats a proxy's 502 as an unreachable cluster", async () => {
    const { hub, b } = await startMesh(2);
    const proxy = await proxyByToken(new Map());
    try {
      const steps = await planLeave(leaveInput(hub, { ...b, api: { ...b.api, url: proxy.url } }));
      assert.match(steps[0]?.text ?? "", /^a: ClusterMesh kilo\/m of a, c only$/);
      assert.match(steps[1]?.text ?? "", /^b: unreachable; /);
    } finally {
      proxy.close();
    }
  });

  it("leave with --gone cleans up the hub without contacting the cluster", async () => {
    const { hub, b } = await startMesh(2);
    putJoinSecret(hub, "b", uidOf(b));
    hub.putMesh("m", [{ cluster: hub }, { cluster: b, secret: "clustermesh-m-b" }]);
    await b.api.pause();
    const input = { ...leaveInput(hub, b), gone: ["b"] };
    const steps = await planLeave(input);
    assert.ok(steps.every(({ text }) => text.startsWith("a: ")));
    for (const step of steps) await step.run();
    const { items } = await input.hub.client.list(SECRETS);
    assert.ok(!items.some(({ metadata }) => metadata.name === "clustermesh-m-b"));
    assert.deepEqual(await planLeave(input), [], "nothing is left to do");
    await b.api.resume();
  });

  it("join rejects the context of another member", async () => {
    const { hub, b, c } = await startMesh(2);
    putJoinSecret(hub, "b", uidOf(b));
    hub.putMesh("m", [{ cluster: hub }, { cluster: b, secret: "clustermesh-m-b" }, { cluster: c }]);
    const join = (cluster: TestCluster, name: string) => planJoin(joinInput(hub, cluster, name));
    await assert.rejects(join(b, "c"), /cannot join c: its context leads to b, which has already joined;/);
    await assert.rejects(join(b, "new"), /cannot join new: its context leads to b, which has already joined/);
    // Without a recorded UID, the cluster is identified by its networks.
    putJoinSecret(hub, "b", undefined);
    await assert.rejects(
      join(b, "c"),
      /the ClusterMesh has 10\.3\.0\.0\/16.* for it, but no node in its context has a pod CIDR within these/,
    );
    const { steps } = await join(c, "c");
    assert.match(steps.map(({ text }) => text).join("\n"), /a: Secret kilo\/clustermesh-m-c, /);
  });

  it("join and leave use the existing Secret of a renamed entry", async () => {
    const { hub, b } = await startMesh();
    putJoinSecret(hub, "b", uidOf(b));
    hub.putMesh("m", [{ cluster: hub }, { cluster: b, entry: "prod-b", secret: "clustermesh-m-b" }]);
    const { steps } = await planJoin(joinInput(hub, b, "prod-b"));
    assert.match(steps.map(({ text }) => text).join("\n"), /a: Secret kilo\/clustermesh-m-b, /);
    const leaving = await planLeave({ ...leaveInput(hub, b), leaving: [{ ...memberOf(b), name: "prod-b" }] });
    assert.match(leaving.at(-1)?.text ?? "", /a: remove Secret kilo\/clustermesh-m-b$/);
  });

  it("a repeated join with one kind of networks keeps the other kinds", async () => {
    const { hub, b } = await startMesh();
    putJoinSecret(hub, "b", uidOf(b));
    hub.putMesh("m", [{ cluster: hub }, { cluster: b, secret: "clustermesh-m-b" }]);
    const known = hub.mesh("m")?.spec?.clusters.find(({ name }) => name === "b")?.allowedNetworks ?? [];
    const input = joinInput(hub, b, "b");
    const lan = parsePrefix("192.168.20.0/24");
    assert.ok(lan !== undefined && known.length > 0);
    const others = input.others.map((member) => ({ ...member, networks: { more: [lan] } }));
    const { clusters } = await planJoin({ ...input, others });
    const entry = clusters.find(({ name }) => name === "b")?.entry;
    assert.deepEqual(entry?.allowedNetworks, [...known, lan.text]);
  });

  it("join under another member's former name creates a separate Secret", async () => {
    const { hub, b, c } = await startMesh();
    putJoinSecret(hub, "b", uidOf(b));
    hub.putMesh("m", [{ cluster: hub }, { cluster: b, entry: "prod-b", secret: "clustermesh-m-b" }]);
    const input = joinInput(hub, c, "b");
    const others = input.others.map((member) => ({ ...member, networks: { services: [] } }));
    const { steps } = await planJoin({ ...input, others });
    assert.match(steps.map(({ text }) => text).join("\n"), /a: Secret kilo\/clustermesh-m-b\.2, /);
  });

  it("status reports an unusable kubeconfig, and still reads the others", async () => {
    const { hub } = await startMesh(2);
    const user = { exec: { apiVersion: "client.authentication.k8s.io/v1", command: "aws" } };
    const kubeconfig = {
      clusters: [{ name: "b", cluster: { server: "https://192.0.2.1" } }],
      users: [{ name: "b", user }],
      contexts: [{ name: "b", context: { cluster: "b", user: "b" } }],
      "current-context": "b",
    };
    const data = { kubeconfig: Buffer.from(JSON.stringify(kubeconfig)).toString("base64") };
    hub.api.put({ apiVersion: "v1", kind: "Secret", metadata: { name: "b", namespace: NAMESPACE }, data });
    const [report] = await readMeshReports(memberOf(hub));
    assert.match(report?.credentials.get("b")?.error ?? "", /kubeconfig of Secret kilo\/b/);
    assert.equal(report?.credentials.get("c")?.error, undefined);
  });

  function joinInput(hub: TestCluster, cluster: TestCluster, name: string): JoinInput {
    const joining = (member: ClusterContext) => {
      return { ...member, rejoin: "", networks: {}, server: member.config.server };
    };
    const { leaving: _, ...shared } = leaveInput(hub, cluster);
    const controller = { namespace: NAMESPACE, name: "clustermesh" };
    const others = [joining({ ...memberOf(cluster), name })];
    return { ...shared, hub: joining(shared.hub), others, controller };
  }

  /** Creates the Secret that a join leaves on the hub. */
  function putJoinSecret(hub: TestCluster, name: string, uid: string | undefined): void {
    const annotations = {
      "kilomesh.io/joined-by": `${uidOf(hub)}/${NAMESPACE}/m`,
      ...(uid === undefined ? {} : { "kilomesh.io/cluster-uid": uid }),
    };
    const labels = { "kilo-clustermesh.io/mesh": "m" };
    const metadata = { name: `clustermesh-m-${name}`, namespace: NAMESPACE, annotations, labels };
    hub.api.put({ apiVersion: "v1", kind: "Secret", metadata });
  }

  function leaveInput(hub: TestCluster, leaving: TestCluster) {
    const shared = { namespace: NAMESPACE, name: "m", kiloNamespace: "kube-system" };
    return { hub: memberOf(hub), leaving: [memberOf(leaving)], ...shared, timeoutMs: 0, clock: systemClock };
  }

  function uidOf({ api }: TestCluster): string {
    return api.get({ apiVersion: "v1", kind: "Namespace", name: "kube-system" })?.metadata.uid ?? "";
  }

  function memberOf({ name, api }: TestCluster): ClusterContext {
    const config = { server: api.url, source: name, credentials: () => ({ token: "first" }) };
    const client = createKubeClient({ config });
    clients.push(client);
    return { name, client, config };
  }
});
