/** `kg tunnel`, together with a device driver that relies on it to run wireguard-go. */
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { after, before, describe, test } from "node:test";
import { createDeviceDriver } from "../../../../src/linux/index.ts";
import { processOfDevice } from "../../../../src/linux/wireguard/process.ts";
import { socketPath } from "../../../../src/linux/wireguard/uapi-client.ts";
import { KINDS } from "./kinds.ts";
import { KG } from "./program.ts";
import { assertSandbox, succeeds, until } from "./sandbox.ts";

const LINK = "t-tunnel";
const signal = new AbortController().signal;

/** kg starts in 0.2 s, but a busy or emulated machine can take a hundred times as long. */
const TIMEOUT_MS = 20_000;

describe("kg tunnel", () => {
  const running: ChildProcess[] = [];
  before(() => {
    assertSandbox();
  });
  after(() => {
    for (const tunnel of running) tunnel.kill("SIGKILL");
  });

  if (KINDS.includes("kernel")) {
    test("runs nothing if the kernel has WireGuard, and the agent creates the link", async () => {
      const tunnel = start();
      const [line] = await once(tunnel.stdout, "data");
      assert.match(String(line), /this kernel has WireGuard: nothing to run/);
      const agent = await createDeviceDriver({ name: LINK, mode: "tunnel" });
      assert.equal(agent.kind, "kernel");
      await agent.ensure(signal);
      assert.equal(await stop(tunnel), 0);
      assert.ok(succeeds(`ip link show ${LINK}`));
      await agent.remove();
      agent.close();
    });
  } else {
    test("runs wireguard-go, restarts it when it is killed, and stops it on exit", async () => {
      const agent = await createDeviceDriver({ name: LINK, mode: "tunnel" });
      await assert.rejects(agent.ensure(signal), {
        code: "DEVICE_MISSING",
        message: /"kg tunnel" creates it/,
      });
      const tunnel = start();
      await until("the device", async () => (await agent.read()) !== undefined, TIMEOUT_MS);
      await agent.ensure(signal);
      const first = await processOfDevice(LINK);
      assert.ok(first !== undefined);
      process.kill(first, "SIGKILL");
      await until(
        "a new wireguard-go",
        async () => ![first, undefined].includes(await processOfDevice(LINK)),
        TIMEOUT_MS,
      );
      await until("the device again", async () => (await agent.read()) !== undefined, TIMEOUT_MS);
      assert.equal(await stop(tunnel), 0);
      await until("the link to go", async () => !succeeds(`ip link show ${LINK}`), TIMEOUT_MS);
      assert.equal(existsSync(socketPath(LINK)), false);
      agent.close();
    });

    test("leaves a running wireguard-go alone and takes over when it exits", async () => {
      const other = await createDeviceDriver({ name: LINK, mode: "userspace" });
      await other.ensure(signal);
      const first = await processOfDevice(LINK);
      const tunnel = start();
      await once(tunnel.stdout, "data");
      assert.equal(await processOfDevice(LINK), first);
      await other.remove();
      await until(
        "its own wireguard-go",
        async () => (await processOfDevice(LINK)) !== undefined,
        TIMEOUT_MS,
      );
      assert.equal(await stop(tunnel), 0);
    });
  }

  function start() {
    const tunnel = spawn(process.execPath, [KG, "tunnel", `--interface=${LINK}`], {
      env: { PATH: process.env.PATH },
      stdio: ["ignore", "pipe", "inherit"],
    });
    running.push(tunnel);
    return tunnel;
  }
});

async function stop(tunnel: ChildProcess): Promise<number | null> {
  const ended = once(tunnel, "exit");
  tunnel.kill("SIGTERM");
  const [exitCode] = await ended;
  return exitCode;
}
