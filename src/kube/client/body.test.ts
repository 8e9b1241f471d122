import assert from "node:assert/strict";
import { describe, it } from "node:test";
import fc from "fast-check";
import { ProtocolError } from "../errors.ts";
import { LineSplitter } from "./body.ts";

describe("line splitter", () => {
  it("yields the same lines wherever the chunks end, even inside a character", () => {
    fc.assert(
      fc.property(
        fc.array(fc.string({ unit: "grapheme", minLength: 1 }).filter((line) => !line.includes("\n"))),
        fc.array(fc.nat(12)),
        (lines, cuts) => {
          const bytes = Buffer.from(lines.map((line) => `${line}\n`).join(""));
          const { seen, splitter } = collect();
          for (const chunk of split(bytes, cuts)) splitter.push(chunk);
          assert.deepEqual(seen, lines);
          assert.equal(splitter.unfinishedBytes, 0);
        },
      ),
    );
  });

  it("skips empty lines and buffers an incomplete one", () => {
    const { seen, splitter } = collect();
    splitter.push(Buffer.from("\n\na\n\nbc"));
    assert.deepEqual(seen, ["a"]);
    assert.equal(splitter.unfinishedBytes, 2);
  });

  it("rejects a line that exceeds the limit", () => {
    const { splitter } = collect(10);
    splitter.push(Buffer.from("0123456789"));
    assert.throws(() => splitter.push(Buffer.from("x")), ProtocolError);
  });
});

function collect(limit?: number): { seen: string[]; splitter: LineSplitter } {
  const seen: string[] = [];
  return { seen, splitter: new LineSplitter((line) => seen.push(line.toString("utf8")), limit) };
}

function split(bytes: Buffer, cuts: readonly number[]): Buffer[] {
  const pieces: Buffer[] = [];
  let start = 0;
  for (const length of cuts) {
    pieces.push(bytes.subarray(start, start + length));
    start += length;
  }
  return [...pieces, bytes.subarray(start)];
}
