import assert from "node:assert/strict";
import { constants } from "node:os";
import { describe, test } from "node:test";
import { FakeAddon, kernelAck, kernelMessage } from "./fake-addon.test-kit.ts";
import { ByteWriter, type NetlinkMessage, readAttributes } from "./index.ts";
import { openPacketQueue } from "./packet-queue.ts";

const PACKET = 0x300;
const VERDICT = 0x301;
const CONFIG = 0x302;

/** The kernel's notification of a queued packet: ID, protocol and hook. */
function notification(id: number): Uint8Array {
  const packet = new ByteWriter().u32be(id).u16be(0x0800).u8(2).finish();
  const payload = new ByteWriter().u8(2).u8(0).u16be(7).attribute(1, packet).finish();
  return kernelMessage({ type: PACKET, payload });
}

function openQueue(errno = 0): {
  addon: FakeAddon;
  requests: NetlinkMessage[];
  seen: number[];
  release(ids: number[]): void;
} {
  const requests: NetlinkMessage[] = [];
  const addon = new FakeAddon((messages) => {
    requests.push(...messages.map((message) => ({ ...message, payload: message.payload.slice() })));
    return messages.filter((message) => message.type === CONFIG).map((message) => kernelAck(message, errno));
  });
  const seen: number[] = [];
  const queue = openPacketQueue({ queue: 7, onPacket: (id) => seen.push(id), addon });
  return { addon, requests, seen, release: (ids) => queue.release(ids) };
}

describe("openPacketQueue", () => {
  test("binds the queue number and requests metadata only", () => {
    const { requests } = openQueue();
    assert.deepEqual(
      requests.map((message) => message.type),
      [CONFIG],
    );
    const payload = requests[0]?.payload ?? new Uint8Array();
    assert.deepEqual([...payload.subarray(0, 4)], [0, 0, 0, 7]);
    const attributes = readAttributes(payload.subarray(4));
    assert.deepEqual([...(attributes.get(1) ?? [])], [1, 0, 0, 0]);
    assert.deepEqual([...(attributes.get(2) ?? [])], [0, 0, 0, 0, 1]);
  });

  test("reports packets in order and skips malformed messages", () => {
    const { addon, seen } = openQueue();
    addon.emit(
      notification(1),
      kernelMessage({ type: PACKET, payload: new Uint8Array(4) }),
      new Uint8Array(3),
    );
    addon.emit(-constants.errno.ENOBUFS, notification(2));
    assert.deepEqual(seen, [1, 2]);
  });

  test("releases packets in the given order", () => {
    const { requests, release } = openQueue();
    release([5, 3]);
    release([]);
    const verdicts = requests.filter((message) => message.type === VERDICT);
    assert.deepEqual(
      verdicts.map(({ payload }) => [...(readAttributes(payload.subarray(4)).get(2) ?? [])]),
      [
        [0, 0, 0, 1, 0, 0, 0, 5],
        [0, 0, 0, 1, 0, 0, 0, 3],
      ],
    );
  });

  test("throws and closes the socket if the queue cannot be bound", () => {
    const addon = new FakeAddon((messages) =>
      messages.map((message) => kernelAck(message, constants.errno.EBUSY)),
    );
    assert.throws(() => openPacketQueue({ queue: 7, onPacket: () => undefined, addon }), /EBUSY/);
    assert.equal(addon.sockets.size, 0);
  });
});
