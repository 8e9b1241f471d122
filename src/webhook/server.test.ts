import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { Agent, request } from "node:https";
import { connect, type Socket } from "node:net";
import { networkInterfaces, tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { createLogger } from "../telemetry/index.ts";
import { PEER_REVIEWERS } from "./admission/peer-reviewer.ts";
import { CertificateFilesWatch } from "./certificate/files.ts";
import { type IssuedCertificate, issueCertificate, parseBundle, withAuthority } from "./certificate/issue.ts";
import { createWebhookMetrics } from "./metrics.ts";
import { type ReviewServer, startReviewServer } from "./server.ts";

const HOST = "kilomesh-webhook.kilo.svc";
const log = createLogger({ level: "none" });

describe("webhook server", () => {
  const metrics = createWebhookMetrics();
  let server: ReviewServer;
  let first: IssuedCertificate;
  let second: IssuedCertificate;
  before(async () => {
    server = await startReviewServer({ listen: ":0", reviewers: PEER_REVIEWERS, log, metrics });
    [first, second] = await Promise.all([issueCertificate([HOST]), issueCertificate([HOST])]);
    server.serve(first);
  });
  after(() => server?.close());

  it("responds to a review over TLS under its Service's name", async () => {
    const object = { metadata: { name: "lap" }, spec: { publicKey: "k", allowedIPs: [] } };
    const { status, body } = await post(reviewOf({ object }));
    assert.equal(status, 200);
    const { kind, response } = JSON.parse(body);
    assert.deepEqual([kind, response.uid, response.allowed], ["AdmissionReview", "u", false]);
    assert.match(
      metrics.registry.render(),
      /admission_requests_total\{operation="CREATE",response="denied"\} 1/,
    );
  });

  it("accepts a content type with parameters, and rejects malformed requests", async () => {
    const type = "application/json; charset=utf-8";
    assert.equal((await post(reviewOf({ operation: "DELETE" }), { type })).status, 200);
    const bad = {
      "no request": JSON.stringify({ apiVersion: "admission.k8s.io/v1", kind: "AdmissionReview" }),
      "another version": JSON.stringify({ apiVersion: "admission.k8s.io/v1beta1", kind: "AdmissionReview" }),
      "no JSON": "{",
    };
    for (const [kind, text] of Object.entries(bad)) assert.equal((await post(text)).status, 400, kind);
    assert.equal((await post(reviewOf({}), { type: "text/plain" })).status, 400);
    assert.equal((await post("", { path: "/other" })).status, 404);
  });

  it("serves a new certificate from the next connection on, without a restart", async () => {
    await assert.rejects(post(reviewOf({}), { ca: second.authority }));
    server.serve(second);
    assert.equal((await post(reviewOf({}), { ca: second.authority })).status, 200);
    const both = withAuthority(first.authority, second.authority, Date.now());
    assert.equal(parseBundle(both).length, 2);
    assert.equal((await post(reviewOf({}), { ca: both })).status, 200);
    server.serve(first);
  });

  it("listens on every available address family if no host is given", async () => {
    const loopbacks = Object.values(networkInterfaces()).flatMap((all = []) =>
      all.filter((address) => address.internal),
    );
    assert.ok(loopbacks.length > 0);
    for (const { address: host } of loopbacks) {
      assert.equal((await post(reviewOf({}), { host })).status, 200, host);
    }
  });

  it("keeps an API server's active connection while another client opens many idle ones", async () => {
    const agent = new Agent({ keepAlive: true });
    const idle: Socket[] = [];
    const reused: boolean[] = [];
    try {
      for (let round = 0; round < 4; round++) {
        reused.push((await post(reviewOf({}), { agent })).reused);
        const more = Array.from({ length: 50 }, () => connect(server.port, "127.0.0.1").resume());
        idle.push(...more);
        await Promise.all(more.map((socket) => once(socket, "connect")));
        assert.equal((await post(reviewOf({}))).status, 200);
      }
      assert.deepEqual(reused, [false, true, true, true]);
    } finally {
      agent.destroy();
      for (const socket of idle) socket.destroy();
    }
  });

  it("fails to start with missing or mismatched certificate files", async () => {
    const folder = await mkdtemp(join(tmpdir(), "kilomesh-webhook-"));
    const files = { certificate: join(folder, "tls.crt"), key: join(folder, "tls.key") };
    const served: string[] = [];
    const watch = new CertificateFilesWatch(files, log, ({ certificate }) => served.push(certificate));
    try {
      await assert.rejects(watch.start(), /cannot load the certificate .*tls\.crt.*ENOENT/);
      await writeFile(files.certificate, first.certificate);
      await writeFile(files.key, second.key);
      await assert.rejects(watch.start(), /cannot load the certificate/);
      await writeFile(files.key, first.key);
      await watch.start();
      assert.deepEqual(served, [first.certificate]);
    } finally {
      watch.stop();
      await rm(folder, { recursive: true });
    }
  });

  function post(
    body: string,
    options: { ca?: string; type?: string; path?: string; host?: string; agent?: Agent } = {},
  ): Promise<{ status: number | undefined; body: string; reused: boolean }> {
    const { ca = first.authority, type = "application/json", path = "/validate" } = options;
    const { host = "127.0.0.1", agent = false } = options;
    return new Promise((resolve, reject) => {
      const to = { host, port: server.port, servername: HOST, headers: { Host: HOST, "Content-Type": type } };
      const sent = request({ ...to, ca, path, method: "POST", agent }, (response) => {
        let text = "";
        response.setEncoding("utf8");
        response.on("data", (chunk: string) => {
          text += chunk;
        });
        response.on("end", () => {
          resolve({ status: response.statusCode, body: text, reused: sent.reusedSocket });
        });
      });
      sent.on("error", reject);
      sent.end(body);
    });
  }
});

function reviewOf(request: { object?: object; operation?: string }): string {
  const kind = { group: "kilo.squat.ai", version: "v1alpha1", kind: "Peer" };
  const admission = { uid: "u", operation: "CREATE", kind, object: null, ...request };
  return JSON.stringify({ apiVersion: "admission.k8s.io/v1", kind: "AdmissionReview", request: admission });
}
