import {
  type ClusterConfig,
  createReflector,
  type ListWatch,
  parseClusterConfig,
  type Reflector,
  type ReflectorStatus,
  SECRETS,
  type SecretObject,
} from "../../../kube/index.ts";
import { decodeText } from "../../../kube/yaml/index.ts";
import { errorMessage } from "../../../runtime/index.ts";
import type { ACCESS_REASONS } from "../../api/reasons.ts";
import type { Problem } from "../../plan/index.ts";
import type { ClusterDependencies } from "./dependencies.ts";

export interface SecretKey {
  readonly namespace: string;
  readonly name: string;
  readonly key: string;
}

/** Either `config` or `problem` is set. */
export interface KubeconfigState {
  readonly config?: ClusterConfig;
  /** The text that `config` was parsed from, if it came from a Secret. */
  readonly kubeconfig?: string;
  readonly problem?: Problem;
}

export interface SecretWatchOptions {
  readonly hub: ListWatch;
  readonly secret: SecretKey;
  readonly dependencies: Pick<ClusterDependencies, "clock" | "random">;
  readonly onChange: (state: KubeconfigState) => void;
  readonly onStatus: (status: ReflectorStatus) => void;
}

/**
 * Watches the kubeconfig in one Secret. The watch selects it by name, so the controller needs no access to
 * other Secrets. While the hub is unreachable, the last state stays in effect.
 */
export class SecretWatch {
  readonly #reflector: Reflector<string>;

  constructor({ hub, secret, dependencies, onChange, onStatus }: SecretWatchOptions) {
    const report = () => {
      const [base64] = this.#reflector.items().values();
      onChange(readKubeconfig(secret, base64));
    };
    this.#reflector = createReflector<string, SecretObject>({
      client: hub,
      clock: dependencies.clock,
      random: dependencies.random,
      resource: SECRETS,
      namespace: secret.namespace,
      fieldSelector: `metadata.name=${secret.name}`,
      project: ({ data }) =>
        (data !== undefined && Object.hasOwn(data, secret.key) ? data[secret.key] : "") ?? "",
      onChange: () => {
        if (this.#reflector.synced) report();
      },
      onSynced: report,
      onStatus: (status) => {
        onStatus(status);
        if (status.kind !== "failed" || this.#reflector.synced) return;
        onChange(
          problem("KubeconfigMissing", `cannot read ${describe(secret)}: ${errorMessage(status.error)}`),
        );
      },
    });
    this.#reflector.start();
  }

  stop(): Promise<void> {
    return this.#reflector.stop();
  }
}

/** @param base64 undefined if the Secret does not exist, and empty if it lacks the key */
function readKubeconfig(secret: SecretKey, base64: string | undefined): KubeconfigState {
  const name = describe(secret);
  if (base64 === undefined) return problem("KubeconfigMissing", `there is no ${name}`);
  if (base64 === "") return problem("KubeconfigMissing", `${name} has no key ${secret.key}`);
  try {
    const kubeconfig = decodeText(Buffer.from(base64, "base64"));
    return { config: parseClusterConfig(kubeconfig, `kubeconfig of ${name}`), kubeconfig };
  } catch (error) {
    return problem("KubeconfigInvalid", errorMessage(error));
  }
}

function describe({ namespace, name }: SecretKey): string {
  return `Secret ${namespace}/${name}`;
}

function problem(reason: keyof typeof ACCESS_REASONS, message: string): KubeconfigState {
  return { problem: { reason, message } };
}
