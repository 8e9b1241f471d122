/** `kgctl clustermesh join --services` on real API servers: what it grants and guards, and how it is undone. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { promisify } from "node:util";
import { loadAll } from "js-yaml";
import {
  CLUSTER_MESH_CRD,
  CLUSTER_MESHES,
  CLUSTER_ROLES,
  derivedServiceName,
  ENDPOINT_SLICES,
  type JoiningMember,
  SERVICE_CLUSTERS,
  SERVICE_EXPORTS,
  SERVICE_IMPORTS,
  SERVICE_LABELS,
  SERVICES,
  SERVICES_BACKUP,
  SLICE_MANAGER,
  serviceImportCRD,
} from "../../../../src/clustermesh/index.ts";
import {
  CONFIG_MAPS,
  CUSTOM_RESOURCE_DEFINITIONS,
  createKubeClient,
  fieldsOf,
  type KubeClient,
  type KubeObject,
  parseClusterConfig,
  type Resource,
  SECRETS,
} from "../../../../src/kube/index.ts";
import { startController } from "./clustermesh-controller.ts";
import { denialOf, until } from "./clustermesh-hub.ts";
import { kubeconfigOf, listObjects, runCommand, startMembers } from "./clustermesh-members.ts";
import type { RealServer } from "./servers.ts";

const namespace = "default";
const MERGE = { kind: "merge", namespace } as const;
const ACCEPT = { name: "clustermesh-accept", namespace: "kube-system" };
const DEPLOYMENTS = { ...SERVICES, group: "apps", plural: "deployments", kind: "Deployment" };
const COREFILE = ".:53 {\n    kubernetes cluster.local in-addr.arpa {\n        pods insecure\n    }\n}\n";
const OURS = { [SERVICE_LABELS.mesh]: "clusters" };
const READY = {
  type: "Ready",
  status: "True",
  reason: "Exported",
  message: "",
  lastTransitionTime: "2026-01-01T00:00:00Z",
};

const servers: RealServer[] = [];
let a: JoiningMember;
let b: JoiningMember;
/** The hub's client for b, from the Secret that join stored. */
let hub: KubeClient;
let folder: string;
let initialObjects: readonly string[];

describe("sharing Services with kgctl", () => {
  before(async () => {
    [a, b] = await startMembers(servers);
    folder = await mkdtemp(join(tmpdir(), "kilomesh-services-"));
    await writeFile(join(folder, "config"), kubeconfigOf([a, b]));
    await installCoreDns(b.client);
    initialObjects = await listObjects([a, b]);
  });
  after(async () => {
    for (const client of [hub, a?.client, b?.client]) client?.close();
    for (const server of servers) await server.close();
    await rm(folder, { recursive: true });
  });

  describe("join", joining);
  describe("the admission policies", guards);
  describe("the admission policy for addresses", addressGuards);
  describe("removal", removal);
  describe("recovery", recovery);
});

