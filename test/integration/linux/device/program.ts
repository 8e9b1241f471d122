/** Runs the built agent bundle of `kg` as a child process. */
import { spawn } from "node:child_process";
import { join } from "node:path";

export interface Outcome {
  readonly exitCode: number | null;
  readonly stdout: string;
  /** The lines of stderr that are not JSON log records. */
  readonly errorLines: readonly string[];
}

export const KG = join(process.cwd(), "dist/kg-agent.cjs");

export interface RunOptions {
  /** A command prefix, such as `ip netns exec NAME`. */
  readonly prefix?: readonly string[];
  /** Runs as this user instead of root. */
  readonly uid?: number | undefined;
  /** The path of the bundle, for a copy that other users can read. @default KG */
  readonly program?: string;
}

/** Runs `kg` until it exits. */
export function runKg(args: readonly string[], options: RunOptions = {}): Promise<Outcome> {
  const { prefix = [], uid, program = KG } = options;
  const [command = "", ...commandArgs] = [...prefix, process.execPath, program, ...args];
  const kg = spawn(command, commandArgs, {
    env: { PATH: process.env.PATH },
    stdio: ["ignore", "pipe", "pipe"],
    ...(uid === undefined ? {} : { uid, gid: uid }),
  });
  let stdout = "";
  let stderr = "";
  kg.stdout.on("data", (chunk) => {
    stdout += chunk;
  });
  kg.stderr.on("data", (chunk) => {
    stderr += chunk;
  });
  return new Promise((resolve, reject) => {
    kg.once("error", reject);
    kg.once("close", (exitCode) => {
      const errorLines = stderr.split("\n").filter((line) => line !== "" && !line.startsWith("{"));
      resolve({ exitCode, stdout, errorLines });
    });
  });
}
