/** The places of nodes in the cgroups of this machine, which nothing removes by itself. */
import { existsSync, readdirSync, rmdirSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Lab, LabHost } from "../../../src/lab/index.ts";

const ROOT = "/sys/fs/cgroup";

/** Tries before it counts as in use: killed processes leave theirs within some milliseconds. */
const TRIES = 50;

/** One for each host of each lab of this machine. */
export function cgroupOf(lab: Lab, host: LabHost): string {
  return `${basename(lab.state.path)}.${host.name}`;
}

/** Removes those of labs that were killed, whose folders are gone by now. */
export async function removeStaleCgroups(): Promise<void> {
  for (const name of new Set(hierarchies().flatMap((folder) => readdirSync(folder)))) {
    const lab = /^(kilomesh-lab\..+)\.[^.]+$/.exec(name)?.[1];
    if (lab !== undefined && !existsSync(join(tmpdir(), lab))) await removeCgroups(name);
  }
}

/** Removes an empty cgroup with all below it, from every hierarchy. @throws Error (EBUSY) while processes are in it */
export async function removeCgroups(name: string): Promise<void> {
  for (const hierarchy of hierarchies()) await remove(join(hierarchy, name), TRIES);
}

/** A folder for each controller with cgroup v1, a single one with version 2. */
function hierarchies(): readonly string[] {
  if (existsSync(join(ROOT, "cgroup.controllers"))) return [ROOT];
  return readdirSync(ROOT).map((name) => join(ROOT, name));
}

async function remove(path: string, tries: number): Promise<void> {
  if (!existsSync(path)) return;
  for (const entry of readdirSync(path, { withFileTypes: true })) {
    if (entry.isDirectory()) await remove(join(path, entry.name), tries);
  }
  try {
    rmdirSync(path);
  } catch (error) {
    if (tries === 0) throw error;
    await sleep(20);
    await remove(path, tries - 1);
  }
}