function joining(): void {
  it("refuses an old ClusterMesh CRD and an old ServiceImport CRD before it changes anything", async () => {
    await withOldCrd(async () =>
      assert.match(await runJoin("--services"), /^1 .*has no spec\.services; upgrade the controller/),
    );

    const crd = serviceImportCRD();
    const versions = [{ ...crd.spec.versions[0], storage: true }];
    await b.client.create(CUSTOM_RESOURCE_DEFINITIONS, { ...crd, spec: { ...crd.spec, versions } });
    assert.match(
      await runJoin("--services"),
      /^1 .*Services in b: its CRD serviceimports\S+ does not serve v1beta1/,
    );
    await b.client.patch(
      CUSTOM_RESOURCE_DEFINITIONS,
      crd.metadata.name,
      { spec: crd.spec },
      { kind: "merge" },
    );
    assert.deepEqual(await listObjects([a, b]), initialObjects);
  });

  it("refuses a cluster that shares Services in another mesh, and leaves that mesh's role alone", async () => {
    const metadata = { name: "kilomesh-services", annotations: { "kilomesh.io/joined-by": "uid/hub/other" } };
    await b.client.create(CLUSTER_ROLES, { metadata });
    assert.match(
      await runJoin("--services"),
      /^1 .*in b: it shares them in another mesh \(uid\/hub\/other\)/,
    );
    assert.match(await run("leave"), /^0 Nothing to do/);
    await b.client.delete(CLUSTER_ROLES, metadata.name);

    const clusters = [{ name: "a", local: true, allowedNetworks: ["10.8.0.0/16"] }, entryOfC()];
    const other = { name: "other", namespace };
    await a.client.create(CLUSTER_MESHES, {
      metadata: other,
      spec: { clusters, services: { enabled: true } },
    });
    assert.match(await runJoin("--services"), /^1 .*in a: it shares them in another mesh \(default\/other\)/);
    await a.client.delete(CLUSTER_MESHES, other.name, other);
  });

  it("rejects contradictory flags and an invalid retention", async () => {
    assert.match(await runJoin("--services", "--services=false"), /^2 .*on or off more than once/);
    for (const text of ["-1s", "soon", "721h"])
      assert.match(await runJoin("--services", `--endpoint-retention=${text}`), /^2 .*from 0s to 720h/);
  });

  it("does nothing about Services without the flag", async () => {
    assert.doesNotMatch(await runJoin(), /Services|kilomesh-services|DNS|multicluster/);
    assert.equal(await servicesSpec(), undefined);
    assert.match(await runJoin("--endpoint-retention=1m"), /^1 .*Services are off; give --services/);
  });

  it("prints one cluster's objects for GitOps, without credentials", async () => {
    const objects = loadAll(
      (await runJoin("--services", "--manifests=b")).replace(/^0 /, ""),
    ) as KubeObject[];
    const names = objects.map(({ kind, metadata }) => `${kind} ${metadata.name}`);
    for (const name of ["ServiceAccount clustermesh-clusters", "ClusterRole kilomesh-services"])
      assert.ok(names.includes(name), name);
    assert.ok(!names.some((name) => name.startsWith("Secret")));
    assert.equal(await servicesSpec(), undefined);
  });

  it("grants before it enables, keeps a suitable CRD, and shows the CoreDNS change", async () => {
    const output = await runJoin("--services", "--endpoint-retention", "2m");
    assert.match(
      output,
      /^0 .*done {2}b: ClusterRole kilomesh-services, to read all .*done {2}a: ClusterMesh .*sharing Services/s,
    );
    assert.match(output, /a: CustomResourceDefinition serviceimports/);
    assert.doesNotMatch(output, /b: CustomResourceDefinition serviceimports/);
    assert.match(output, /b: ClusterRoleBinding kilomesh-coredns, for ServiceAccount kube-system\/dns/);
    assert.match(output, /a: found no CoreDNS/);
    assert.match(
      output,
      /\+ kubernetes cluster\.local in-addr\.arpa clusterset\.local \{\n +\+ +multicluster clusterset\.local\n/,
    );
    assert.deepEqual(await servicesSpec(), { enabled: true, endpointRetentionSeconds: 120 });
  });

  it("keeps the setting when it runs again without the flag, and finds CoreDNS configured", async () => {
    const objects = await listObjects([a, b]);
    const Corefile = COREFILE.replace("arpa {", "arpa clusterset.local {\nmulticluster clusterset.local");
    await b.client.patch(
      CONFIG_MAPS,
      "coredns",
      { data: { Corefile } },
      { ...MERGE, namespace: "kube-system" },
    );
    const output = await runJoin();
    assert.match(
      output,
      /^0 .*done {2}b: ClusterRole kilomesh-services.*b: CoreDNS already serves clusterset\.local/s,
    );
    assert.doesNotMatch(output, /b: CustomResourceDefinition serviceimports/);
    assert.deepEqual(await listObjects([a, b]), objects);
    assert.deepEqual(await servicesSpec(), { enabled: true, endpointRetentionSeconds: 120 });
  });
}

function guards(): void {
  before(async () => {
    const { data } = await a.client.get(SECRETS, "clustermesh-clusters-b", { namespace: "kilo-system" });
    const kubeconfig = Buffer.from(data?.kubeconfig ?? "", "base64").toString();
    hub = createKubeClient({ config: parseClusterConfig(kubeconfig, "the Secret") });
    for (const [resource, object] of imported("early"))
      await until("the policies", async () =>
        /must set the label/.test(await tryCreate(resource, changed(object, { labels: {} }))),
      );
  });

  it("let the hub create, change and delete the objects of an import, also with a long name", async () => {
    for (const [resource, object] of [...imported("web"), ...imported("a-".repeat(31).concat("z"))]) {
      const { name } = (await hub.create(resource, object)).metadata;
      await hub.patch(resource, name, { metadata: { annotations: { a: "b" } } }, MERGE);
      if (resource === SERVICE_IMPORTS)
        await hub.patchStatus(resource, name, { status: { conditions: [READY] } }, MERGE);
      const unlabelled = { metadata: { labels: { [SERVICE_LABELS.mesh]: null } } };
      await assert.rejects(hub.patch(resource, name, unlabelled, MERGE), /must set the label/);
      await hub.delete(resource, name, { namespace });
    }
  });

  it("protect the objects of users and of other meshes", async () => {
    for (const labels of [{}, { [SERVICE_LABELS.mesh]: "other" }]) {
      for (const [resource, object] of imported("theirs")) {
        const { name } = (await b.client.create(resource, changed(object, { labels }))).metadata;
        const foreign = /was not imported by ClusterMesh clusters/;
        await assert.rejects(hub.patch(resource, name, object, MERGE), foreign);
        await assert.rejects(hub.delete(resource, name, { namespace }), foreign);
        if (resource === SERVICE_IMPORTS)
          await assert.rejects(
            hub.patchStatus(resource, name, { status: { conditions: [READY] } }, MERGE),
            foreign,
          );
        await b.client.delete(resource, name, { namespace });
      }
    }
  });

  it("reject finalizers and owner references, but tolerate those of others", async () => {
    const ownerReferences = [{ apiVersion: "v1", kind: "ConfigMap", name: "x", uid: "1" }];
    for (const [resource, object] of imported("held")) {
      for (const metadata of [{ finalizers: ["example.com/hold"] }, { ownerReferences }])
        assert.match(await tryCreate(resource, changed(object, metadata)), /finalizers or owner references/);
      const { name } = (await b.client.create(resource, changed(object, { ownerReferences }))).metadata;
      await hub.patch(resource, name, { metadata: { annotations: { a: "b" } } }, MERGE);
      await hub.delete(resource, name, { namespace });
    }
  });

  it("allow only selectorless ClusterIP Services with derived names", async () => {
    assert.equal(await tryCreate(SERVICES, service("web", { clusterIP: "None", ports: [] })), "");
    for (const spec of [
      { selector: { app: "db" } },
      { externalIPs: ["192.0.2.1"] },
      { type: "NodePort" },
      { type: "LoadBalancer" },
      { type: "ExternalName", externalName: "example.com" },
    ])
      assert.match(await tryCreate(SERVICES, service("web", spec)), /only ClusterIP Services without/);
    for (const name of ["web", "clusterset-web", derivedServiceName("db"), derivedServiceName("w")])
      assert.match(await tryCreate(SERVICES, changed(service("web"), { name })), /with derived names/);
  });

  it("allow only IP slices that both labels tie to one derived Service", async () => {
    const valid = slice("web", "a", ["10.1.0.5"]);
    const relabelled = (labels: object) =>
      tryCreate(ENDPOINT_SLICES, changed(valid, { labels: { ...valid.metadata.labels, ...labels } }));
    assert.match(await relabelled({ [SERVICE_LABELS.serviceName]: "kubernetes" }), /of derived Services/);
    assert.match(await relabelled({ [SERVICE_LABELS.importName]: "db" }), /of derived Services/);
    assert.match(
      await tryCreate(ENDPOINT_SLICES, changed(valid, { name: "web-abcde" })),
      /of derived Services/,
    );
    assert.match(await relabelled({ [SERVICE_LABELS.sliceManager]: "other" }), /its manager and its source/);
    assert.match(await relabelled({ [SERVICE_LABELS.sourceCluster]: "" }), /its manager and its source/);
    assert.match(
      await tryCreate(ENDPOINT_SLICES, slice("web", "a", ["example.com"], "FQDN")),
      /only IPv4 and IPv6/,
    );
  });

  it("leave the hub only the status of exports, and not that of Services", async () => {
    const metadata = { name: "web", namespace };
    await assert.rejects(hub.create(SERVICE_EXPORTS, { metadata }), /cannot create/);
    await b.client.create(SERVICE_EXPORTS, { metadata });
    const change = { metadata: { labels: { a: "b" } }, spec: { exportedLabels: { a: "b" } } };
    await assert.rejects(hub.patch(SERVICE_EXPORTS, "web", change, MERGE), /cannot patch/);
    const patched = await hub.patchStatus(
      SERVICE_EXPORTS,
      "web",
      { ...change, status: { conditions: [READY] } },
      MERGE,
    );
    assert.deepEqual(
      [patched.metadata.labels, patched.spec, patched.status],
      [undefined, undefined, { conditions: [READY] }],
    );
    await assert.rejects(hub.patchStatus(SERVICES, "kubernetes", {}, MERGE), { status: 403 });
  });
}

function addressGuards(): void {
  const NOT_ACCEPTED = /does not accept all of these endpoints/;
  const from = (source: string, addresses: readonly string[], type?: string) =>
    tryCreate(ENDPOINT_SLICES, slice("web", source, addresses, type));

  it("accepts any address while the ConfigMap is missing", async () => {
    assert.equal(await from("a", ["192.0.2.1"]), "");
  });

  it("accepts only the source's networks from the ConfigMap, and the cluster's own from its entry", async () => {
    const networks = Array.from({ length: 100 }, (_, index) => `fd00:${index + 1}::/64`);
    const data = { a: "10.1.0.0/16, oops fd00:1::/48", large: networks.join(",") };
    await b.client.create(CONFIG_MAPS, { metadata: ACCEPT, data });
    await until("the ConfigMap", async () => NOT_ACCEPTED.test(await from("a", ["192.0.2.1"])));
    assert.equal(await from("a", ["10.1.0.5", "10.1.255.255"]), "");
    assert.equal(await from("a", ["fd00:1::5"], "IPv6"), "");
    assert.equal(await from("b", ["10.2.0.5"]), "");
    assert.equal(await from("unlisted", []), "");
    assert.match(
      await from("a", ["10.1.0.5", "10.2.0.5"]),
      /from cluster a \(ConfigMap clustermesh-accept\)/,
    );
    assert.match(await from("b", ["10.1.0.5"]), /from cluster b \(its networks when it joined\)/);
    assert.match(await from("unlisted", ["10.1.0.5"]), NOT_ACCEPTED);
    const second = { ...slice("web", "a", []), endpoints: [{ addresses: ["10.1.0.5", "192.0.2.1"] }] };
    assert.match(await tryCreate(ENDPOINT_SLICES, second), NOT_ACCEPTED);
  });

  it("checks a relabelled slice against its new source", async () => {
    const { name } = (await hub.create(ENDPOINT_SLICES, slice("moved", "a", ["10.1.0.5"]))).metadata;
    const labels = { [SERVICE_LABELS.sourceCluster]: "b" };
    await assert.rejects(hub.patch(ENDPOINT_SLICES, name, { metadata: { labels } }, MERGE), NOT_ACCEPTED);
  });

  it("checks 1,000 endpoints in the last of 100 networks within the server's CEL cost limit", async () => {
    const addresses = Array.from({ length: 1_000 }, (_, index) => `fd00:100::aaaa:bbbb:cccc:${1000 + index}`);
    assert.equal(await from("large", addresses, "IPv6"), "");
  });
}

function removal(): void {
  const isGrant = (text: string) => text.includes("kilomesh-services");

  it("--services=false removes what no controller removed, then the permissions", async () => {
    for (const [resource, object] of imported("web")) await b.client.create(resource, object);
    const conditions = [{ ...READY, message: "ClusterMesh clusters: the Service is exported" }];
    await b.client.patchStatus(SERVICE_EXPORTS, "web", { status: { conditions } }, MERGE);
    const mesh = { ...MERGE, namespace: "kilo-system" };
    const annotations = { [SERVICE_CLUSTERS]: "clustermesh-clusters-b/kubeconfig local unnamed/kubeconfig" };
    await a.client.patch(CLUSTER_MESHES, "clusters", { metadata: { annotations } }, mesh);
    const output = await runJoin("--services=false", "--patience=1ms");
    assert.match(output, /^0 .*kgctl cleaned up 5\n.*done {2}b: remove ClusterRole kilomesh-services\n/s);
    assert.deepEqual(await importsIn(b), []);
    assert.deepEqual(
      fieldsOf((await b.client.get(SERVICE_EXPORTS, "web", { namespace })).status).conditions,
      [],
    );
    assert.deepEqual((await listObjects([a, b])).filter(isGrant), []);
    assert.deepEqual(await servicesSpec(), { enabled: false, endpointRetentionSeconds: 120 });
    const { metadata } = await a.client.get(CLUSTER_MESHES, "clusters", mesh);
    assert.equal(metadata.annotations?.[SERVICE_CLUSTERS], "unnamed/kubeconfig");
    assert.doesNotMatch(await runJoin("--services=false"), /remove/);
  });

  it("in a larger mesh, join warns about unnamed clusters, and leave keeps what the others share", async () => {
    const ref = { namespace: "kilo-system" };
    const clusters = [
      ...((await a.client.get(CLUSTER_MESHES, "clusters", ref)).spec?.clusters ?? []),
      entryOfC(),
    ];
    await a.client.patch(CLUSTER_MESHES, "clusters", { spec: { clusters } }, { ...MERGE, ...ref });
    assert.match(
      await runJoin("--services"),
      /^0 .*WARNING: c cannot share Services until .* --context c\n/s,
    );
    for (const source of ["b", "c"]) await a.client.create(ENDPOINT_SLICES, slice(source, source, []));
    assert.match(await run("leave", "--patience=1ms"), /^0 /);
    const { items } = await a.client.list(ENDPOINT_SLICES, { labelSelector: SERVICE_LABELS.mesh });
    assert.deepEqual(
      items.map(({ metadata }) => metadata.labels?.[SERVICE_LABELS.sourceCluster]),
      ["c"],
    );
    assert.deepEqual((await listObjects([b])).filter(isGrant), []);
    assert.equal((await listObjects([a])).filter(isGrant).length, 10);
  });

  it("leave keeps only the exports, the CRDs and the role of CoreDNS, even after the mesh was deleted", async () => {
    assert.match(
      await runJoin(),
      /^0 .*done {2}b: ClusterRole kilomesh-services/s,
      "a new member shares too",
    );
    for (const [resource, object] of imported("web")) await b.client.create(resource, object);
    await a.client.delete(CLUSTER_MESHES, "clusters", { namespace: "kilo-system" });
    assert.match(await run("leave", "--patience=1ms"), /^0 /);
    assert.deepEqual(await importsIn(b), []);
    assert.deepEqual(
      (await listObjects([a, b])).filter((text) => !initialObjects.includes(text)),
      ["b ClusterRole undefined/kilomesh-coredns", "b ClusterRoleBinding undefined/kilomesh-coredns"],
    );
    assert.equal((await b.client.list(SERVICE_EXPORTS)).items.length, 1);
    assert.match(await run("leave"), /^0 Nothing to do/);
  });

  it("the controller imports with what join grants, and cleans up before kgctl revokes it", async () => {
    const metadata = { name: "web", namespace };
    await b.client.create(SERVICES, { metadata, spec: { ports: [{ port: 80 }] } });
    const labels = { [SERVICE_LABELS.serviceName]: "web" };
    const source = {
      ...slice("web", "b", ["10.2.0.5"]),
      metadata: { ...metadata, labels },
      ports: [{ name: "", port: 80 }],
    };
    await b.client.create(ENDPOINT_SLICES, source);
    const [server] = servers;
    assert.ok(server !== undefined);
    const controller = await startController(server, a.client, folder);
    try {
      for (const stop of [() => runJoin("--services=false"), () => run("leave")]) {
        assert.match(await runJoin("--services"), /^0 /);
        await until(
          "the imports",
          async () => (await importsIn(a)).length + (await importsIn(b)).length === 6,
        );
        const output = await stop();
        assert.match(output, /^0 /);
        assert.doesNotMatch(output, /in time/);
        assert.deepEqual([await importsIn(a), await importsIn(b)], [[], []]);
      }
      assert.doesNotMatch(controller.output(), /orbidden|denied/);
    } catch (error) {
      throw new Error(`${String(error)}\n${controller.output()}`, { cause: error });
    } finally {
      await controller.stop();
    }
  });
}

function recovery(): void {
  const mesh = { kind: "merge", namespace: "kilo-system" } as const;

  it("--services=false works after a rollback of the controller, and join works again after it", async () => {
    assert.match(await runJoin("--services"), /^0 /);
    const { generation } = (await a.client.get(CLUSTER_MESHES, "clusters", mesh)).metadata;
    const annotations = { [SERVICES_BACKUP]: JSON.stringify({ generation }) };
    await a.client.patch(CLUSTER_MESHES, "clusters", { metadata: { annotations } }, mesh);
    await withOldCrd(async () => {
      await until("the pruning", async () => (await servicesSpec()) === undefined);
      assert.match(await runJoin(), /^1 .*or give --services=false/);
      assert.match(await runJoin("--services=false"), /^0 .*remove ClusterRole kilomesh-services/s);
      assert.match(await runJoin(), /^0 /);
    });
    await until("the CRD", async () => {
      await a.client.patch(CLUSTER_MESHES, "clusters", { spec: { services: { enabled: true } } }, mesh);
      return (await servicesSpec()) !== undefined;
    });
  });

  it("join without the flag renews the token of a cluster that shares Services elsewhere", async () => {
    const metadata = { name: "kilomesh-services", annotations: { "kilomesh.io/joined-by": "uid/hub/other" } };
    await b.client.create(CLUSTER_ROLES, { metadata });
    const output = await runJoin();
    assert.match(output, /^0 .*WARNING: cannot share Services in b: .*done {2}a: Secret /s);
    assert.doesNotMatch(output, /b: ClusterRole kilomesh-services/);
    await b.client.delete(CLUSTER_ROLES, metadata.name);
  });

  it("leave keeps the conditions that another implementation wrote", async () => {
    await b.client.patchStatus(SERVICE_EXPORTS, "web", { status: { conditions: [READY] } }, MERGE);
    assert.match(await run("leave", "--patience=1ms"), /^0 /);
    assert.deepEqual((await b.client.get(SERVICE_EXPORTS, "web", { namespace })).status, {
      conditions: [READY],
    });
  });

  it("the documented commands for a lost hub remove what leave would", async () => {
    const objects = await listObjects([b]);
    assert.match(await runJoin("--services"), /^0 /);
    for (const [resource, object] of imported("web")) await b.client.create(resource, object);
    const commands =
      (await readFile("docs/clusters/clustermesh.md", "utf8")).match(/^kubectl delete [^#\n]*/gm) ?? [];
    assert.equal(commands.length, 3);
    for (const command of commands) {
      const args = [`--kubeconfig=${folder}/config`, "--context=b", `--cache-dir=${folder}/cache`];
      await promisify(execFile)("kubectl", [...args, ...command.trim().split(" ").slice(1)]);
    }
    assert.deepEqual([await listObjects([b]), await importsIn(b)], [objects, []]);
  });
}

async function importsIn({ client }: JoiningMember): Promise<string[]> {
  const lists = imported("web").map(([resource]) =>
    client.list(resource, { labelSelector: SERVICE_LABELS.mesh }),
  );
  return (await Promise.all(lists)).flatMap(({ items }) => items.map(({ metadata }) => metadata.name));
}

function run(subcommand: string, ...flags: string[]): Promise<string> {
  const common = [`--kubeconfig=${folder}/config`, "--context=a", "--context=b", "--yes"];
  return runCommand(["clustermesh", subcommand, ...flags, ...common]);
}

function runJoin(...flags: string[]): Promise<string> {
  return run(
    "join",
    ...flags,
    "--wait=false",
    "--services",
    "a=none",
    "--services=b=none",
    `--server=b=${b.config.server}`,
  );
}

/** The ClusterMesh CRD as a controller without Services installs it. */
async function withOldCrd(body: () => Promise<void>): Promise<void> {
  const path = "/spec/versions/0/schema/openAPIV3Schema/properties/spec/properties/services";
  const { metadata, spec } = CLUSTER_MESH_CRD;
  await a.client.patch(CUSTOM_RESOURCE_DEFINITIONS, metadata.name, [{ op: "remove", path }], {
    kind: "json",
  });
  await body();
  await a.client.patch(CUSTOM_RESOURCE_DEFINITIONS, metadata.name, { spec }, { kind: "merge" });
}

function entryOfC() {
  return {
    name: "c",
    kubeconfigSecretRef: { name: "c", key: "kubeconfig" },
    allowedNetworks: ["10.3.0.0/16"],
  };
}

async function servicesSpec() {
  return (await a.client.get(CLUSTER_MESHES, "clusters", { namespace: "kilo-system" })).spec?.services;
}

/** Resolves to the denial, or to "" if the hub could create the object, which is then deleted. */
async function tryCreate(resource: Resource<KubeObject>, object: KubeObject): Promise<string> {
  const denial = await denialOf(hub.create(resource, object));
  if (denial === undefined) await b.client.delete(resource, object.metadata.name, { namespace });
  return denial ?? "";
}

function changed(object: KubeObject, metadata: object): KubeObject {
  return { ...object, metadata: { ...object.metadata, ...metadata } };
}

function imported(name: string): readonly (readonly [Resource<KubeObject>, KubeObject])[] {
  const serviceImport = {
    metadata: { name, namespace, labels: OURS },
    spec: { type: "ClusterSetIP", ports: [] },
  };
  return [
    [SERVICE_IMPORTS, serviceImport],
    [SERVICES, service(name)],
    [ENDPOINT_SLICES, slice(name, "a", ["10.1.0.5"])],
  ];
}

function service(name: string, spec: object = {}) {
  const labels = { ...OURS, [SERVICE_LABELS.importName]: name };
  return {
    metadata: { name: derivedServiceName(name), namespace, labels },
    spec: { ports: [{ port: 80 }], ...spec },
  };
}

function slice(name: string, source: string, addresses: readonly string[], addressType = "IPv4") {
  const { metadata } = service(name);
  const labels = {
    ...metadata.labels,
    [SERVICE_LABELS.serviceName]: metadata.name,
    [SERVICE_LABELS.sourceCluster]: source,
    [SERVICE_LABELS.sliceManager]: SLICE_MANAGER,
  };
  const endpoints = addresses.map((address) => ({ addresses: [address] }));
  return { metadata: { name: `${metadata.name}-0123456789`, namespace, labels }, addressType, endpoints };
}

/** Only the objects. No pod runs. */
async function installCoreDns(client: KubeClient): Promise<void> {
  const metadata = { name: "coredns", namespace: "kube-system" };
  await client.create(CONFIG_MAPS, { metadata, data: { Corefile: COREFILE } });
  const labels = { "k8s-app": "kube-dns" };
  const spec = {
    serviceAccountName: "dns",
    containers: [{ name: "coredns", image: "registry.example:5000/coredns/coredns:v1.12.2" }],
    volumes: [{ name: "config", configMap: { name: "coredns" } }],
  };
  await client.create(DEPLOYMENTS, {
    metadata,
    spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec } },
  });
}
