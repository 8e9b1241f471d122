import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { it } from "node:test";
import { printable, shellQuote } from "./index.ts";

it("printable escapes what a terminal would interpret", () => {
  assert.equal(
    printable("\0\t\n\r\x1b\x7f\x85\x9b\u061c\u2028\u2029\u202e\u2066\ud800"),
    String.raw`\u0000\u0009\u000a\u000d\u001b\u007f\u0085\u009b\u061c\u2028\u2029\u202e\u2066\ud800`,
  );
});

it("printable keeps ordinary text in any script", () => {
  const text = "Zürich 東京 ירושלים می\u200cرود 🛰 C:\\net";
  assert.equal(printable(text), text);
});

it("a shell reads quoted text as one word", () => {
  const words = ["", "a b", "it's", "$(echo x)", "`echo x`", "a; echo x", "*", "~", "a\nb", '"\\', "#"];
  const read = execFileSync("sh", ["-c", `printf '%s\\0' ${words.map(shellQuote).join(" ")}`]);
  assert.deepEqual(read.toString().split("\0").slice(0, -1), words);
  assert.equal(shellQuote("arn:aws:eks/a-1.b"), "arn:aws:eks/a-1.b");
});
