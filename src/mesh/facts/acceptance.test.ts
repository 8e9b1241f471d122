import assert from "node:assert/strict";
import { test } from "node:test";
import { parsePrefix } from "../../ip/index.ts";
import { readAcceptance } from "./acceptance.ts";

const { acceptance, invalid } = readAcceptance({
  "cluster-b": "10.2.0.0/16, 10.112.0.0/12\n  fd00:2::/48\n",
  "cluster-c": "10.3.0.0/16 oops",
});

const CASES = [
  ["cluster-b", "10.2.7.0/24", true],
  ["cluster-b", "10.2.0.0/16", true],
  ["cluster-b", "10.0.0.0/8", false],
  ["cluster-b", "10.3.1.0/24", false],
  ["cluster-b", "fd00:2:0:7::/64", true],
  ["cluster-c", "10.3.1.1/32", true],
  ["cluster-d", "10.2.7.0/24", false],
  ["constructor", "10.2.7.0/24", false],
] as const;

for (const [source, text, expected] of CASES) {
  test(`${source} may ${expected ? "" : "not "}announce ${text}`, () => {
    const prefix = parsePrefix(text);
    assert.ok(prefix !== undefined);
    assert.equal(acceptance.accepts(source, prefix), expected);
  });
}

test("an invalid entry is returned and does not affect the others", () => {
  assert.deepEqual(invalid, [{ source: "cluster-c", text: "oops" }]);
  assert.deepEqual(
    [acceptance.invalidEntries("cluster-c"), acceptance.invalidEntries("cluster-d")],
    [["oops"], []],
  );
});
