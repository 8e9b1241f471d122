/** Programs started on this machine, without namespaces and without root. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, mkdirSync, openSync, readFileSync } from "node:fs";
import { constants } from "node:os";
import { join } from "node:path";
import { LabError } from "../../errors.ts";
import type { Program, StartProgram } from "./program.ts";

/** Starts programs in the caller's own namespaces, with logs `NAME.log` in the folder. They end with this process, however it ends. */
export function startHere(folder: string): StartProgram {
  return async (name, [program = "", ...args]) => {
    mkdirSync(folder, { recursive: true });
    const path = join(folder, `${name}.log`);
    const log = openSync(path, "a", 0o600);
    const child = spawn("setpriv", ["--pdeathsig", "KILL", program, ...args], {
      stdio: ["ignore", log, log],
    });
    closeSync(log);
    await once(child, "spawn").catch((cause: unknown) => {
      throw new LabError("process", `cannot start ${name}: setpriv does not run (install util-linux)`, {
        cause,
      });
    });
    return new LocalProgram(child, path);
  };
}

/** Lines of a log that say why a program ended. */
const TAIL_LINES = 15;

class LocalProgram implements Program {
  readonly ended: Promise<number>;
  readonly #child: ChildProcess;
  readonly #log: string;

  constructor(child: ChildProcess, log: string) {
    this.#child = child;
    this.#log = log;
    this.ended = new Promise((resolve) => {
      child.on("exit", (code, signal) =>
        resolve(code ?? 128 + (signal === null ? 0 : constants.signals[signal])),
      );
    });
  }

  get running(): boolean {
    return this.#child.exitCode === null && this.#child.signalCode === null;
  }

  signal(signal: NodeJS.Signals): void {
    if (this.running) this.#child.kill(signal);
  }

  async stop(timeout = 5000): Promise<void> {
    this.signal("SIGTERM");
    const timer = setTimeout(() => this.signal("SIGKILL"), timeout);
    await this.ended;
    clearTimeout(timer);
  }

  async kill(): Promise<void> {
    this.signal("SIGKILL");
    await this.ended;
  }

  tail(): string {
    return readFileSync(this.#log, "utf8").trimEnd().split("\n").slice(-TAIL_LINES).join("\n");
  }
}
