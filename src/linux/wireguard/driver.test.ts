import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import {
  applyDeviceChange,
  type DeviceChange,
  type DeviceStatus,
  diffDevice,
  EMPTY_DEVICE,
} from "../../wireguard/index.ts";
import type { DeviceBackend } from "./backend.ts";
import { createDriverWithBackend } from "./driver.ts";
import { endpoint, prefixes, publicKey, secretKey } from "./fixtures.test-kit.ts";

const signal = new AbortController().signal;
const HANDSHAKE_TIME = 1_796_129_148;

/** An in-memory device. With `hidesPeers` it reports no peers, like some userspace implementations. */
class FakeBackend implements DeviceBackend {
  readonly kind = "userspace";
  readonly changes: DeviceChange[] = [];
  device: DeviceStatus | undefined = EMPTY_DEVICE;
  hidesPeers = false;
  /** The number of event loop iterations that a read takes. */
  readDelay = 0;

  async ensure(): Promise<void> {
    this.device ??= EMPTY_DEVICE;
  }

  async read(): Promise<DeviceStatus | undefined> {
    const seen = this.hidesPeers && this.device !== undefined ? { ...this.device, peers: [] } : this.device;
    for (let turn = 0; turn < this.readDelay; turn++) await setImmediate();
    return seen;
  }

  async set(change: DeviceChange): Promise<void> {
    this.changes.push(change);
    this.device = applyDeviceChange(this.device ?? EMPTY_DEVICE, change);
  }

  async remove(): Promise<boolean> {
    const existed = this.device !== undefined;
    this.device = undefined;
    return existed;
  }

  close(): void {
    this.device = undefined;
  }

  /** Simulates a completed handshake with a peer. */
  handshake(key: string): void {
    const device = this.device ?? EMPTY_DEVICE;
    const peers = device.peers.map((peer) =>
      peer.publicKey === key ? { ...peer, latestHandshake: HANDSHAKE_TIME } : peer,
    );
    this.device = { ...device, peers };
  }
}

const FULL_CONFIG: DeviceChange = {
  privateKey: secretKey(1),
  peers: [
    {
      kind: "add",
      publicKey: publicKey(2),
      endpoint: endpoint("192.0.2.2:51820"),
      allowedIPs: prefixes("10.4.0.2/32"),
      persistentKeepalive: 0,
    },
    {
      kind: "add",
      publicKey: publicKey(3),
      endpoint: endpoint("192.0.2.3:51820"),
      allowedIPs: prefixes("10.4.0.3/32"),
      persistentKeepalive: 10,
    },
    { kind: "add", publicKey: publicKey(4), allowedIPs: prefixes("10.4.0.4/32"), persistentKeepalive: 0 },
  ],
};

test("does not send an empty change", async () => {
  const backend = new FakeBackend();
  await createDriverWithBackend({ name: "kilo0" }, backend).apply({ peers: [] }, signal);
  assert.deepEqual(backend.changes, []);
});

test("removes a prefix from a peer without clearing its other prefixes", async () => {
  const backend = new FakeBackend();
  const driver = createDriverWithBackend({ name: "kilo0" }, backend);
  const configure = async (...texts: string[]) => {
    const peer = { publicKey: publicKey(2), allowedIPs: prefixes(...texts), persistentKeepalive: 0 };
    await driver.apply(diffDevice({ listenPort: 0, peers: [peer] }, backend.device, { now: 0 }), signal);
  };
  await configure("10.4.0.2/32", "10.4.200.1/32");
  await configure("10.4.0.2/32", "10.5.0.0/24");
  assert.deepEqual(
    backend.device?.peers.map(({ allowedIPs }) => allowedIPs),
    [prefixes("10.4.0.2/32", "10.5.0.0/24")],
  );
  const updates = backend.changes.flatMap(({ peers }) => peers.filter((peer) => peer.kind === "update"));
  assert.deepEqual(
    updates.map((peer) => "onlyAdds" in peer && peer.onlyAdds),
    [true],
  );
});

