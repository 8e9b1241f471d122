import assert from "node:assert/strict";
import { constants } from "node:os";
import { afterEach, beforeEach, describe, mock, test } from "node:test";
import { FakeAddon, kernelMessage } from "../netlink/fake-addon.test-kit.ts";
import { ByteWriter } from "../netlink/index.ts";
import { DriftWatcher, ForeignChainWatcher } from "./events.ts";

const NEWRULE = 0x0a06;
const NEWGEN = 0x0a0f;

/** An nftables event for a table. */
function tableEvent(table: string, family = 1): Uint8Array {
  const payload = new ByteWriter().u8(family).u8(0).u16(0).attributeText(1, table).finish();
  return kernelMessage({ type: NEWRULE, payload });
}

/** The end of a transaction. */
function generation(): Uint8Array {
  return kernelMessage({
    type: NEWGEN,
    payload: new ByteWriter().u8(0).u8(0).u16(0).attributeU32(1, 7).finish(),
  });
}

function createWatcher() {
  const addon = new FakeAddon();
  const seen = { reported: 0 };
  const watch = new DriftWatcher({ onDrift: () => seen.reported++, addon });
  return { addon, seen, watch };
}

test("reports a foreign transaction once, however many events it has", () => {
  const { addon, seen } = createWatcher();
  addon.emit(tableEvent("kilomesh"), tableEvent("kilomesh"));
  assert.equal(seen.reported, 0, "not reported before the transaction ends");
  addon.emit(generation());
  assert.equal(seen.reported, 1);
});

test("ignores other tables, including one with the same name in another family", () => {
  const { addon, seen } = createWatcher();
  addon.emit(tableEvent("other"), generation(), tableEvent("kilomesh", 2), generation());
  assert.equal(seen.reported, 0);
});

test("ignores its own transaction, whether the events arrive before or after it returns", async () => {
  const { addon, seen, watch } = createWatcher();
  await watch.runOwnTransaction(async () => addon.emit(tableEvent("kilomesh"), generation()));
  await watch.runOwnTransaction(async () => {
    setImmediate(() => addon.emit(tableEvent("kilomesh"), generation()));
  });
  assert.equal(seen.reported, 0);
});

test("reports a second transaction that overlaps its own", async () => {
  const { addon, seen, watch } = createWatcher();
  await watch.runOwnTransaction(async () =>
    addon.emit(tableEvent("kilomesh"), generation(), tableEvent("kilomesh"), generation()),
  );
  assert.equal(seen.reported, 1);
});

test("reports a change that happened while its own transaction failed", async () => {
  const { addon, seen, watch } = createWatcher();
  const failing = watch.runOwnTransaction(async () => {
    addon.emit(tableEvent("kilomesh"), generation());
    throw new Error("refused");
  });
  await assert.rejects(failing, /refused/);
  assert.equal(seen.reported, 1);
});

test("reports lost events as drift", () => {
  const { addon, seen } = createWatcher();
  addon.emit(-constants.errno.ENOBUFS);
  assert.equal(seen.reported, 1);
});

const INET = 1;
const IP = 2;
const BRIDGE = 7;
const NEWCHAIN = 0x0a03;
const DELCHAIN = 0x0a05;
const NEWSETELEM = 0x0a0c;
const PREROUTING = 0;
const FORWARD = 2;

describe("ForeignWatch", () => {
  let watch: ForeignChainWatcher;
  let reported: number;

  beforeEach(() => {
    mock.timers.enable({ apis: ["setTimeout"] });
    watch = new ForeignChainWatcher();
    reported = 0;
    watch.watch(() => reported++);
  });

  afterEach(() => {
    watch.close();
    mock.timers.reset();
  });

  test("reports a burst of chains at the forward hook once, after a delay", () => {
    for (let count = 0; count < 5; count++) watch.handle(chain(NEWCHAIN, "FORWARD", { hook: FORWARD }));
    assert.equal(reported, 0);
    mock.timers.tick(2_000);
    assert.equal(reported, 1);
    mock.timers.tick(60_000);
    assert.equal(reported, 1);
  });

  test("ignores routine changes by kube-proxy and CNI plugins, and set updates", () => {
    watch.setForwardChains([{ family: "ip", table: "filter", chain: "FORWARD" }]);
    watch.handle(chain(NEWCHAIN, "KUBE-SVC-1", {}));
    watch.handle(chain(DELCHAIN, "KUBE-SVC-1", {}));
    watch.handle(chain(NEWCHAIN, "PREROUTING", { hook: PREROUTING }));
    watch.handle(chain(NEWCHAIN, "forward", { hook: FORWARD, family: BRIDGE }));
    watch.handle(rule("KUBE-SERVICES"));
    watch.handle(rule("FORWARD", INET));
    watch.handle({ ...rule("FORWARD"), type: NEWSETELEM });
    mock.timers.tick(60_000);
    assert.equal(reported, 0);
  });

  test("reports rule changes in a known forward chain, and its deletion", () => {
    watch.setForwardChains([{ family: "ip", table: "filter", chain: "FORWARD" }]);
    watch.handle(rule("FORWARD"));
    mock.timers.tick(2_000);
    watch.handle(chain(DELCHAIN, "FORWARD", {}));
    mock.timers.tick(2_000);
    assert.equal(reported, 2);
  });

  test("reports lost events, but nothing after it is closed", () => {
    watch.scheduleNotification();
    mock.timers.tick(2_000);
    assert.equal(reported, 1);
    watch.scheduleNotification();
    watch.close();
    mock.timers.tick(2_000);
    assert.equal(reported, 1);
  });
});

function chain(type: number, name: string, { hook, family = IP }: { hook?: number; family?: number }) {
  const payload = header(family).attributeText(1, "filter").attributeText(3, name);
  if (hook !== undefined) {
    payload.nested(4, (nested) => nested.attribute(1, Uint8Array.of(0, 0, 0, hook)));
  }
  return message(type, payload);
}

function rule(name: string, family = IP) {
  return message(NEWRULE, header(family).attributeText(1, "filter").attributeText(2, name));
}

function header(family: number): ByteWriter {
  return new ByteWriter().u8(family).u8(0).u16(0);
}

function message(type: number, payload: ByteWriter) {
  return { type, flags: 0, sequence: 0, portId: 0, payload: payload.finish() };
}
