/** The lab's temporary folder for logs, kubeconfigs and host disks. It is removed even after SIGKILL. */
import { type ChildProcess, spawn } from "node:child_process";
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { LabError } from "./errors.ts";

const PREFIX = "kilomesh-lab.";

/**
 * Removes the folder after the lab exits for any reason, which closes this script's standard input. The pause
 * lets processes stop writing; those in a killed namespace are gone within about 10 ms.
 */
const CLEANUP_SCRIPT = 'read -r _; sleep 0.5; rm -rf -- "$0"';

export type Folder = Pick<StateFolder, "path" | "folder" | "write">;

/** A folder in the system's temporary directory that only its owner can read. */
export class StateFolder {
  readonly path: string;
  readonly #sweeper: ChildProcess;
  #removed = false;

  private constructor(path: string, sweeper: ChildProcess) {
    this.path = path;
    this.#sweeper = sweeper;
  }

  /** Also removes folders left by labs that are no longer running. */
  static create(): StateFolder {
    removeStaleFolders();
    const path = join(tmpdir(), `${PREFIX}${process.pid}.${startTime(process.pid)}`);
    let candidate = path;
    for (let number = 2; !tryMakeFolder(candidate); number += 1) candidate = `${path}.${number}`;
    const sweeper = spawn("sh", ["-c", CLEANUP_SCRIPT, candidate], {
      stdio: ["pipe", "ignore", "ignore"],
      detached: true,
    });
    // If the sweeper cannot start, the next lab removes the folder.
    sweeper.on("error", () => undefined);
    sweeper.unref();
    return new StateFolder(candidate, sweeper);
  }

  /** Creates a subfolder if needed and returns its path. @throws LabError `process` after `remove` */
  folder(...parts: readonly string[]): string {
    this.#assertNotRemoved();
    const path = join(this.path, ...parts);
    mkdirSync(path, { recursive: true, mode: 0o700 });
    return path;
  }

  /** Writes a file and returns its path. An existing file keeps its inode, so bind mounts see the change. */
  write(name: string, text: string): string {
    this.#assertNotRemoved();
    const path = join(this.path, name);
    writeFileSync(path, text, { mode: 0o600 });
    return path;
  }

  /** A subfolder, for components that would otherwise write files of the same name. */
  subfolder(name: string): Folder {
    return {
      path: this.folder(name),
      folder: (...parts) => this.folder(name, ...parts),
      write: (file, text) => this.write(join(name, file), text),
    };
  }

  /** Idempotent. */
  remove(): void {
    this.#removed = true;
    this.#sweeper.kill("SIGKILL");
    rmSync(this.path, { recursive: true, force: true });
  }

  #assertNotRemoved(): void {
    if (this.#removed) throw new LabError("process", `cannot write to ${this.path}: the lab has stopped`);
  }
}

function tryMakeFolder(path: string): boolean {
  try {
    mkdirSync(path, { mode: 0o700 });
    return true;
  } catch (error) {
    if (error instanceof Error && "code" in error && error.code === "EEXIST") return false;
    throw error;
  }
}

function removeStaleFolders(): void {
  for (const name of readdirSync(tmpdir())) {
    const owner = /^kilomesh-lab\.(\d+)\.(\d+)/.exec(name);
    if (owner === null || startTime(Number(owner[1])) === owner[2]) continue;
    rmSync(join(tmpdir(), name), { recursive: true, force: true });
  }
}

/** A process's start time in clock ticks, which detects PID reuse. Empty if there is no such process. */
function startTime(pid: number): string {
  try {
    const afterName = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ").at(-1) ?? "";
    return afterName.split(" ")[19] ?? "";
  } catch {
    return "";
  }
}
