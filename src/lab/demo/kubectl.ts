/** Finds a kubectl for the commands that the demos suggest. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";

const run = promisify(execFile);

/** Milliseconds. `kubectl version --client` normally takes 0.1 s, and the demo must not hang on it. */
const TIMEOUT = 5000;

/**
 * Returns the path of a recent enough kubectl, from the PATH or an earlier download. Downloads nothing.
 * @param script path of scripts/kubectl.sh
 */
export async function findKubectl(script: string): Promise<string | undefined> {
  try {
    const { stdout } = await run("sh", [script, "--present"], { timeout: TIMEOUT });
    return stdout.trim() || undefined;
  } catch {
    return undefined;
  }
}
