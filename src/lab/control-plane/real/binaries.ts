/** Finds the programs that scripts/kubernetes.sh has provided. Fetches and builds nothing. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { LabError } from "../../errors.ts";

const run = promisify(execFile);

/** Milliseconds. The script needs well under a second on an idle machine. */
const TIMEOUT = 30_000;

export interface Provided {
  /** `1.37.2` */
  readonly version: string;
  readonly path: string;
}

/** Looks up a program, or with `nodes` and `containerd` a folder of programs. */
export type KubernetesPrograms = (name: "kube-apiserver" | "etcd" | "nodes" | "containerd") => Provided;

export interface FindOptions {
  /** Also find what nodes run. */
  readonly nodes?: boolean;
  /** Overrides of the variables by which the script selects versions. */
  readonly env?: Readonly<Record<string, string>>;
}

/**
 * @param script path of scripts/kubernetes.sh
 * @throws LabError `missing` with the script's advice
 */
export async function findPrograms(script: string, options: FindOptions = {}): Promise<KubernetesPrograms> {
  const args = [script, "--present", ...(options.nodes ? ["nodes"] : [])];
  const env = { ...process.env, ...options.env };
  const { stdout } = await run("sh", args, { timeout: TIMEOUT, env }).catch(
    (cause: Error & { stderr?: string }) => {
      throw new LabError("missing", cause.stderr?.trim() || cause.message, { cause });
    },
  );
  return (name) => {
    const [, version, path] = new RegExp(`^${name} (\\S+) (.+)$`, "m").exec(stdout) ?? [];
    if (version === undefined || path === undefined)
      throw new LabError("missing", `cannot find ${name}: ${script} does not name it`);
    return { version, path };
  };
}
