/** When an unresponsive wireguard-go is killed, and when it is left running. */
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { userspaceBackend } from "../../../../src/linux/wireguard/backend.ts";
import { createDeviceDriver } from "../../../../src/linux/wireguard/driver.ts";
import { processOfDevice } from "../../../../src/linux/wireguard/process.ts";
import { socketPath } from "../../../../src/linux/wireguard/uapi-client.ts";
import { assertSandbox, until } from "./sandbox.ts";

const signal = new AbortController().signal;

describe("an unresponsive wireguard-go", () => {
  before(assertSandbox);

  test("is replaced after three consecutive timeouts", async () => {
    const driver = await createDeviceDriver({ name: "t-hung", mode: "userspace" });
    await driver.ensure(signal);
    const pid = await processOfDevice("t-hung");
    assert.ok(pid !== undefined);
    const warnings: string[] = [];
    const onReplaced = (message: string) => warnings.push(message);
    const backend = userspaceBackend("t-hung", { onKilled: onReplaced, readTimeoutMs: 100 });
    await stopAllThreads(pid);
    await assert.rejects(backend.read(), { code: "DEVICE_TIMEOUT" });
    await assert.rejects(backend.read(), { code: "DEVICE_TIMEOUT" });
    process.kill(pid, "SIGCONT");
    assert.ok(await backend.read(), "a response resets the count");
    await stopAllThreads(pid);
    for (let read = 0; read < 2; read++) await assert.rejects(backend.read(), { code: "DEVICE_TIMEOUT" });
    assert.equal(await backend.read(), undefined);
    assert.match(warnings[0] ?? "", /^wireguard-go of t-hung \(process \d+\) did not respond 3 times/);
    await backend.ensure(signal);
    assert.deepEqual((await backend.read())?.peers, []);
    assert.notEqual(await processOfDevice("t-hung"), pid);
    await driver.remove();
  });

  test("is left running while it uses CPU time, and killed if it is idle", async () => {
    const busy = await startSilentDaemon("t-busy", "for (;;) {}");
    const asleep = await startSilentDaemon(
      "t-asleep",
      "Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)",
    );
    try {
      const onReplaced = () => assert.fail("a busy process was killed");
      const backend = userspaceBackend("t-busy", { onKilled: onReplaced, readTimeoutMs: 200 });
      for (let read = 0; read < 7; read++) await assert.rejects(backend.read(), { code: "DEVICE_TIMEOUT" });
      assert.equal(busy.exitCode, null);

      const warnings: string[] = [];
      const other = userspaceBackend("t-asleep", {
        onKilled: (text) => warnings.push(text),
        readTimeoutMs: 200,
      });
      for (let read = 0; read < 2; read++) await assert.rejects(other.read(), { code: "DEVICE_TIMEOUT" });
      assert.equal(await other.read(), undefined);
      assert.equal(warnings.length, 1);
    } finally {
      busy.kill("SIGKILL");
      asleep.kill("SIGKILL");
    }
  });

  test("is not assumed when another program holds the socket", async () => {
    const folder = "/var/run/wireguard";
    const silent = createServer(() => undefined);
    await new Promise<void>((resolve) => silent.listen(`${folder}/t-silent.sock`, () => resolve()));
    const onReplaced = () => assert.fail("a process was killed");
    const backend = userspaceBackend("t-silent", { onKilled: onReplaced, readTimeoutMs: 50 });
    for (let read = 0; read < 4; read++) await assert.rejects(backend.read(), { code: "DEVICE_TIMEOUT" });
    silent.close();
  });
});

/** Starts a process that poses as wireguard-go: it listens on the link's socket, then runs `then`. */
async function startSilentDaemon(name: string, then: string): Promise<ChildProcess> {
  const script = `/run/wireguard/${name}.cjs`;
  const code = `require("node:net").createServer().listen("${socketPath(name)}", () => setTimeout(() => { ${then} }, 50));`;
  writeFileSync(script, code);
  const daemon = spawn(process.execPath, [script, name], { argv0: "wireguard-go", stdio: "ignore" });
  await until(`the socket of ${name}`, async () => existsSync(socketPath(name)), 5_000);
  await sleep(300);
  return daemon;
}

/** Stops a process and waits for all its threads, because a running thread could still respond. */
async function stopAllThreads(pid: number): Promise<void> {
  process.kill(pid, "SIGSTOP");
  const isStopped = (thread: string) => {
    const stat = readFileSync(`/proc/${pid}/task/${thread}/stat`, "utf8");
    return stat.slice(stat.lastIndexOf(")") + 2).startsWith("T");
  };
  await until("all threads to stop", async () => readdirSync(`/proc/${pid}/task`).every(isStopped), 5_000);
}
