/** Long-running processes inside a host's namespaces. */
import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, openSync } from "node:fs";
import { Socket } from "node:net";
import { LabError } from "../errors.ts";
import { BASE_ENVIRONMENT, type ExecTarget } from "./command.ts";
import { ManagedProcess, tailLog } from "./process.ts";

export interface DaemonOptions {
  /** Used in messages, as in `kg on north-1`. */
  readonly name: string;
  readonly target: ExecTarget;
  readonly command: readonly string[];
  /** Standard output and standard error are appended to this file. */
  readonly log: string;
  readonly environment?: Readonly<Record<string, string>> | undefined;
}

/**
 * Runs after entering the PID namespace but before the mount namespace. /proc is then still the lab's, so the
 * shell reads a PID that the lab can signal. It writes that PID to file descriptor 3.
 */
const REPORT_PID = 'read -r pid _ </proc/self/stat; echo "$pid" >&3; exec 3>&-; exec "$@"';

/** A process on a host, which exits with the host at the latest. `child` is its `nsenter` wrapper. */
export class Daemon extends ManagedProcess {
  readonly name: string;
  /** The PID in the lab's namespace. */
  readonly pid: number;
  /** Unix time in milliseconds. */
  readonly startedAt = Date.now();

  private constructor(options: DaemonOptions, child: ChildProcess, pid: number) {
    super(child, options.log);
    this.name = options.name;
    this.pid = pid;
  }

  /** Resolves when the process has a PID. It may have exited already. */
  static async start(options: DaemonOptions): Promise<Daemon> {
    const { target } = options;
    const log = openSync(options.log, "a", 0o600);
    const nsenter = ["nsenter", "-t", String(target.pid)];
    const inner = [...nsenter, "-m", "-u", "-i", "-n", "--", ...options.command];
    const outer = [...nsenter, "-p", "--", "sh", "-c", REPORT_PID, "lab-daemon", ...inner];
    const child = spawn("setpriv", ["--pdeathsig", "KILL", ...outer], {
      stdio: ["ignore", log, log, "pipe"],
      env: { ...BASE_ENVIRONMENT, ...options.environment },
      detached: true,
    });
    closeSync(log);
    target.wrappers?.add(child);
    child.on("exit", () => target.wrappers?.delete(child));
    // A failed spawn is reported below, as a missing PID.
    child.on("error", () => undefined);
    const pid = await readPid(child);
    if (pid === undefined)
      throw new LabError("process", `cannot start ${options.name}: ${tailLog(options.log)}`);
    return new Daemon(options, child, pid);
  }

  override signal(signal: NodeJS.Signals): void {
    if (!this.running) return;
    try {
      process.kill(this.pid, signal);
    } catch (error) {
      // The wrapper's exit is reported a moment after the process has gone.
      if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
    }
    // nsenter stops when its child does, but does not resume with it.
    if (signal === "SIGCONT" || signal === "SIGKILL") this.child.kill("SIGCONT");
  }
}

/** Reads a single line, because the outer nsenter keeps the pipe open for as long as it runs. */
async function readPid(child: ChildProcess): Promise<number | undefined> {
  const pipe = child.stdio[3];
  if (!(pipe instanceof Socket)) return undefined;
  const text = await new Promise<string>((resolve) => {
    pipe.once("data", (data: Buffer) => resolve(data.toString()));
    pipe.once("close", () => resolve(""));
  });
  pipe.destroy();
  return /^\d+\n$/.test(text) ? Number(text) : undefined;
}