test("warns once and uses the applied configuration if the device reports no peers", async () => {
  const backend = new FakeBackend();
  backend.hidesPeers = true;
  const warnings: string[] = [];
  const driver = createDriverWithBackend(
    { name: "kilo0", onWarning: (text) => warnings.push(text) },
    backend,
  );
  await driver.apply(FULL_CONFIG, signal);
  const more: DeviceChange = {
    peers: [{ kind: "add", publicKey: publicKey(5), allowedIPs: prefixes("10.4.0.5/32") }],
  };
  await driver.apply(more, signal);
  assert.equal(warnings.length, 1);
  assert.match(warnings[0] ?? "", /cannot read back kilo0: the device accepted 3 peers but reports none/);
  const seen = await driver.read();
  assert.deepEqual(seen?.peers, applyDeviceChange(applyDeviceChange(EMPTY_DEVICE, FULL_CONFIG), more).peers);
  assert.equal(
    await driver.renew([publicKey(2)], signal),
    0,
    "peers whose sessions are unknown are not re-added",
  );
  assert.equal(backend.changes.length, 2);
});

test("forgets the applied configuration when a device that hides its peers is recreated", async () => {
  const backend = new FakeBackend();
  backend.hidesPeers = true;
  const driver = createDriverWithBackend({ name: "kilo0" }, backend);
  await driver.apply(FULL_CONFIG, signal);
  backend.device = undefined;
  assert.equal(await driver.read(), undefined);
  await driver.ensure(signal);
  assert.deepEqual((await driver.read())?.peers, []);
});

test("returns the device's own state if it reports its peers", async () => {
  const backend = new FakeBackend();
  const driver = createDriverWithBackend({ name: "kilo0" }, backend);
  await driver.apply(FULL_CONFIG, signal);
  backend.handshake(publicKey(2));
  assert.equal((await driver.read())?.peers[0]?.latestHandshake, HANDSHAKE_TIME);
});

test("re-adds only peers without a handshake, with their configuration unchanged", async () => {
  const backend = new FakeBackend();
  const driver = createDriverWithBackend({ name: "kilo0" }, backend);
  await driver.apply(FULL_CONFIG, signal);
  backend.handshake(publicKey(2));
  const before = backend.device?.peers;
  backend.changes.length = 0;
  assert.equal(await driver.renew([publicKey(2), publicKey(3)], signal), 1);
  assert.deepEqual(
    backend.changes.flatMap((change) => change.peers.map((peer) => peer.publicKey)),
    new Array(4).fill(publicKey(3)),
  );
  const byKey = (peers: DeviceStatus["peers"] = []) => new Map(peers.map((peer) => [peer.publicKey, peer]));
  assert.deepEqual(byKey(backend.device?.peers), byKey(before));
});

test("an announcement toggles keepalive and preserves the configuration and sessions", async () => {
  const backend = new FakeBackend();
  const driver = createDriverWithBackend({ name: "kilo0" }, backend);
  await driver.apply(FULL_CONFIG, signal);
  backend.handshake(publicKey(2));
  const before = backend.device?.peers;
  backend.changes.length = 0;
  assert.equal(await driver.announce([publicKey(2)], signal), 1);
  const keepalives = backend.changes.flatMap(({ peers }) =>
    peers.map((peer) => (peer.kind === "update" ? peer.persistentKeepalive : peer.kind)),
  );
  assert.equal(keepalives[0], 0);
  assert.ok(Number(keepalives[1]) > 0, "switching keepalive on makes WireGuard send a packet");
  assert.deepEqual(backend.device?.peers, before);
});

test("initiates no handshake if the device does not exist", async () => {
  const backend = new FakeBackend();
  backend.device = undefined;
  assert.equal(await createDriverWithBackend({ name: "kilo0" }, backend).renew([publicKey(2)], signal), 0);
});

test("lists the removed link, and nothing the second time", async () => {
  const driver = createDriverWithBackend({ name: "kilo0" }, new FakeBackend());
  assert.deepEqual(await driver.remove(), ["WireGuard link kilo0 (userspace)"]);
  assert.deepEqual(await driver.remove(), []);
});

