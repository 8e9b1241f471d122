/** `kg webhook` with the objects of deploy/webhook.yaml, really called by kube-apiserver. */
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
import { peerSpec } from "../contract/kube/workplace.ts";
import { makeObjects, type RunningProgram, startKg, writeKubeconfig } from "./account-program.ts";
import { readAudit, refusedCalls, unusedGrants } from "./audit.ts";
import { ask, freePort } from "./local-http.ts";
import { configOf, type RealServer, startServer } from "./servers.ts";

const ACCOUNT = { name: "kilomesh-webhook", namespace: "kube-system" };
const CONFIGURATION =
  "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/kilomesh-webhook";

/** Of the webhook only. */
const AUDIT_POLICY = {
  apiVersion: "audit.k8s.io/v1",
  kind: "Policy",
  rules: [
    { level: "Metadata", users: [`system:serviceaccount:${ACCOUNT.namespace}:${ACCOUNT.name}`] },
    { level: "None" },
  ],
};

/** A busy machine starts a program and takes up roles within this time; a new authority has to be trusted for 15 s first. */
const PATIENCE_MS = 90_000;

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
    await makeObjects(server, "deploy/webhook.yaml", (object) => reachedHere(object, port));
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

  it("K-88: refuses a Peer by the field that is wrong, as soon as it has made its certificate", async () => {
    const error = await refusal(() => create("bad", bad));
    assert.match(
      error.message,
      /admission webhook "peers\.kilo\.squat\.ai" denied the request: spec\.allowedIPs\[1\]: .*not a prefix \("10\.5\.0\.2"\); one address alone is 10\.5\.0\.2\/32/,
    );
    assert.equal(error.status, 422);
    await create("good", peerSpec());
    assert.match(await ask(health, "/readyz"), /^200 ok/);
    assert.match(await ask(health, "/metrics"), /response="denied"\} \d/);
  });

  it("a warning comes through to whoever writes", async () => {
    warnings.length = 0;
    await create("bits", { ...peerSpec(), allowedIPs: ["10.6.0.1/24"] });
    assert.deepEqual(warnings, ["spec.allowedIPs[0]: allowed IP 10.6.0.1/24 is read as 10.6.0.0/24"]);
  });

  it("refuses a ClusterMesh whose networks meet, which its definition cannot see", async () => {
    const entry = (name: string, network: string): ClusterEntry => {
      return { name, kubeconfigSecretRef: { name, key: "k" }, allowedNetworks: [network] };
    };
    const clusters = [entry("a", "10.0.0.0/8"), entry("b", "10.2.0.0/16")];
    const metadata = { name: "m", namespace: "default" };
    const error = await refusal(() => admin.create(CLUSTER_MESHES, { metadata, spec: { clusters } }));
    assert.match(error.message, /clustermeshes\.kilo\.squat\.ai" denied the request: spec\.clusters: /);
  });

  it("down: objects are taken unseen, and one that is wrong can be changed when it is back", async () => {
    await webhook.stop();
    await create("unseen", bad);
    webhook = startKg(["webhook", ...flags], ACCOUNT.namespace);
    await refusal(() => create("bad", bad));
    const labels = { metadata: { labels: { a: "b" } } };
    await admin.patch(PEERS, "unseen", labels, { kind: "merge" });
    const more = { spec: { allowedIPs: [...bad.allowedIPs, "foo"] } };
    await assert.rejects(admin.patch(PEERS, "unseen", more, { kind: "merge" }), /allowedIPs\[2\]/);
  });

  it("a new certificate is served without a restart, and no call fails meanwhile", async () => {
    const { data: old } = await admin.get(SECRETS, ACCOUNT.name, ACCOUNT);
    // Calls that fail would be let through, and show.
    await admin.patch(SECRETS, ACCOUNT.name, { data: null }, { kind: "merge", ...ACCOUNT });
    const isServed = () => webhook.output().split("serving with another certificate").length > 2;
    for (const deadline = Date.now() + PATIENCE_MS; !isServed(); await sleep(200)) {
      assert.ok(Date.now() < deadline, webhook.output());
      await assert.rejects(create("meanwhile", bad), /denied the request/);
    }
    await assert.rejects(create("after", bad), /denied the request/);
    const { data } = await admin.get(SECRETS, ACCOUNT.name, ACCOUNT);
    assert.notEqual(data?.["tls.crt"], old?.["tls.crt"]);
  });

  it("a second replica serves the same certificate, and makes none", async () => {
    const [port, metrics] = [await freePort(), await freePort()];
    const [kubeconfig = ""] = flags;
    const addresses = [`--listen=127.0.0.1:${port}`, `--listen-metrics=127.0.0.1:${metrics}`];
    const second = startKg(["webhook", kubeconfig, ...addresses], ACCOUNT.namespace);
    try {
      for (const deadline = Date.now() + PATIENCE_MS; !/serving with/.test(second.output()); ) {
        assert.ok(Date.now() < deadline, second.output());
        await sleep(100);
      }
      assert.doesNotMatch(second.output(), /making a new certificate/);
      const { data } = await admin.get(SECRETS, ACCOUNT.name, ACCOUNT);
      const stored = new X509Certificate(Buffer.from(data?.["tls.crt"] ?? "", "base64"));
      assert.equal(await fingerprintAt(port), stored.fingerprint256);
    } finally {
      await second.stop();
    }
  });

  it("a caBundle that a deployment tool emptied is written again", async () => {
    const webhooks = [{ name: "peers.kilo.squat.ai", clientConfig: { caBundle: null } }];
    const type = "application/strategic-merge-patch+json";
    await server.cluster.expect("PATCH", CONFIGURATION, { webhooks }, type);
    await refusal(() => create("bad", bad));
  });

  it("the rights of its account are enough for all this, and each of them was used", () => {
    const events = readAudit(join(folder, "audit.log"));
    assert.deepEqual([unusedGrants(WEBHOOK_ACCESS, events), refusedCalls(events)], [[], []]);
  });

  /** Until it is refused by the webhook: an API server hears of a certificate or a webhook that is back a little later. */
  async function refusal(call: () => Promise<KubeObject>): Promise<StatusError> {
    for (const deadline = Date.now() + PATIENCE_MS; Date.now() < deadline; await sleep(100)) {
      const result = await call().catch((error: unknown) => error);
      if (result instanceof StatusError && /denied the request/.test(result.message)) return result;
      if (result instanceof Error) continue;
      await admin.delete(PEERS, (result as KubeObject).metadata.name).catch(() => {});
    }
    throw new Error(`not refused\n${webhook.output()}`);
  }
});

/** Without kube-proxy an API server follows only a Service that is a name. An answer that comes too late would let an object in, and look like a fault. */
function reachedHere(object: KubeObject, port: number): object {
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

/** Of the certificate that is served there. */
function fingerprintAt(port: number): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = connect({ host: "127.0.0.1", port, rejectUnauthorized: false }, () => {
      resolve(socket.getPeerCertificate().fingerprint256);
      socket.destroy();
    });
    socket.on("error", reject);
  });
}
