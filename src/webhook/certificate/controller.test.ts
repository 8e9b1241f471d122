import assert from "node:assert/strict";
import { afterEach, describe, it } from "node:test";
import { createFakeListWatch } from "../../kube/cache/fake-list-watch.test-kit.ts";
import type { KubeClient, Resource } from "../../kube/index.ts";
import { createFakeClock } from "../../runtime/fake-clock.test-kit.ts";
import { createLogger } from "../../telemetry/index.ts";
import { CertificateController } from "./controller.ts";
import { type IssuedCertificate, issueCertificate } from "./issue.ts";

const NAME = "kilomesh-webhook";
const HOSTS = [`${NAME}.kilo.svc`, `${NAME}.kilo.svc.cluster.local`];

describe("certificate controller", () => {
  let controller: CertificateController;
  afterEach(() => controller.stop());

  /** Starts the controller with a valid certificate in the Secret and an empty caBundle. */
  async function start(failingPatches = 0) {
    const clock = createFakeClock();
    const fake = createFakeListWatch();
    const patched: string[] = [];
    const served: string[] = [];
    const patch = async ({ kind }: Resource) => {
      if (patched.push(kind) <= failingPatches) throw new Error("patch failed");
    };
    controller = new CertificateController({
      client: { ...fake, patch } as unknown as KubeClient,
      namespace: "kilo",
      name: NAME,
      log: createLogger({ level: "none" }),
      onCertificate: ({ certificate }) => served.push(certificate),
      clock,
    });
    controller.start();
    const first = await issueCertificate(HOSTS, clock.now());
    const configuration = { metadata: { name: NAME }, webhooks: [{ name: "peers" }] };
    fake.lists[0]?.respond([secret(first)], "1");
    fake.lists[1]?.respond([configuration], "1");
    await clock.advance(0);
    return { clock, fake, patched, served, first };
  }

  it("serves the first certificate at once, and a replacement 15 s after publishing its CA", async () => {
    const { clock, fake, patched, served, first } = await start();
    assert.deepEqual([served, controller.notReady], [[first.certificate], []]);
    const second = await issueCertificate(HOSTS, clock.now());
    fake.watches[0]?.send("MODIFIED", secret(second), "2");
    await clock.advance(14_999);
    assert.deepEqual(patched, ["ValidatingWebhookConfiguration", "ValidatingWebhookConfiguration"]);
    assert.deepEqual(served, [first.certificate]);
    await clock.advance(1);
    assert.deepEqual(served, [first.certificate, second.certificate]);
  });

  it("retries until the CA is published, and is unready meanwhile", async () => {
    const { clock, served, first } = await start(2);
    assert.deepEqual([served, controller.notReady.length], [[], 1]);
    await clock.advance(800 + 1_600);
    assert.deepEqual(served, [first.certificate]);
  });

  it("renews an aging certificate at its periodic check", async () => {
    const { clock, patched } = await start();
    clock.set(61 * 86_400_000);
    await clock.advance(10 * 60_000);
    // Stopping waits for the reconcile, whose key generation does not run on the fake clock.
    await controller.stop();
    assert.equal(patched.at(-1), "Secret");
  });
});

function secret({ authority, certificate, key }: IssuedCertificate) {
  const base64 = (text: string) => Buffer.from(text).toString("base64");
  const data = { "ca.crt": base64(authority), "tls.crt": base64(certificate), "tls.key": base64(key) };
  return { metadata: { name: NAME }, data };
}
