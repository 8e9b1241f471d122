/** Names and removes the nodes' cgroups, which outlive the lab's namespaces. */
import { existsSync, readdirSync, readFileSync, rmdirSync } from "node:fs";
import { basename, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Lab, LabHost } from "../../../src/lab/index.ts";

const ROOT = "/sys/fs/cgroup";

/** A cgroup stays busy for a few milliseconds after its processes are killed. */
const TRIES = 50;

/** The name is unique across the labs on this machine. */
export function cgroupOf(lab: Lab, host: LabHost): string {
  return `${basename(lab.state.path)}.${host.name}`;
}

/** Removes the cgroups of killed labs. Unlike `cgroup.procs`, `pids.current` also counts in other PID namespaces. */
export async function removeStaleCgroups(): Promise<void> {
  for (const name of new Set(hierarchies().flatMap((folder) => readdirSync(folder)))) {
    const counts = hierarchies().map((folder) => join(folder, name, "pids.current"));
    const isInUse = (file: string) => existsSync(file) && Number(readFileSync(file, "utf8")) > 0;
    if (name.startsWith("kilomesh-lab.") && !counts.some(isInUse)) await removeCgroups(name);
  }
}

/** Removes a cgroup and its children from every hierarchy. @throws Error (EBUSY) if it has processes */
export async function removeCgroups(name: string): Promise<void> {
  for (const hierarchy of hierarchies()) await remove(join(hierarchy, name), TRIES);
}

/** cgroup v1 has one hierarchy per controller; v2 has a single one. */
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
