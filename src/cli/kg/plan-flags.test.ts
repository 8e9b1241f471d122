import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { UsageError } from "../framework/errors.ts";
import { newestLastSeen, parseNow, staticResolver } from "./plan-flags.ts";

describe("--resolve", () => {
  it("returns addresses in the given order, and only for the given names", () => {
    const resolve = staticResolver(["a.example=192.0.2.1", "a.example=2001:db8::1"]);
    assert.deepEqual(
      resolve("a.example")?.map(({ text }) => text),
      ["192.0.2.1", "2001:db8::1"],
    );
    assert.equal(resolve("b.example"), undefined);
  });

  it("rejects anything but NAME=IP", () => {
    for (const bad of ["a.example", "=1.2.3.4", "a.example=", "a.example=b.example", "a_b.example=1.2.3.4"]) {
      assert.throws(() => staticResolver([bad]), UsageError, bad);
    }
  });
});

describe("--now", () => {
  it("is Unix seconds or RFC 3339", () => {
    assert.equal(parseNow("1700000000"), 1_700_000_000);
    assert.equal(parseNow("2023-11-14T22:13:20Z"), 1_700_000_000);
    assert.equal(parseNow("2023-11-14T23:13:20.9+01:00"), 1_700_000_000);
    for (const bad of ["", "now", "-1", "2023-11-14", "2023-13-14T22:13:20Z"]) {
      assert.throws(() => parseNow(bad), UsageError, bad);
    }
  });

  it("defaults to the newest check-in", () => {
    const nodes = ["17", "junk", "23", undefined].map((seen) => ({
      metadata: { name: "n", annotations: seen === undefined ? {} : { "kilo.squat.ai/last-seen": seen } },
    }));
    assert.equal(newestLastSeen(nodes), 23);
    assert.equal(newestLastSeen([]), 0);
  });

  it("ignores a node whose clock is ahead", () => {
    const nodes = [1_000, 1_010, 1_500].map((seen) => ({
      metadata: { name: "n", annotations: { "kilo.squat.ai/last-seen": String(seen) } },
    }));
    assert.deepEqual([newestLastSeen(nodes, 1_012), newestLastSeen(nodes, 10)], [1_010, 1_500]);
  });
});
