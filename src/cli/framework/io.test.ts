import assert from "node:assert/strict";
import { Writable } from "node:stream";
import { describe, it } from "node:test";
import { setImmediate } from "node:timers/promises";
import { errorStack } from "../../runtime/index.ts";
import { processIo } from "./io.ts";

describe("output", () => {
  it("a full disk is reported once, with exit code 1", async () => {
    const { streams, written } = failing("ENOSPC");
    const io = processIo(streams);
    io.print("first");
    await setImmediate();
    io.print("second");
    await setImmediate();
    assert.equal(written(), "kg: cannot write to standard output: no space left on device\n");
    assert.equal(streams.exitCode, 1);
  });

  it("a pipe that closes early is not an error", async () => {
    const { streams, written } = failing("EPIPE");
    processIo(streams).print("text");
    await setImmediate();
    assert.deepEqual(
      { written: written(), exitCode: streams.exitCode },
      { written: "", exitCode: undefined },
    );
  });

  it("a closed standard input is reported", async () => {
    const stdin = (async function* closed(): AsyncGenerator<Buffer> {
      yield Buffer.from("a: 1");
      throw failure("EBADF");
    })();
    const io = processIo({ ...failing("EPIPE").streams, stdin });
    await assert.rejects(io.read("-", 100), /^InputError: cannot read standard input: .*closed$/);
  });
});

describe("an internal error", () => {
  it("is printed with its stack and causes, but no other fields", () => {
    const cause = Object.assign(new TypeError("inner"), { token: "SECRET" });
    const text = errorStack(new Error("outer", { cause }));
    assert.match(text, /^Error: outer\n {4}at .*\ncaused by TypeError: inner\n {4}at /s);
    assert.doesNotMatch(text, /SECRET/);
    assert.equal(errorStack("thrown text"), "thrown text");
  });

  it("is printed even if its causes form a cycle", () => {
    const error = new Error("round");
    error.cause = error;
    assert.equal(errorStack(error).match(/Error: round/g)?.length, 8);
  });
});

/** Streams whose stdout fails with this code. */
function failing(code: string) {
  const written: string[] = [];
  const stdout = new Writable({
    autoDestroy: false,
    write: (_chunk, _encoding, done) => done(failure(code)),
  });
  const stderr = new Writable({
    write: (chunk, _encoding, done) => {
      written.push(String(chunk));
      done();
    },
  });
  const exitCode: number | undefined = undefined;
  return { streams: { stdin: noInput(), stdout, stderr, exitCode }, written: () => written.join("") };
}

async function* noInput(): AsyncGenerator<Buffer> {}

function failure(code: string): NodeJS.ErrnoException {
  return Object.assign(new Error(`${code}: raw text of the system`), { code });
}
