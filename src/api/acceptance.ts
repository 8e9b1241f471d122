/**
 * Watches the ConfigMap that lists the prefixes a cluster accepts from other clusters. The watch selects it
 * by name, so each agent costs the API server one idle connection. If the ConfigMap is missing or may not be
 * read, all prefixes are accepted, which is logged once.
 */

import type { ConfigMapObject, ListWatch, Reflector, ReflectorStatus } from "../kube/index.ts";
import {
  CONFIG_MAPS,
  createReflector,
  DENIALS_UNTIL_MISSING_PERMISSION,
  isForbidden,
  isNotFound,
} from "../kube/index.ts";
import { ACCEPT_CONFIG_MAP, type Acceptance, readAcceptance } from "../mesh/index.ts";
import { createWarnOnce, type Logger, type WarnOnce } from "../telemetry/index.ts";

export interface AcceptanceSource {
  /**
   * Whether the ConfigMap has been listed, or access to it is persistently denied. Peers must not be
   * evaluated before that, or a prefix could get routes and be rejected a moment later. It never turns false
   * again.
   */
  readonly known: boolean;
  /** The last observed policy. Undefined means that all prefixes are accepted. */
  readonly current: Acceptance | undefined;
}

export interface AcceptanceWatch extends AcceptanceSource {
  start(): void;
  stop(): Promise<void>;
}

export interface AcceptanceOptions {
  readonly client: ListWatch;
  readonly namespace: string;
  readonly log: Logger;
  /** Called when the policy becomes known or may have changed. */
  readonly onChange: () => void;
}

/** Makes no request before `start`. */
export function watchAcceptance(options: AcceptanceOptions): AcceptanceWatch {
  return new ConfigMapWatch(options);
}

type Data = Readonly<Record<string, string>>;

class ConfigMapWatch implements AcceptanceWatch {
  readonly #options: AcceptanceOptions;
  readonly #reflector: Reflector<Data>;
  readonly #invalidEntries: WarnOnce;
  /** Consecutive denials. One is not enough, because a starting server denies requests briefly. */
  #denials = 0;
  #loggedReason: string | undefined;
  current: Acceptance | undefined;

  constructor(options: AcceptanceOptions) {
    this.#options = options;
    this.#invalidEntries = createWarnOnce(options.log);
    this.#reflector = createReflector<Data, ConfigMapObject>({
      client: options.client,
      resource: CONFIG_MAPS,
      namespace: options.namespace,
      fieldSelector: `metadata.name=${ACCEPT_CONFIG_MAP}`,
      optional: true,
      project: ({ data }) => data ?? {},
      onChange: () => {
        if (this.known) this.#update();
      },
      onSynced: () => this.#update(),
      onStatus: (status) => this.#onStatus(status),
    });
  }

  get known(): boolean {
    return this.#reflector.synced || this.#denials >= DENIALS_UNTIL_MISSING_PERMISSION;
  }

  start(): void {
    this.#reflector.start();
  }

  stop(): Promise<void> {
    return this.#reflector.stop();
  }

  #update(): void {
    const [data] = this.#reflector.items().values();
    const parsed = data === undefined ? undefined : readAcceptance(data);
    this.current = parsed?.acceptance;
    const unused = (this.current?.limits ?? []).filter(({ sources }) => sources.length === 0);
    this.#invalidEntries.replace([
      ...(parsed?.invalid ?? []).map(({ source, text }) => ({
        key: `${source} ${text}`,
        message: "ignoring an invalid prefix in the accepted networks",
        context: { configMap: this.#name, cluster: source, text },
      })),
      ...unused.map(({ name }) => ({
        key: name,
        message: "an access list has no effect, because no network is accepted from a cluster of that name",
        context: { configMap: this.#name, cluster: name },
      })),
    ]);
    if (data === undefined) this.#logAcceptAll("the ConfigMap does not exist");
    else this.#loggedReason = undefined;
    this.#options.onChange();
  }

  /** Persistent denial before the first list means no policy. A later denial keeps the last one. */
  #onStatus(status: ReflectorStatus): void {
    if (status.kind !== "failed" || this.known) return;
    this.#denials = isForbidden(status.error) || isNotFound(status.error) ? this.#denials + 1 : 0;
    if (!this.known) return;
    this.#logAcceptAll("no permission to read the ConfigMap");
    this.#options.onChange();
  }

  #logAcceptAll(reason: string): void {
    if (this.#loggedReason === reason) return;
    this.#loggedReason = reason;
    this.#options.log.info("accepting all prefixes from other clusters", { configMap: this.#name, reason });
  }

  get #name(): string {
    return `${this.#options.namespace}/${ACCEPT_CONFIG_MAP}`;
  }
}
