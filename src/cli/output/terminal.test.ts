import assert from "node:assert/strict";
import { it } from "node:test";
import { load } from "js-yaml";
import { capturedIo } from "../framework/io.test-kit.ts";
import { encodeLines } from "../framework/lines.ts";
import { palette } from "./terminal.ts";
import { jsonLines, table } from "./text.ts";
import { yamlLines } from "./yaml.ts";

it("our colours reach the terminal, and the same sequences in a value do not", () => {
  const { io, output } = capturedIo({ isTerminal: true });
  io.print(palette(io, {}).red("a\x1b[39m"));
  assert.equal(output.stdout, "\x1b[31ma\\u001b[39m\x1b[39m\n");
});

it("a table aligns cells by what is shown of them", () => {
  const { red } = palette({ isTerminal: () => true }, {});
  const rows = [
    ["a\n", "1"],
    [red("b"), "2"],
  ];
  assert.equal(encodeLines(table(rows)), "a\\u000a   1\n\x1b[31mb\x1b[39m         2\n");
});

it("JSON and YAML keep their values when they are escaped", () => {
  const texts = [
    "a\u202eb",
    "a\tb",
    "a\nb\n",
    "\x85",
    "\\\x9b",
    "it's\u2028",
    "\x7f",
    `${"long ".repeat(40)}\u2066`,
  ];
  const value = Object.fromEntries(texts.map((text) => [text, [text]]));
  const [json, yaml] = [encodeLines(jsonLines(value)), encodeLines(yamlLines(value))];
  assert.doesNotMatch(json + yaml, /[^\n -~]/);
  assert.deepEqual([JSON.parse(json), load(yaml)], [value, value]);
});
