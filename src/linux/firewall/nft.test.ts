import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { it } from "node:test";
import { FirewallError } from "./errors.ts";
import { runProgram } from "./nft.ts";

/** Stops its parent from opening files until it reads a line or EOF. */
const NO_MORE_FILES = `limit=$(ulimit -Sn)
prlimit --pid $PPID --nofile=1:
echo none
read -r _
prlimit --pid $PPID --nofile=$limit:`;

it("rejects instead of crashing when no file descriptor is left", async () => {
  const limiter = spawn("sh", ["-c", NO_MORE_FILES], { stdio: ["pipe", "pipe", "inherit"] });
  await once(limiter.stdout, "data");
  const outcome = await runProgram("true", [], "").catch((error: unknown) => error);
  limiter.stdin.end();
  await once(limiter, "exit");
  assert.ok(outcome instanceof FirewallError, String(outcome));
  assert.match(outcome.message, /^cannot start true: .*EMFILE/);
  assert.equal((await runProgram("true", [], "")).status, 0);
});

it("rejects with the program name if the program is missing", async () => {
  await assert.rejects(runProgram("/no/nft", [], "x"), {
    message: "cannot start /no/nft: spawn /no/nft ENOENT",
  });
});
