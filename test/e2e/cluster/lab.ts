/** Labs whose hosts become nodes of real clusters. */
import { execFile } from "node:child_process";
import { rm } from "node:fs/promises";
import { promisify } from "node:util";
import { Lab, type Scenario } from "../../../src/lab/index.ts";
import { labProgram } from "../mesh/lab/support.ts";
import { cgroupOf, removeCgroups } from "./cgroups.ts";

/** Its hosts have no role in the lab: what they are, real programs make of them. */
export async function startLab(scenario: Scenario): Promise<Lab> {
  return Lab.start(scenario, { program: await labProgram(), kg: ["false"] });
}

/** Folders with the logs of the labs that this process has ended. */
export const keptLogs: string[] = [];

/** Ends it and removes every trace, but keeps the logs of all programs and pods in .build/logs-of-SCENARIO, until the next run. */
export async function stopLab(lab: Lab): Promise<void> {
  await keepLogs(lab);
  await lab.stop();
  for (const host of lab.hosts) await removeCgroups(cgroupOf(lab, host));
}

const COPY =
  'mkdir -p "$1" && cd "$2" && find . -name "*.log*" -type f -print0 | tar -c --ignore-failed-read --null -T - | tar -x -C "$1"';

async function keepLogs(lab: Lab): Promise<void> {
  const folder = `${process.cwd()}/.build/logs-of-${lab.scenario.name}`;
  await rm(folder, { recursive: true, force: true });
  await promisify(execFile)("sh", ["-c", COPY, "keep-logs", folder, lab.state.path]);
  keptLogs.push(folder);
}
