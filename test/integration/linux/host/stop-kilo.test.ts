/**
 * `kg stop-kilo` against a shell that it takes for Kilo. Each test has its own PID and network namespaces, so
 * that a real Kilo on this machine is out of reach.
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { describe, it } from "node:test";
import { promisify } from "node:util";
import { scaledTimeout } from "../../../../src/lab/index.ts";

const PRELUDE = `
mkfifo idle; mkdir other
cp /bin/sh kg; cp kg other/kg; echo kilo.squat.ai/last-seen >>kg
AGENT='trap "echo cleaned up; exit 0" TERM; echo >started; read line <>idle'
await() { until eval "$1"; do sleep 0.02; done; }
start() { rm -f started; "$@" & kilo=$!; await 'test -e started'; }
freeze() { "$KG" stop-kilo "$@" >log & stop=$!; await 'grep -qs froze log'; }
finish() { wait $stop; echo "exit $?"; tail -n 1 log; }
state() { cut -d ' ' -f 3 /proc/$1/stat; }
`;

async function run(script: string): Promise<string[]> {
  const namespaces = ["--pid", "--net", "--mount-proc", "--fork", "--kill-child"];
  const cwd = await mkdtemp(`${tmpdir()}/kilomesh-stop-kilo-`);
  const env = { ...process.env, KG: `${process.cwd()}/bin/kg` };
  const args = [...namespaces, "sh", "-c", PRELUDE + script];
  const timeout = scaledTimeout(60_000);
  const running = promisify(execFile)("unshare", args, { cwd, env, timeout, killSignal: 9 });
  const { stdout } = await running.finally(() => rm(cwd, { recursive: true }));
  return stdout.trim().split("\n");
}

const KILLED = "killed Kilo; its routes, rules and annotations remain";
const RESUMED = "resumed Kilo: it received no SIGTERM";

describe("kg stop-kilo", { concurrency: true }, () => {
  it("kills Kilo on SIGTERM before it can clean up, and touches no other process", async () => {
    const output = await run(`
      start ./kg -c "$AGENT" webhook; others=$kilo
      start other/kg -c "$AGENT"; others="$others $kilo"
      start unshare --net ./kg -c "$AGENT"; others="$others $kilo"
      start ./kg -c "$AGENT" --hostname webhook
      freeze; for pid in $kilo $others; do state $pid; done
      kill $kilo; finish; wait $kilo; echo $?`);
    assert.deepEqual(output, ["T", "S", "S", "S", "exit 0", KILLED, "137"]);
  });

  for (const [when, script] of [
    ["after the timeout", "freeze --timeout=3s"],
    ["when it is told to stop", "freeze; kill $stop"],
  ])
    it(`resumes Kilo ${when}`, async () => {
      const output = await run(`start ./kg -c "$AGENT"; ${script}; finish; kill $kilo; wait $kilo`);
      assert.deepEqual(output, ["exit 1", RESUMED, "cleaned up"]);
    });

  for (const [what, agent] of [
    ["runs a program", "echo >started; sleep infinity; true"],
    ["has the xtables lock open", "exec 3>xtables.lock; $AGENT"],
  ])
    it(`does not freeze a Kilo that ${what}`, async () => {
      const output = await run(
        `start ./kg -c "${agent}"; "$KG" stop-kilo --timeout=1s; echo $?; state $kilo`,
      );
      assert.deepEqual(output, ["cannot freeze Kilo: it has ended, or is still changing iptables", "1", "S"]);
    });

  it("fails without a Kilo agent, and with two", async () => {
    const [none, , two, status] = await run(`"$KG" stop-kilo; echo $?
      start ./kg -c "$AGENT"; start ./kg -c "$AGENT"; "$KG" stop-kilo; echo $?`);
    assert.match(`${none}\n${two}\n${status}`, /^found no Kilo agent.*\nfound several.*stopped none\n1$/);
  });

  it("in a pod, is ready only while SIGTERM is safe, and waits for its own SIGTERM", async () => {
    const output = await run(`start ./kg -c "$AGENT"
      freeze --timeout=3s --ready-file=ready; await 'test -e ready'; await '! test -e ready'
      state $kilo; kill $stop; finish`);
    assert.deepEqual(output.slice(1), ["exit 1", RESUMED]);
    assert.notEqual(output[0], "T");
  });
});
