/** The runner confines the processes of each suite. This needs namespaces, so it is not part of `make check`. */
import assert from "node:assert/strict";
import { readlinkSync } from "node:fs";
import { describe, it } from "node:test";
import { runSuites } from "../../repo/checks/runner.ts";

/** Starts a daemon in its own session and network namespace. It holds a lock for as long as it lives. */
const daemon = (name: string) =>
  `flock lock setsid --fork unshare --net bash -c 'exec -a ${name} sleep 60' >/dev/null 2>&1; echo $TMPDIR >tmpdir`;

const STARTED = "until test -s tmpdir; do sleep 0.05; done";

/** Prints "all gone" if the daemon and the suite's TMPDIR disappear long before the daemon would exit. */
const GONE = `timeout 30 sh -c 'flock lock true; while test -e "$(cat tmpdir)"; do sleep 0.05; done' && echo all gone`;

const TESTS = { paths: ["test"] };

function testThatRuns(script: string): string {
  return `import { execSync } from "node:child_process"; import { test } from "node:test";
    test("a", () => void execSync(${JSON.stringify(script)}));`;
}

describe("the processes of a suite", () => {
  it("end with its tests", () => {
    const output = runSuites({ one: TESTS }, [testThatRuns(daemon("helper"))], `${STARTED}; ${GONE}`);
    assert.match(output, /^all gone$/m);
    assert.match(output, /\n1 passed, 0 failed\n/);
  });

  it("end when the run is interrupted", () => {
    const script = `${daemon("helper")}; sleep 60`;
    for (const one of [TESTS, { command: script }])
      assert.match(
        runSuites({ one }, [testThatRuns(script)], `${STARTED}; kill -INT $!; ${GONE}`),
        /^all gone$/m,
      );
  });

  it("end at the time limit", () => {
    const hanging = testThatRuns(`${daemon("helper")}; sleep 60`);
    const output = runSuites({ one: { ...TESTS, minutes: 0.1 } }, [hanging], `${STARTED}; ${GONE}`);
    assert.match(output, /killed after 0.1 minutes/);
    assert.match(output, /^all gone$/m);
  });

  it("fail it if they are Kilomesh's and stay behind, and so do its folders", () => {
    const leak = testThatRuns(`${daemon("wireguard-go")}; mkdir $TMPDIR/kilomesh-lab.1`);
    const output = runSuites({ one: TESTS }, [leak], `${STARTED}; ${GONE}`);
    assert.match(output, /^FAILED one: fail left behind: process \d+ wireguard-go 60$/m);
    assert.match(output, /^FAILED one: fail left behind: folder \S+\/kilomesh-lab\.1$/m);
    assert.match(output, /^all gone$/m);
  });

  it("cannot see other processes, and share the machine's network unless the suite has its own", () => {
    const isShared = `test "$(readlink /proc/self/ns/net)" = "${readlinkSync("/proc/self/ns/net")}"`;
    const isAlone = "! pgrep --full 'suites[.]mjs'";
    assert.match(runSuites({ one: TESTS }, [testThatRuns(`${isAlone} && ${isShared}`)]), /exit 0$/);
    assert.match(
      runSuites({ one: { ...TESTS, ownNetwork: true } }, [testThatRuns(`! ${isShared}`)]),
      /exit 0$/,
    );
  });
});
