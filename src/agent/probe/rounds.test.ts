import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { EchoOutcome, PathProber } from "../../linux/index.ts";
import { address } from "../../mesh/fixtures.test-kit.ts";
import { createFakeClock } from "../../runtime/fake-clock.test-kit.ts";
import { ProbeRounds } from "./rounds.ts";

const TARGETS = {
  targets: [{ path: "tunnel", node: "b1", address: address("10.4.0.2"), through: "mesh", mtu: 1420 }],
  omitted: 0,
} as const;
const REPLY = { kind: "reply", rttMs: 10 } as const;
const LOST = { kind: "lost" } as const;

/** @param path decides the outcome of each packet, from its size and the number of packets so far */
function setUp(path: (size: number, count: number) => EchoOutcome, unavailable?: string) {
  const clock = createFakeClock();
  const sizes: number[] = [];
  const prober: PathProber = {
    connect: async () => false,
    whyUnavailable: () => unavailable,
    gatewayTo: () => undefined,
    echo: ({ size, timeoutMs }, signal) =>
      new Promise((resolve) => {
        const outcome = path(size, sizes.push(size));
        const delay = outcome.kind === "reply" ? outcome.rttMs : outcome.kind === "lost" ? timeoutMs : 0;
        clock.after(delay, () => resolve(outcome));
        signal?.addEventListener("abort", () => resolve(LOST));
      }),
  };
  const rounds = new ProbeRounds({
    node: "a1",
    port: 1107,
    prober,
    clock,
    signal: new AbortController().signal,
  });
  const run = async () => {
    const report = rounds.run(TARGETS);
    await clock.advance(10_000);
    return { ...(await report), ...(await report).results[0] };
  };
  return { rounds, sizes, run };
}

describe("ProbeRounds", () => {
  it("sends two packets and a burst on a healthy path, shared by concurrent requests", async () => {
    const { rounds, sizes, run } = setUp(() => REPLY);
    const other = rounds.run(TARGETS);
    const { full, pathMtu } = await run();
    assert.deepEqual([full, pathMtu], [{ size: 1420, sent: 1, received: 1, rttMs: 10 }, undefined]);
    assert.equal((await other).results.length, 1);
    assert.deepEqual(sizes, [84, 1420, ...Array(20).fill(84)]);
    await run();
    assert.equal(sizes.length, 44);
  });

  it("waits for a slow handshake", async () => {
    const { small, full } = await setUp(() => ({ kind: "reply", rttMs: 1_300 })).run();
    assert.deepEqual([small?.received, full?.received], [1, 1]);
  });

  it("reports the error of a dead path, and sends it no full packet", async () => {
    const error = { kind: "error", code: "EHOSTUNREACH", from: address("10.0.1.1") } as const;
    const { small, full } = await setUp((_, count) => (count === 2 ? error : LOST)).run();
    assert.deepEqual([small?.sent, small?.received, small?.error?.from, full], [4, 0, "10.0.1.1", undefined]);
  });

  it("finds the exact MTU of a black hole in about two seconds", async () => {
    for (const mtu of [84, 577, 1280, 1419]) {
      const { sizes, run } = setUp((size) => (size <= mtu ? REPLY : LOST));
      const { pathMtu, durationMs } = await run();
      assert.equal(pathMtu, mtu);
      assert.ok(durationMs < 2_000 && sizes.length < 60, `${durationMs} ms, ${sizes.length} packets`);
    }
  });

  it("confirms a reported MTU in one step", async () => {
    const { sizes, run } = setUp((size) =>
      size <= 1300 ? REPLY : { kind: "error", code: "EMSGSIZE", mtu: 1300 },
    );
    const { pathMtu, full } = await run();
    assert.deepEqual([pathMtu, full?.error?.mtu, sizes.length], [1300, 1300, 16 + 20]);
  });

  it("does not take a burst of loss for a small MTU", async () => {
    const { full, pathMtu } = await setUp((_, count) => (count >= 2 && count <= 5 ? LOST : REPLY)).run();
    assert.deepEqual([full, pathMtu], [{ size: 1420, sent: 5, received: 1 }, undefined]);
  });

  it("says why it cannot probe", async () => {
    const { unavailable, results } = await setUp(() => REPLY, "no socket").run();
    assert.deepEqual([unavailable, results], ["no socket", []]);
  });
});
