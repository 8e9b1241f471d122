import assert from "node:assert/strict";
import { constants } from "node:os";
import { test } from "node:test";
import { NetlinkError } from "./error.ts";
import { FakeAddon, kernelAck, kernelDone, kernelMessage } from "./fake-addon.test-kit.ts";
import { NLM_F_DUMP_INTR } from "./message.ts";
import { NETLINK_ROUTE, NetlinkSocket, subscribe } from "./socket.ts";

const NLM_F_MULTI = 0x2;

const EMPTY = new Uint8Array();

test("a batch returns one result per request, in order, and continues after a failure", () => {
  const datagramSizes: number[] = [];
  const addon = new FakeAddon((messages) => {
    datagramSizes.push(messages.length);
    return messages.map((message) =>
      message.type === 7
        ? kernelAck(message, constants.errno.EEXIST, "File exists already")
        : kernelAck(message),
    );
  });
  const socket = new NetlinkSocket({ protocol: NETLINK_ROUTE, addon });
  const types = Array.from({ length: 300 }, (_, i) => (i === 200 ? 7 : 1));

  const results = socket.batch(types.map((type) => ({ type, payload: EMPTY, what: `do ${type}` })));

  assert.deepEqual(datagramSizes, [128, 128, 44]);
  assert.deepEqual(
    results.flatMap((result, index) => (result.error === undefined ? [] : [[index, result.error.message]])),
    [[200, "cannot do 7: File exists already (EEXIST)"]],
  );
  assert.equal(results[200]?.error?.code, "EEXIST");
  assert.equal(socket.mutations, 299);
});

test("a request without a reply fails", () => {
  const socket = new NetlinkSocket({ protocol: NETLINK_ROUTE, addon: new FakeAddon() });
  assert.throws(() => socket.request({ type: 1, payload: EMPTY, what: "ask" }), {
    code: "EIO",
    message: "cannot ask: no answer (EIO)",
  });
});

test("skips replies to earlier requests", () => {
  const addon = new FakeAddon((messages) =>
    messages.flatMap((message) => [
      kernelMessage({ type: 16, sequence: message.sequence - 1 }),
      kernelMessage({ type: 17, sequence: message.sequence }),
      kernelAck(message),
    ]),
  );
  const socket = new NetlinkSocket({ protocol: NETLINK_ROUTE, addon });
  socket.request({ type: 1, payload: EMPTY });
  const replies = socket.request({ type: 1, payload: EMPTY });
  assert.deepEqual(
    replies.map((reply) => reply.type),
    [17],
  );
});

test("restarts an interrupted dump and gives up after ten attempts", () => {
  let dumps = 0;
  let interruptions = 2;
  const addon = new FakeAddon(([message]) => {
    if (message === undefined) return [];
    dumps++;
    const flags = dumps <= interruptions ? NLM_F_DUMP_INTR : 0;
    return [
      kernelMessage({ type: 16, flags: NLM_F_MULTI, sequence: message.sequence }),
      kernelMessage({ type: 16, flags: NLM_F_MULTI | flags, sequence: message.sequence }),
      kernelDone(message),
    ];
  });
  const socket = new NetlinkSocket({ protocol: NETLINK_ROUTE, addon });

  assert.equal(socket.dump({ type: 18, payload: EMPTY }).length, 2);
  assert.equal(dumps, 3);

  interruptions = 1000;
  dumps = 0;
  assert.throws(() => socket.dump({ type: 18, payload: EMPTY, what: "list links" }), { code: "EINTR" });
  assert.equal(dumps, 10);
});

test("throws the error that ends a dump", () => {
  const addon = new FakeAddon((messages) =>
    messages.map((message) => kernelAck(message, constants.errno.ENOENT)),
  );
  const socket = new NetlinkSocket({ protocol: NETLINK_ROUTE, addon });
  assert.throws(
    () => socket.dump({ type: 26, payload: EMPTY, what: "list routes" }),
    (error) => error instanceof NetlinkError && error.code === "ENOENT",
  );
});

test("reports an overrun once, after the queued events, and delivers later events", () => {
  const addon = new FakeAddon();
  const reported: string[] = [];
  const stop = subscribe({
    protocol: NETLINK_ROUTE,
    groups: [1, 7],
    addon,
    onMessage: (message) => reported.push(`event ${message.type}`),
    onOverrun: () => reported.push("overrun"),
  });
  assert.equal([...addon.sockets.values()][0]?.groups, 0x41);

  addon.emit(
    -constants.errno.ENOBUFS,
    kernelMessage({ type: 24 }),
    -constants.errno.ENOBUFS,
    kernelMessage({ type: 25 }),
  );
  addon.emit(kernelMessage({ type: 26 }));
  assert.deepEqual(reported, ["event 24", "event 25", "overrun", "event 26"]);

  stop();
  stop();
  assert.equal(addon.sockets.size, 0);
});

test("delivers nothing after a listener unsubscribes, even from queued datagrams", () => {
  const addon = new FakeAddon();
  let received = 0;
  const stop = subscribe({
    protocol: NETLINK_ROUTE,
    groups: [1],
    addon,
    onMessage: () => {
      received++;
      stop();
    },
    onOverrun: () => received++,
  });
  addon.emit(kernelMessage({ type: 16 }), kernelMessage({ type: 16 }), -constants.errno.ENOBUFS);
  assert.equal(received, 1);
});

test("reports an overrun before it yields, and again when the queue is empty and the kernel stops dropping", () => {
  const addon = new FakeAddon();
  const reported: string[] = [];
  subscribe({
    protocol: NETLINK_ROUTE,
    groups: [1],
    addon,
    onMessage: () => reported.push("event"),
    onOverrun: () => reported.push("overrun"),
  });
  const more = Array.from({ length: 5_000 }, () => kernelMessage({ type: 24 }));
  addon.emit(-constants.errno.ENOBUFS, ...more);
  assert.ok(reported.length < 5_000, "it yields before the queue is drained");
  assert.equal(reported.at(-1), "overrun");
  addon.emit();
  assert.equal(reported.filter((what) => what === "event").length, 5_000);
  assert.equal(reported.at(-1), "overrun");
});
