import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { describe, it } from "node:test";
import { issueCertificate, parseBundle, renewalReason, withAuthority } from "./issue.ts";

const HOST = "kilomesh-webhook.kilo.svc";
const DAY = 86_400_000;

describe("the webhook's own certificate", () => {
  it("is a P-256 server certificate that is valid for 90 days", async () => {
    const issued = await issueCertificate([HOST], Date.UTC(2030, 0, 1));
    const certificate = new X509Certificate(issued.certificate);
    assert.equal(certificate.publicKey.asymmetricKeyDetails?.namedCurve, "prime256v1");
    assert.equal(certificate.subjectAltName, `DNS:${HOST}`);
    assert.deepEqual(certificate.keyUsage, ["1.3.6.1.5.5.7.3.1"], "serverAuth only");
    assert.equal(Date.parse(certificate.validFrom), Date.UTC(2030, 0, 1));
    assert.equal(Date.parse(certificate.validTo), Date.UTC(2030, 0, 1) + 90 * DAY);
    assert.deepEqual([certificate.ca, new X509Certificate(issued.authority).ca], [false, true]);
  });

  it("is renewed when a third of its lifetime is left, or when it is unusable", async () => {
    const pair = await issueCertificate([HOST, `${HOST}.cluster.local`]);
    const now = Date.now();
    assert.equal(renewalReason(pair, [HOST], now), undefined);
    assert.equal(renewalReason(pair, [HOST], now + 59 * DAY), undefined);
    assert.match(String(renewalReason(pair, [HOST], now + 61 * DAY)), /^the certificate expires at/);
    assert.match(String(renewalReason(pair, ["other.kilo.svc"], now)), /not valid for other/);
    assert.match(String(renewalReason({ ...pair, certificate: "x" }, [HOST], now)), /cannot be parsed/);
    const other = await issueCertificate([HOST]);
    assert.match(String(renewalReason({ ...pair, key: other.key }, [HOST], now)), /key does not match/);
    assert.match(
      String(renewalReason({ ...pair, authority: other.authority }, [HOST], now)),
      /not signed by/,
    );
  });

  it("has a caBundle that keeps valid CAs, drops expired ones and is otherwise unchanged", async () => {
    const [a, b] = await Promise.all([issueCertificate([HOST]), issueCertificate([HOST])]);
    const now = Date.now();
    const both = withAuthority(a.authority, b.authority, now);
    assert.equal(withAuthority(both, a.authority, now), both);
    assert.equal(withAuthority("garbage", a.authority, now), a.authority);
    assert.equal(parseBundle(withAuthority(both, b.authority, now + 91 * DAY)).length, 1);
  });
});
