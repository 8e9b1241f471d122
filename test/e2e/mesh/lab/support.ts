/** Lab options for tests that run without the built programs. */
import { randomUUID } from "node:crypto";
import { chmodSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { build } from "esbuild";
import type { LabOptions } from "../../../../src/lab/index.ts";
import type { NodePlan } from "./stub-agent.ts";

let program: Promise<string> | undefined;

/** Bundles `bin/lab.ts` once. A lab runs its helper processes as hidden subcommands of this program. */
export function labProgram(): Promise<string> {
  program ??= bundle();
  return program;
}

async function bundle(): Promise<string> {
  const outfile = join(process.cwd(), ".build", `lab-for-tests.${randomUUID()}.cjs`);
  await build({
    entryPoints: [join(process.cwd(), "bin/lab.ts")],
    outfile,
    bundle: true,
    platform: "node",
    format: "cjs",
    target: "node20",
    define: { KILOMESH_VERSION: '"test"' },
    logLevel: "warning",
  });
  return outfile;
}

/** Returns lab options whose agent is a stub: a script that configures its node and then sleeps. */
export async function stubAgentOptions(plans: readonly NodePlan[]): Promise<LabOptions> {
  const script = join(process.cwd(), ".build", `stub-agent.${randomUUID()}.sh`);
  mkdirSync(join(process.cwd(), ".build"), { recursive: true });
  writeFileSync(script, plans.map((plan) => plan.script).join("\n") + WAIT);
  chmodSync(script, 0o700);
  return { program: await labProgram(), kg: ["bash", script] };
}

const WAIT = `
trap 'exit 0' TERM
while :; do sleep 1 & wait; done
`;
