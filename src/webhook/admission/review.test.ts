import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { PEER_REVIEWERS } from "./peer-reviewer.ts";
import { type AdmissionRequest, reviewRequest } from "./review.ts";

const KEY = "AQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQE=";
const GOOD = { publicKey: KEY, allowedIPs: ["10.5.0.1/32"] };

describe("Peer admission", () => {
  it("allows a valid Peer without warnings", () => {
    const full = {
      ...GOOD,
      endpoint: { dnsOrIP: { dns: "lap.example" }, port: 51820 },
      persistentKeepalive: 25,
      presharedKey: KEY,
    };
    for (const spec of [GOOD, full]) assert.deepEqual(review(spec), { uid: "u", allowed: true });
  });

  const invalid: Record<string, object> = {
    "spec.publicKey": { ...GOOD, publicKey: "k" },
    "spec.allowedIPs[1]": { ...GOOD, allowedIPs: ["10.5.0.1/32", "10.5.0.2"] },
    "spec.endpoint": { ...GOOD, endpoint: { dnsOrIP: { ip: "1.2.3.4" }, port: 70_000 } },
    "spec.persistentKeepalive": { ...GOOD, persistentKeepalive: -1 },
    "spec.presharedKey": { ...GOOD, presharedKey: "secret" },
  };
  for (const [field, spec] of Object.entries(invalid)) {
    it(`rejects an invalid ${field} and names it in the message and the causes`, () => {
      const { allowed, status } = review(spec);
      const { message, code, details } = status as {
        message: string;
        code: number;
        details: { name: string; causes: { field: string }[] };
      };
      assert.deepEqual([allowed, code, details.name], [false, 422, "lap"]);
      assert.ok(message.startsWith(`${field}: `), message);
      assert.deepEqual(
        details.causes.map((cause) => cause.field),
        [field],
      );
      assert.doesNotMatch(message, /secret/);
    });
  }

  it("accepts the older endpoint form {ip, port}", () => {
    const old = { ...GOOD, endpoint: { ip: "1.2.3.4", port: 51820 } };
    assert.deepEqual(review(old), { uid: "u", allowed: true });
  });

  it("warns which one is used if an endpoint has both a name and an address", () => {
    const both = { ...GOOD, endpoint: { dnsOrIP: { dns: "a.example", ip: "1.2.3.4" }, port: 51820 } };
    const { allowed, warnings } = review(both);
    assert.equal(allowed, true);
    assert.match(String(warnings), /^spec\.endpoint\.dnsOrIP: .*Kilomesh uses the address/);
  });

  it("only warns about host bits and empty allowed IPs, which Kilo accepts", () => {
    for (const allowedIPs of [["10.5.0.1/24"], []]) {
      const { allowed, warnings = [] } = review({ ...GOOD, allowedIPs });
      assert.deepEqual([allowed, warnings.length], [true, 1]);
    }
  });

  it("allows updates to an invalid Peer unless they add an error", () => {
    const old = { ...GOOD, allowedIPs: ["foo"] };
    assert.equal(review({ ...old, persistentKeepalive: 5 }, old).allowed, true);
    assert.equal(review({ ...GOOD, allowedIPs: ["10.0.0.0/8", "foo"] }, old).allowed, true);
    const { allowed, status } = review({ ...GOOD, allowedIPs: ["foo", "bar"] }, old);
    assert.equal(allowed, false);
    assert.match(JSON.stringify(status), /spec\.allowedIPs\[1\]/);
    assert.doesNotMatch(JSON.stringify(status), /allowedIPs\[0\]/);
  });

  it("reports the first ten errors and counts the rest", () => {
    const allowedIPs = Array.from({ length: 1000 }, (_, index) => `x${index}`);
    const { status } = review({ ...GOOD, allowedIPs });
    assert.match((status as { message: string }).message, /; and 990 more$/);
  });
});

it("admission allows deletions and unknown kinds", () => {
  const request = requestOf(undefined);
  assert.deepEqual(reviewRequest(request, PEER_REVIEWERS), { uid: "u", allowed: true });
  const other = { ...requestOf({}), kind: { group: "", kind: "Node" } };
  assert.deepEqual(reviewRequest(other, PEER_REVIEWERS), { uid: "u", allowed: true });
});

function review(spec: object, oldSpec?: object) {
  return reviewRequest(requestOf(spec, oldSpec), PEER_REVIEWERS);
}

function requestOf(spec: object | undefined, oldSpec?: object): AdmissionRequest {
  const kind = { group: "kilo.squat.ai", kind: "Peer" };
  const objectOf = (of: object | undefined) =>
    of === undefined ? undefined : { metadata: { name: "lap" }, spec: of };
  return { uid: "u", operation: "CREATE", kind, object: objectOf(spec), oldObject: objectOf(oldSpec) };
}
