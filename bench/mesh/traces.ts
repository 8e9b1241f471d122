/** Finds what a lab left on the machine: files, processes, namespaces, mounts and network changes. */

import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";

export type Traces = ReadonlySet<string>;

/** The kernel tears namespaces down asynchronously. */
const TIMEOUT_MS = 5_000;

/** Commands whose output changes only if the machine's own network does. */
const NETWORK: readonly (readonly [string, ...string[]])[] = [
  ["ip", "netns"],
  ["ip", "-br", "addr"],
  ["ip", "rule"],
  ["ip", "route", "show", "table", "all"],
  ["nft", "-s", "list", "ruleset"],
];

export function traces(): Traces {
  return new Set([...network(), ...files(), ...mounts(), ...processes()]);
}

/**
 * Returns what was added since `before`, and what is missing from the machine's network. Waits for such
 * differences to disappear. Nothing else may create network namespaces meanwhile.
 */
export async function changedSince(before: Traces, timeoutMs = TIMEOUT_MS): Promise<readonly string[]> {
  const end = Date.now() + timeoutMs;
  for (;;) {
    const now = traces();
    const added = [...now].filter((trace) => !before.has(trace));
    const gone = [...before].filter((trace) => trace.startsWith("network: ") && !now.has(trace));
    const changed = [...added, ...gone.map((trace) => `gone: ${trace}`)];
    if (changed.length === 0 || Date.now() >= end) return changed;
    await sleep(100);
  }
}

function network(): string[] {
  return NETWORK.flatMap(([program, ...args]) => {
    const lines = execFileSync(program, args, { encoding: "utf8" }).split("\n");
    return lines.map((line) => `network: ${program} ${args.join(" ")}: ${line.trim()}`);
  });
}

function files(): string[] {
  const folders = readdirSync(tmpdir()).filter((name) => name.startsWith("kilomesh-lab."));
  const sockets = entries("/run/wireguard").filter((name) => name.endsWith(".sock"));
  return [...folders.map((name) => `folder ${tmpdir()}/${name}`), ...sockets.map((name) => `socket ${name}`)];
}

function mounts(): string[] {
  const lines = readFileSync("/proc/mounts", "utf8").split("\n");
  return lines.filter((line) => line.includes("kilomesh")).map((line) => `mount ${line}`);
}

/** Kilomesh's processes, and every network namespace that is in use. */
function processes(): string[] {
  return entries("/proc")
    .filter((name) => /^\d+$/.test(name))
    .flatMap((pid) => {
      const command = readOr(() => readFileSync(`/proc/${pid}/cmdline`, "utf8").replaceAll("\0", " "));
      const namespace = readOr(() => readlinkSync(`/proc/${pid}/ns/net`));
      const isKilomesh = /dist\/(kg|lab)\.cjs|wireguard-go|kilomesh-lab\./.test(command);
      return [`network namespace ${namespace}`, ...(isKilomesh ? [`process ${pid} ${command}`] : [])];
    });
}

function entries(folder: string): string[] {
  try {
    return readdirSync(folder);
  } catch {
    return [];
  }
}

/** A process can exit between the listing and the read. */
function readOr(read: () => string): string {
  try {
    return read();
  } catch {
    return "";
  }
}
