/** Memory and CPU of a process, from /proc (see proc(5)). */
import { readdirSync, readFileSync } from "node:fs";

/** In MB. `peak` is the highest resident size since the process started. */
export interface Memory {
  readonly resident: number;
  readonly private: number;
  readonly peak: number;
}

export function memoryOf(pid: number): Memory {
  const rollup = readFileSync(`/proc/${pid}/smaps_rollup`, "utf8");
  const status = readFileSync(`/proc/${pid}/status`, "utf8");
  return {
    resident: megabytes(rollup, /^Rss: +(\d+) kB/gm),
    private: megabytes(rollup, /^Private_(?:Clean|Dirty): +(\d+) kB/gm),
    peak: megabytes(status, /^VmHWM:\s+(\d+) kB/gm),
  };
}

/** CPU seconds, with a resolution of 10 ms. */
export function cpuOf(pid: number): number {
  const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return (Number(fields[11]) + Number(fields[12])) / 100;
}

/** CPU seconds with nanosecond resolution. Counts only live threads, and Node.js keeps all of its threads. */
export function preciseCpuOf(pid: number): number {
  const threads = readdirSync(`/proc/${pid}/task`);
  const nanoseconds = threads.map((thread) => {
    return Number(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, "utf8").split(" ")[0]);
  });
  return nanoseconds.reduce((sum, own) => sum + own, 0) / 1e9;
}

/** Seconds that the main thread has spent running or waiting for a core. */
export function runnableSeconds(pid: number): number {
  const [ran = 0, waited = 0] = readFileSync(`/proc/${pid}/task/${pid}/schedstat`, "utf8")
    .split(" ")
    .map(Number);
  return (ran + waited) / 1e9;
}

function megabytes(text: string, field: RegExp): number {
  return [...text.matchAll(field)].reduce((kB, match) => kB + Number(match[1]), 0) / 1024;
}
