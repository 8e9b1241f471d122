/**
 * A certificate that replicas share by a Secret, and that API servers trust by the caBundle of our ValidatingWebhookConfiguration. Both are watched:
 * who empties the Secret gets a new certificate, and a caBundle that a deployment tool emptied is written again. Neither is made here: an account that may
 * make Secrets can have the API server put the token of any other account into one (decision 17).
 */

import {
  createReflector,
  isConflict,
  type KubeClient,
  type RawObject,
  type Reflector,
  type ReflectorStatus,
  type Resource,
  Retries,
  SECRETS,
  type SecretObject,
} from "../kube/index.ts";
import { type Clock, systemClock } from "../runtime/index.ts";
import { createWarnOnce, type Logger, type WarnOnce } from "../telemetry/index.ts";
import { type Issued, issueCertificate } from "./issue.ts";
import type { ServingPair } from "./server.ts";
import { whyRenew, withAuthority } from "./trust.ts";

const CONFIGURATIONS: Resource = {
  group: "admissionregistration.k8s.io",
  version: "v1",
  plural: "validatingwebhookconfigurations",
  kind: "ValidatingWebhookConfiguration",
  namespaced: false,
};

/** How often is looked whether a certificate has to be renewed. */
const LOOK_MS = 10 * 60_000;

/**
 * A new authority stands in the caBundle for so long before the first certificate of it is served: API servers hear of it within a second, and their clocks
 * may be some seconds behind the one by which it begins.
 */
const TRUST_MS = 15_000;

export interface OwnCertificateOptions {
  readonly client: KubeClient;
  readonly namespace: string;
  /** Of Secret, Service and ValidatingWebhookConfiguration. */
  readonly name: string;
  readonly log: Logger;
  /** Serve with this one from now on. */
  readonly onPair: (pair: ServingPair) => void;
  readonly clock?: Clock | undefined;
}

/** What is read of one webhook of the configuration. */
interface Trusting {
  readonly name: string;
  readonly caBundle: string;
}

interface Stored extends Issued {
  readonly version: string | undefined;
}

export class OwnCertificate {
  readonly #options: OwnCertificateOptions;
  readonly #clock: Clock;
  readonly #told: WarnOnce;
  readonly #secret: Reflector<Stored>;
  readonly #configuration: Reflector<readonly Trusting[]>;
  readonly #hosts: readonly string[];
  readonly #retries = new Retries(Math.random);
  #served: string | undefined;
  /** A pair that is trusted, and since when it was seen to be. */
  #trusted: { readonly certificate: string; readonly since: number } | undefined;
  #running: Promise<void> = Promise.resolve();
  #cancelLook: () => void = () => {};
  #isStopped = false;

