/** Finds and inspects the wireguard-go process of a device through /proc, because a PID file can be stale. */
import { existsSync } from "node:fs";
import { readdir, readFile, readlink } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";

/** Short compared with the startup time of wireguard-go. */
export const POLL_MS = 10;

/** wireguard-go and its link normally disappear within milliseconds of a kill or of removing the socket. */
const EXIT_TIMEOUT_MS = 1_000;

/**
 * Finds the PID of the wireguard-go for this link in the current network namespace. Other namespaces, such as
 * the hosts of a lab, may have links with the same name.
 */
export async function processOfDevice(name: string): Promise<number | undefined> {
  const own = await networkNamespaceOf("self");
  for (const pid of await readdir("/proc")) {
    if (!/^\d+$/.test(pid)) continue;
    if (!(await runsDevice(pid, name))) continue;
    if ((await networkNamespaceOf(pid)) === own) return Number(pid);
  }
  return undefined;
}

/** Whether the process has a socket bound to this path. It must be in the current network namespace. */
export async function holdsSocket(pid: number, path: string): Promise<boolean> {
  try {
    const bound = socketsAt(await readFile("/proc/self/net/unix", "utf8"), path);
    const held = await Promise.all(
      (await readdir(`/proc/${pid}/fd`)).map((fd) => readlink(`/proc/${pid}/fd/${fd}`).catch(() => "")),
    );
    return held.some((target) => bound.has(target));
  } catch {
    return false;
  }
}

/** Fields of /proc/PID/stat; see proc(5). */
export interface ProcessActivity {
  /** One letter: R, S, D, T, t, Z, ... */
  readonly state: string;
  /** User and system CPU time of all threads, in clock ticks (usually 10 ms). */
  readonly ticks: number;
}

/** Resolves to undefined if the process does not exist. */
export async function activityOf(pid: number): Promise<ProcessActivity | undefined> {
  const stat = await readFile(`/proc/${pid}/stat`, "utf8").catch(() => undefined);
  if (stat === undefined) return undefined;
  // The command name may contain spaces, so split after it. State is field 3; utime and stime are 14 and 15.
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return { state: fields[0] ?? "", ticks: Number(fields[11]) + Number(fields[12]) };
}

/** Resolves to false if the process still exists after the timeout. */
export function waitForExit(pid: number): Promise<boolean> {
  return waitUntil(() => !existsSync(`/proc/${pid}`));
}

/** Resolves to false if the link still exists after the timeout. */
export function waitForLinkRemoval(name: string): Promise<boolean> {
  return waitUntil(() => !linkExists(name));
}

/** Whether the current network namespace has a link of any kind with this name. */
export function linkExists(name: string): boolean {
  return existsSync(`/proc/sys/net/ipv4/conf/${name}`);
}

async function waitUntil(condition: () => boolean): Promise<boolean> {
  const deadline = performance.now() + EXIT_TIMEOUT_MS;
  while (!condition()) {
    if (performance.now() > deadline) return false;
    await sleep(POLL_MS);
  }
  return true;
}

/**
 * Finds the sockets bound to a path in /proc/net/unix, and formats them like the links in /proc/PID/fd. The
 * seventh column is the inode and the eighth is the path.
 */
function socketsAt(table: string, path: string): Set<string> {
  const lines = table.split("\n").map((line) => line.trim().split(/\s+/));
  return new Set(lines.filter((fields) => fields[7] === path).map((fields) => `socket:[${fields[6]}]`));
}

/** Matches the command line `wireguard-go [-f|--foreground] NAME`. The process may exit during the check. */
async function runsDevice(pid: string, name: string): Promise<boolean> {
  try {
    const fields = (await readFile(`/proc/${pid}/cmdline`, "utf8"))
      .split("\0")
      .filter((field) => field !== "");
    return fields.length <= 3 && fields.at(-1) === name && fields[0]?.split("/").at(-1) === "wireguard-go";
  } catch {
    return false;
  }
}

async function networkNamespaceOf(pid: string): Promise<string | undefined> {
  try {
    return await readlink(`/proc/${pid}/ns/net`);
  } catch {
    return undefined;
  }
}
