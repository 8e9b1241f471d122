import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { searchMtu } from "./mtu-search.ts";

/** A linear congruential generator, so that every run loses the same packets. */
function seeded(seed: number) {
  let state = seed;
  return () => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return state / 2 ** 32;
  };
}

async function search(passes: (size: number) => boolean, current = 1420, largest = 1420, random = seeded(1)) {
  const sizes: number[] = [];
  const send = async (size: number) => {
    sizes.push(size);
    return passes(size) ? 20 : undefined;
  };
  return { mtu: await searchMtu(send, { current, largest }, random), sizes };
}

describe("the search for a tunnel's MTU", () => {
  it("costs one probe on a healthy path, and two on one that is still small", async () => {
    assert.deepEqual(await search(() => true), { mtu: 1420, sizes: [1420] });
    assert.deepEqual(await search((size) => size <= 1328, 1328), { mtu: 1328, sizes: [1328, 1344] });
  });

  it("finds every limit, downwards and upwards, and sends nothing above the link's MTU", async () => {
    for (const largest of [1420, 8921]) {
      for (let limit = 576; limit < largest; limit += 16) {
        for (const current of [576, 1216, largest]) {
          const { mtu, sizes } = await search((size) => size <= limit, current, largest);
          assert.equal(mtu, limit);
          assert.ok(Math.max(...sizes) <= largest);
        }
      }
    }
    assert.equal((await search(() => true, 1216)).mtu, 1420);
  });

  it("proves nothing, at little cost, if the far end ignores all pings or all large ones", async () => {
    assert.deepEqual(await search(() => false), { mtu: undefined, sizes: [1420, 84, 84] });
    const { mtu, sizes } = await search((size) => size < 200);
    assert.equal(mtu, undefined);
    assert.ok(sizes.length < 40);
  });

  it("never lowers the MTU for random, periodic, bursty or size-dependent loss", async () => {
    const random = seeded(7);
    let count = 0;
    let isBursting = false;
    const losses: ((size: number) => boolean)[] = [
      ...[0.05, 0.3, 0.6, 0.9].map((rate) => () => random() < rate),
      ...[2, 3, 10, 11].flatMap((period) => [() => count++ % period === 0, () => count++ % period !== 0]),
      () => (isBursting = random() < (isBursting ? 0.95 : 0.1)),
      // Bit errors hit four in ten full packets.
      (size) => random() > 0.6 ** (size / 1420),
    ];
    for (const isLost of losses) {
      for (let run = 0; run < 500; run++) {
        const current = run % 2 === 0 ? 1420 : 1328;
        const { mtu = current } = await search(
          (size) => size <= current && !isLost(size),
          current,
          1420,
          random,
        );
        assert.equal(mtu, current);
      }
    }
  });

  it("does not lower the MTU when the path fails during the search", async () => {
    for (let lastAnswer = 2; lastAnswer < 40; lastAnswer++) {
      let count = 0;
      const { mtu = 1420 } = await search(() => ++count > 1 && count <= lastAnswer);
      assert.equal(mtu, 1420);
    }
  });

  it("finds a size that passes on a small path that also loses packets", async () => {
    const random = seeded(3);
    const found = [];
    for (let run = 0; run < 200; run++)
      found.push((await search((size) => size <= 1328 && random() > 0.2, 1420, 1420, random)).mtu);
    assert.ok(found.filter((mtu) => mtu === 1328).length > 180);
    assert.ok(found.every((mtu) => mtu === undefined || mtu <= 1328));
  });
});
