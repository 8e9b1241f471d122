import { isForbidden, type KubeClient, SECRETS } from "../../../kube/index.ts";
import { WorkQueue } from "../../../runtime/index.ts";
import { type CredentialLifetime, renewalDueAt, renewCredential } from "./credentials.ts";
import type { ClusterDependencies } from "./dependencies.ts";
import type { SecretKey } from "./secret-watch.ts";

/**
 * The shortest time between attempts. A token is due with half of its lifetime left, so there is no hurry,
 * and a cluster could keep issuing tokens that are due at once.
 */
const RETRY_MS = 60_000;

/** A missing permission needs a human, and a user-managed Secret is often read-only on purpose. */
const FORBIDDEN_RETRY_MS = 3_600_000;

/** Bounds of the wait for the due time. The wait is short because the wall clock can jump. */
const MIN_WAIT_MS = 1_000;
const MAX_WAIT_MS = 60_000;

export interface TokenRenewerOptions {
  readonly hub: Pick<KubeClient, "patch">;
  readonly secret: SecretKey;
  readonly dependencies: Pick<ClusterDependencies, "clock" | "log">;
  /** Returns the client of the cluster that issues the token, or undefined while renewal is not allowed. */
  readonly client: () => Pick<KubeClient, "requestToken"> | undefined;
}

/** Renews the service account token in a kubeconfig Secret before it expires. */
export class TokenRenewer {
  readonly #options: TokenRenewerOptions;
  readonly #queue: WorkQueue;
  #kubeconfig: string | undefined;
  /** Unix seconds. Undefined if the credential cannot be renewed. */
  #dueAt: number | undefined;
  /** Unix milliseconds. */
  #notBefore = 0;

  constructor(options: TokenRenewerOptions) {
    const { secret, dependencies } = options;
    this.#options = options;
    this.#queue = new WorkQueue({
      clock: dependencies.clock,
      reconcile: (_, signal) => this.#reconcile(signal),
      retryPolicy: () => ({
        failed: (error) => (isForbidden(error) ? FORBIDDEN_RETRY_MS : RETRY_MS),
        succeeded() {},
      }),
      onFailure: (error) =>
        dependencies.log.warn("cannot renew the token for a cluster; the old one is used until it expires", {
          secret: `${secret.namespace}/${secret.name}`,
          error,
        }),
    });
    this.#queue.start();
  }

  /** @param kubeconfig the current content of the Secret, or undefined if it is unusable */
  update(kubeconfig: string | undefined, lifetime: CredentialLifetime): void {
    this.#kubeconfig = kubeconfig;
    this.#dueAt = renewalDueAt(lifetime);
    this.#queue.add();
  }

  stop(): Promise<void> {
    return this.#queue.stop();
  }

  async #reconcile(signal: AbortSignal): Promise<void> {
    const kubeconfig = this.#kubeconfig;
    if (kubeconfig === undefined || this.#dueAt === undefined) return;
    const now = this.#options.dependencies.clock.now();
    const waitMs = Math.max(this.#dueAt * 1000, this.#notBefore) - now;
    const client = this.#options.client();
    if (waitMs <= 0 && client !== undefined) {
      this.#notBefore = now + RETRY_MS;
      // A patch with only a test needs the same permission as the real one, and changes nothing.
      const test = { op: "test", path: `/data/${this.#options.secret.key}`, value: toBase64(kubeconfig) };
      const mayKeep = () => this.#patch([test], signal);
      const renewal = await renewCredential({
        client,
        kubeconfig,
        now: now / 1000,
        assertCanStore: mayKeep,
        signal,
      });
      if (renewal.kubeconfig !== undefined) {
        // The test fails if the Secret has received a newer kubeconfig in the meantime.
        await this.#patch([test, { ...test, op: "replace", value: toBase64(renewal.kubeconfig) }], signal);
      }
      if (this.#kubeconfig === kubeconfig) this.#dueAt = renewal.dueAt;
    }
    this.#queue.addAfter(Math.min(Math.max(waitMs, MIN_WAIT_MS), MAX_WAIT_MS));
  }

  async #patch(operations: readonly unknown[], signal: AbortSignal): Promise<void> {
    const { namespace, name } = this.#options.secret;
    await this.#options.hub.patch(SECRETS, name, operations, { kind: "json", namespace, signal });
  }
}

function toBase64(text: string): string {
  return Buffer.from(text).toString("base64");
}
