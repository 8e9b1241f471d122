/** Joins two real API servers into a ClusterMesh and separates them again. */
import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import {
  CLUSTER_MESHES,
  type ClusterContext,
  credentialLifetime,
  type JoinInput,
  type JoiningMember,
  type MembershipStep,
  planJoin,
  planLeave,
} from "../../../../src/clustermesh/index.ts";
import { OTHER_CA, TEST_CA } from "../../../../src/kube/certificates.test-kit.ts";
import {
  CONFIG_MAPS,
  CUSTOM_RESOURCE_DEFINITIONS,
  createKubeClient,
  ignoreNotFound,
  type KubeClient,
  NODES,
  PEERS,
  parseClusterConfig,
  SECRETS,
  SERVICE_ACCOUNTS,
} from "../../../../src/kube/index.ts";
import { systemClock } from "../../../../src/runtime/index.ts";
import { startController } from "./clustermesh-controller.ts";
import { denialOf, until } from "./clustermesh-hub.ts";
import { kubeconfigOf, listObjects, runCommand, startMembers } from "./clustermesh-members.ts";
import { GATEWAY_TOKEN, startGateway } from "./gateway.ts";
import type { RealServer } from "./servers.ts";
import { HAS_POLICIES, MINOR } from "./versions.ts";

/** Without the ServiceCIDR API these clusters do not reveal their Service range, and join asks for it. */
const HAS_SERVICE_CIDRS = MINOR >= 33;
const ASKS_FOR_RANGE = /cannot join a: .*give --services a=CIDR/;

