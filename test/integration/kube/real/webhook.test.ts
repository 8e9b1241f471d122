/** Runs `kg webhook` with the objects in deploy/webhook.yaml, called by a real kube-apiserver. */
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "node:tls";
import { PEER_CRD, WEBHOOK_ACCESS } from "../../../../src/api/index.ts";
import { CLUSTER_MESH_CRD, CLUSTER_MESHES, type ClusterEntry } from "../../../../src/clustermesh/index.ts";
import {
  CUSTOM_RESOURCE_DEFINITIONS,
  createKubeClient,
  type KubeClient,
  type KubeObject,
  PEERS,
  SECRETS,
  StatusError,
} from "../../../../src/kube/index.ts";
import { peerSpec } from "../contract/fixture.ts";
import { readAudit, refusedCalls, unusedGrants } from "./audit.ts";
import { applyManifest, type RunningProgram, startKg, writeKubeconfig } from "./kg-process.ts";
import { freePort, httpGet } from "./local-http.ts";
import { configOf, type RealServer, startServer } from "./servers.ts";

const ACCOUNT = { name: "kilomesh-webhook", namespace: "kube-system" };
const CONFIGURATION =
  "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/kilomesh-webhook";

/** Logs only the webhook's requests. */
const AUDIT_POLICY = {
  apiVersion: "audit.k8s.io/v1",
  kind: "Policy",
  rules: [
    { level: "Metadata", users: [`system:serviceaccount:${ACCOUNT.namespace}:${ACCOUNT.name}`] },
    { level: "None" },
  ],
};

/** Covers startup and RBAC propagation on a busy machine, plus the 15 s before a new CA is used. */
const TIMEOUT_MS = 90_000;

const ISSUING = /issuing a new certificate/;

