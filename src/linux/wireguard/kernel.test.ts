import assert from "node:assert/strict";
import { constants } from "node:os";
import { test } from "node:test";
import { finish } from "../../mesh/index.ts";
import {
  FakeAddon,
  type FakeDatagram,
  kernelAck,
  kernelDone,
  kernelMessage,
} from "../netlink/fake-addon.test-kit.ts";
import { ByteWriter, type NetlinkMessage, readAttributes, readText } from "../netlink/index.ts";
import { prefixes, publicKey } from "./fixtures.test-kit.ts";
import { encodeSet } from "./genetlink.ts";
import { KernelDevice, kernelHasWireguard } from "./kernel.ts";

const { EADDRINUSE, EEXIST, ENODEV, ENOENT, EOPNOTSUPP } = constants.errno;
const CONTROLLER = 16;
const FAMILY = 31;
const RTM_NEWLINK = 16;
const RTM_DELLINK = 17;
const RTM_GETLINK = 18;

/** A fake kernel that fails each request type with the given errno. `kind` is that of the existing link. */
function kernel(
  errnos: Partial<Record<"family" | "set" | "get" | "create" | "remove", number>>,
  parts: readonly Uint8Array[] = [],
  kind = "wireguard",
) {
  const requests: NetlinkMessage[] = [];
  const answer = (request: NetlinkMessage, isRoute: boolean): FakeDatagram[] => {
    requests.push({ ...request, payload: Uint8Array.from(request.payload) });
    if (request.type === RTM_GETLINK && errnos.remove === undefined) {
      const payload = new ByteWriter().raw(new Uint8Array(16)).attributeText(3, "kilo0");
      payload.nested(18, (info) => info.attributeText(1, kind));
      const link = { type: RTM_NEWLINK, sequence: request.sequence, payload: payload.finish() };
      return [kernelMessage(link), kernelAck(request)];
    }
    if (isRoute) return [kernelAck(request, request.type === RTM_NEWLINK ? errnos.create : errnos.remove)];
    if (request.type === CONTROLLER) {
      if (errnos.family !== undefined) return [kernelAck(request, errnos.family)];
      const payload = new ByteWriter().u32(0).attributeU16(1, FAMILY).finish();
      return [kernelMessage({ type: CONTROLLER, sequence: request.sequence, payload }), kernelAck(request)];
    }
    if (request.payload[0] === 1) return [kernelAck(request, errnos.set)];
    if (errnos.get !== undefined) return [kernelAck(request, errnos.get)];
    const dump = parts.map((payload) =>
      kernelMessage({ type: FAMILY, flags: 2, sequence: request.sequence, payload }),
    );
    return [...dump, kernelDone(request)];
  };
  const protocols = new Map<number, number>();
  const addon = new FakeAddon((messages, { fd }) =>
    messages.flatMap((message) => answer(message, protocols.get(fd) === 0)),
  );
  const open = addon.open.bind(addon);
  addon.open = (protocol, groups) => {
    const fd = open(protocol, groups);
    protocols.set(fd, protocol);
    return fd;
  };
  return { addon, requests };
}

test("detects kernel support by resolving the family name", () => {
  const { addon, requests } = kernel({});
  assert.equal(kernelHasWireguard(addon), true);
  assert.equal(
    readText(readAttributes(requests[0]?.payload.subarray(4) ?? new Uint8Array()).get(2)),
    "wireguard",
  );
  assert.equal(kernelHasWireguard(kernel({ family: ENOENT }).addon), false);
  assert.equal(addon.sockets.size, 0, "no socket is left open");
});

test("creates a link of kind wireguard only if it is missing", () => {
  const { addon, requests } = kernel({});
  assert.equal(new KernelDevice("kilo0", addon).create(), true);
  assert.equal(requests[0]?.type, RTM_NEWLINK);
  assert.equal(
    Buffer.from(requests[0]?.payload ?? []).toString("hex"),
    `${"00".repeat(16)}0a0003006b696c6f30000000140012800e000100${Buffer.from("wireguard\0").toString("hex")}0000`,
  );
  assert.equal((requests[0]?.flags ?? 0) & 0x600, 0x600, "NLM_F_CREATE and NLM_F_EXCL are set");
  assert.equal(new KernelDevice("kilo0", kernel({ create: EEXIST }).addon).create(), false);
});

test("suggests modprobe if the kernel lacks WireGuard", () => {
  const expected = { code: "DEVICE_NO_KERNEL", message: /modprobe wireguard/ };
  assert.throws(() => new KernelDevice("kilo0", kernel({ create: EOPNOTSUPP }).addon).create(), expected);
  assert.throws(() => finish(new KernelDevice("kilo0", kernel({ family: ENOENT }).addon).read()), expected);
});

test("reads the device with a dump and resolves the family once", () => {
  const parts = encodeSet("kilo0", {
    listenPort: 7,
    peers: [{ kind: "add", publicKey: publicKey(2), allowedIPs: prefixes("10.0.0.0/8") }],
  });
  const { addon, requests } = kernel({}, parts);
  const device = new KernelDevice("kilo0", addon);
  assert.equal(finish(device.read())?.listenPort, 7);
  assert.equal(finish(device.read())?.peers[0]?.publicKey, publicKey(2));
  assert.deepEqual(
    requests.map((request) => request.type),
    [CONTROLLER, FAMILY, FAMILY],
  );
  device.close();
  device.close();
  assert.equal(addon.sockets.size, 0);
});

test("reads a missing device as undefined", () => {
  assert.equal(finish(new KernelDevice("kilo0", kernel({ get: ENODEV }).addon).read()), undefined);
});

test("after the module is unloaded, reads no device and resolves the family again", () => {
  const { addon, requests } = kernel({ get: ENOENT });
  const device = new KernelDevice("kilo0", addon);
  assert.deepEqual([finish(device.read()), finish(device.read())], [undefined, undefined]);
  assert.deepEqual(
    requests.map(({ type }) => type),
    [CONTROLLER, FAMILY, CONTROLLER, FAMILY],
  );
});

test("includes the port in the error if it is taken", () => {
  const device = new KernelDevice("kilo0", kernel({ set: EADDRINUSE }).addon);
  assert.throws(() => device.apply({ listenPort: 51820, peers: [] }), {
    code: "DEVICE_BUSY_PORT",
    message: /UDP port 51820/,
  });
});

test("removes only a WireGuard link, and ignores a missing one", () => {
  const { addon, requests } = kernel({});
  assert.equal(new KernelDevice("kilo0", addon).remove(), true);
  assert.deepEqual(
    requests.map(({ type }) => type),
    [RTM_GETLINK, RTM_DELLINK],
  );
  const other = kernel({}, [], "veth");
  assert.throws(() => new KernelDevice("kilo0", other.addon).remove(), /not a WireGuard device/);
  assert.equal(other.requests.length, 1);
  assert.equal(new KernelDevice("kilo0", kernel({ remove: ENODEV }).addon).remove(), false);
});

test("fails if a link of another kind has the name", () => {
  const device = new KernelDevice("br0", kernel({ get: EOPNOTSUPP }).addon);
  assert.throws(() => finish(device.read()), {
    code: "DEVICE_START",
    message: /cannot use br0: a link with this name exists/,
  });
});
