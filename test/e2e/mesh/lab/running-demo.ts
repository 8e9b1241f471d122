/** Runs `lab demo` as a child process and collects its output. */

import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

/** Milliseconds. On a busy machine, starting the API server alone can take 35 s. */
const TIMEOUT_MS = 240_000;

export class RunningDemo {
  readonly process: ChildProcess;
  output = "";

  constructor(...flags: string[]) {
    this.process = spawn(process.execPath, [join(process.cwd(), "dist/lab.cjs"), "demo", ...flags]);
    for (const stream of [this.process.stdout, this.process.stderr]) {
      stream?.on("data", (data: Buffer) => {
        this.output += data.toString();
      });
    }
  }

  async prints(pattern: RegExp): Promise<RegExpExecArray> {
    const deadline = Date.now() + TIMEOUT_MS;
    for (;;) {
      const found = pattern.exec(this.output);
      if (found !== null) return found;
      assert.ok(Date.now() < deadline, `${pattern} is not in:\n${this.output}`);
      await sleep(20);
    }
  }

  async assertDashboardAnswers(): Promise<void> {
    const [, origin, token] = await this.prints(/^Open the dashboard: (http:\S+)\/#token=(\S+)$/m);
    const headers = { Authorization: `Bearer ${token}` };
    assert.equal((await fetch(`${origin}/api/events`, { method: "HEAD", headers })).status, 200);
  }

  async end(): Promise<number | null> {
    if (this.process.exitCode === null) await once(this.process, "exit");
    return this.process.exitCode;
  }

  /** Extracts the PID from the suggested command line that has this command and comment. */
  pid(command: string, comment: RegExp): number {
    const line = this.output.split("\n").find((text) => text.includes(command) && comment.test(text));
    const pid = /\d{2,}/.exec(line ?? "")?.[0];
    assert.ok(pid !== undefined, `no ${command} in:\n${this.output}`);
    return Number(pid);
  }

  get leftovers(): string[] {
    return readdirSync(tmpdir()).filter((name) => name.startsWith(`kilomesh-lab.${this.process.pid}.`));
  }
}
