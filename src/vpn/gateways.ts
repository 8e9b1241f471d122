/** Tells the nodes which gateways this machine uses, through an annotation on its Peer. */
import { isForbidden, isNotFound, type KubeClient, PEERS } from "../kube/index.ts";
import { PEER_ANNOTATIONS } from "../mesh/index.ts";
import { type Clock, errorMessage, withTimeout } from "../runtime/index.ts";
import type { Report } from "./report.ts";

/** Short, because the request may be on a connection that died with the previous gateway. */
const WRITE_TIMEOUT_MS = 3_000;

/** A permission may be granted later, but every change in the cluster would otherwise cause a request. */
const RETRY_DENIED_MS = 60_000;

export interface GatewayAnnotationOptions {
  readonly client: Pick<KubeClient, "patch">;
  readonly clock: Clock;
  readonly peer: string;
  readonly report: Report;
}

export class GatewayAnnotation {
  readonly #options: GatewayAnnotationOptions;
  #deniedAt: number | undefined;
  /** Whether the Peer may have names that this run wrote. */
  #hasNames = false;

  constructor(options: GatewayAnnotationOptions) {
    this.#options = options;
  }

  /** Reports a denial once. Rejects with errors that are worth a retry. */
  async write(names: readonly string[], signal: AbortSignal): Promise<void> {
    const { clock, peer, report } = this.#options;
    if (this.#deniedAt !== undefined && clock.elapsed() - this.#deniedAt < RETRY_DENIED_MS) return;
    const hadNames = this.#hasNames;
    this.#hasNames ||= names.length > 0;
    try {
      await this.#patch(names, signal);
      report("debug", `Peer ${peer} names the gateways [${names.join(", ")}]`);
    } catch (error) {
      if (!isForbidden(error)) throw error;
      const message = `cannot follow a gateway failover without permission to patch Peer ${peer}; staying with the current gateways`;
      if (this.#deniedAt === undefined) report("warn", message);
      this.#deniedAt = clock.elapsed();
      this.#hasNames = hadNames;
    }
  }

  /** Removes the names that this run wrote. A failure is only reported. */
  async withdraw(): Promise<void> {
    const { peer, report } = this.#options;
    if (!this.#hasNames) return;
    await this.#patch([]).catch((error: unknown) => {
      if (isNotFound(error)) return;
      const advice = `run: kubectl annotate peer ${peer} ${PEER_ANNOTATIONS.gateways}-`;
      report("warn", `Peer ${peer} still names its gateways: ${errorMessage(error)}; ${advice}`);
    });
  }

  #patch(names: readonly string[], signal?: AbortSignal): Promise<unknown> {
    const { client, clock, peer } = this.#options;
    const patch = { metadata: { annotations: { [PEER_ANNOTATIONS.gateways]: names.join() || null } } };
    return withTimeout({ clock, milliseconds: WRITE_TIMEOUT_MS, signal }, (limited) =>
      client.patch(PEERS, peer, patch, { kind: "merge", signal: limited }),
    );
  }
}
