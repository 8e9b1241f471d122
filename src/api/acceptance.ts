/**
 * What a cluster accepts from others (W28): one ConfigMap, watched by name, so that thousands of agents cost the API server one connection each
 * and a word when it changes. Without it, or without the permission to read it, everything is accepted, and the log says so once.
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
   * Whether the API server has said what is accepted, or that it does not tell. Before, no Peer is judged: a prefix that is refused a moment later
   * would have had its routes. Once known it stays so, and what was heard last counts.
   */
  readonly known: boolean;
  /** Undefined: everything. */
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
  /** It is known now, or is another than before. */
  readonly onChange: () => void;
}

/** Nothing is asked before `start`. */
export function watchAcceptance(options: AcceptanceOptions): AcceptanceWatch {
  return new ConfigMapWatch(options);
}

type Data = Readonly<Record<string, string>>;

class ConfigMapWatch implements AcceptanceWatch {
  readonly #options: AcceptanceOptions;
  readonly #reflector: Reflector<Data>;
  readonly #unreadable: WarnOnce;
  /** In a row: a server that has just started refuses what it will grant in a moment. */
  #refusals = 0;
  #said: string | undefined;
  current: Acceptance | undefined;

  constructor(options: AcceptanceOptions) {
    this.#options = options;
    this.#unreadable = createWarnOnce(options.log);
    this.#reflector = createReflector<Data, ConfigMapObject>({
      client: options.client,
      resource: CONFIG_MAPS,
      namespace: options.namespace,
      fieldSelector: `metadata.name=${ACCEPT_CONFIG_MAP}`,
      optional: true,
      project: ({ data }) => data ?? {},
      onChange: () => {
        if (this.known) this.#take();
      },
      onSynced: () => this.#take(),
      onStatus: (status) => this.#hear(status),
    });
  }

  get known(): boolean {
    return this.#reflector.synced || this.#refusals >= DENIALS_UNTIL_MISSING_PERMISSION;
  }

  start(): void {
    this.#reflector.start();
  }

  stop(): Promise<void> {
    return this.#reflector.stop();
  }

  #take(): void {
    const [data] = this.#reflector.items().values();
    const read = data === undefined ? undefined : readAcceptance(data);
    this.current = read?.acceptance;
    this.#unreadable.replace(
      (read?.invalid ?? []).map(({ source, text }) => ({
        key: `${source} ${text}`,
        message: "an entry of what the cluster accepts is no prefix; it allows nothing",
        context: { configMap: this.#name, cluster: source, text },
      })),
    );
    if (data === undefined) this.#say("there is no such ConfigMap");
    else this.#said = undefined;
    this.#options.onChange();
  }

  /** To be refused again and again before anything was heard is an answer too; later it changes nothing. */
  #hear(status: ReflectorStatus): void {
    if (status.kind !== "failed" || this.known) return;
    this.#refusals = isForbidden(status.error) || isNotFound(status.error) ? this.#refusals + 1 : 0;
    if (!this.known) return;
    this.#say("this account may not read it");
    this.#options.onChange();
  }

  #say(reason: string): void {
    if (this.#said === reason) return;
    this.#said = reason;
    this.#options.log.info("everything is accepted from other clusters", { configMap: this.#name, reason });
  }

  get #name(): string {
    return `${this.#options.namespace}/${ACCEPT_CONFIG_MAP}`;
  }
}
