/** WireGuard devices on a real kernel: the shared suite for each supported kind, and kind-specific tests. */
import assert from "node:assert/strict";
import { existsSync, readFileSync, readlinkSync } from "node:fs";
import { before, describe, test } from "node:test";
import { detectWireguard } from "../../../../src/lab/index.ts";
import { createDeviceDriver } from "../../../../src/linux/wireguard/driver.ts";
import { generateKey, publicKeyOf } from "../../../../src/linux/wireguard/key-file.ts";
import { processOfDevice } from "../../../../src/linux/wireguard/process.ts";
import { socketPath } from "../../../../src/linux/wireguard/uapi-client.ts";
import { KINDS } from "./kinds.ts";
import { assertSandbox, run, runAll, succeeds, until } from "./sandbox.ts";
import { describeTwoDevices, farKey, handshakeAfter, NEAR } from "./two-devices.ts";

const signal = new AbortController().signal;
const inKernel = detectWireguard() === "kernel";

test("derives the same public keys as wg pubkey", () => {
  for (let count = 0; count < 20; count++) {
    const privateKey = generateKey();
    assert.equal(publicKeyOf(privateKey), run("wg pubkey", privateKey.revealText()).trim());
  }
});

for (const kind of KINDS) describeTwoDevices(kind, kind === "userspace" ? userspaceOnly : undefined);

function userspaceOnly(): void {
  test("adoption starts no process, and removal with --create-interface=false stops none", async () => {
    const pid = await processOfDevice("knear");
    assert.ok(pid !== undefined);
    const driver = await createDeviceDriver({ name: "knear", create: false });
    await driver.ensure(signal);
    await driver.remove();
    assert.equal(await processOfDevice("knear"), pid);
    await driver.apply(NEAR, signal);
  });

  test("restarts a killed wireguard-go, replaces its stale socket and completes a handshake promptly", async () => {
    const driver = await createDeviceDriver({ name: "knear" });
    const pid = await processOfDevice("knear");
    assert.ok(pid !== undefined);
    process.kill(pid, "SIGKILL");
    await until("the link to vanish", async () => !succeeds("ip link show knear"), 2_000);
    assert.ok(existsSync(socketPath("knear")), "the socket is left behind");
    assert.equal(await driver.read(), undefined);
    const took = await handshakeAfter(driver, async () => {
      await driver.ensure(signal);
      await driver.apply(NEAR, signal);
      runAll(`
      ip addr add 10.4.0.1/24 dev knear
      ip link set knear up`);
      assert.equal(await driver.renew([farKey], signal), 1);
    });
    console.log(`# killed wireguard-go: from the restart to the handshake ${took.toFixed(0)} ms`);
    assert.ok(took < 2_000);
    run("ping -c 1 -W 2 10.4.0.2");
  });
}

describe("userspace devices", () => {
  before(assertSandbox);

  test("wireguard-go runs in its own session without pipes, and removal stops it and deletes its socket", async () => {
    const driver = await createDeviceDriver({ name: "t-alone", mode: "userspace" });
    await driver.ensure(signal);
    const pid = await processOfDevice("t-alone");
    assert.ok(pid !== undefined);
    const session = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]?.split(" ")[3];
    assert.equal(Number(session), pid, "it is a session leader");
    for (const fd of [0, 1, 2]) assert.equal(readlinkSync(`/proc/${pid}/fd/${fd}`), "/dev/null");
    await driver.remove();
    assert.equal(await processOfDevice("t-alone"), undefined);
    assert.ok(!existsSync(socketPath("t-alone")));
  });

  test("fails early with the package name if wireguard-go is not installed", async () => {
    const program = run("which wireguard-go").trim();
    const left = await createDeviceDriver({ name: "knear", mode: "userspace" });
    await left.ensure(signal);
    run(`mount --bind /dev/null ${program}`);
    try {
      const missing = {
        code: "TOOL_MISSING",
        message: /^cannot find wireguard-go: .*apt-get install wireguard-go/,
      };
      for (const mode of inKernel ? (["userspace"] as const) : (["auto", "userspace"] as const))
        await assert.rejects(createDeviceDriver({ name: "t-none", mode }), missing);
      assert.equal(
        (await createDeviceDriver({ name: "knear" })).kind,
        "userspace",
        "a running one is adopted",
      );
      await createDeviceDriver({ name: "t-none", create: false });
      const cleaner = await createDeviceDriver({ name: "knear", mustBeCreatable: false });
      assert.deepEqual(await cleaner.remove(), ["WireGuard link knear (userspace)"]);
    } finally {
      run(`umount ${program}`);
    }
  });
});

describe("kernel devices", () => {
  before(assertSandbox);

  if (inKernel) {
    test("auto mode creates a kernel device without needing wireguard-go", async () => {
      const program = run("which wireguard-go").trim();
      run(`mount --bind /dev/null ${program}`);
      try {
        const driver = await createDeviceDriver({ name: "t-auto", mode: "auto" });
        assert.equal(driver.kind, "kernel");
        await driver.ensure(signal);
        assert.match(run("ip -details link show t-auto"), /^ +wireguard/m);
        assert.deepEqual(await driver.remove(), ["WireGuard link t-auto (kernel)"]);
      } finally {
        run(`umount ${program}`);
      }
    });
  } else {
    test("fails early with advice if the kernel lacks WireGuard", async () => {
      const options = { name: "t-kernel", mode: "kernel" } as const;
      await assert.rejects(createDeviceDriver(options), {
        code: "DEVICE_NO_KERNEL",
        message: /^cannot create t-kernel: .*not available in this kernel; .*package wireguard-go/,
      });
      const driver = await createDeviceDriver({ ...options, mustBeCreatable: false });
      assert.deepEqual(await driver.remove(), [], "clean-up needs no module");
      driver.close();
    });
  }
});
