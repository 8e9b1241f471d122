/** Labs whose hosts become nodes of real clusters. */
import { execFile } from "node:child_process";
import { rm } from "node:fs/promises";
import { promisify } from "node:util";
import { Lab, type Scenario } from "../../../src/lab/index.ts";
import { labProgram } from "../mesh/lab/support.ts";
import { cgroupOf, removeCgroups } from "./cgroups.ts";

/** The lab provides only the hosts and their network. It starts no agents, so `kg` is a dummy. */
export async function startLab(scenario: Scenario): Promise<Lab> {
  return Lab.start(scenario, { program: await labProgram(), kg: ["false"] });
}

/** The log folders of the labs that this process has stopped. */
export const savedLogs: string[] = [];

/** Removes the lab, and saves the logs of its daemons and pods in .build/logs-of-SCENARIO. */
export async function stopLab(lab: Lab): Promise<void> {
  await saveLogs(lab);
  await lab.stop();
  for (const host of lab.hosts) await removeCgroups(cgroupOf(lab, host));
}

const COPY =
  'mkdir -p "$1" && cd "$2" && find . -name "*.log*" -type f -print0 | tar -c --ignore-failed-read --null -T - | tar -x -C "$1"';

async function saveLogs(lab: Lab): Promise<void> {
  const folder = `${process.cwd()}/.build/logs-of-${lab.scenario.name}`;
  await rm(folder, { recursive: true, force: true });
  await promisify(execFile)("sh", ["-c", COPY, "keep-logs", folder, lab.state.path]);
  savedLogs.push(folder);
}
