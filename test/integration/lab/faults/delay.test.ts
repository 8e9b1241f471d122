import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { applyFault, type Lab } from "../../../../src/lab/index.ts";
import { ADDRESS, duringFault, plainLab, reaches } from "./plain-hosts.ts";
import { UdpSocket } from "./udp-socket.ts";

const PORT = 51820;

describe("delay", () => {
  let lab: Lab;
  let inside: UdpSocket;
  let a: UdpSocket;
  let b: UdpSocket;
  let echo: UdpSocket;

  before(async () => {
    lab = await plainLab();
    a = await UdpSocket.open(lab, "a", PORT);
    b = await UdpSocket.open(lab, "b", PORT);
    inside = await UdpSocket.open(lab, "h1", PORT);
    echo = await UdpSocket.open(lab, "c1", PORT, true);
  });

  after(async () => {
    for (const end of [a, b, inside, echo]) await end?.close();
    await lab?.stop();
  });

  /** Sends timestamped datagrams, and returns how long each took, in order of arrival. */
  const times = async (from: UdpSocket, address: string, to: UdpSocket, count: number): Promise<Trip[]> => {
    const before = to.received.length;
    for (let number = 0; number < count; number += 1) {
      from.send(address, PORT, `${number}@`);
      await sleep(2);
    }
    for (let attempt = 0; attempt < 100 && to.received.length < before + count; attempt += 1) await sleep(20);
    return to.received.slice(before).map(({ text, at }) => {
      const [number, sent] = text.split("@").map(Number);
      return { number: number ?? 0, took: at - (sent ?? 0) };
    });
  };

  test("adds twice the delay to a round trip, without loss or reordering", async () => {
    await duringFault(lab, { fault: "delay", from: "a", to: "c1", milliseconds: 60 }, async () => {
      const trips = await times(a, ADDRESS.c1, a, 200);
      assert.equal(trips.length, 200);
      assert.deepEqual(
        trips.map((trip) => trip.number),
        trips.map((_, index) => index),
      );
      assert.ok(shortest(trips) >= 119 && shortest(trips) < 250, `${shortest(trips)} ms`);
    });
  });

  test("two delays that start together each apply to their own packets", async () => {
    const heals = await Promise.all([
      applyFault(lab, { fault: "delay", from: "a", to: "c1", milliseconds: 20 }),
      applyFault(lab, { fault: "delay", from: "b", to: "c1", milliseconds: 200 }),
    ]);
    try {
      const short = shortest(await times(a, ADDRESS.c1, a, 20));
      assert.ok(short >= 39 && short < 350, `${short} ms`);
      const long = shortest(await times(b, ADDRESS.c1, b, 20));
      assert.ok(long >= 399, `${long} ms`);
    } finally {
      for (const heal of heals) await heal();
    }
  });

  test("affects only UDP between the two hosts", async () => {
    await duringFault(lab, { fault: "delay", from: "a", to: "c1", milliseconds: 200 }, async () => {
      assert.ok(shortest(await times(b, ADDRESS.c1, b, 10)) < 100);
      assert.ok(shortest(await times(a, ADDRESS.b, b, 10)) < 100);
      const { stdout } = await lab.host("a").execute(["ping", "-c", "1", "-W", "1", ADDRESS.c1]);
      assert.ok(Number(/time=([\d.]+)/.exec(stdout)?.[1]) < 100, stdout);
    });
  });

  test("with both: false, delays only one direction", async () => {
    const spec = { fault: "delay", from: "a", to: "b", milliseconds: 150, both: false } as const;
    await duringFault(lab, spec, async () => {
      const there = shortest(await times(a, ADDRESS.b, b, 10));
      assert.ok(there >= 149 && there < 250, `${there} ms`);
      assert.ok(shortest(await times(b, ADDRESS.a, a, 10)) < 100);
    });
  });

  test("jitter varies the delay without losing packets", async () => {
    const spec = { fault: "delay", from: "a", to: "b", milliseconds: 80, jitter: 40, both: false } as const;
    await duringFault(lab, spec, async () => {
      const trips = await times(a, ADDRESS.b, b, 300);
      assert.equal(new Set(trips.map((trip) => trip.number)).size, 300);
      const took = trips.map((trip) => trip.took).sort((one, other) => one - other);
      const [least = 0, middle = 0, most = 0] = [0, 150, 299].map((index) => took[index]);
      assert.ok(least >= 39 && least < 80, `${least} ms`);
      assert.ok(middle > 65, `${middle} ms`);
      assert.ok(most - least > 50, "no spread");
    });
  });

  test("preserves addresses and ports in both directions, including behind NAT", async () => {
    await duringFault(lab, { fault: "delay", from: "h1", to: "a", milliseconds: 30 }, async () => {
      inside.send(ADDRESS.a, PORT, "there");
      const there = await a.get("there");
      assert.deepEqual([there?.from, there?.port], [ADDRESS.home, PORT]);
      a.send(ADDRESS.home, PORT, "back");
      const back = await inside.get("back");
      assert.deepEqual([back?.from, back?.port], [ADDRESS.a, PORT]);
    });
  });

  test("healing releases all queued packets immediately", async () => {
    const heal = await applyFault(lab, { fault: "delay", from: "a", to: "b", milliseconds: 5000 });
    for (let number = 0; number < 20; number += 1) a.send(ADDRESS.b, PORT, `late${number}`);
    await sleep(200);
    assert.equal(
      b.received.some((datagram) => datagram.text === "late0"),
      false,
    );
    await heal();
    for (let number = 0; number < 20; number += 1) assert.ok(await b.get(`late${number}`), `late${number}`);
  });

  test("queued packets survive while other faults are injected and healed", async () => {
    const heal = await applyFault(lab, { fault: "delay", from: "a", to: "b", milliseconds: 1500 });
    for (let number = 0; number < 20; number += 1) a.send(ADDRESS.b, PORT, `waits${number}`);
    await sleep(100);
    await (await applyFault(lab, { fault: "drop", from: "a", to: "c1" }))();
    await (await applyFault(lab, { fault: "delay", from: "a", to: "c1", milliseconds: 1 }))();
    await sleep(1500);
    for (let number = 0; number < 20; number += 1) assert.ok(await b.get(`waits${number}`), `waits${number}`);
    await heal();
  });

  test("healing one delay leaves another in effect", async () => {
    const first = await applyFault(lab, { fault: "delay", from: "a", to: "b", milliseconds: 100 });
    const second = await applyFault(lab, { fault: "delay", from: "a", to: "c1", milliseconds: 100 });
    await Promise.all([first(), first()]);
    assert.ok(shortest(await times(a, ADDRESS.c1, a, 10)) >= 199);
    assert.ok(shortest(await times(a, ADDRESS.b, b, 10)) < 100);
    await second();
    assert.ok(shortest(await times(a, ADDRESS.c1, a, 10)) < 100);
    assert.equal(await reaches(lab, "a", ADDRESS.c1), true);
  });

  test("a delayed TCP transfer completes in reasonable time", async () => {
    const spec = { fault: "delay", from: "a", to: "b", milliseconds: 10, protocol: "tcp" } as const;
    await duringFault(lab, spec, async () => {
      const [from, to] = [await lab.host("a").prober(), ADDRESS.b];
      await lab.host("b").prober();
      const { ok, duration, reason } = await from.transfer(to, 10_000);
      assert.equal(ok, true, reason);
      assert.ok((duration ?? 0) >= 20 && (duration ?? 0) < 5000, `${duration} ms`);
    });
  });
});

interface Trip {
  readonly number: number;
  /** Milliseconds. */
  readonly took: number;
}

/** The minimum is the reliable figure: a delayed packet is never early, but any packet can be late. */
function shortest(trips: readonly Trip[]): number {
  return Math.min(...trips.map((trip) => trip.took));
}
