/** Reads and writes Cilium's objects on a real API server, whose field ownership the fake one lacks. */
import assert from "node:assert/strict";
import { after, before, describe, it, type TestContext } from "node:test";
import {
  createKubeClient,
  isConflict,
  type KubeClient,
  NODES,
  type PatchOptions,
  type RawObject,
  type Resource,
} from "../../../src/kube/index.ts";
import { type CiliumInstallation, ciliumObjects } from "../../../src/lab/meshmesh/cilium-objects.ts";
import {
  applyCilium,
  describeCluster,
  readCilium,
  watchAddress,
  watchCilium,
} from "../../../src/meshmesh/cilium/index.ts";
import { RESOURCES } from "../../../src/meshmesh/cilium/objects.ts";
import type { PlanPeer } from "../../../src/meshmesh/cilium/plan/peer.ts";
import {
  codes,
  ISSUED,
  optionsWith,
  peer,
  plan,
} from "../../../src/meshmesh/cilium/plan/snapshot.test-kit.ts";
import { fromBase64, toBase64 } from "../../../src/meshmesh/cilium/plan/snapshot.ts";
import { until } from "../../../src/meshmesh/transport/loopback.test-kit.ts";
import { createAuthority } from "../../../src/pki/index.ts";
import { createFakeClock } from "../../../src/runtime/fake-clock.test-kit.ts";
import { systemClock } from "../../../src/runtime/index.ts";
import { createLogger } from "../../../src/telemetry/index.ts";
import { configOf, type RealServer, startServer } from "../kube/real/servers.ts";

type Kind = keyof typeof RESOURCES;
type Options = Parameters<typeof plan>[2];

const AGENTS = "cilium-clustermesh";
const MIRROR = "cilium-kvstoremesh";
const USERS = "clustermesh-remote-users";
const APISERVER = "clustermesh-apiserver";
const log = createLogger({ write: () => {} });
const lookUp = async () => [];

const resourceOf = (group: string, kind: string, namespaced: boolean): Resource => ({
  group,
  version: "v1",
  plural: `${kind.toLowerCase()}s`,
  kind,
  namespaced,
});

