/** Fuzzes the webhook's admission requests, Secret and caBundle. Any client may reach its port. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import fc from "fast-check";
import { PEER_REVIEWERS } from "../../../../src/webhook/admission/peer-reviewer.ts";
import { parseReview, ReviewError, reviewRequest } from "../../../../src/webhook/admission/review.ts";
import {
  issueCertificate,
  parseBundle,
  renewalReason,
  withAuthority,
} from "../../../../src/webhook/certificate/issue.ts";
import { mutatedText, NASTY_JSON } from "../generators/mutations.ts";
import { runs } from "../runs.ts";
import { onlyThrows } from "./assertions.ts";

const SPEC = {
  publicKey: `${"A".repeat(42)}E=`,
  allowedIPs: ["10.0.0.0/8"],
  endpoint: { dnsOrIP: { ip: "1.2.3.4", dns: "a.example" }, port: 1 },
};
const OBJECT = { apiVersion: "kilo.squat.ai/v1alpha1", kind: "Peer", metadata: { name: "a" }, spec: SPEC };
const REVIEW = JSON.stringify({
  apiVersion: "admission.k8s.io/v1",
  kind: "AdmissionReview",
  request: {
    uid: "u",
    operation: "UPDATE",
    kind: { group: "kilo.squat.ai", version: "v1alpha1", kind: "Peer" },
    object: OBJECT,
    oldObject: OBJECT,
  },
});

describe("the webhook", () => {
  it("answers a malformed review, or rejects it with a ReviewError", () => {
    let answered = 0;
    fc.assert(
      fc.property(fc.oneof(mutatedText([REVIEW]), fc.constantFrom(...NASTY_JSON)), (text) => {
        const request = onlyThrows(() => parseReview(text), ReviewError);
        if (request === undefined) return;
        assert.equal(reviewRequest(request, PEER_REVIEWERS).uid, request.uid);
        answered += 1;
      }),
      runs(200, [[REVIEW]]),
    );
    assert.ok(answered > 0, "nothing was answered, so the property is vacuous");
  });

  it("adds its CA to a corrupted bundle, and renews a corrupted certificate", async () => {
    const [pair, other] = [await issueCertificate(["a.b.svc"]), await issueCertificate(["a.b.svc"])];
    const [authority] = parseBundle(pair.authority);
    fc.assert(
      fc.property(mutatedText([`${other.authority}${pair.authority}`]), (text) => {
        const bundle = parseBundle(withAuthority(text, pair.authority, Date.now()));
        assert.ok(bundle.some((one) => one.fingerprint256 === authority?.fingerprint256));
        assert.notEqual(renewalReason({ ...pair, certificate: text }, ["a.b.svc"], Date.now()), undefined);
      }),
      runs(100),
    );
  });
});