describe("kube-apiserver: kg webhook", () => {
  let server: RealServer;
  let admin: KubeClient;
  let folder: string;
  let flags: string[];
  let health: number;
  let webhook: RunningProgram;
  const warnings: string[] = [];
  before(async () => {
    folder = await mkdtemp(join(tmpdir(), "kilomesh-webhook-"));
    const policy = join(folder, "audit-policy.json");
    await writeFile(policy, JSON.stringify(AUDIT_POLICY));
    const audit = [`--audit-policy-file=${policy}`, `--audit-log-path=${join(folder, "audit.log")}`];
    server = await startServer({ flags: audit });
    admin = createKubeClient({
      config: configOf(server),
      onWarning: (_, text) => warnings.push(text),
    });
    await admin.create(CUSTOM_RESOURCE_DEFINITIONS, PEER_CRD);
    await admin.create(CUSTOM_RESOURCE_DEFINITIONS, CLUSTER_MESH_CRD);
    const [port, metrics] = [await freePort(), await freePort()];
    await applyManifest(server, "deploy/webhook.yaml", (object) => routeToLocalWebhook(object, port));
    const kubeconfig = await writeKubeconfig(server, admin, ACCOUNT, folder);
    health = metrics;
    flags = [
      `--kubeconfig=${kubeconfig}`,
      `--listen=127.0.0.1:${port}`,
      `--listen-metrics=127.0.0.1:${metrics}`,
    ];
    webhook = startKg(["webhook", ...flags], ACCOUNT.namespace);
  });
  after(async () => {
    await webhook?.stop();
    admin?.close();
    await server?.close();
    await rm(folder, { recursive: true });
  });

  const create = (name: string, spec: object) => admin.create(PEERS, { metadata: { name }, spec });
  const bad = { ...peerSpec(), allowedIPs: ["10.5.0.1/32", "10.5.0.2"] };

  it("issues its certificate, then rejects an invalid Peer and names the field", async () => {
    const error = await waitForDenial(() => create("bad", bad));
    assert.match(
      error.message,
      /admission webhook "peers\.kilo\.squat\.ai" denied the request: spec\.allowedIPs\[1\]: .*"10\.5\.0\.2" is not a valid CIDR; write a single address as 10\.5\.0\.2\/32/,
    );
    assert.equal(error.status, 422);
    await create("good", peerSpec());
    assert.match(await httpGet(health, "/readyz"), /^200 ok/);
    assert.match(await httpGet(health, "/metrics"), /response="denied"\} \d/);
  });

  it("returns warnings to the client", async () => {
    warnings.length = 0;
    await create("bits", {
      ...peerSpec(Buffer.alloc(32, 1).toString("base64")),
      allowedIPs: ["10.6.0.1/24"],
    });
    assert.deepEqual(warnings, ["spec.allowedIPs[0]: allowed IP 10.6.0.1/24 is read as 10.6.0.0/24"]);
  });

  it("warns of a public key that another Peer has", async () => {
    const spec = peerSpec();
    await create("original", spec);
    // The webhook's cache may not have the first Peer yet.
    for (let attempt = 0; !/has the same public key/.test(warnings.join()); attempt++) {
      assert.ok(attempt < 50, "no warning");
      await sleep(100);
      await create(`copy-${attempt}`, spec);
    }
  });

  it("rejects a ClusterMesh with overlapping networks, which the CRD cannot detect", async () => {
    const entry = (name: string, network: string): ClusterEntry => {
      return { name, kubeconfigSecretRef: { name, key: "k" }, allowedNetworks: [network] };
    };
    const clusters = [entry("a", "10.0.0.0/8"), entry("b", "10.2.0.0/16")];
    const metadata = { name: "m", namespace: "default" };
    const error = await waitForDenial(() => admin.create(CLUSTER_MESHES, { metadata, spec: { clusters } }));
    assert.match(error.message, /clustermeshes\.kilo\.squat\.ai" denied the request: spec\.clusters: /);
  });

  it("fails open while down, and later rejects only new errors in an invalid object", async () => {
    await webhook.stop();
    await create("unseen", bad);
    webhook = startKg(["webhook", ...flags], ACCOUNT.namespace);
    await waitForDenial(() => create("bad", bad));
    const labels = { metadata: { labels: { a: "b" } } };
    await admin.patch(PEERS, "unseen", labels, { kind: "merge" });
    const more = { spec: { allowedIPs: [...bad.allowedIPs, "foo"] } };
    await assert.rejects(admin.patch(PEERS, "unseen", more, { kind: "merge" }), /allowedIPs\[2\]/);
  });

  it("rotates its certificate without a restart or a failed call", async () => {
    const { data: old } = await admin.get(SECRETS, ACCOUNT.name, ACCOUNT);
    // The webhook fails open, so a failed call would show up below as an admitted Peer.
    await admin.patch(SECRETS, ACCOUNT.name, { data: null }, { kind: "merge", ...ACCOUNT });
    const isServed = () => webhook.output().split("serving with a new certificate").length > 2;
    for (const deadline = Date.now() + TIMEOUT_MS; !isServed(); await sleep(200)) {
      assert.ok(Date.now() < deadline, webhook.output());
      await assert.rejects(create("meanwhile", bad), /denied the request/);
    }
    await assert.rejects(create("after", bad), /denied the request/);
    const { data } = await admin.get(SECRETS, ACCOUNT.name, ACCOUNT);
    // Keeps the negative match in the next test meaningful.
    assert.match(webhook.output(), ISSUING);
    assert.notEqual(data?.["tls.crt"], old?.["tls.crt"]);
  });

  it("a second replica serves the stored certificate instead of issuing one", async () => {
    const [port, metrics] = [await freePort(), await freePort()];
    const [kubeconfig = ""] = flags;
    const addresses = [`--listen=127.0.0.1:${port}`, `--listen-metrics=127.0.0.1:${metrics}`];
    const second = startKg(["webhook", kubeconfig, ...addresses], ACCOUNT.namespace);
    try {
      for (const deadline = Date.now() + TIMEOUT_MS; !/serving with/.test(second.output()); ) {
        assert.ok(Date.now() < deadline, second.output());
        await sleep(100);
      }
      assert.doesNotMatch(second.output(), ISSUING);
      const { data } = await admin.get(SECRETS, ACCOUNT.name, ACCOUNT);
      const stored = new X509Certificate(Buffer.from(data?.["tls.crt"] ?? "", "base64"));
      assert.equal(await fingerprintAt(port), stored.fingerprint256);
    } finally {
      await second.stop();
    }
  });

  it("restores a caBundle that a deployment tool cleared", async () => {
    const webhooks = [{ name: "peers.kilo.squat.ai", clientConfig: { caBundle: null } }];
    const type = "application/strategic-merge-patch+json";
    await server.cluster.expect("PATCH", CONFIGURATION, { webhooks }, type);
    await waitForDenial(() => create("bad", bad));
  });

  it("its permissions were sufficient for the tests above, and all were used", () => {
    const events = readAudit(join(folder, "audit.log"));
    assert.deepEqual([unusedGrants(WEBHOOK_ACCESS, events), refusedCalls(events)], [[], []]);
  });

  /** Retries until the webhook denies the call. The API server notices a new CA or a restart late. */
  async function waitForDenial(call: () => Promise<KubeObject>): Promise<StatusError> {
    for (const deadline = Date.now() + TIMEOUT_MS; Date.now() < deadline; await sleep(100)) {
      const result = await call().catch((error: unknown) => error);
      if (result instanceof StatusError && /denied the request/.test(result.message)) return result;
      if (result instanceof Error) continue;
      await admin.delete(PEERS, (result as KubeObject).metadata.name).catch(() => {});
    }
    throw new Error(`the webhook did not deny the request\n${webhook.output()}`);
  }
});

/**
 * Points the API server at the local webhook. Without kube-proxy it can reach only an ExternalName Service.
 * The timeout is raised because a slow response would admit the object and fail the test.
 */
function routeToLocalWebhook(object: KubeObject, port: number): object {
  if (object.kind === "Service")
    return { ...object, spec: { type: "ExternalName", externalName: "localhost" } };
  if (object.kind !== "ValidatingWebhookConfiguration") return object;
  const { webhooks } = object as unknown as { webhooks: { clientConfig: { service: object } }[] };
  return {
    ...object,
    webhooks: webhooks.map((each) => ({
      ...each,
      timeoutSeconds: 30,
      clientConfig: { service: { ...each.clientConfig.service, port } },
    })),
  };
}

function fingerprintAt(port: number): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = connect({ host: "127.0.0.1", port, rejectUnauthorized: false }, () => {
      resolve(socket.getPeerCertificate().fingerprint256);
      socket.destroy();
    });
    socket.on("error", reject);
  });
}
