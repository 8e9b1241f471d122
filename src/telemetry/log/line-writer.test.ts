import assert from "node:assert/strict";
import { it } from "node:test";
import { createLineWriter } from "./line-writer.ts";

it("the line writer completes a line across partial writes", () => {
  const output = new Output(() => 3);
  output.write("first line\n");
  output.write("zweite Zeile: ä\n");
  assert.equal(output.text, "first line\nzweite Zeile: ä\n");
});

it("the line writer retries while the output is briefly full", () => {
  let calls = 0;
  const output = new Output(() => {
    calls += 1;
    return calls % 3 === 0 ? 5 : full();
  });
  output.write("a line of some length\n");
  assert.equal(output.text, "a line of some length\n");
});

it("the line writer drops lines while the output stays full, and later reports how many", () => {
  let capacity = 0;
  const output = new Output((offered) => (capacity > 0 ? offered : full()));
  output.write("one\n");
  output.write("two\n");
  assert.equal(output.text, "");
  capacity = 1;
  output.write("three\n");
  output.write("four\n");
  const [note, ...rest] = output.text.split("\n");
  assert.deepEqual(rest, ["three", "four", ""]);
  const { msg, lines, level } = JSON.parse(note ?? "");
  assert.deepEqual([msg, lines, level], ["log lines were lost", 2, "warn"]);
});

it("the line writer terminates a truncated line before writing the next one", () => {
  let taken = 0;
  const output = new Output((offered) => {
    if (taken >= 4) return full();
    taken += 4;
    return Math.min(4, offered);
  });
  output.write("one line\n");
  taken = Number.NEGATIVE_INFINITY;
  output.write("next\n");
  assert.equal(output.text.split("\n")[0], "one ");
  assert.equal(output.text.split("\n").at(-2), "next");
});

it("the line writer gives up on an output that is closed or accepts no bytes", () => {
  new Output(() => {
    throw Object.assign(new Error("write EPIPE"), { code: "EPIPE" });
  }).write("x\n");
  new Output(() => 0).write("x\n");
});

class Output {
  text = "";
  readonly #bytes: number[] = [];
  readonly write: (line: string) => void;

  /** @param take returns how many of the offered bytes the output accepts */
  constructor(take: (offered: number) => number) {
    this.write = createLineWriter((bytes, offset) => {
      const count = Math.min(take(bytes.length - offset), bytes.length - offset);
      this.#bytes.push(...bytes.subarray(offset, offset + count));
      this.text = Buffer.from(this.#bytes).toString();
      return count;
    });
  }
}

function full(): never {
  throw Object.assign(new Error("write EAGAIN"), { code: "EAGAIN" });
}
