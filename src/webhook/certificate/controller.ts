/**
 * Manages the webhook's own certificate. Replicas share it through a Secret, and API servers trust it through
 * the caBundle of the ValidatingWebhookConfiguration. Both objects are watched: emptying the Secret triggers
 * a new certificate, and a caBundle that a deployment tool cleared is restored.
 *
 * The webhook never creates the Secret. An account that can create and read a Secret can make the API server
 * put any service account's token into it.
 */

import {
  ApiRetryPolicy,
  createReflector,
  isConflict,
  type KubeClient,
  type RawObject,
  type Reflector,
  type ReflectorStatus,
  SECRETS,
  type SecretObject,
  WEBHOOK_CONFIGURATIONS,
} from "../../kube/index.ts";
import type { KeyPair } from "../../pki/index.ts";
import { type Clock, systemClock, WorkQueue } from "../../runtime/index.ts";
import { createWarnOnce, type Logger, type WarnOnce } from "../../telemetry/index.ts";
import { type IssuedCertificate, issueCertificate, renewalReason, withAuthority } from "./issue.ts";

/** How often the certificate's expiry is checked when nothing else triggers a reconcile. */
const RESYNC_INTERVAL_MS = 10 * 60_000;

/**
 * How long a new CA is in the caBundle before its certificate is served. API servers see the change within a
 * second, but their clocks may lag a few seconds behind the start of its validity.
 */
const CA_PROPAGATION_MS = 15_000;

export interface CertificateControllerOptions {
  readonly client: KubeClient;
  readonly namespace: string;
  /** The name of the Secret, the Service and the ValidatingWebhookConfiguration. */
  readonly name: string;
  readonly log: Logger;
  /** Called with each certificate that should be served from now on. */
  readonly onCertificate: (pair: KeyPair) => void;
  readonly clock?: Clock | undefined;
}

interface WebhookEntry {
  readonly name: string;
  readonly caBundle: string;
}

interface StoredCertificate extends IssuedCertificate {
  readonly version: string | undefined;
}

export class CertificateController {
  readonly #options: CertificateControllerOptions;
  readonly #clock: Clock;
  readonly #warnings: WarnOnce;
  readonly #secret: Reflector<StoredCertificate>;
  readonly #configuration: Reflector<readonly WebhookEntry[]>;
  readonly #hosts: readonly string[];
  readonly #queue: WorkQueue;
  #served: string | undefined;
  /** A new certificate that waits for `CA_PROPAGATION_MS`, and when the wait began in monotonic time. */
  #pending: { readonly certificate: string; readonly since: number } | undefined;

