/** Locates the binaries that scripts/kubernetes.sh has installed. It never downloads or builds them. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { LabError } from "../../errors.ts";

const run = promisify(execFile);

/** The script takes well under a second on an idle machine. */
const TIMEOUT_MS = 30_000;

export interface InstalledBinary {
  /** `1.37.2` */
  readonly version: string;
  readonly path: string;
}

/** Looks up a binary. For `nodes` and `containerd`, the path is a folder of binaries. */
export type KubernetesPrograms = (
  name: "kube-apiserver" | "etcd" | "nodes" | "containerd",
) => InstalledBinary;

export interface FindOptions {
  /** Also locate the binaries that nodes run. */
  readonly nodes?: boolean;
  /** Overrides the environment variables that select versions. */
  readonly env?: Readonly<Record<string, string>>;
}

/**
 * @param script path of scripts/kubernetes.sh
 * @throws LabError `missing` with the script's advice
 */
export async function findPrograms(script: string, options: FindOptions = {}): Promise<KubernetesPrograms> {
  const args = [script, "--present", ...(options.nodes ? ["nodes"] : [])];
  const env = { ...process.env, ...options.env };
  const { stdout } = await run("sh", args, { timeout: TIMEOUT_MS, env }).catch(
    (cause: Error & { stderr?: string }) => {
      throw new LabError("missing", cause.stderr?.trim() || cause.message, { cause });
    },
  );
  return (name) => {
    const [, version, path] = new RegExp(`^${name} (\\S+) (.+)$`, "m").exec(stdout) ?? [];
    if (version === undefined || path === undefined)
      throw new LabError("missing", `cannot find ${name}: ${script} does not list it`);
    return { version, path };
  };
}
