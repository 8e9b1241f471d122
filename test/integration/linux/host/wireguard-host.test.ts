/** Runs the host compliance suite with nftables and each supported kind of WireGuard device. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { after, before, it } from "node:test";
import { createDeviceDriver, createHost, generateKey, LinkRoles } from "../../../../src/linux/index.ts";
import { describeHostDriver } from "../../../../src/linux/testing/host-compliance.test-kit.ts";
import {
  CREATE_LINK,
  DEVICE_CHANGE,
  manyRoutes,
  NO_CHANGES,
} from "../../../../src/linux/testing/host-fixtures.test-kit.ts";
import { createMemoryFirewall } from "../../../../src/linux/testing/index.ts";
import { KINDS } from "../device/kinds.ts";
import { kernelHost } from "./kernel-host.ts";
import { createUplink, emptyNamespace, ip, requireFreshNamespace } from "./namespace.ts";

const SOCKETS = "/run/wireguard";

requireFreshNamespace();

// Hide the machine's wireguard-go sockets, so that the tests cannot see or replace a real kilo0.
before(() => {
  mkdirSync(SOCKETS, { recursive: true });
  execFileSync("mount", ["-t", "tmpfs", "tmpfs", SOCKETS]);
});

after(() => execFileSync("umount", ["--lazy", SOCKETS]));

for (const kind of KINDS) {
  // auto selects the kernel module if it is available.
  const deviceOf = (name: string) => createDeviceDriver({ name, mode: kind === "kernel" ? "auto" : kind });
  describeHostDriver(`kernel, ${kind} WireGuard as mesh link`, async () =>
    kernelHost(await deviceOf("kilo0")),
  );

  it(`moves the mesh to a new --interface and removes the old link (${kind})`, async () => {
    createUplink();
    const hostOf = async (mesh: string) =>
      createHost({
        links: new LinkRoles({ mesh, private: "eth0" }),
        device: await deviceOf(mesh),
        firewall: createMemoryFirewall(),
      });
    const desired = {
      ...NO_CHANGES,
      mesh: CREATE_LINK,
      device: { ...DEVICE_CHANGE, privateKey: generateKey() },
      setRoutes: manyRoutes(3),
    };
    for (const mesh of ["kilo0", "kilo1"]) {
      const host = await hostOf(mesh);
      assert.deepEqual(await host.apply(desired, AbortSignal.timeout(10_000)), []);
      const state = await host.read();
      assert.deepEqual([state.mesh?.up, state.mesh?.device.listenPort], [true, 51820]);
      assert.ok(state.routes.length === 3 && state.routes.every(({ link }) => link === "mesh"), mesh);
      host.close();
    }
    assert.doesNotMatch(ip("link"), /kilo0/);
    await (await deviceOf("kilo1")).remove();
    emptyNamespace();
  });
}
