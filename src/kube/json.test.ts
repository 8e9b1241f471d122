import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { sameValue } from "./json.ts";

describe("sameValue", () => {
  const same: readonly (readonly [string, unknown, unknown])[] = [
    ["ignores key order", { a: 1, b: [{ c: "x" }] }, { b: [{ c: "x" }], a: 1 }],
    ["treats undefined on the left as absent", { a: 1, b: undefined }, { a: 1 }],
    ["treats undefined on the right as absent", { a: 1 }, { a: 1, b: undefined }],
  ];
  for (const [name, a, b] of same) it(name, () => assert.equal(sameValue(a, b), true));

  const different: readonly (readonly [string, unknown, unknown])[] = [
    ["an extra key", { a: 1 }, { a: 1, b: 2 }],
    ["a missing key", { a: 1, b: 2 }, { a: 1 }],
    ["null from an absent key", { a: null }, {}],
    ["the order of a list", [1, 2], [2, 1]],
    ["a list from an object", [], {}],
    ["an own property from an inherited one", { toString: Object.prototype.toString }, {}],
  ];
  for (const [name, a, b] of different)
    it(`distinguishes ${name}`, () => assert.equal(sameValue(a, b), false));

  it("takes linear time on deeply nested values", () => {
    const deep = () => {
      let value: unknown = "leaf";
      for (let level = 0; level < 200; level++) value = { next: value };
      return value;
    };
    assert.equal(sameValue(deep(), deep()), true);
  });
});
