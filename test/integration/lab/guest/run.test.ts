/** Tests scripts/guest/run.mjs, which runs a command in a virtual machine and reports its result. */
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

/** Allows for booting on a loaded machine. */
const BOOT_TIMEOUT_MS = 180_000;

test("the guest sees this machine's files, discards its writes, and returns the command's exit code", async () => {
  const script = "uname -s; pwd; id -u; echo lost >/etc/guest-was-here && cat /etc/guest-was-here; exit 7";
  const { status, output } = await run(["sh", "-c", script]);
  assert.equal(status, 7, output);
  assert.match(output, new RegExp(`^guest: Linux \\S+\nLinux\n${process.cwd()}\n0\nlost\n$`, "m"));
  assert.equal(existsSync("/etc/guest-was-here"), false);
});

test("a checkout under /tmp, as CI may use, is visible in the guest", async () => {
  const checkout = mkdtempSync("/tmp/kilomesh-guest-");
  try {
    cpSync("scripts", join(checkout, "scripts"), { recursive: true });
    const { status, output } = await run(["sh", "-c", "pwd; ls"], checkout);
    assert.equal(status, 0, output);
    assert.match(output, new RegExp(`^${checkout}\nscripts\n$`, "m"));
  } finally {
    rmSync(checkout, { recursive: true });
  }
});

test("a kernel panic fails the run and prints the end of the console", async () => {
  const { status, output } = await run(["sh", "-c", "echo c >/proc/sysrq-trigger; sleep 1000"]);
  assert.equal(status, 1, output);
  assert.match(output, /^the guest ended before its command did .*; its console's last lines:$/m);
  assert.match(output, /Kernel panic - not syncing: sysrq triggered crash/);
});

test("a guest that hangs fails at the time limit", async () => {
  const { status, output } = await run(["--minutes=0.3", "sh", "-c", "sleep 1000"]);
  assert.equal(status, 1, output);
  assert.match(output, /^the guest was not done after 0\.3 minutes; its console's last lines:$/m);
});

test("a guest that prints nothing is restarted once, with a message", async () => {
  const marker = `${process.cwd()}/.build/guest/tried`;
  const script = `[ -e ${marker} ] && echo again && exit 5; touch ${marker}; sleep 1000`;
  const { status, output } = await run(["--silence=0.1", "sh", "-c", script]);
  assert.equal(status, 5, output);
  assert.match(output, /^the guest printed nothing for 0\.1 minutes; its console's last lines:$/m);
  assert.match(output, /^restarting the guest once\n(.*\n)*again$/m);
});

test("the guest exits with its runner, even after SIGKILL", async () => {
  const runner = start(["sh", "-c", "sleep 1000"]);
  const end = Date.now() + BOOT_TIMEOUT_MS;
  let guest = guestOf(runner);
  for (; guest === undefined; guest = guestOf(runner)) {
    assert.ok(Date.now() < end, "no guest was started");
    await sleep(50);
  }
  const second = await run(["true"]);
  assert.match(
    second.output,
    /another guest of this checkout runs/,
    "a second guest must be refused, because it would stop the first",
  );
  runner.kill("SIGKILL");
  await once(runner, "close");
  while (existsSync(`/proc/${guest}`)) {
    assert.ok(Date.now() < end, "the guest is still running");
    await sleep(50);
  }
});

function start(args: readonly string[], checkout = "."): ChildProcess {
  const runner = join(checkout, "scripts/guest/run.mjs");
  return spawn(process.execPath, [runner, ...args], { stdio: ["ignore", "pipe", "pipe"] });
}

async function run(
  args: readonly string[],
  checkout?: string,
): Promise<{ status: number | null; output: string }> {
  const runner = start(args, checkout);
  let output = "";
  for (const stream of [runner.stdout, runner.stderr]) {
    stream?.on("data", (data: Buffer) => {
      output += data.toString();
    });
  }
  const [status] = await once(runner, "close");
  return { status, output };
}

/** The emulator's PID, once it has started. */
function guestOf({ pid }: ChildProcess): string | undefined {
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").split(" ");
  return children.find((child) => child !== "" && nameOf(child).startsWith("qemu-system"));
}

/** Empty if the process has exited. */
function nameOf(pid: string): string {
  try {
    return readFileSync(`/proc/${pid}/comm`, "utf8");
  } catch {
    return "";
  }
}
