/** Loads a scenario file from disk, or from standard input for `-`. */
import { accessSync, constants, createReadStream, statSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, resolve } from "node:path";
import { decodeText } from "../../kube/yaml/index.ts";
import { errorMessage } from "../../runtime/index.ts";
import { printable } from "../../text/index.ts";
import { LabError, ScenarioError } from "../errors.ts";
import { checkConsistency, planOf, type RunPlan, readScenarioFile } from "../scenario/file/index.ts";

/** A scenario with 250 fully specified hosts is about 200 kB. */
const MAX_BYTES = 1_000_000;

/**
 * @param paths the programs of other agents by name, which override those in the file
 * @returns a plan in which the agents' paths are absolute
 * @throws ScenarioFileError if the file is invalid, and LabError if it cannot be read or a program cannot run
 */
export async function readPlan(
  file: string,
  paths: ReadonlyMap<string, string> = new Map(),
): Promise<RunPlan> {
  const plan = planOf(readScenarioFile(file, await textOf(file), checkConsistency));
  for (const name of paths.keys()) {
    if (plan.agents.has(name)) continue;
    const known = [...plan.agents.keys()].join(", ") || "none";
    throw new ScenarioError(`cannot use --agent ${name}: ${file} has no such agent (it has ${known})`);
  }
  const agents = [...plan.agents].map(([name, agent]) => {
    const path = paths.get(name) ?? agent.path;
    if (path === undefined) return [name, agent] as const;
    return [
      name,
      { ...agent, path: findProgram(name, path, paths.has(name) ? "." : dirname(file)) },
    ] as const;
  });
  return { ...plan, agents: new Map(agents) };
}

function findProgram(agent: string, given: string, folder: string): string {
  // No shell expands the tilde in a file, and not every shell does after `NAME=`.
  const path = resolve(folder, given.replace(/^~(?=\/)/, homedir()));
  try {
    if (!statSync(path).isFile()) throw new Error("it is not a file");
    accessSync(path, constants.X_OK);
    return path;
  } catch (cause) {
    const { code, syscall } = cause as NodeJS.ErrnoException;
    const reason =
      code === "ENOENT"
        ? "no such file"
        : syscall === "access"
          ? "it is not executable"
          : errorMessage(cause);
    throw new LabError("scenario", printable(`cannot run ${path} as agent ${agent}: ${reason}`), { cause });
  }
}

async function textOf(file: string): Promise<string> {
  try {
    return await readLimited(file === "-" ? process.stdin : createReadStream(file));
  } catch (cause) {
    throw new LabError("scenario", `cannot read ${file}: ${errorMessage(cause)}`, { cause });
  }
}

/** Enforces the size limit while reading, because a device or pipe may never end. */
async function readLimited(source: AsyncIterable<Buffer>): Promise<string> {
  const parts: Buffer[] = [];
  let length = 0;
  for await (const part of source) {
    length += part.length;
    if (length > MAX_BYTES) throw new RangeError(`it is longer than ${MAX_BYTES} bytes`);
    parts.push(part);
  }
  return decodeText(Buffer.concat(parts));
}
