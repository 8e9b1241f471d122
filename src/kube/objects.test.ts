import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { isOlderVersion } from "./objects.ts";

describe("resource versions", () => {
  it("are compared as numbers, even beyond the precision of a double", () => {
    assert.ok(isOlderVersion("9", "10"));
    assert.ok(isOlderVersion("90071992547409930000001", "90071992547409930000002"));
    assert.ok(!isOlderVersion("10", "9"));
    assert.ok(!isOlderVersion("10", "10"));
  });

  it("are unordered if one is not a number", () => {
    for (const odd of ["", "a", "1a", "01", "-1"]) {
      assert.ok(!isOlderVersion(odd, "5"));
      assert.ok(!isOlderVersion("5", odd));
    }
  });
});
