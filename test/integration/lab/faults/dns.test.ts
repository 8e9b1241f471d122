import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { applyFault, type Lab } from "../../../../src/lab/index.ts";
import { ADDRESS, duringFault, plainLab, reaches } from "./plain-hosts.ts";

const NAME = "home.example";

describe("names", () => {
  let lab: Lab;

  before(async () => {
    lab = await plainLab();
  });

  after(() => lab?.stop());

  /** Resolves the name on a host. Returns the sorted addresses and the duration in milliseconds. */
  const resolve = async (host: string): Promise<{ addresses: string[]; took: number; status: number }> => {
    const started = performance.now();
    const { status, stdout } = await lab.host(host).execute(["getent", "ahostsv4", NAME]);
    const addresses = new Set(stdout.split("\n").map((line) => line.split(/\s+/)[0] ?? ""));
    addresses.delete("");
    return { addresses: [...addresses].sort(), took: performance.now() - started, status };
  };

  test("resolve on every host while the fault lasts, and not before or after", async () => {
    assert.equal((await resolve("a")).status, 2);
    await duringFault(lab, { fault: "name", name: NAME, answers: [[ADDRESS.home]] }, async () => {
      for (const host of ["a", "c1", "h1"]) assert.deepEqual((await resolve(host)).addresses, [ADDRESS.home]);
    });
    assert.equal((await resolve("a")).status, 2);
  });

  test("resolve to nothing", async () => {
    await duringFault(lab, { fault: "name", name: NAME, answers: [[]] }, async () => {
      assert.equal((await resolve("a")).status, 2);
    });
  });

  test("resolve over TCP when there are too many addresses for UDP", async () => {
    const many = Array.from({ length: 250 }, (_, index) => `198.51.100.${index + 1}`);
    await duringFault(lab, { fault: "name", name: NAME, answers: [many] }, async () => {
      assert.deepEqual((await resolve("h1")).addresses, [...many].sort());
    });
  });

  test("resolve to different addresses on each query", async () => {
    const answers = [["198.51.100.1"], ["198.51.100.2"], ["198.51.100.3"]];
    await duringFault(lab, { fault: "name", name: NAME, answers }, async () => {
      const seen = [await resolve("a"), await resolve("b"), await resolve("a"), await resolve("a")];
      assert.deepEqual(
        seen.map(({ addresses }) => addresses[0]),
        ["198.51.100.1", "198.51.100.2", "198.51.100.3", "198.51.100.1"],
      );
    });
  });

  test("return to the earlier fault's records when a later fault is healed", async () => {
    const first = await applyFault(lab, { fault: "name", name: NAME, answers: [["198.51.100.1"]] });
    const second = await applyFault(lab, {
      fault: "name",
      name: "HOME.example.",
      answers: [["198.51.100.2"]],
    });
    assert.deepEqual((await resolve("a")).addresses, ["198.51.100.2"]);
    await second();
    assert.deepEqual((await resolve("a")).addresses, ["198.51.100.1"]);
    await first();
    assert.equal((await resolve("a")).status, 2);
  });

  describe("with a faulty name server", () => {
    before(async () => {
      await applyFault(lab, { fault: "name", name: NAME, answers: [[ADDRESS.home]] });
    });

    test("fail immediately when it refuses queries", async () => {
      await duringFault(lab, { fault: "dns", how: "refused" }, async () => {
        const { status, took } = await resolve("a");
        assert.equal(status, 2);
        assert.ok(took < 2000, `${took} ms`);
        assert.equal(await reaches(lab, "a", ADDRESS.b), true);
      });
      assert.deepEqual((await resolve("a")).addresses, [ADDRESS.home]);
    });

    test("fail when it returns an error", async () => {
      await duringFault(lab, { fault: "dns", how: "failing" }, async () => {
        assert.equal((await resolve("a")).status, 2);
      });
    });

    test("time out when it does not respond", async () => {
      await duringFault(lab, { fault: "dns", how: "silent" }, async () => {
        const { status, took } = await resolve("a");
        assert.equal(status, 2);
        assert.ok(took >= 5000, `${took} ms`);
      });
      assert.deepEqual((await resolve("a")).addresses, [ADDRESS.home]);
    });

    test("resolve late when it is slow", async () => {
      await duringFault(lab, { fault: "dns", milliseconds: 1200 }, async () => {
        const { addresses, took } = await resolve("a");
        assert.deepEqual(addresses, [ADDRESS.home]);
        assert.ok(took >= 1200, `${took} ms`);
      });
    });
  });
});
