/** The driver suites adapt to the kernel's features, so check that this kernel has all of them. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { detectWireguard } from "../../../../src/lab/index.ts";

test("the kernel supports WireGuard", () => {
  assert.equal(detectWireguard(), "kernel");
});

test("the kernel supports IPIP, so a new network namespace contains tunl0", () => {
  assert.match(execFileSync("unshare", ["--net", "ip", "-o", "link"], { encoding: "utf8" }), / tunl0@NONE: /);
});
