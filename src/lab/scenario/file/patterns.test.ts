import assert from "node:assert/strict";
import { test } from "node:test";
import { matchingPairs, pathMatcher } from "./patterns.ts";

const means = (pattern: string, name: string): boolean =>
  pathMatcher(`${pattern} -> x`)({ from: name, to: "x" });

test("a star stands for any characters, also for none", () => {
  for (const pattern of ["*", "pod-a", "pod-*", "*-a", "p*d*a", "pod-a*", "*pod-a", "**"])
    assert.ok(means(pattern, "pod-a"), pattern);
  for (const pattern of ["pod", "*-b", "od-*", "pod-a-*", "pod-a*a", "p*o*o*", "*d-a*d-a"])
    assert.ok(!means(pattern, "pod-a"), pattern);
});

test("a point is a point", () => {
  assert.ok(!means("a.b", "axb"));
});

test("a pattern of a thousand stars is read at once", () => {
  assert.ok(!means(`${"*a".repeat(10)}${"*".repeat(1000)}b`, "a".repeat(15)));
  assert.ok(means(`${"*a".repeat(10)}${"*".repeat(1000)}`, "a".repeat(15)));
});

test("pairs are those that one pattern at least means, none with itself", () => {
  assert.deepEqual(matchingPairs(["a", "b", "c"], ["a -> *", "* -> b"]), [
    { from: "a", to: "b" },
    { from: "a", to: "c" },
    { from: "c", to: "b" },
  ]);
});
