/** `kg tunnel`, and an agent's driver that leaves the wireguard-go to it. */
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

/** A program of ours starts in 0.2 s; a busy or emulated machine takes up to a hundred times that. */
const PATIENCE_MS = 20_000;

describe("kg tunnel", () => {
  const running: ChildProcess[] = [];
  before(() => {
    assertSandbox();
  });
  after(() => {
    for (const tunnel of running) tunnel.kill("SIGKILL");
  });

  if (KINDS.includes("kernel")) {
    test("where the kernel has WireGuard it runs nothing, and the agent makes the link itself", async () => {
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
    test("serves the link while it runs, again at once when wireguard-go is killed, and takes it away at its end", async () => {
      const agent = await createDeviceDriver({ name: LINK, mode: "tunnel" });
      await assert.rejects(agent.ensure(signal), { code: "DEVICE_MISSING", message: /"kg tunnel" makes it/ });
      const tunnel = start();
      await until("the device", async () => (await agent.read()) !== undefined, PATIENCE_MS);
      await agent.ensure(signal);
      const first = await processOfDevice(LINK);
      assert.ok(first !== undefined);
      process.kill(first, "SIGKILL");
      await until(
        "another one",
        async () => ![first, undefined].includes(await processOfDevice(LINK)),
        PATIENCE_MS,
      );
      await until("the device again", async () => (await agent.read()) !== undefined, PATIENCE_MS);
      assert.equal(await stop(tunnel), 0);
      await until("the link to go", async () => !succeeds(`ip link show ${LINK}`), PATIENCE_MS);
      assert.equal(existsSync(socketPath(LINK)), false);
      agent.close();
    });

    test("leaves a wireguard-go that runs already, and takes over when it ends", async () => {
      const other = await createDeviceDriver({ name: LINK, mode: "userspace" });
      await other.ensure(signal);
      const first = await processOfDevice(LINK);
      const tunnel = start();
      await once(tunnel.stdout, "data");
      assert.equal(await processOfDevice(LINK), first);
      await other.remove();
      await until("its own", async () => (await processOfDevice(LINK)) !== undefined, PATIENCE_MS);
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