describe("joining and leaving a ClusterMesh", () => {
  const servers: RealServer[] = [];
  const clients: KubeClient[] = [];
  let a: JoiningMember;
  let b: JoiningMember;
  let initialObjects: readonly string[];
  before(async () => {
    [a, b] = await startMembers(servers);
    clients.push(a.client, b.client);
    initialObjects = await listObjects([a, b]);
  });
  after(async () => {
    for (const client of clients) client.close();
    for (const server of servers) await server.close();
  });

  it("planning a join discovers the networks and creates nothing", async () => {
    const { clusters, steps } = await planJoin(input());
    const [first = { networks: [] }] = clusters;
    assert.ok(first.networks !== "kept");
    assert.deepEqual(
      first.networks.map(({ kind, prefixes, from }) => [kind, prefixes.map(({ text }) => text).join(), from]),
      [
        ["pods", "10.1.0.0/24", "pod CIDRs of its nodes"],
        ["tunnels", "10.200.0.0/24", "tunnel addresses of its nodes"],
        ["services", "10.113.0.0/16", "given"],
      ],
    );
    assert.match(steps.map(({ text }) => text).join("\n"), /b: ClusterRole clustermesh-prod\n/);
    assert.deepEqual(await listObjects([a, b]), initialObjects);
  });

  it("rejects overlapping Service ranges while planning", async () => {
    const plan = (ofA: JoiningMember["networks"], ofB: JoiningMember["networks"]) =>
      planJoin({ ...input(), hub: { ...a, networks: ofA }, others: [{ ...b, networks: ofB }] });
    const none = { services: [] };
    await assert.rejects(
      plan({}, {}),
      HAS_SERVICE_CIDRS
        ? /10\.96\.0\.0\/12.*must not overlap.*--services a=none --services b=none/
        : ASKS_FOR_RANGE,
    );
    await assert.rejects(
      plan({}, none),
      HAS_SERVICE_CIDRS ? /where b has services of its own; --services a=none/ : ASKS_FOR_RANGE,
    );
    const { clusters } = await plan(none, none);
    assert.deepEqual(clusters[1]?.entry.allowedNetworks, ["10.2.0.0/24", "10.200.1.0/24"]);
  });

  it("installs the Peer CRD where it is missing", async () => {
    await b.client.delete(CUSTOM_RESOURCE_DEFINITIONS, "peers.kilo.squat.ai");
    await until(
      "the CRD is gone",
      async () => (await b.client.list(PEERS).catch(ignoreNotFound)) === undefined,
    );
    const { steps } = await planJoin(input());
    assert.match(steps[0]?.text ?? "", /b: CustomResourceDefinition peers\.kilo\.squat\.ai/);
    await runAll(steps.slice(0, 1));
    await until(
      "Peers are served",
      async () => (await b.client.list(PEERS).catch(ignoreNotFound)) !== undefined,
    );
  });

  it("does not touch a service account of the same name that has another owner", async () => {
    const metadata = { name: "clustermesh-prod", namespace: "kube-system" };
    await b.client.create(SERVICE_ACCOUNTS, { metadata });
    await assert.rejects(
      planJoin(input()),
      /ServiceAccount kube-system\/clustermesh-prod there was not created by kgctl/,
    );
    const annotations = { "kilomesh.io/joined-by": "x/y/prod" };
    await b.client.patch(
      SERVICE_ACCOUNTS,
      metadata.name,
      { metadata: { annotations } },
      { ...metadata, kind: "merge" },
    );
    await assert.rejects(planJoin(input()), /belongs to another hub \(x\/y\/prod\)/);
    await runAll(await planLeave({ ...input(), leaving: [b], timeoutMs: 0, clock: systemClock }));
    await b.client.delete(SERVICE_ACCOUNTS, metadata.name, metadata);
  });

  it("join creates an account, policies, a working kubeconfig and a ClusterMesh, and is idempotent", async () => {
    const output = await runAll((await planJoin(input())).steps);
    assert.match(output, /the token expires at 20/);
    const mesh = await a.client.get(CLUSTER_MESHES, "prod", { namespace: "kilo-system" });
    assert.deepEqual(
      mesh.spec?.clusters.map(({ name, local, allowedNetworks }) => [name, local, allowedNetworks.join()]),
      [
        ["a", true, "10.1.0.0/24,10.200.0.0/24,10.113.0.0/16"],
        ["b", false, "10.2.0.0/24,10.200.1.0/24,10.112.0.0/16"],
      ],
    );
    const hub = createKubeClient({ config: await storedConfig() });
    clients.push(hub);
    await until("the role", async () => (await denialOf(hub.list(NODES))) === undefined);

    const created = await listObjects([a, b]);
    const known = { hub: { ...a, networks: {} }, others: [{ ...b, networks: {} }] };
    const again = await planJoin({ ...input(), ...known });
    assert.equal(again.clusters[1]?.networks, "kept");
    await runAll(again.steps);
    assert.deepEqual(await listObjects([a, b]), created);
  });

  it("a plan survives a change of the mesh's status, but not of its spec", async () => {
    const options = { kind: "merge", namespace: "kilo-system" } as const;
    const [first, second] = [await planJoin(input()), await planJoin(input())];
    await a.client.patchStatus(CLUSTER_MESHES, "prod", { status: { clustersReady: "2/2" } }, options);
    await runAll(first.steps.slice(-1));
    await a.client.patch(CLUSTER_MESHES, "prod", { spec: { strictNetworks: true } }, options);
    await assert.rejects(runAll(second.steps.slice(-1)), { status: 409 });
  });

  it("removing one cluster from a larger mesh keeps the others", async () => {
    const namespace = "kilo-system";
    const mesh = await a.client.get(CLUSTER_MESHES, "prod", { namespace });
    const ref = { name: "c", key: "kubeconfig" };
    const c = { name: "c", kubeconfigSecretRef: ref, allowedNetworks: ["10.3.0.0/16"] };
    const clusters = [...(mesh.spec?.clusters ?? []), c];
    await a.client.patch(CLUSTER_MESHES, "prod", { spec: { clusters } }, { kind: "merge", namespace });
    await runAll(await planLeave({ ...input(), leaving: [b], timeoutMs: 0, clock: systemClock }));
    const left = await a.client.get(CLUSTER_MESHES, "prod", { namespace });
    assert.deepEqual(
      left.spec?.clusters.map(({ name }) => name),
      ["a", "c"],
    );
    const isHubPolicy = (text: string) => text.startsWith("a ValidatingAdmissionPolicy");
    const remaining = (await listObjects([a, b])).filter((text) => !isHubPolicy(text));
    assert.deepEqual(remaining, initialObjects);
    await a.client.delete(CLUSTER_MESHES, "prod", { namespace });
    await runAll((await planJoin(input())).steps);
  });

  it("leave removes everything that join created, even without a running controller", async () => {
    const { uid } = (await a.client.get(CLUSTER_MESHES, "prod", { namespace: "kilo-system" })).metadata;
    const labels = { "kilo-clustermesh.io/mesh": "prod", "kilo-clustermesh.io/source-cluster": "a" };
    const spec = { publicKey: `${"A".repeat(42)}E=`, allowedIPs: ["10.1.0.0/24"] };
    const owned = { ...labels, "kilomesh.io/owner": uid ?? "" };
    await b.client.create(PEERS, { metadata: { name: "ours", labels: owned }, spec });
    await b.client.create(PEERS, {
      metadata: { name: "theirs", labels: { ...owned, "kilomesh.io/owner": "x" } },
      spec,
    });
    const finalizers = ["kilo-clustermesh.io/cleanup"];
    await a.client.patch(
      CLUSTER_MESHES,
      "prod",
      { metadata: { finalizers } },
      { kind: "merge", namespace: "kilo-system" },
    );

    const leave = () => planLeave({ ...input(), leaving: [b], timeoutMs: 100, clock: systemClock });
    assert.match(await runAll(await leave()), /no controller removed them in time, so kgctl deleted 1\b/);
    await b.client.delete(PEERS, "theirs");
    assert.deepEqual(await listObjects([a, b]), initialObjects);
    assert.deepEqual((await a.client.list(CLUSTER_MESHES)).items, []);
    assert.deepEqual(await leave(), [], "nothing is left to do");
  });

  it("the controller syncs Peers with the permissions from join, and removes them on leave", async () => {
    const folder = await mkdtemp(join(tmpdir(), "kilomesh-join-"));
    await runAll((await planJoin(input())).steps);
    const controller = await startController(serverOf(a), a.client, folder);
    const namesIn = async ({ client }: ClusterContext) => {
      return (await client.list(PEERS)).items.map(({ metadata }) => metadata.name).join();
    };
    try {
      await until(
        "Peers",
        async () => `${await namesIn(a)} ${await namesIn(b)}` === "prod--b--b1 prod--a--a1",
      );
      const output = await runAll(
        await planLeave({ ...input(), leaving: [b], timeoutMs: 60_000, clock: systemClock }),
      );
      assert.doesNotMatch(output, /no controller/);
      assert.deepEqual(await listObjects([a, b]), initialObjects);
      assert.doesNotMatch(controller.output(), /403|orbidden/);
    } catch (error) {
      throw new Error(`${String(error)}\n${controller.output()}`, { cause: error });
    } finally {
      await controller.stop();
      await rm(folder, { recursive: true });
    }
  });

  it("kgctl previews, confirms, joins, reports status and leaves", async () => {
    const folder = await mkdtemp(join(tmpdir(), "kilomesh-kgctl-"));
    try {
      const file = join(folder, "config");
      await writeFile(file, kubeconfigOf([a, b]));
      const run = (subcommand: string, ...flags: string[]) =>
        runCommand([
          "clustermesh",
          subcommand,
          `--kubeconfig=${file}`,
          "--context=a",
          "--context=b",
          ...flags,
        ]);
      const serverFlag = `--server=b=${b.config.server}`;
      const services = ["--services=a=10.113.0.0/16", "--services=b=10.112.0.0/16", serverFlag];

      const preview = await run("join", "--dry-run", ...services);
      assert.match(
        preview,
        /^0 Networks:\n {2}a:\n {4}pods 10\.1\.0\.0\/24 \(pod CIDRs of its nodes; WARNING: /,
      );
      if (HAS_POLICIES)
        assert.match(preview, /Steps \(dry run\):\n {2}b: ValidatingAdmissionPolicy clustermesh-clusters\n/);
      else
        assert.match(
          preview,
          /b gets no admission policies: its API server has no ValidatingAdmissionPolicy/,
        );
      const sharing = await run("join", "--dry-run", "--services", ...services);
      assert.match(sharing, /^0 .*b: ClusterRole kilomesh-services, /s);
      assert.equal(/the hub can change or delete any Service/.test(sharing), !HAS_POLICIES);
      assert.match(await run("join", ...services), /^1 .*Continue\? \[y\/N\] Nothing was changed\.\n$/s);
      assert.deepEqual(await listObjects([a, b]), initialObjects);
      assert.match(
        await run("join", serverFlag),
        HAS_SERVICE_CIDRS ? /^1 kgctl: cannot join: .*10\.96\.0\.0\/12/ : ASKS_FOR_RANGE,
      );
      assert.match(
        await run("join"),
        /^1 kgctl: cannot join b: .* which the hub cannot use; give --server b=URL/,
      );

      assert.match(
        await run("join", "--yes", "--wait=false", ...services),
        /^0 .*done {2}a: ClusterMesh kilo-system\/clusters of a, b\n$/s,
      );
      assert.match(
        await run("join", "--yes", "--patience=1s", ...services),
        /^1 .*no status yet; is the controller .* running.*has not become ready/s,
      );
      const status = await run("status");
      assert.match(status, /^1 ClusterMesh kilo-system\/clusters of a, b: no status yet/);
      assert.match(status, /b: valid until 20.*, renewed at half of its lifetime/);
      assert.match(await run("leave", "--yes", "--patience=1ms"), /^0 /);
      assert.deepEqual(await listObjects([a, b]), initialObjects);
    } finally {
      await rm(folder, { recursive: true });
    }
  });

  it("kgctl stores only a kubeconfig that works, also through a proxy like Rancher's", async (t) => {
    const folder = await mkdtemp(join(tmpdir(), "kilomesh-kgctl-"));
    const gateway = await startGateway(b.config);
    const { SSL_CERT_FILE } = process.env;
    t.after(async () => {
      if (SSL_CERT_FILE === undefined) delete process.env.SSL_CERT_FILE;
      else process.env.SSL_CERT_FILE = SSL_CERT_FILE;
      gateway.close();
      await rm(folder, { recursive: true });
    });
    process.env.SSL_CERT_FILE = join(folder, "roots");
    await writeFile(join(folder, "roots"), `${OTHER_CA}${TEST_CA}`);
    const file = JSON.parse(kubeconfigOf([a, b]));
    file.clusters[1].cluster = { server: gateway.url };
    file.users[1].user = { token: GATEWAY_TOKEN, as: "jane", "as-groups": ["system:masters"] };
    await writeFile(join(folder, "config"), JSON.stringify(file));
    const common = [`--kubeconfig=${folder}/config`, "--context=a", "--context=b", "--name=prod", "--yes"];
    const services = ["--services=a=none", "--services=b=none", "--wait=false"];
    const joinAt = (server: string, ...flags: string[]) =>
      runCommand(["clustermesh", "join", ...common, ...services, `--server=b=${server}`, ...flags]);
    const stored = async () => {
      const { data } = await a.client.get(SECRETS, "clustermesh-prod-b", { namespace: "kilo-system" });
      return Buffer.from(data?.kubeconfig ?? "", "base64").toString("utf8");
    };
    /** Uses the Secret as the controller does, which would reject impersonation. */
    const workingCa = async () => {
      const client = createKubeClient({ config: parseClusterConfig(await stored(), "the Secret") });
      clients.push(client);
      assert.equal((await client.list(NODES)).items[0]?.metadata.name, "b1");
      return client.config.credentials().ca?.trim();
    };

    gateway.passesTokens = true;
    assert.match(await joinAt(gateway.url), /^0 .*its CA is from this machine's trust store/s);
    assert.equal(await workingCa(), TEST_CA.trim());

    gateway.passesTokens = false;
    const working = await stored();
    assert.match(
      await joinAt(gateway.url),
      /^1 .*rejects the new service account token \(401.*--server b=URL/s,
    );
    assert.match(await joinAt(b.config.server), /^1 .*does not work .*not signed by the CA/s);
    assert.equal(await stored(), working);

    const { ca = "" } = b.config.credentials();
    const metadata = { name: "kube-root-ca.crt", namespace: "kube-system" };
    await b.client.create(CONFIG_MAPS, { metadata, data: { "ca.crt": ca } });
    assert.match(await joinAt(b.config.server), /^0 /);
    assert.equal(await workingCa(), ca.trim());

    assert.match(await joinAt("https://127.0.0.1:1"), /^0 .*WARNING: it is untested/s);
    assert.match(await joinAt(gateway.url, "--verify=false"), /^0 /);
    assert.match(await joinAt("b.example:6443"), /^2 .*--server: expected NAME=https:/);
  });

  it("planning warns that the hub will not use this machine's proxy", async () => {
    const proxyFor = () => ({ url: new URL("socks5://proxy.test:1080"), createAgent: () => assert.fail() });
    const { warnings } = await planJoin({
      ...input(),
      others: [{ ...b, config: { ...b.config, proxyFor } }],
    });
    assert.match(warnings.join(), /you reach b through the proxy proxy\.test:1080, but the hub connects/);
  });

  function serverOf({ config }: ClusterContext): RealServer {
    const found = servers.find(({ cluster }) => cluster.url === config.server);
    assert.ok(found !== undefined);
    return found;
  }

  function input(): JoinInput {
    const controller = { namespace: "kilo-system", name: "clustermesh" };
    return {
      hub: a,
      others: [b],
      namespace: "kilo-system",
      name: "prod",
      kiloNamespace: "kube-system",
      controller,
    };
  }

  async function storedConfig() {
    const secret = await a.client.get(SECRETS, "clustermesh-prod-b", { namespace: "kilo-system" });
    const text = Buffer.from(secret.data?.kubeconfig ?? "", "base64").toString("utf8");
    const config = parseClusterConfig(text, "the Secret");
    assert.ok((credentialLifetime(config).expiresAt ?? 0) > Date.now() / 1_000 + 6 * 86_400);
    assert.equal(secret.metadata.annotations?.["kilomesh.io/rejoin"], "join b");
    return config;
  }
});

async function runAll(steps: readonly MembershipStep[]): Promise<string> {
  const output: string[] = [];
  for (const step of steps) output.push((await step.run()) ?? "");
  return output.join("\n");
}
