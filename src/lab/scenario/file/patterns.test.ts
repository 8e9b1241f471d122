import assert from "node:assert/strict";
import { test } from "node:test";
import { matchingPairs, pathMatcher } from "./patterns.ts";

const matches = (pattern: string, name: string): boolean =>
  pathMatcher(`${pattern} -> x`)({ from: name, to: "x" });

test("a star matches any number of characters, including none", () => {
  for (const pattern of ["*", "pod-a", "pod-*", "*-a", "p*d*a", "pod-a*", "*pod-a", "**"])
    assert.ok(matches(pattern, "pod-a"), pattern);
  for (const pattern of ["pod", "*-b", "od-*", "pod-a-*", "pod-a*a", "p*o*o*", "*d-a*d-a"])
    assert.ok(!matches(pattern, "pod-a"), pattern);
});

test("a dot matches only a dot", () => {
  assert.ok(!matches("a.b", "axb"));
});

test("a pattern with a thousand stars is matched quickly", () => {
  assert.ok(!matches(`${"*a".repeat(10)}${"*".repeat(1000)}b`, "a".repeat(15)));
  assert.ok(matches(`${"*a".repeat(10)}${"*".repeat(1000)}`, "a".repeat(15)));
});

test("returns the pairs that match any pattern, without pairing a name with itself", () => {
  assert.deepEqual(matchingPairs(["a", "b", "c"], ["a -> *", "* -> b"]), [
    { from: "a", to: "b" },
    { from: "a", to: "c" },
    { from: "c", to: "b" },
  ]);
});
