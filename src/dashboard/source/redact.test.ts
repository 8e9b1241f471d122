import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { describe, it } from "node:test";
import { redact } from "./redact.ts";

describe("redact", () => {
  it("removes keys at any depth, also if they are cut off or in hex", () => {
    for (let seed = 0; seed < 200; seed++) {
      const bytes = createHash("sha256").update(`${seed}`).digest();
      const key = bytes.toString("base64");
      const nodes = [
        `peer ${key}: ${key}`,
        `"${key.slice(0, 43)}" is invalid`,
        `key=${bytes.toString("hex")}`,
      ];
      assert.deepEqual(redact({ count: 1, details: { nodes } }), {
        count: 1,
        details: { nodes: ["peer [redacted]: [redacted]", '"[redacted]" is invalid', "key=[redacted]"] },
      });
    }
  });

  it("removes certificates and service account tokens", () => {
    const pem = "-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----";
    assert.equal(
      redact(`${pem} and eyJhbGciOiJSUzI1NiJ9.e30.c2ln-_ are bad`),
      "[redacted] and [redacted] are bad",
    );
  });

  it("leaves names, reasons and paths alone, and copies nothing for them", () => {
    const value = {
      nodes: [
        { name: "ip-10-0-1-17.eu-central-1.compute.internal", location: "Europe-West-Frankfurt-Building-7A" },
      ],
      name: "aksnodepool1x12345678vmss0000000000000001",
      reason: "ValidatingWebhookConfigurationIsMissing",
      message: "cannot read /api/v1/namespaces/default/pods/agent/portforward",
    };
    assert.equal(redact(value), value);
  });
});
