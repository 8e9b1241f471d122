/** The real host driver passes the compliance suite, with nftables as firewall and each kind of WireGuard link that this kernel serves. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { after, before, it } from "node:test";
import { describeHostDriver } from "../../../../src/linux/host-compliance.test-kit.ts";
import {
  DEVICE_CHANGE,
  MAKE_LINK,
  manyRoutes,
  NO_CHANGES,
} from "../../../../src/linux/host-plan.test-kit.ts";
import {
  createDeviceDriver,
  createHost,
  createMemoryFirewall,
  generateKey,
  LinkRoles,
} from "../../../../src/linux/index.ts";
import { KINDS } from "../device/kinds.ts";
import { kernelHost } from "./kernel-host.ts";
import { emptyNamespace, ip, makeUplink, requireFreshNamespace } from "./namespace.ts";

const SOCKETS = "/run/wireguard";

requireFreshNamespace();

// Sockets of wireguard-go are files: a kilo0 of the machine's own must be neither seen nor replaced.
before(() => {
  mkdirSync(SOCKETS, { recursive: true });
  execFileSync("mount", ["-t", "tmpfs", "tmpfs", SOCKETS]);
});

after(() => execFileSync("umount", ["--lazy", SOCKETS]));

for (const kind of KINDS) {
  // Where a host has both, kg's own choice is the kernel.
  const deviceOf = (name: string) => createDeviceDriver({ name, mode: kind === "kernel" ? "auto" : kind });
  describeHostDriver(`kernel, ${kind} WireGuard as mesh link`, async () =>
    kernelHost(await deviceOf("kilo0")),
  );

  it(`another --interface: the mesh goes over to it, and the link before it goes, ${kind}`, async () => {
    makeUplink();
    const hostOf = async (mesh: string) =>
      createHost({
        links: new LinkRoles({ mesh, private: "eth0" }),
        device: await deviceOf(mesh),
        firewall: createMemoryFirewall(),
      });
    const wanted = {
      ...NO_CHANGES,
      mesh: MAKE_LINK,
      device: { ...DEVICE_CHANGE, privateKey: generateKey() },
      setRoutes: manyRoutes(3),
    };
    for (const mesh of ["kilo0", "kilo1"]) {
      const host = await hostOf(mesh);
      assert.deepEqual(await host.apply(wanted, AbortSignal.timeout(10_000)), []);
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
