/** Long-running child processes whose output goes to a log file. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, mkdirSync, openSync, readFileSync } from "node:fs";
import { constants } from "node:os";
import { join } from "node:path";
import { LabError } from "../errors.ts";

export class ManagedProcess {
  /** Path of the log file. */
  readonly log: string;
  /** Resolves with the exit status, which is 128 + n after signal n. */
  readonly ended: Promise<number>;
  protected readonly child: ChildProcess;

  constructor(child: ChildProcess, log: string) {
    this.child = child;
    this.log = log;
    const status = () => child.exitCode ?? 128 + (child.signalCode ? constants.signals[child.signalCode] : 0);
    this.ended = this.running ? once(child, "exit").then(status, () => 127) : Promise.resolve(status());
  }

  get running(): boolean {
    return this.child.exitCode === null && this.child.signalCode === null;
  }

  /** Does nothing if the process has exited. */
  signal(signal: NodeJS.Signals): void {
    if (this.running) this.child.kill(signal);
  }

  /** Sends the signal and waits for the exit. Kills the process after the timeout. Idempotent. */
  async stop(timeoutMs = 5000, signal: NodeJS.Signals = "SIGTERM"): Promise<void> {
    this.signal(signal);
    const timer = setTimeout(() => this.signal("SIGKILL"), timeoutMs);
    await this.ended;
    clearTimeout(timer);
  }

  /** Sends SIGKILL and waits for the exit. Idempotent. */
  async kill(): Promise<void> {
    this.signal("SIGKILL");
    await this.ended;
  }

  /** The last lines of the log. */
  tail(lines?: number): string {
    return tailLog(this.log, lines);
  }
}

export function tailLog(path: string, lines = 15): string {
  try {
    return readFileSync(path, "utf8").trimEnd().split("\n").slice(-lines).join("\n");
  } catch {
    return "no log";
  }
}

/** Starts a process and appends its output to a log named after `name`. */
export type StartProcess = (name: string, command: readonly string[]) => Promise<ManagedProcess>;

/**
 * Starts processes in the caller's namespaces, which does not need root. They log to `NAME.log` in the
 * folder, and are killed when the caller exits.
 */
export function localProcessStarter(folder: string): StartProcess {
  return async (name, command) => {
    mkdirSync(folder, { recursive: true });
    const path = join(folder, `${name}.log`);
    const log = openSync(path, "a", 0o600);
    const child = spawn("setpriv", ["--pdeathsig", "KILL", ...command], { stdio: ["ignore", log, log] });
    closeSync(log);
    await once(child, "spawn").catch((cause: unknown) => {
      throw new LabError("process", `cannot start ${name}: cannot run setpriv (install util-linux)`, {
        cause,
      });
    });
    return new ManagedProcess(child, path);
  };
}
