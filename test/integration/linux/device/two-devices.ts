/**
 * Tests a tunnel between two devices: "near" is configured by the driver, and "far" by `wg` in a second
 * network namespace.
 */
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { createSocket } from "node:dgram";
import { writeFileSync } from "node:fs";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { createDeviceDriver, type WireguardDriver } from "../../../../src/linux/wireguard/driver.ts";
import { generateKey, publicKeyOf } from "../../../../src/linux/wireguard/key-file.ts";
import type { PeerChange } from "../../../../src/wireguard/index.ts";
import type { DeviceKind } from "./kinds.ts";
import { keyOf, peer } from "./peers.ts";
import { assertSandbox, run, runAll, succeeds, until } from "./sandbox.ts";

const signal = new AbortController().signal;
const near = keyOf(7);
const far = keyOf(9);
const nearKey = publicKeyOf(near);
export const farKey = publicKeyOf(far);
const FAR = peer(farKey, "10.4.0.2/32", "192.0.2.2:51821");

/** The configuration of the near device. */
export const NEAR = { privateKey: near, listenPort: 51820, peers: [FAR] };

/**
 * Declares the suite. `extraTests` declares tests for this kind only. They start with a session from the link
 * knear to the far device, and must leave it that way.
 */
export function describeTwoDevices(kind: DeviceKind, extraTests: () => void = () => undefined): void {
  const driverOf = (name: string) => createDeviceDriver({ name, mode: kind });
  let farProcess: ChildProcess | undefined;

  describe(`two devices: ${kind}`, () => {
    before(async () => {
      assertSandbox();
      runAll(`
      ip netns add far
      ip link set lo up
      ip link add t-near type veth peer name t-far netns far
      ip addr add 192.0.2.1/24 dev t-near
      ip link set t-near up
      ip -n far addr add 192.0.2.2/24 dev t-far
      ip -n far link set t-far up`);
      if (kind === "kernel") run("ip -n far link add kfar type wireguard");
      else
        farProcess = spawn("ip", ["netns", "exec", "far", "wireguard-go", "-f", "kfar"], { stdio: "ignore" });
      await until("the far device", async () => succeeds("ip netns exec far wg show kfar"), 5_000);
      writeFileSync("/run/far.key", `${far.revealText()}\n`, { mode: 0o600 });
      wgFar("listen-port 51821 private-key /run/far.key");
      runAll(`
      ip -n far addr add 10.4.0.2/24 dev kfar
      ip -n far link set kfar up`);
    });

    after(() => {
      farProcess?.kill("SIGKILL");
      runAll(`
      ip netns delete far
      rm /run/far.key`);
    });

    test("creates a device without a key or peers", async () => {
      const driver = await driverOf("knear");
      assert.equal(await driver.read(), undefined);
      await driver.ensure(signal);
      const created = await driver.read();
      assert.deepEqual([created?.privateKey, created?.peers], [undefined, []]);
    });

    test("auto mode selects the backend of the existing device", async () => {
      assert.equal((await createDeviceDriver({ name: "knear" })).kind, kind);
    });

    test("initiates a handshake immediately, and a ping succeeds", async () => {
      const driver = await driverOf("knear");
      await driver.apply(NEAR, signal);
      runAll(`
      ip addr add 10.4.0.1/24 dev knear
      ip link set knear up`);
      wgFar(`peer ${nearKey} allowed-ips 10.4.0.1/32`);
      await sleep(50);
      assert.equal((await driver.read())?.peers[0]?.latestHandshake, 0, "no handshake starts by itself");
      const took = await handshakeAfter(driver, async () => {
        assert.equal(await driver.renew([farKey], signal), 1);
      });
      console.log(`# time to handshake: ${took.toFixed(0)} ms`);
      assert.ok(took < 1_000);
      assert.equal((await driver.read())?.peers[0]?.persistentKeepalive, 0, "the keepalive is restored");
      run("ping -c 1 -W 2 10.4.0.2");
    });

    test("the driver and wg read back the key, port, endpoint, allowed IPs, keepalive and preshared key", async () => {
      const driver = await driverOf("knear");
      const other = publicKeyOf(keyOf(3));
      const psk = generateKey();
      const change = { ...peer(other, "10.4.0.3/32", "[2001:db8::3]:51820", 7), presharedKey: psk };
      await driver.apply({ peers: [change] }, signal);
      const read = (await driver.read())?.peers.find((one) => one.publicKey === other);
      assert.deepEqual(
        [read?.endpoint?.address.text, read?.allowedIPs.map((ip) => ip.text), read?.persistentKeepalive],
        ["2001:db8::3", ["10.4.0.3/32"], 7],
      );
      assert.ok(read?.presharedKey?.equals(psk));
      const [device, ...peers] = run("wg show knear dump").trim().split("\n");
      assert.equal(device, [near.revealText(), nearKey, 51820, "off"].join("\t"));
      const shown = peers.find((line) => line.startsWith(other))?.split("\t");
      assert.deepEqual(shown?.slice(0, 4), [other, psk.revealText(), "[2001:db8::3]:51820", "10.4.0.3/32"]);
      assert.equal(shown?.[7], "7");
      await driver.apply({ peers: [{ kind: "update", publicKey: other, presharedKey: null }] }, signal);
      assert.match(run("wg show knear preshared-keys"), new RegExp(`^${escaped(other)}\t\\(none\\)$`, "m"));
      await driver.apply({ peers: [{ kind: "remove", publicKey: other }] }, signal);
    });

    test("adopting a device preserves its sessions", async () => {
      const before = await (await driverOf("knear")).read();
      const second = await createDeviceDriver({ name: "knear" });
      await second.ensure(signal);
      await second.ensure(signal);
      assert.deepEqual(await second.read(), before);
    });

    test("adding a peer preserves the sessions of other peers", async () => {
      const driver = await createDeviceDriver({ name: "knear" });
      const third = publicKeyOf(keyOf(3));
      const before = (await driver.read())?.peers[0];
      await driver.apply({ peers: [peer(third, "10.4.0.3/32", "192.0.2.3:51820")] }, signal);
      const now = await driver.read();
      assert.equal(now?.peers.length, 2);
      assert.deepEqual(
        now?.peers.find((one) => one.publicKey === farKey),
        before,
      );
      await driver.apply({ peers: [{ kind: "remove", publicKey: third }] }, signal);
      await driver.apply({ peers: [{ kind: "update", publicKey: third, persistentKeepalive: 5 }] }, signal);
      assert.deepEqual(
        (await driver.read())?.peers.map((one) => one.publicKey),
        [farKey],
        "an update does not create a peer",
      );
    });

    test("moves an allowed IP between peers in one change, keeping their other allowed IPs", async () => {
      const driver = await driverOf("knear");
      const [one, two] = [publicKeyOf(keyOf(3)), publicKeyOf(keyOf(5))];
      await driver.apply({ peers: [peer(one, "10.4.0.3/32 10.9.0.0/16"), peer(two, "10.4.0.5/32")] }, signal);
      const moved = [peer(one, "10.4.0.3/32"), peer(two, "10.4.0.5/32 10.9.0.0/16")];
      await driver.apply({ peers: moved.map((setting) => ({ ...setting, kind: "update" })) }, signal);
      const peers = (await driver.read())?.peers ?? [];
      const of = (key: string) =>
        peers.find((candidate) => candidate.publicKey === key)?.allowedIPs.map((ip) => ip.text);
      assert.deepEqual([of(one), of(two)?.sort()], [["10.4.0.3/32"], ["10.4.0.5/32", "10.9.0.0/16"]]);
      await driver.apply({ peers: [one, two].map((publicKey) => ({ kind: "remove", publicKey })) }, signal);
    });

    test("applies, reads back and removes 300 peers and one with 1,000 allowed IPs", async () => {
      const driver = await driverOf("knear");
      const networks = Array.from({ length: 1_000 }, (_, i) => `10.${64 + (i >> 8)}.${i & 255}.0/24`);
      const many = Array.from({ length: 300 }, (_, i) =>
        peer(publicKeyOf(generateKey()), `10.200.${i >> 8}.${i & 255}/32`, `192.0.2.3:${i + 1}`),
      );
      const wide = peer(publicKeyOf(keyOf(3)), networks.join(" "));
      await driver.apply({ peers: [wide, ...many] }, signal);
      const peers = (await driver.read())?.peers ?? [];
      assert.equal(peers.length, 302);
      const read = peers.find((one) => one.publicKey === wide.publicKey)?.allowedIPs.map((ip) => ip.text);
      assert.deepEqual(read?.sort(), networks.toSorted());
      const shown = run("wg show knear allowed-ips").trim().split("\n");
      assert.equal(shown.length, 302);
      assert.equal(
        shown.find((line) => line.startsWith(wide.publicKey))?.split(/\s/).length,
        1 + networks.length,
      );
      const remove = [wide, ...many].map(({ publicKey }) => ({ kind: "remove" as const, publicKey }));
      await driver.apply({ peers: remove }, signal);
      assert.deepEqual(
        (await driver.read())?.peers.map((one) => one.publicKey),
        [farKey],
      );
    });

    test("reports a port in use and keeps the current port", async () => {
      const driver = await createDeviceDriver({ name: "knear" });
      const other = createSocket("udp4");
      await new Promise<void>((resolve) => other.bind(51830, () => resolve()));
      await assert.rejects(driver.apply({ listenPort: 51830, peers: [] }, signal), {
        code: "DEVICE_BUSY_PORT",
        message: /UDP port 51830 is taken by another program/,
      });
      other.close();
      assert.equal((await driver.read())?.listenPort, 51820);
      run("ping -c 1 -W 2 10.4.0.2");
    });

    extraTests();

    test("recovers from a lost first handshake sooner than WireGuard's 5 s retry", async () => {
      const driver = await createDeviceDriver({ name: "knear" });
      const alone = await lostFirstHandshake(driver, async () => undefined);
      const renewed = await lostFirstHandshake(driver, async () => {
        await driver.renew([farKey], signal);
      });
      console.log(
        `# lost first handshake, peer added 0.3 s later: ${alone} ms without retries, ${renewed} ms with`,
      );
      assert.ok(alone > 4_900);
      assert.ok(renewed < 4_000);
      const session = (await driver.read())?.peers[0];
      assert.equal(await driver.renew([farKey], signal), 0, "a peer with a handshake is left alone");
      assert.deepEqual((await driver.read())?.peers[0], session);
    });

    test("announces a new address to the far device and keeps the session", async () => {
      const driver = await driverOf("knear");
      const session = (await driver.read())?.peers.find((one) => one.publicKey === farKey)?.latestHandshake;
      runAll(`
      ip addr add 192.0.2.9/24 dev t-near
      ip addr del 192.0.2.1/24 dev t-near
      ip addr add 192.0.2.9/24 dev t-near`);
      assert.equal(await driver.announce([farKey], signal), 1);
      const learned = async () => run("ip netns exec far wg show kfar endpoints").includes("192.0.2.9:51820");
      await until("far to learn the address", learned, 2_000);
      const now = (await driver.read())?.peers.find((one) => one.publicKey === farKey);
      assert.deepEqual([now?.latestHandshake, now?.persistentKeepalive], [session, 10]);
      run("ping -c 1 -W 2 10.4.0.2");
    });

    test("recreates a link that was deleted externally", async () => {
      const driver = await createDeviceDriver({ name: "knear" });
      run("ip link delete knear");
      await until("the device to be gone", async () => (await driver.read()) === undefined, 2_000);
      await driver.ensure(signal);
      assert.deepEqual((await driver.read())?.peers, []);
    });

    test("with --create-interface=false, uses an existing device but never creates or deletes one", async () => {
      await (await driverOf("knear")).remove();
      const driver = await createDeviceDriver({ name: "knear", mode: kind, create: false });
      await assert.rejects(driver.ensure(signal), { code: "DEVICE_MISSING" });
      assert.ok(!succeeds("ip link show knear"));
      await (await driverOf("knear")).ensure(signal);
      await driver.ensure(signal);
      await driver.apply({ privateKey: near, peers: [peer(farKey, "10.4.0.2/32")] }, signal);
      assert.equal((await driver.remove()).length, 1);
      const device = await driver.read();
      assert.deepEqual([device?.privateKey, device?.peers], [undefined, []]);
    });

    test("removes the link, and nothing the second time", async () => {
      const driver = await createDeviceDriver({ name: "knear" });
      assert.deepEqual(await driver.remove(), [`WireGuard link knear (${kind})`]);
      assert.ok(!succeeds("ip link show knear"));
      assert.deepEqual(await driver.remove(), []);
      assert.equal(await driver.read(), undefined);
    });

    test("fails if a link of another kind has the name", async () => {
      run("ip link add t-taken type bridge");
      const driver = await driverOf("t-taken");
      await assert.rejects(driver.ensure(signal), {
        code: "DEVICE_START",
        message: /t-taken: a link with this name exists/,
      });
      run("ip link delete t-taken");
    });
  });
}