  constructor(options: OwnCertificateOptions) {
    this.#options = options;
    const { client, namespace, name, clock = systemClock } = options;
    this.#clock = clock;
    this.#told = createWarnOnce(options.log);
    this.#hosts = [`${name}.${namespace}.svc`, `${name}.${namespace}.svc.cluster.local`];
    const watched = {
      ...{ client, clock, fieldSelector: `metadata.name=${name}` },
      onChange: () => this.#look(),
      onSynced: () => this.#look(),
    };
    this.#secret = createReflector<Stored, SecretObject>({
      ...watched,
      resource: SECRETS,
      namespace,
      project: storedPair,
      onStatus: (status) => this.#hear("Secret", status),
    });
    this.#configuration = createReflector<readonly Trusting[]>({
      ...watched,
      resource: CONFIGURATIONS,
      project: trustingWebhooks,
      onStatus: (status) => this.#hear("ValidatingWebhookConfiguration", status),
    });
  }

  /** Why nobody can call yet; empty when they can. */
  get notReady(): readonly string[] {
    return this.#served === undefined ? ["certificate: there is none yet"] : [];
  }

  start(): void {
    this.#secret.start();
    this.#configuration.start();
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#cancelLook();
    await Promise.all([this.#secret.stop(), this.#configuration.stop()]);
    await this.#running;
  }

  /** One look after the other, each at all there is: what changes during one is seen by the next. */
  #look(): void {
    this.#running = this.#running.then(async () => {
      if (this.#isStopped || !this.#secret.synced || !this.#configuration.synced) return;
      this.#cancelLook();
      let next = LOOK_MS;
      try {
        next = await this.#keep();
        this.#retries.succeeded();
        this.#told.clear("keep");
      } catch (error) {
        next = this.#retries.failed(error, this.#clock.elapsed());
        this.#told.raise({ key: "keep", message: "cannot keep the certificate", context: { error } });
      }
      if (!this.#isStopped) this.#cancelLook = this.#clock.after(next, () => this.#look());
    });
  }

  /** Does what is next. Resolves to the milliseconds until the next look, where nothing else changes before. */
  async #keep(): Promise<number> {
    const [stored] = this.#secret.items().values();
    if (stored === undefined) {
      this.#told.raise({
        key: "secret",
        message: "there is no Secret for the certificate; apply the chart or deploy/webhook.yaml anew",
        context: { secret: this.#secretName },
      });
      return LOOK_MS;
    }
    this.#told.clear("secret");
    const reason = whyRenew(stored, this.#hosts, this.#clock.now());
    if (reason !== undefined) {
      await this.#renew(stored, reason);
      return LOOK_MS;
    }
    await this.#trust(stored);
    if (stored.certificate === this.#served) return LOOK_MS;
    const rest = this.#untilTrusted(stored);
    if (rest > 0) return rest;
    this.#options.onPair(stored);
    this.#served = stored.certificate;
    return LOOK_MS;
  }

  /** Who was first has written it; the others take what the watch brings. */
  async #renew({ version }: Stored, reason: string): Promise<void> {
    const { client, namespace, name, log } = this.#options;
    log.info("making a new certificate", { secret: this.#secretName, reason });
    const { authority, certificate, key } = await issueCertificate(this.#hosts);
    const data = { "ca.crt": base64(authority), "tls.crt": base64(certificate), "tls.key": base64(key) };
    const body = { metadata: { resourceVersion: version }, data };
    await client.patch(SECRETS, name, body, { kind: "merge", namespace }).catch((error: unknown) => {
      if (!isConflict(error)) throw error;
    });
  }

  get #secretName(): string {
    return `${this.#options.namespace}/${this.#options.name}`;
  }

  async #trust({ authority }: Issued): Promise<void> {
    const { client, name } = this.#options;
    const [webhooks] = this.#configuration.items().values();
    if (webhooks === undefined) {
      this.#told.raise({
        key: "nobody",
        message: "no API server calls: there is no ValidatingWebhookConfiguration of this name",
        context: { name },
      });
      return;
    }
    this.#told.clear("nobody");
    const changed = webhooks.flatMap((webhook) => {
      const caBundle = withAuthority(webhook.caBundle, authority, this.#clock.now());
      return caBundle === webhook.caBundle
        ? []
        : [{ name: webhook.name, clientConfig: { caBundle: base64(caBundle) } }];
    });
    if (changed.length === 0) return;
    await client.patch(CONFIGURATIONS, name, { webhooks: changed }, { kind: "strategic" });
  }

  /** The first certificate is served at once: there is no older one that would do. */
  #untilTrusted({ certificate }: Issued): number {
    if (this.#served === undefined) return 0;
    const now = this.#clock.elapsed();
    if (this.#trusted?.certificate !== certificate) this.#trusted = { certificate, since: now };
    return Math.max(0, this.#trusted.since + TRUST_MS - now);
  }

  #hear(what: string, status: ReflectorStatus): void {
    if (status.kind === "failed") {
      this.#told.raise({ key: what, message: `cannot watch the ${what}`, context: { error: status.error } });
    }
    if (status.kind === "synced" || status.kind === "live") this.#told.clear(what);
  }
}

function storedPair({ metadata, data = {} }: SecretObject): Stored {
  const text = (name: string) => Buffer.from(data[name] ?? "", "base64").toString("utf8");
  return {
    version: metadata.resourceVersion,
    authority: text("ca.crt"),
    certificate: text("tls.crt"),
    key: text("tls.key"),
  };
}

function trustingWebhooks(raw: RawObject): readonly Trusting[] {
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
