/** Runs the built `lab` program to its end. */
import { spawn } from "node:child_process";
import { once } from "node:events";

interface Run {
  readonly status: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

export async function lab(args: readonly string[], input = "", environment = {}): Promise<Run> {
  const env = { ...process.env, ...environment };
  const child = spawn(process.execPath, ["dist/lab.cjs", ...args], { env });
  const run = { stdout: "", stderr: "" };
  child.stdout.on("data", (data: Buffer) => {
    run.stdout += data.toString();
  });
  child.stderr.on("data", (data: Buffer) => {
    run.stderr += data.toString();
  });
  child.stdin.end(input);
  const [status] = (await once(child, "close")) as [number | null];
  return { status, ...run };
}
