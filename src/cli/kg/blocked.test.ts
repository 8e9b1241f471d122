import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { kg } from "./program.test-kit.ts";

const folder = mkdtempSync(join(tmpdir(), "kilomesh-blocked."));
after(() => rmSync(folder, { recursive: true }));

/** Version 1 of the file, which later agents must keep reading. */
const STORED =
  '{"version":1,"ranges":[{"range":"10.244.2.0/24","since":1700000000}],"inUse":["10.244.0.0/23"],"networks":[],"handled":[],"evicted":0}\n';

const blocked = (...args: string[]) => kg(["blocked", ...args, `--state-folder=${folder}`]);

test("kg blocked list reads the agent's file, and fails without one", async () => {
  assert.match((await blocked("list")).stderr, /no agent has written it; check --state-folder/);
  writeFileSync(join(folder, "blocked.json"), STORED);
  assert.deepEqual(JSON.parse((await blocked("list", "-o", "json")).stdout), {
    items: [{ range: "10.244.2.0/24", since: "2023-11-14T22:13:20Z" }],
  });
});

test("kg blocked release leaves its request for an agent that is not running", async () => {
  writeFileSync(join(folder, "blocked.json"), STORED);
  assert.equal((await blocked("release", "--range=10.9.0.0/16")).stdout, "Nothing to release.\n");
  const { stderr } = await blocked("release", "--range=10.244.0.0/16", "--timeout=1ms");
  assert.match(stderr, /has not released the ranges yet/);
  assert.match(readFileSync(join(folder, "blocked-release"), "utf8"), /^10\.244\.0\.0\/16@\d+$/);
});

test("kg blocked explains a missing subcommand or range", async () => {
  assert.match((await kg(["blocked"])).stderr, /needs a subcommand: list or release/);
  assert.match((await blocked("release")).stderr, /name the ranges to release, or pass --all/);
});
