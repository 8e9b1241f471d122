/** `kgctl clustermesh join` and `leave` on API servers of the lab: whose things they touch, and whose not. */
import assert from "node:assert/strict";
import { afterEach, describe, it } from "node:test";
import {
  type JoinInput,
  type Member,
  planJoin,
  planLeave,
  standingOf,
} from "../../../src/clustermesh/index.ts";
import { parsePrefix } from "../../../src/ip/index.ts";
import { createKubeClient, type KubeClient, SECRETS } from "../../../src/kube/index.ts";
import { systemClock } from "../../../src/runtime/index.ts";
import type { TestCluster } from "./clusters.ts";
import { joining, putPeer } from "./joining.ts";
import { proxyByToken } from "./proxy.ts";

const NAMESPACE = "kilo";

describe("a cluster that is told to leave", () => {
  const { joined } = joining();
  const clients: KubeClient[] = [];
  afterEach(() => {
    for (const client of clients.splice(0)) client.close();
  });

  it("under a name that the mesh does not have loses nothing: another context's name took its Peers and its account", async () => {
    const { hub, b, c } = await joined(2);
    hub.putMesh("m", [{ cluster: hub }, { cluster: b, entry: "prod-b" }, { cluster: c }]);
    putPeer(b, "m--a--a-1", "k", { "kilo-clustermesh.io/mesh": "m" });
    const leave = async () => {
      for (const step of await planLeave(inputOf(hub, b))) await step.run();
    };
    await assert.rejects(leave(), /ClusterMesh kilo\/m has no cluster b; it joins prod-b, c;/);
    assert.deepEqual(b.peers(), ["m--a--a-1"]);
  });

  it("under the name that its entry had before loses nothing", async () => {
    const { hub, b, c } = await joined(2);
    putJoined(hub, "b", uidOf(b));
    const renamed = { cluster: b, entry: "prod-b", secret: "clustermesh-m-b" };
    hub.putMesh("m", [{ cluster: hub }, renamed, { cluster: c }]);
    await assert.rejects(planLeave(inputOf(hub, b)), /has no cluster b; it joins prod-b, c;/);
  });

  it("and was interrupted goes on with the same command, although the mesh does not name it any more", async () => {
    const { hub, b } = await joined(2);
    const input = inputOf(hub, b);
    const { client } = input.hub;
    putJoined(hub, "b", undefined);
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

  it("and was interrupted goes on with the same command, also when its entry had got another name", async () => {
    const { hub, b, c } = await joined(2);
    putJoined(hub, "b", uidOf(b));
    const leave = () => planLeave({ ...inputOf(hub, b), leaving: [{ ...memberOf(b), name: "prod-b" }] });
    hub.putMesh("m", [{ cluster: hub }, { cluster: c }]);
    assert.match((await leave()).at(-1)?.text ?? "", /a: remove Secret kilo\/clustermesh-m-b$/);
    await hub.removeMesh("m");
    assert.match((await leave()).at(-1)?.text ?? "", /a: remove Secret kilo\/clustermesh-m-b$/);
  });

  for (const [when, isRecorded] of [
    ["", true],
    [", also where they joined before it was written down who they are", false],
  ] as const) {
    it(`by the context of another one costs that one nothing${when}`, async () => {
      const { hub, b, c } = await joined(2);
      for (const cluster of [b, c]) putJoined(hub, cluster.name, isRecorded ? uidOf(cluster) : undefined);
      const [ofB, ofC] = ["clustermesh-m-b", "clustermesh-m-c"];
      hub.putMesh("m", [{ cluster: hub }, { cluster: b, secret: ofB }, { cluster: c, secret: ofC }]);
      const leave = (cluster: TestCluster) =>
        planLeave({ ...inputOf(hub, c), leaving: [{ ...memberOf(cluster), name: "c" }] });
      await assert.rejects(leave(b), /behind the context of c is b; give --context c=CONTEXT with its own$/);
      await assert.rejects(leave(hub), /behind the context of c is a; /);
      assert.match(
        (await leave(c)).map(({ text }) => text).join("\n"),
        /^a: ClusterMesh kilo\/m of a, b only\n/,
      );
    });
  }

  it("by the context of another one, after an interruption, costs that one nothing", async () => {
    const { hub, b, c } = await joined(2);
    for (const cluster of [b, c]) putJoined(hub, cluster.name, undefined);
    hub.putMesh("m", [{ cluster: hub }, { cluster: c, secret: "clustermesh-m-c" }]);
    const leave = (cluster: TestCluster) =>
      planLeave({ ...inputOf(hub, b), leaving: [{ ...memberOf(cluster), name: "b" }] });
    await assert.rejects(leave(c), /behind the context of b is c; give --context b=CONTEXT with its own$/);
    assert.match((await leave(b)).at(-1)?.text ?? "", /a: remove Secret kilo\/clustermesh-m-b$/);
  });

  it("by the context of a cluster that never joined is told so, and what to do if it was built anew", async () => {
    const { hub, b } = await joined(2);
    putJoined(hub, "b", "another");
    await assert.rejects(
      planLeave(inputOf(hub, b)),
      /is a cluster that never joined as b; .*if b was built anew, join it again first/,
    );
  });

  it("and does not answer is looked at before anything is removed there", async () => {
    const { hub, b } = await joined(2);
    putJoined(hub, "b", "another");
    await b.api.pause();
    const steps = await planLeave(inputOf(hub, b));
    await b.api.resume();
    const at = steps.findIndex(({ text }) => text.startsWith("b: "));
    assert.match(steps[at]?.text ?? "", /does not answer; see that it is the cluster that joined/);
    await assert.rejects(async () => steps[at]?.run(), /never joined as b/);
  });

  it("and is gone for good leaves the mesh, also where a proxy answers in its place", async () => {
    const { hub, b } = await joined(2);
    const proxy = await proxyByToken(new Map());
    try {
      const steps = await planLeave(inputOf(hub, { ...b, api: { ...b.api, url: proxy.url } }));
      assert.match(steps[0]?.text ?? "", /^a: ClusterMesh kilo\/m of a, c only$/);
      assert.match(steps[1]?.text ?? "", /^b: does not answer; /);
    } finally {
      proxy.close();
    }
  });

  it("and does not exist any more leaves nothing on the hub, where that is said", async () => {
    const { hub, b } = await joined(2);
    putJoined(hub, "b", uidOf(b));
    hub.putMesh("m", [{ cluster: hub }, { cluster: b, secret: "clustermesh-m-b" }]);
    await b.api.pause();
    const input = { ...inputOf(hub, b), gone: ["b"] };
    const steps = await planLeave(input);
    assert.ok(steps.every(({ text }) => text.startsWith("a: ")));
    for (const step of steps) await step.run();
    const { items } = await input.hub.client.list(SECRETS);
    assert.ok(!items.some(({ metadata }) => metadata.name === "clustermesh-m-b"));
    assert.deepEqual(await planLeave(input), [], "nothing is left to do");
    await b.api.resume();
  });

  it("or to join by the context of another member is refused: the hub would lose its way to the right one", async () => {
    const { hub, b, c } = await joined(2);
    putJoined(hub, "b", uidOf(b));
    hub.putMesh("m", [{ cluster: hub }, { cluster: b, secret: "clustermesh-m-b" }, { cluster: c }]);
    const join = (cluster: TestCluster, name: string) => planJoin(joiningOf(hub, cluster, name));
    await assert.rejects(join(b, "c"), /cannot join c: behind its context is b, which has joined already;/);
    await assert.rejects(join(b, "new"), /cannot join new: behind its context is b, which has joined/);
    // Before it was written down, by its networks.
    putJoined(hub, "b", undefined);
    await assert.rejects(
      join(b, "c"),
      /the ClusterMesh has 10\.3\.0\.0\/16.* for it, and no node behind its context has a pod network in these/,
    );
    const { steps } = await join(c, "c");
    assert.match(steps.map(({ text }) => text).join("\n"), /a: Secret kilo\/clustermesh-m-c, /);
  });

  it("or to join again keeps its Secret, also when its entry got another name since", async () => {
    const { hub, b } = await joined();
    putJoined(hub, "b", uidOf(b));
    hub.putMesh("m", [{ cluster: hub }, { cluster: b, entry: "prod-b", secret: "clustermesh-m-b" }]);
    const { steps } = await planJoin(joiningOf(hub, b, "prod-b"));
    assert.match(steps.map(({ text }) => text).join("\n"), /a: Secret kilo\/clustermesh-m-b, /);
    const leaving = await planLeave({ ...inputOf(hub, b), leaving: [{ ...memberOf(b), name: "prod-b" }] });
    assert.match(leaving.at(-1)?.text ?? "", /a: remove Secret kilo\/clustermesh-m-b$/);
  });

  it("or to join again with one kind of networks keeps the others, which nobody would find again", async () => {
    const { hub, b } = await joined();
    putJoined(hub, "b", uidOf(b));
    hub.putMesh("m", [{ cluster: hub }, { cluster: b, secret: "clustermesh-m-b" }]);
    const known = hub.mesh("m")?.spec?.clusters.find(({ name }) => name === "b")?.allowedNetworks ?? [];
    const input = joiningOf(hub, b, "b");
    const lan = parsePrefix("192.168.20.0/24");
    assert.ok(lan !== undefined && known.length > 0);
    const others = input.others.map((member) => ({ ...member, networks: { more: [lan] } }));
    const { clusters } = await planJoin({ ...input, others });
    const entry = clusters.find(({ name }) => name === "b")?.entry;
    assert.deepEqual(entry?.allowedNetworks, [...known, lan.text]);
  });

  it("or to join under the name that another one had before gets a Secret of its own", async () => {
    const { hub, b, c } = await joined();
    putJoined(hub, "b", uidOf(b));
    hub.putMesh("m", [{ cluster: hub }, { cluster: b, entry: "prod-b", secret: "clustermesh-m-b" }]);
    const input = joiningOf(hub, c, "b");
    const others = input.others.map((member) => ({ ...member, networks: { services: [] } }));
    const { steps } = await planJoin({ ...input, others });
    assert.match(steps.map(({ text }) => text).join("\n"), /a: Secret kilo\/clustermesh-m-b\.2, /);
  });

  it("or has a kubeconfig that no hub can use keeps nobody from seeing how the others stand", async () => {
    const { hub } = await joined(2);
    const user = { exec: { apiVersion: "client.authentication.k8s.io/v1", command: "aws" } };
    const kubeconfig = {
      clusters: [{ name: "b", cluster: { server: "https://192.0.2.1" } }],
      users: [{ name: "b", user }],
      contexts: [{ name: "b", context: { cluster: "b", user: "b" } }],
      "current-context": "b",
    };
    const data = { kubeconfig: Buffer.from(JSON.stringify(kubeconfig)).toString("base64") };
    hub.api.put({ apiVersion: "v1", kind: "Secret", metadata: { name: "b", namespace: NAMESPACE }, data });
    const [standing] = await standingOf(memberOf(hub));
    assert.match(standing?.credentials.get("b")?.fault ?? "", /kubeconfig of Secret kilo\/b/);
    assert.equal(standing?.credentials.get("c")?.fault, undefined);
  });

  function joiningOf(hub: TestCluster, cluster: TestCluster, name: string): JoinInput {
    const joining = (member: Member) => {
      return { ...member, rejoin: "", networks: {}, server: member.config.server };
    };
    const { leaving: _, ...place } = inputOf(hub, cluster);
    const controller = { namespace: NAMESPACE, name: "clustermesh" };
    const others = [joining({ ...memberOf(cluster), name })];
    return { ...place, hub: joining(place.hub), others, controller };
  }

  /** What a join leaves on the hub. */
  function putJoined(hub: TestCluster, name: string, uid: string | undefined): void {
    const annotations = {
      "kilomesh.io/joined-by": `${uidOf(hub)}/${NAMESPACE}/m`,
      ...(uid === undefined ? {} : { "kilomesh.io/cluster-uid": uid }),
    };
    const labels = { "kilo-clustermesh.io/mesh": "m" };
    const metadata = { name: `clustermesh-m-${name}`, namespace: NAMESPACE, annotations, labels };
    hub.api.put({ apiVersion: "v1", kind: "Secret", metadata });
  }

  function inputOf(hub: TestCluster, leaving: TestCluster) {
    const place = { namespace: NAMESPACE, name: "m", kiloNamespace: "kube-system" };
    return { hub: memberOf(hub), leaving: [memberOf(leaving)], ...place, patienceMs: 0, clock: systemClock };
  }

  function uidOf({ api }: TestCluster): string {
    return api.get({ apiVersion: "v1", kind: "Namespace", name: "kube-system" })?.metadata.uid ?? "";
  }

  function memberOf({ name, api }: TestCluster): Member {
    const config = { server: api.url, source: name, credentials: () => ({ token: "first" }) };
    const client = createKubeClient({ config });
    clients.push(client);
    return { name, client, config };
  }
});