/**
 * Far drops near's first initiation, and learns the peer 0.3 s later. Resolves to the milliseconds from the
 * first initiation to the handshake.
 */
async function lostFirstHandshake(driver: WireguardDriver, retry: () => Promise<void>): Promise<number> {
  wgFar(`peer ${nearKey} remove`);
  const remove: PeerChange = { kind: "remove", publicKey: farKey };
  const start = performance.now();
  await driver.apply({ peers: [remove, { ...FAR, persistentKeepalive: 10 }] }, signal);
  await sleep(300);
  wgFar(`peer ${nearKey} allowed-ips 10.4.0.1/32`);
  let next = performance.now() + 500;
  for (;;) {
    if (await hasHandshake(driver)) return Math.round(performance.now() - start);
    if (performance.now() > next) {
      await retry();
      next += 1_000;
    }
    assert.ok(performance.now() - start < 15_000, "no handshake");
    await sleep(20);
  }
}

/** Resolves to the milliseconds from the action to the first peer's first handshake. */
export async function handshakeAfter(driver: WireguardDriver, action: () => Promise<void>): Promise<number> {
  const start = performance.now();
  await action();
  await until("a handshake", () => hasHandshake(driver), 8_000);
  return performance.now() - start;
}

async function hasHandshake(driver: WireguardDriver): Promise<boolean> {
  return ((await driver.read())?.peers[0]?.latestHandshake ?? 0) > 0;
}

function wgFar(args: string): void {
  run(`ip netns exec far wg set kfar ${args}`);
}

function escaped(text: string): string {
  return text.replace(/[+/=]/g, "\\$&");
}