describe("Cilium's objects on kube-apiserver", () => {
  let server: RealServer;
  let client: KubeClient;
  let tls: CiliumInstallation["tls"];
  let namespaces = 0;
  before(async () => {
    server = await startServer({ clients: [{ name: "reader" }] });
    client = createKubeClient({ config: configOf(server) });
    const validity = { notBefore: new Date(0), notAfter: new Date("2100-01-01") };
    const ca = await createAuthority({ commonName: "Cilium CA", validity });
    const pair = await ca.issue({
      commonName: "remote",
      usages: ["serverAuth"],
      hosts: ["*.mesh.cilium.io"],
    });
    const secret = { ca: ca.certificate, ...pair };
    tls = { server: secret, remote: secret };
  });
  after(async () => {
    client?.close();
    await server?.close();
  });

  /** Installs Cilium's objects, and the empty ones of the meshmesh chart, in a new namespace. */
  async function install(changes: Partial<CiliumInstallation> = {}) {
    const namespace = `cilium-${++namespaces}`;
    const write = (kind: Kind, name: string, fields: object, options: Partial<PatchOptions> = {}) => {
      const resource: Resource = RESOURCES[kind];
      const body = { apiVersion: resource.group ? "apps/v1" : "v1", kind, metadata: { name }, ...fields };
      return client.patch(resource, name, body, {
        namespace,
        kind: "apply",
        fieldManager: "helm",
        ...options,
      });
    };
    await client.create(resourceOf("", "Namespace", false), { metadata: { name: namespace } });
    const installation = { namespace, name: "own", id: 1, podCidr: "10.1.0.0/16", tls, ...changes };
    for (const object of ciliumObjects(installation))
      await write(object.kind as Kind, object.metadata.name, object);
    for (const name of [AGENTS, MIRROR]) await write("Secret", name, {});
    await write("ConfigMap", USERS, {});

    const get = (kind: Kind, name: string) => client.get<RawObject>(RESOURCES[kind], name, { namespace });
    const planFor = async (peers: PlanPeer[], options: Options = {}) =>
      plan(await readCilium(client, optionsWith({ ...options, namespace }), lookUp), peers, {
        ...options,
        namespace,
      });
    return {
      namespace,
      write,
      get,
      planFor,
      data: async (kind: Kind, name: string) =>
        ((await get(kind, name)).data ?? {}) as Record<string, string>,
      /** Also checks that one pass is enough. */
      async reconcile(peers: PlanPeer[], options: Options = {}) {
        await applyCilium(client, await planFor(peers, options));
        const next = await planFor(peers, options);
        assert.deepEqual(next.changes, []);
        return next;
      },
      setIngress: (...ingress: object[]) =>
        client.patchStatus(
          RESOURCES.Service,
          APISERVER,
          { status: { loadBalancer: { ingress } } },
          { namespace, kind: "merge" },
        ),
    };
  }

  function watch(
    t: TestContext,
    namespace: string,
    changes: Partial<Parameters<typeof watchCilium>[0]> = {},
  ) {
    const options = optionsWith({ namespace });
    const cilium = watchCilium({
      client,
      options,
      clock: systemClock,
      lookUp,
      log,
      onChange: () => {},
      ...changes,
    });
    t.after(() => cilium.stop());
    const described = () => {
      const snapshot = cilium.snapshot();
      return snapshot && describeCluster(snapshot, options);
    };
    return { ...cilium, described, ips: () => described()?.facts?.endpoint?.ips.join() };
  }

  it("adds and removes its own keys, and leaves those of others", async () => {
    const cluster = await install();
    const helm = { helm: toBase64("endpoints: []") };
    await cluster.write("Secret", AGENTS, { data: helm });
    const { entries } = await cluster.reconcile([peer("b", {}, ISSUED), peer("c"), peer("helm")]);
    assert.deepEqual(Object.fromEntries(entries), { b: "written", c: "written", helm: "foreign" });
    assert.deepEqual(Object.keys(await cluster.data("Secret", AGENTS)), ["b", "c", "helm"]);

    assert.deepEqual((await cluster.reconcile([], { remove: ["b", "helm"] })).orphans, ["c"]);
    assert.deepEqual(Object.keys(await cluster.data("Secret", MIRROR)), ["c"]);
    await cluster.reconcile([], { remove: "all" });
    assert.deepEqual(
      [await cluster.data("Secret", AGENTS), await cluster.data("Secret", MIRROR)],
      [helm, {}],
    );
    assert.deepEqual(await cluster.data("ConfigMap", USERS), { "users.yaml": "users: []\n" });
  });

  it("sends no patch from an outdated snapshot, such as the one before its own write", async (t) => {
    const cluster = await install();
    const outdated = await cluster.planFor([peer("b")]);
    assert.deepEqual(await applyCilium(client, outdated), [USERS, MIRROR, AGENTS]);
    const patch = t.mock.method(client, "patch");
    assert.deepEqual(await applyCilium(client, outdated), []);
    await cluster.reconcile([peer("b")]);
    assert.equal(patch.mock.callCount(), 0);
  });

  it("neither overwrites nor creates an object that changes just before the patch", async (t) => {
    const cluster = await install({ kvstoreMesh: false, authMode: "legacy" });
    const other = createKubeClient({ config: configOf(server) });
    t.after(() => other.close());
    const { namespace } = cluster;
    const raceWith = async (interfere: () => Promise<unknown>) => {
      const planned = await cluster.planFor([peer("b"), peer("c")]);
      const patch: KubeClient["patch"] = (...request) => interfere().then(() => other.patch(...request));
      const racing = { get: other.get.bind(other), patch } as KubeClient;
      await assert.rejects(applyCilium(racing, planned), isConflict);
    };
    await raceWith(() => cluster.write("Secret", AGENTS, { data: { b: "eA==" } }));
    assert.deepEqual(await cluster.data("Secret", AGENTS), { b: "eA==" });
    await raceWith(() => client.delete(RESOURCES.Secret, AGENTS, { namespace }));
    assert.deepEqual(codes(await cluster.reconcile([peer("b")])), ["object-missing"]);
  });

  it("adopts keys so that it can remove them, even those whose value it would not change", async () => {
    const cluster = await install();
    await cluster.reconcile([peer("b", {}, ISSUED)]);
    const data = await cluster.data("Secret", MIRROR);
    await cluster.write("Secret", MIRROR, { data });
    await cluster.write(
      "Secret",
      AGENTS,
      { data: { b: "eA==", "b.etcd-client.key": "eA==" } },
      { kind: "merge" },
    );
    assert.equal((await cluster.reconcile([peer("b", {}, ISSUED)])).entries.get("b"), "foreign");

    assert.equal(
      (await cluster.reconcile([peer("b", {}, ISSUED)], { adopt: true })).entries.get("b"),
      "written",
    );
    assert.deepEqual(await cluster.data("Secret", MIRROR), data);
    await cluster.reconcile([], { remove: ["b"] });
    assert.deepEqual([await cluster.data("Secret", AGENTS), await cluster.data("Secret", MIRROR)], [{}, {}]);
  });

  it("restores its keys and users after Helm has reset them", async () => {
    const cluster = await install({ version: "1.16.19", authMode: "migration" });
    const peers = [peer("b", { address: "b.example.com" })];
    const helmUsers = { data: { "users.yaml": "users:\n- name: remote-own\n  role: remote\n" } };
    const state = () => Promise.all([cluster.data("ConfigMap", USERS), cluster.data("Secret", AGENTS)]);
    await cluster.write("ConfigMap", USERS, helmUsers);
    await cluster.reconcile(peers);
    const expected = await state();
    assert.match(expected[0]["users.yaml"] ?? "", /remote-own.*remote-b/s);
    assert.match(fromBase64(expected[1].b ?? ""), /common-etcd-client/);

    await assert.rejects(cluster.write("ConfigMap", USERS, helmUsers), isConflict);
    await cluster.write("ConfigMap", USERS, helmUsers, { force: true });
    await cluster.write("Secret", AGENTS, { data: null }, { kind: "merge" });
    await cluster.reconcile(peers);
    assert.deepEqual(await state(), expected);
  });

  it("shares hostAliases with other writers, also on one IP", async () => {
    const cluster = await install({ version: "1.19.11", kvstoreMesh: false });
    const foreign = [
      { ip: "192.0.2.2", hostnames: ["registry.example.com"] },
      { ip: "192.0.2.9", hostnames: ["helm.mesh.cilium.io"] },
    ];
    await cluster.write(
      "DaemonSet",
      "cilium",
      { spec: { template: { spec: { hostAliases: foreign } } } },
      { kind: "merge" },
    );
    const aliases = async () => (await readCilium(client, optionsWith(cluster), lookUp)).agent?.hostAliases;
    const generation = async () => (await cluster.get("DaemonSet", "cilium")).metadata.generation ?? 0;
    const before = await generation();

    const peers = [peer("b"), peer("c", { ips: ["192.0.2.2", "192.0.2.3"] })];
    await cluster.reconcile(peers, { hostAliases: true });
    assert.deepEqual(await aliases(), [
      { ip: "192.0.2.2", hostnames: ["registry.example.com", "b.mesh.cilium.io", "c.mesh.cilium.io"] },
      foreign[1],
      { ip: "192.0.2.3", hostnames: ["c.mesh.cilium.io"] },
    ]);
    assert.equal(await generation(), before + 1);

    await cluster.reconcile([peer("b", { ips: ["192.0.2.4"] })], { hostAliases: true, remove: ["c"] });
    assert.deepEqual(await aliases(), [...foreign, { ip: "192.0.2.4", hostnames: ["b.mesh.cilium.io"] }]);
    await cluster.reconcile([], { hostAliases: true, remove: "all" });
    assert.equal(await generation(), before + 2);
    assert.equal((await cluster.get("Deployment", APISERVER)).metadata.generation, 1);
  });

  it("follows a load balancer's name, and keeps its IPs while DNS fails", async (t) => {
    const cluster = await install({ tls: { ...tls, bundle: "the bundle" } });
    const clock = createFakeClock();
    let answer = ["192.0.2.7"];
    const lookUp = async () => (answer.length > 0 ? answer : Promise.reject(new Error("SERVFAIL")));
    const cilium = watch(t, cluster.namespace, { clock, lookUp });
    await until("the first snapshot", cilium.snapshot);
    assert.deepEqual(cilium.snapshot(), await readCilium(client, optionsWith(cluster), lookUp));
    assert.equal(cilium.described()?.tls.clientBundle, "the bundle");

    await cluster.setIngress({ hostname: "lb.example.com" });
    await until("the name is resolved", () => cilium.ips() === "192.0.2.7");
    const snapshot = cilium.snapshot();
    answer = [];
    await clock.advance(30_000);
    assert.equal(cilium.snapshot(), snapshot);
    answer = ["192.0.2.8"];
    await clock.advance(30_000);
    assert.equal(cilium.ips(), "192.0.2.8");
  });

  it("starts to watch Nodes when the Service becomes a NodePort", async (t) => {
    const cluster = await install();
    const conditions = [{ type: "Ready", status: "True" }];
    const addresses = [{ type: "InternalIP", address: "172.16.0.1" }];
    await client.create(NODES, { metadata: { name: "node" }, status: { conditions, addresses } });
    const cilium = watch(t, cluster.namespace);
    await until("the first snapshot", cilium.snapshot);
    assert.equal(cilium.snapshot()?.nodes, undefined);
    await cluster.write("Service", APISERVER, { spec: { type: "NodePort" } }, { kind: "merge" });
    await until("the node is published", () => cilium.ips() === "172.16.0.1");
  });

  it("has no snapshot without a required permission, but works without Nodes", async (t) => {
    const { namespace } = await install({ service: { type: "NodePort" } });
    const reader = createKubeClient({ config: configOf(server, "reader") });
    t.after(() => reader.close());
    const denied = watch(t, namespace, { client: reader });
    await until("the denial is reported", () =>
      denied.problems().some(({ message }) => /secrets/.test(message)),
    );
    assert.equal(denied.snapshot(), undefined);
    await denied.stop();

    const group = "rbac.authorization.k8s.io";
    const binding = {
      metadata: { name: "reader" },
      roleRef: { apiGroup: group, kind: "ClusterRole", name: "cluster-admin" },
      subjects: [{ kind: "User", name: "reader" }],
    };
    await client.create(resourceOf(group, "RoleBinding", true), binding, { namespace });
    const cilium = watch(t, namespace, { client: reader });
    await until("the first snapshot", cilium.snapshot);
    assert.deepEqual(codes({ problems: cilium.problems() }), ["cannot-read"]);
    assert.match(cilium.problems()[0]?.message ?? "", /nodes/);
  });

  it("follows an advertised name, and keeps its address while that is offered or DNS fails", async (t) => {
    const clock = createFakeClock();
    let answer = ["192.0.2.7"];
    const lookUp = async () => (answer.length > 0 ? answer : Promise.reject(new Error("SERVFAIL")));
    const options = { client, namespace: "default", clock, log, lookUp, onChange() {} };
    const name = watchAddress(options, { name: "gossip.example.com", port: 7946 });
    t.after(() => name.stop());
    await until("the first address", name.address);
    const seen = [];
    for (answer of [["192.0.2.1", "192.0.2.7"], [], ["192.0.2.8"]]) {
      await clock.advance(30_000);
      seen.push(name.address()?.ip);
    }
    assert.deepEqual(seen, ["192.0.2.7", "192.0.2.7", "192.0.2.8"]);
    assert.deepEqual(name.address(), { host: "gossip.example.com", ip: "192.0.2.8", port: 7946 });
  });

  it("keeps a Service's address for as long as it is offered or has no successor", async (t) => {
    const cluster = await install();
    const seen: (string | undefined)[] = [];
    const options = { client, namespace: cluster.namespace, clock: systemClock, log };
    const onChange = () => seen.push(service.address()?.host);
    const service = watchAddress({ ...options, lookUp: async () => ["192.0.2.9"], onChange }, APISERVER);
    t.after(() => service.stop());
    await cluster.setIngress({ ip: "192.0.2.2" });
    await until("the first address", service.address);
    await cluster.setIngress({ ip: "192.0.2.1" }, { ip: "192.0.2.2" });
    await cluster.setIngress();
    await cluster.setIngress({ hostname: "lb.example.com" });
    await until("the name is resolved", () => service.address()?.ip === "192.0.2.9");
    assert.deepEqual(seen, ["192.0.2.2", "lb.example.com"]);
  });
});
