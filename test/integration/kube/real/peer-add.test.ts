import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { after, afterEach, before, describe, it } from "node:test";
import { PEER_CRD } from "../../../../src/api/index.ts";
import { createKubeClient, type KubeClient, NODES, PEERS } from "../../../../src/kube/index.ts";
import { executeLocally } from "../../../../src/lab/hosts/command.ts";
import { K1, key, prefix, twoLocations } from "../../../../src/mesh/fixtures.test-kit.ts";
import { CLUSTERMESH_LABELS } from "../../../../src/mesh/index.ts";
import { type PeerClient, type PeerSummary, registerPeer } from "../../../../src/vpn/peers/index.ts";
import { read } from "../../../repo/checks/sources.ts";
import { configOf, kubeconfigOf, type RealServer, startServer } from "./servers.ts";

describe("kube-apiserver: kgctl peer and trace", () => {
  let server: RealServer;
  let client: KubeClient;
  let folder: string;

  const run = (command: string[], input?: string) =>
    executeLocally(command, { input, environment: { KUBECONFIG: join(folder, "config"), HOME: folder } });

  async function kgctl(line: string, status = 0) {
    const result = await run([resolve("bin/kgctl"), ...line.split(" ")]);
    assert.equal(result.status, status, `${line}: ${result.stderr}`);
    return result.stdout + result.stderr;
  }

  async function kubectl(line: string, ...items: object[]) {
    const input = items.length === 0 ? undefined : JSON.stringify({ apiVersion: "v1", kind: "List", items });
    const result = await run(["kubectl", ...line.split(" ")], input);
    assert.equal(result.status, 0, result.stderr);
  }

  const listed = async (): Promise<PeerSummary[]> => JSON.parse(await kgctl("peer list -o json")).peers;
  const peer = (name: string, spec: object, labels = {}) =>
    client.create(PEERS, {
      apiVersion: "kilo.squat.ai/v1alpha1",
      kind: "Peer",
      metadata: { name, labels },
      spec,
    });

  /** No agent runs, so the tests check the nodes in. */
  async function checkIn() {
    const lastSeen = Math.floor(Date.now() / 1_000);
    for (const node of twoLocations({ a1: { lastSeen }, a2: { lastSeen }, b1: { lastSeen } }))
      await client.patch(
        NODES,
        node.metadata.name,
        { apiVersion: "v1", kind: "Node", ...node },
        { kind: "apply" },
      );
  }

  before(async () => {
    [server, folder] = await Promise.all([startServer(), mkdtemp(join(tmpdir(), "kilomesh-peer-"))]);
    await writeFile(join(folder, "config"), JSON.stringify(kubeconfigOf(server)));
    client = createKubeClient({ config: configOf(server), userAgent: "test" });
    await kubectl("apply -f -", PEER_CRD);
    await kubectl(`wait --for=condition=Established crd/${PEER_CRD.metadata.name}`);
    await checkIn();
  });

  afterEach(async () => {
    for (const { metadata } of (await client.list(PEERS)).items) await client.delete(PEERS, metadata.name);
    await checkIn();
  });

  after(async () => {
    client?.close();
    await server?.close();
    await rm(folder, { recursive: true });
  });

  it("gives concurrent processes different addresses, which are the ones that they print", async () => {
    const names = Array.from({ length: 14 }, (_, index) => `p${String(index).padStart(2, "0")}`);
    const outputs = await Promise.all(names.map((name) => kgctl(`peer add ${name} --pool 10.5.0.0/27`)));
    const printed = outputs.map((text) => /^Address = (.*)$/m.exec(text)?.[1]);
    assert.equal(new Set(printed).size, names.length);
    assert.deepEqual(
      (await listed()).map(({ allowedIPs, accepted }) => [allowedIPs, accepted]),
      printed.map((address) => [[address], true]),
    );
  });

  it("gives different addresses to clients that all start with the same one", async () => {
    const size = 40;
    let release = () => {};
    const everyoneListed = new Promise<void>((resolve) => {
      release = resolve;
    });
    let arrived = 0;
    const lockstep = withHook("create", () => {
      if (++arrived === size) release();
      return everyoneListed;
    });
    await Promise.all(
      Array.from({ length: size }, (_, index) => registerPeer(lockstep, request(index + 10))),
    );
    assert.equal(new Set((await listed()).flatMap(({ allowedIPs }) => allowedIPs)).size, size);
  });

  it("does not change or delete a Peer that replaced its own", async () => {
    const replacing = withHook("patch", async () => {
      await client.delete(PEERS, "n10");
      await peer("n10", { publicKey: key(99), allowedIPs: ["10.6.0.1/32"] });
    });
    await assert.rejects(registerPeer(replacing, request(10)), /uid/i);
    assert.deepEqual(
      (await listed()).map(({ allowedIPs }) => allowedIPs),
      [["10.6.0.1/32"]],
    );
  });

  it("discovers the Service range, the DNS server and the cluster's domain", async () => {
    assert.match(await kgctl("peer add lap --dns --service-cidr 10.96.0.0/12", 1), /pass --dns-server/);
    const metadata = { name: "coredns", namespace: "kube-system", labels: { "k8s-app": "kube-dns" } };
    const Corefile =
      ".:53 {\n  errors\n  kubernetes corp.internal in-addr.arpa {\n    pods insecure\n  }\n}\n";
    const spec = { clusterIP: "10.96.0.53", ports: [{ port: 53, protocol: "UDP" }] };
    await kubectl(
      "apply -f -",
      { apiVersion: "v1", kind: "Service", metadata, spec },
      { apiVersion: "v1", kind: "ConfigMap", metadata, data: { Corefile } },
    );
    // The ServiceCIDR API is served from Kubernetes 1.33.
    const hasRangeApi = Number(server.version.split(".")[1]) >= 33;
    const text = await kgctl(`peer add lap --dns${hasRangeApi ? "" : " --service-cidr 10.96.0.0/12"}`);
    assert.match(text, /^DNS = 10.96.0.53, svc.corp.internal, corp.internal$/m);
    assert.match(text, /^AllowedIPs = .*, 10.96.0.0\/12$/m);
    if (!hasRangeApi) return;
    assert.match(await kgctl("peer add other --address 10.96.3.3", 1), /which is the Service range/);
    assert.match(await kgctl("trace a1 10.96.0.53", 1), /is a Service address/);
  });

  it("takes a public key, unless a node has it", async () => {
    assert.match(await kgctl(`peer add lap --public-key ${K1}`, 1), /it has the same public key as Node a1/);
    assert.doesNotMatch(
      await kgctl(`peer add lap --public-key ${key(9)} --address 10.7.0.7`),
      /^PrivateKey/m,
    );
    assert.deepEqual(
      (await listed()).map(({ publicKey, allowedIPs }) => [publicKey, allowedIPs]),
      [[key(9), ["10.7.0.7/32"]]],
    );
  });

  it("lists managed and rejected Peers, and removes all named Peers or none", async () => {
    const labels = { [CLUSTERMESH_LABELS.mesh]: "global", [CLUSTERMESH_LABELS.source]: "west" };
    await peer("west-1", { publicKey: key(7), allowedIPs: ["10.7.0.0/24"] }, labels);
    await peer("laptop", { publicKey: key(8), allowedIPs: ["10.5.0.1/32"] });
    await peer("twin", { publicKey: key(9), allowedIPs: ["10.5.0.1/32"] });
    const table = await kgctl("peer list");
    assert.match(table, /^west-1 +yes +10.7.0.0\/24 +- +ClusterMesh global \(cluster west\) +anything$/m);
    assert.match(table, /^twin +no /m);
    assert.match(table, /^Peer twin: .*duplicates .* Peer laptop/m);

    const refused = await kgctl("peer remove twin latpop west-1", 1);
    assert.match(refused, /did you mean laptop\?.*\n.*disconnect cluster west with .*\nNothing was removed/);
    assert.equal(await kgctl("peer remove twin laptop twin"), "Removed Peer laptop.\nRemoved Peer twin.\n");
    assert.deepEqual(
      (await listed()).map(({ name }) => name),
      ["west-1"],
    );
  });

  it("traces between pods by name, as docs/operate/kgctl.md shows", async () => {
    const pod = (name: string, spec: object) => ({
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name, namespace: "default" },
      spec: { automountServiceAccountToken: false, containers: [{ name: "c", image: "none" }], ...spec },
    });
    await kubectl(
      "apply -f -",
      { apiVersion: "v1", kind: "ServiceAccount", metadata: { name: "default", namespace: "default" } },
      pod("web", { nodeName: "a2" }),
      pod("db", { nodeName: "b1" }),
      pod("proxy", { nodeName: "a1", hostNetwork: true }),
      pod("pending", {}),
    );
    for (const [name, ip] of Object.entries({ web: "10.244.1.5", db: "10.244.2.7", proxy: "10.0.1.1" }))
      await kubectl(`patch pod ${name} --subresource=status -p {"status":{"podIP":"${ip}"}}`);
    const [text, withoutAgents] = (await kgctl("trace pod/default/web default/db")).split(/\n(?=Could not)/);
    assert.equal(withoutAgents, "Could not ask a1, a2 and b1 whether these hops work.\n");
    assert.ok(
      read("docs/operate/kgctl.md").includes(`$ kgctl trace default/web default/db\n${text}\`\`\``),
      text,
    );
    assert.match(
      await kgctl("trace default/proxy default/db"),
      /^Planned path from Node a1 \(10.0.1.1\) to Pod default\/db/,
    );
    assert.match(await kgctl("trace default/wep a1", 1), /no pod named wep \(did you mean web\?\)/);
    assert.match(await kgctl("trace default/pending a1", 1), /has no address yet/);
    assert.match(await kgctl("trace a1 b11", 1), /did you mean b1\?/);
    assert.match(await kgctl("trace 192.0.2.1 a1", 1), /cannot be the source/);
    assert.match(await kgctl("trace pod/web a1", 2), /is none of/);
  });

  function request(number: number) {
    return {
      name: `n${number}`,
      publicKey: key(number),
      persistentKeepalive: 0,
      pools: [prefix("10.5.0.0/24")],
      used: [],
    };
  }

  /** A client that runs `hook` before each request with this verb. */
  function withHook(verb: keyof PeerClient, hook: () => Promise<void>): PeerClient {
    return new Proxy(client, {
      get:
        (target, name: keyof PeerClient) =>
        async (...args: unknown[]) => {
          if (name === verb) await hook();
          return Reflect.apply(target[name], target, args);
        },
    });
  }
});
