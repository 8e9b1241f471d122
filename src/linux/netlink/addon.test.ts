import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { loadAddon } from "./addon.ts";

test("suggests a rebuild if the addon is missing, corrupt or from another version", () => {
  const folder = mkdtempSync(join(tmpdir(), "netlink-"));
  try {
    const missing = join(folder, "missing.node");
    assert.throws(() => loadAddon(missing), { code: "NETLINK_ADDON", message: /missing\.node.*make build/s });

    const broken = join(folder, "broken.node");
    writeFileSync(broken, "not a library");
    assert.throws(() => loadAddon(broken), { code: "NETLINK_ADDON", message: /make build/ });

    const old = join(folder, "old.cjs");
    writeFileSync(old, "module.exports = { open() {}, send() {} };");
    assert.throws(() => loadAddon(old), { code: "NETLINK_ADDON", message: /different version.*make build/ });
  } finally {
    rmSync(folder, { recursive: true });
  }
});
