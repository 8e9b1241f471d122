import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import { localProcessStarter } from "./process.ts";

describe("a local process", () => {
  const folder = mkdtempSync(join(tmpdir(), "kilomesh-start-"));
  const start = localProcessStarter(folder);
  after(() => rmSync(folder, { recursive: true }));

  it("reports its exit status and the end of its log", async () => {
    const child = await start("speaker", ["sh", "-c", "echo one; echo two >&2; exit 3"]);
    assert.equal(await child.ended, 3);
    assert.equal(child.running, false);
    assert.equal(child.tail(), "one\ntwo");
    child.signal("SIGTERM");
    await child.stop();
  });

  it("is killed if it ignores SIGTERM", async () => {
    const script = "trap '' TERM; echo ready; while :; do sleep 1; done";
    const child = await start("stubborn", ["sh", "-c", script]);
    while (child.tail() !== "ready") await new Promise((resolve) => setTimeout(resolve, 5));
    await child.stop(50);
    assert.equal(await child.ended, 137);
  });

  it("exits at once and logs the path if the program does not exist", async () => {
    const child = await start("ghost", ["/no/such/program"]);
    assert.notEqual(await child.ended, 0);
    assert.match(child.tail(), /no\/such\/program/);
  });
});
