/** The suites of drivers ask the kernel what it serves, and run for that: here it must serve everything, or the guest is in vain. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { wireguardOfThisMachine } from "../../../../src/lab/index.ts";

test("this kernel serves WireGuard", () => {
  assert.equal(wireguardOfThisMachine(), "kernel");
});

test("this kernel has IPIP, so a fresh network namespace has links that nobody made", () => {
  assert.match(execFileSync("unshare", ["--net", "ip", "-o", "link"], { encoding: "utf8" }), / tunl0@NONE: /);
});
