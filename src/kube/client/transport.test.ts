import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { describe, it } from "node:test";
import { rootCertificates } from "node:tls";
import { NODES } from "../resources.ts";
import { clientHarness } from "./client.test-kit.ts";
import { sendJson } from "./scripted-server.test-kit.ts";
import { bundledRoots, parseWarnings } from "./transport.ts";

describe("root CAs for a kubeconfig without a CA", () => {
  it("are Node.js's bundled ones when bin/kg has started it with --use-openssl-ca", () => {
    const texts = bundledRoots(["--use-openssl-ca"])?.split(/(?<=END CERTIFICATE-----)\n/) ?? [];
    assert.deepEqual(texts, [...rootCertificates]);
    assert.ok(new X509Certificate(texts[0] ?? "").ca);
  });

  it("are otherwise left to Node.js, so that NODE_EXTRA_CA_CERTS applies", () => {
    assert.equal(bundledRoots([]), undefined);
  });
});

describe("API server warnings", () => {
  const { serve, connect } = clientHarness();

  it("reach the caller even if the request succeeds", async () => {
    const server = await serve((_request, response) => {
      response.setHeader("Warning", [
        '299 - "unknown field \\"spec.a\\""',
        '299 - "v1alpha1 is deprecated, use v1"',
      ]);
      sendJson(response, 200, { metadata: { name: "a" } });
    });
    const warnings: string[] = [];
    const client = connect(server, {}, { onWarning: (action, text) => warnings.push(`${action}: ${text}`) });
    await client.patch(NODES, "a", {}, { kind: "merge" });
    assert.deepEqual(warnings, [
      'patch Node a: unknown field "spec.a"',
      "patch Node a: v1alpha1 is deprecated, use v1",
    ]);
  });

  it("are ignored if they are malformed or have another code", () => {
    assert.deepEqual(parseWarnings(undefined), []);
    assert.deepEqual(parseWarnings('110 proxy "stale"'), []);
    assert.deepEqual(parseWarnings('299 - "unfinished'), []);
  });
});