  constructor(options: CertificateControllerOptions) {
    this.#options = options;
    const { client, namespace, name, clock = systemClock } = options;
    this.#clock = clock;
    this.#warnings = createWarnOnce(options.log);
    this.#hosts = [`${name}.${namespace}.svc`, `${name}.${namespace}.svc.cluster.local`];
    this.#queue = new WorkQueue({
      clock,
      retryPolicy: () => new ApiRetryPolicy(Math.random),
      reconcile: async () => {
        if (!this.#secret.synced || !this.#configuration.synced) return;
        this.#queue.addAfter(await this.#reconcile());
        this.#warnings.clear("reconcile");
      },
      onFailure: (error) =>
        this.#warnings.raise({
          key: "reconcile",
          message: "cannot reconcile the certificate",
          context: { error },
        }),
    });
    const watched = {
      client,
      clock,
      fieldSelector: `metadata.name=${name}`,
      onChange: () => this.#queue.add(),
      onSynced: () => this.#queue.add(),
    };
    this.#secret = createReflector<StoredCertificate, SecretObject>({
      ...watched,
      resource: SECRETS,
      namespace,
      project: projectSecret,
      onStatus: (status) => this.#onWatchStatus("Secret", status),
    });
    this.#configuration = createReflector<readonly WebhookEntry[]>({
      ...watched,
      resource: WEBHOOK_CONFIGURATIONS,
      project: projectWebhooks,
      onStatus: (status) => this.#onWatchStatus("ValidatingWebhookConfiguration", status),
    });
  }

  /** The reasons for `/readyz`. Empty once a certificate is served. */
  get notReady(): readonly string[] {
    return this.#served === undefined ? ["certificate: not loaded yet"] : [];
  }

  start(): void {
    this.#queue.start();
    this.#secret.start();
    this.#configuration.start();
  }

  async stop(): Promise<void> {
    await Promise.all([this.#queue.stop(), this.#secret.stop(), this.#configuration.stop()]);
  }

  /** Takes the next step: renew, publish the CA, or serve. Resolves to the delay until the next reconcile. */
  async #reconcile(): Promise<number> {
    const [stored] = this.#secret.items().values();
    if (stored === undefined) {
      this.#warnings.raise({
        key: "secret",
        message: "the certificate's Secret does not exist; reapply the chart or deploy/webhook.yaml",
        context: { secret: this.#secretName },
      });
      return RESYNC_INTERVAL_MS;
    }
    this.#warnings.clear("secret");
    const reason = renewalReason(stored, this.#hosts, this.#clock.now());
    if (reason !== undefined) {
      await this.#renew(stored, reason);
      return RESYNC_INTERVAL_MS;
    }
    await this.#publishAuthority(stored);
    if (stored.certificate === this.#served) return RESYNC_INTERVAL_MS;
    const delay = this.#propagationDelay(stored);
    if (delay > 0) return delay;
    this.#options.onCertificate(stored);
    this.#served = stored.certificate;
    return RESYNC_INTERVAL_MS;
  }

  /** If replicas race, the resource version lets one write win. The others see it on their watch. */
  async #renew({ version }: StoredCertificate, reason: string): Promise<void> {
    const { client, namespace, name, log } = this.#options;
    log.info("issuing a new certificate", { secret: this.#secretName, reason });
    const { authority, certificate, key } = await issueCertificate(this.#hosts, this.#clock.now());
    const data = { "ca.crt": base64(authority), "tls.crt": base64(certificate), "tls.key": base64(key) };
    const body = { metadata: { resourceVersion: version }, data };
    await client.patch(SECRETS, name, body, { kind: "merge", namespace }).catch((error: unknown) => {
      if (!isConflict(error)) throw error;
    });
  }

  get #secretName(): string {
    return `${this.#options.namespace}/${this.#options.name}`;
  }

  async #publishAuthority({ authority }: IssuedCertificate): Promise<void> {
    const { client, name } = this.#options;
    const [webhooks] = this.#configuration.items().values();
    if (webhooks === undefined) {
      this.#warnings.raise({
        key: "configuration",
        message: "the ValidatingWebhookConfiguration does not exist, so API servers do not call the webhook",
        context: { name },
      });
      return;
    }
    this.#warnings.clear("configuration");
    const changed = webhooks.flatMap((webhook) => {
      const caBundle = withAuthority(webhook.caBundle, authority, this.#clock.now());
      return caBundle === webhook.caBundle
        ? []
        : [{ name: webhook.name, clientConfig: { caBundle: base64(caBundle) } }];
    });
    if (changed.length === 0) return;
    await client.patch(WEBHOOK_CONFIGURATIONS, name, { webhooks: changed }, { kind: "strategic" });
  }

  /** The first certificate is served immediately, because there is no older one to use meanwhile. */
  #propagationDelay({ certificate }: IssuedCertificate): number {
    if (this.#served === undefined) return 0;
    const now = this.#clock.elapsed();
    if (this.#pending?.certificate !== certificate) this.#pending = { certificate, since: now };
    return Math.max(0, this.#pending.since + CA_PROPAGATION_MS - now);
  }

  #onWatchStatus(kind: string, status: ReflectorStatus): void {
    if (status.kind === "failed") {
      this.#warnings.raise({
        key: kind,
        message: `cannot watch the ${kind}`,
        context: { error: status.error },
      });
    }
    if (status.kind === "synced" || status.kind === "live") this.#warnings.clear(kind);
  }
}

function projectSecret({ metadata, data = {} }: SecretObject): StoredCertificate {
  const text = (name: string) => Buffer.from(data[name] ?? "", "base64").toString("utf8");
  return {
    version: metadata.resourceVersion,
    authority: text("ca.crt"),
    certificate: text("tls.crt"),
    key: text("tls.key"),
  };
}

function projectWebhooks(raw: RawObject): readonly WebhookEntry[] {
  const { webhooks = [] } = raw as {
    readonly webhooks?: readonly { name: string; clientConfig?: { caBundle?: string } }[];
  };
  return webhooks.map(({ name, clientConfig }) => ({
    name,
    caBundle: Buffer.from(clientConfig?.caBundle ?? "", "base64").toString("utf8"),
  }));
}

function base64(text: string): string {
  return Buffer.from(text).toString("base64");
}
