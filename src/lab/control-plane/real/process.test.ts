/** Programs on this machine: their status, output and end. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import { startHere } from "./process.ts";

describe("programs that are started here", () => {
  const folder = mkdtempSync(join(tmpdir(), "kilomesh-start-"));
  const start = startHere(folder);
  after(() => rmSync(folder, { recursive: true }));

  it("tell their status and their last words", async () => {
    const program = await start("speaker", ["sh", "-c", "echo one; echo two >&2; exit 3"]);
    assert.equal(await program.ended, 3);
    assert.equal(program.running, false);
    assert.equal(program.tail(), "one\ntwo");
    program.signal("SIGTERM");
    await program.stop();
  });

  it("one that ignores being asked to end is killed", async () => {
    const deaf = "trap '' TERM; echo deaf; while :; do sleep 1; done";
    const program = await start("stubborn", ["sh", "-c", deaf]);
    while (program.tail() !== "deaf") await new Promise((resolve) => setTimeout(resolve, 5));
    await program.stop(50);
    assert.equal(await program.ended, 137);
  });

  it("one that does not exist ends at once, and says so", async () => {
    const program = await start("ghost", ["/no/such/program"]);
    assert.notEqual(await program.ended, 0);
    assert.match(program.tail(), /no\/such\/program/);
  });
});