test("initiating a handshake does not restore a peer that is removed concurrently", async () => {
  const backend = new FakeBackend();
  const driver = createDriverWithBackend({ name: "kilo0" }, backend);
  await driver.apply(FULL_CONFIG, signal);
  backend.readDelay = 3;
  const removal: DeviceChange = { peers: [{ kind: "remove", publicKey: publicKey(2) }] };
  await Promise.all([driver.renew([publicKey(2)], signal), driver.apply(removal, signal)]);
  assert.equal(
    backend.device?.peers.some((peer) => peer.publicKey === publicKey(2)),
    false,
  );
});

test("initiating a handshake does not undo the concurrent move of a prefix to another peer", async () => {
  const backend = new FakeBackend();
  const driver = createDriverWithBackend({ name: "kilo0" }, backend);
  await driver.apply(FULL_CONFIG, signal);
  backend.readDelay = 3;
  const move: DeviceChange = {
    peers: [
      { kind: "update", publicKey: publicKey(3), allowedIPs: prefixes("10.4.0.2/32", "10.4.0.3/32") },
      { kind: "update", publicKey: publicKey(2), allowedIPs: [] },
    ],
  };
  await Promise.all([driver.renew([publicKey(2), publicKey(3)], signal), driver.apply(move, signal)]);
  const owner = backend.device?.peers.find((peer) =>
    peer.allowedIPs.some((prefix) => prefix.text === "10.4.0.2/32"),
  );
  assert.equal(owner?.publicKey, publicKey(3));
});

test("skips an operation that is aborted while queued, and runs later ones", async () => {
  const backend = new FakeBackend();
  backend.readDelay = 3;
  const driver = createDriverWithBackend({ name: "kilo0" }, backend);
  const stop = new AbortController();
  const first = driver.read();
  const aborted = driver.apply(FULL_CONFIG, stop.signal);
  stop.abort(new Error("stopped"));
  await assert.rejects(aborted, /stopped/);
  await first;
  assert.deepEqual(backend.changes, []);
  await driver.apply(FULL_CONFIG, signal);
  assert.equal(backend.changes.length, 1);
});

test("with --create-interface=false, fails with advice if the link is missing", async () => {
  const backend = new FakeBackend();
  backend.device = undefined;
  const driver = createDriverWithBackend({ name: "kilo0", create: false }, backend);
  await assert.rejects(driver.ensure(signal), {
    code: "DEVICE_MISSING",
    message: /create it with "wireguard-go kilo0", or omit --create-interface/,
  });
  assert.equal(backend.device, undefined);
  backend.device = EMPTY_DEVICE;
  await driver.ensure(signal);
});

test("with --create-interface=false, cleanup clears the key and peers and keeps the link", async () => {
  const backend = new FakeBackend();
  const driver = createDriverWithBackend({ name: "kilo0", create: false }, backend);
  await driver.apply(FULL_CONFIG, signal);
  assert.deepEqual(await driver.remove(), [
    "key and peers of WireGuard link kilo0 (the link is kept because kg did not create it)",
  ]);
  assert.deepEqual([backend.device?.privateKey, backend.device?.peers], [undefined, []]);
  assert.deepEqual(await driver.remove(), []);
});

test("with --create-interface=false, cleanup does not touch a device that has another key", async () => {
  const backend = new FakeBackend();
  const owner = createDriverWithBackend({ name: "wg0" }, backend);
  await owner.apply(FULL_CONFIG, signal);
  const { device } = backend;
  const isOwnKey = () => false;
  assert.deepEqual(
    await createDriverWithBackend({ name: "wg0", create: false, isOwnKey }, backend).remove(),
    [],
  );
  assert.equal(backend.device, device);
});

test("a change does not wait for a slow read, and a read sees earlier changes", async () => {
  const backend = new FakeBackend();
  const driver = createDriverWithBackend({ name: "kilo0" }, backend);
  void driver.apply(FULL_CONFIG, signal);
  assert.equal((await driver.read())?.peers.length, FULL_CONFIG.peers.length);
  backend.readDelay = 10;
  const reading = driver.read().then(() => "read");
  const changing = driver.apply({ peers: [{ kind: "remove", publicKey: publicKey(2) }] }, signal);
  assert.equal(await Promise.race([reading, changing.then(() => "change")]), "change");
  await reading;
});
