/** A kubeconfig in a Secret of the hub, as it is now. */
import {
  type ClusterConfig,
  createReflector,
  type ListWatch,
  parseClusterConfig,
  type Reflector,
  type ReflectorStatus,
  SECRETS,
  type SecretObject,
} from "../../kube/index.ts";
import type { ACCESS_REASONS } from "../api/reasons.ts";
import type { Problem } from "../plan/index.ts";
import type { Surroundings } from "./surroundings.ts";

export interface SecretKey {
  readonly namespace: string;
  readonly name: string;
  readonly key: string;
}

/** A configuration, with the text that it came from where that is a Secret; or why there is none. */
export type Found =
  | { readonly config: ClusterConfig; readonly kubeconfig?: string | undefined }
  | { readonly problem: Problem };

export interface SecretWatchOptions {
  readonly hub: ListWatch;
  readonly secret: SecretKey;
  readonly surroundings: Pick<Surroundings, "clock" | "random">;
  /** Called with the first answer and whenever it is another. */
  readonly onChange: (found: Found) => void;
  readonly onStatus: (status: ReflectorStatus) => void;
}

/**
 * Watches this one Secret and no other: the hub's account needs to see only what ClusterMeshes name (W27). While the hub is away, what was
 * found last counts.
 */
export class SecretWatch {
  readonly #options: SecretWatchOptions;
  readonly #reflector: Reflector<string>;

  constructor(options: SecretWatchOptions) {
    const { hub, secret, surroundings, onStatus } = options;
    this.#options = options;
    this.#reflector = createReflector<string, SecretObject>({
      ...{ client: hub, clock: surroundings.clock, random: surroundings.random },
      resource: SECRETS,
      namespace: secret.namespace,
      fieldSelector: `metadata.name=${secret.name}`,
      project: ({ data }) =>
        (data !== undefined && Object.hasOwn(data, secret.key) ? data[secret.key] : "") ?? "",
      onChange: () => {
        if (this.#reflector.synced) this.#tell();
      },
      onSynced: () => this.#tell(),
      onStatus: (status) => {
        onStatus(status);
        if (status.kind === "failed" && !this.#reflector.synced) this.#tellUnreadable(status.error);
      },
    });
    this.#reflector.start();
  }

  close(): Promise<void> {
    return this.#reflector.stop();
  }

  #tellUnreadable(error: unknown): void {
    const { secret, onChange } = this.#options;
    const why = error instanceof Error ? error.message : String(error);
    onChange(problem("KubeconfigMissing", `cannot read ${nameOf(secret)}: ${why}`));
  }

  #tell(): void {
    const { secret, onChange } = this.#options;
    const [text] = this.#reflector.items().values();
    onChange(readSecret(secret, text));
  }
}

/** @param text base64; undefined: there is no such Secret; empty: it has no such key */
function readSecret(secret: SecretKey, text: string | undefined): Found {
  const { key } = secret;
  const where = nameOf(secret);
  if (text === undefined) return problem("KubeconfigMissing", `there is no ${where}`);
  if (text === "") return problem("KubeconfigMissing", `${where} has no key ${key}`);
  try {
    const kubeconfig = Buffer.from(text, "base64").toString("utf8");
    return { config: parseClusterConfig(kubeconfig, `kubeconfig of ${where}`), kubeconfig };
  } catch (error) {
    return problem("KubeconfigInvalid", error instanceof Error ? error.message : String(error));
  }
}

function nameOf({ namespace, name }: SecretKey): string {
  return `Secret ${namespace}/${name}`;
}

function problem(reason: keyof typeof ACCESS_REASONS, message: string): Found {
  return { problem: { reason, message } };
}
