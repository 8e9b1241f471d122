import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { decodeText, parseYaml, YamlError } from "./index.ts";

describe("decodeText", () => {
  it("follows the byte order mark and drops it", () => {
    const utf16 = Buffer.from("\ufeffa: é", "utf16le");
    for (const bytes of [Buffer.from("a: é"), Buffer.from("\ufeffa: é"), utf16, Buffer.from(utf16).swap16()])
      assert.equal(decodeText(bytes), "a: é");
  });
});

describe("parseYaml", () => {
  it("returns the first document only", () => {
    for (const text of [
      "a: 1\n---\n",
      "# c\r\n\r\n---\r\na: 1\r\n---\r\n[",
      "%YAML 1.1\n---\na: 1\n...\n[",
      "\ufeff---\na: 1",
    ])
      assert.deepEqual(parseYaml(text), { a: 1 }, text);
    for (const text of ["", "# c", "---\n---\na: 1"]) assert.equal(parseYaml(text), null);
  });

  it("accepts brackets and quotes that continue without indentation", () => {
    assert.deepEqual(parseYaml('a:\n  b: [\n  1,\n2\n  ]\n  c: "x\ny"\n'), { a: { b: [1, 2], c: "x y" } });
  });

  it("accepts a comment without a space before it, and a lone dash in brackets", () => {
    const text = "a: 'x'#c\nb: {c: -,#c\n  d: [-]}#c\ne: x#y\n";
    assert.deepEqual(parseYaml(text), { a: "x", b: { c: "-", d: ["-"] }, e: "x#y" });
  });

  it("keeps __proto__ as a key", () => {
    assert.deepEqual(Object.keys(Object(parseYaml("__proto__: {a: 1}"))), ["__proto__"]);
  });

  it("warns of keys that are lost, but not of overriding a merged key", () => {
    const warnings: unknown[] = [];
    const text = "a: &a {x: 1}\nb: {<<: *a, x: 2}\nc: {x: 2, <<: *a}\na: 3\n\u00a0d: 4";
    const value = parseYaml(text, { firstLine: 11, warn: (...warning) => warnings.push(warning) });
    assert.deepEqual(value, { a: 3, b: { x: 2 }, c: { x: 1 }, "\u00a0d": 4 });
    assert.deepEqual(warnings, [
      [13, "<< replaces a key above it; move << to the top of the mapping"],
      [14, "this key is repeated, and only its last value counts"],
      [15, "a non-breaking space (U+00A0) is read as part of the key"],
    ]);
  });

  const bomb = Array.from({ length: 9 }, (_, n) => `a${n + 1}: &a${n + 1} [${`*a${n},`.repeat(10)}]`);
  for (const [text, message] of [
    ["a: 1\nb: *SECRET", /^line 2: an alias has no anchor/],
    ["a: &a [*a]", /^line 1: an alias has no anchor/],
    ["a: !SECRET^ x", /^line 1: invalid tag/],
    ["a: !SECRET!x y", /^line 1: invalid tag/],
    ["a: !!int SECRET", /^line 1: the value does not match its tag/],
    ['a: "SECRET\nb: 1\nc: 2\n', /^line 2: a quote or bracket before this line is not closed/],
    ["a:\n\tb: SECRET", /^line 2: tab characters/],
    ["a: 1\nb:\u00a0SECRET\nc: 1", /^line 2: .*non-breaking space \(U\+00A0\)/],
    ["a: {{ SECRET }}", /^line 1: .*unrendered template/],
    ["```yaml\na: SECRET\n```", /^line 1: remove the Markdown fence/],
    ['// SECRET\n{\n"a": 1}', /^line 1: remove the comment/],
    ['{"a": 1, // SECRET\n"b": 1}', /^line 1: remove the comment/],
    ["a: .inf", /^line 1: JSON has no infinity/],
    ["<<: SECRET", /^line 1: << needs a mapping/],
    [`a0: &a0 x\n${bomb.join("\n")}`, /^line 7: aliases expand/],
    ["[".repeat(10_000), /^line 1: nesting/],
  ] as const) {
    it(`rejects ${JSON.stringify(text.slice(0, 30))} without quoting it`, () => {
      assert.throws(
        () => parseYaml(text),
        (error: Error) => {
          assert.match(error.message, message);
          return error instanceof YamlError && !error.message.includes("SECRET");
        },
      );
    });
  }
});
