/** Commands on the pages can be typed: programs have the verbs and flags, charts the values, and files are there. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { describe, it } from "node:test";
import type { Command } from "../../../src/cli/framework/command.ts";
import { KG_COMMANDS, KGCTL_COMMANDS } from "../../../src/cli/index.ts";
import { commandsIn } from "./reference/commands.ts";
import { filesBelow, read } from "./sources.ts";

/** All that people read. Records tell also of what was not taken. */
const PAGES = ["README.md", "CONTRIBUTING.md", ...filesBelow("docs", [".md"])].filter(
  (page) => !page.startsWith("docs/decisions"),
);

const PROGRAMS: readonly { name: string; verbs: readonly Command[] }[] = [
  { name: "kg", verbs: KG_COMMANDS },
  { name: "kgctl", verbs: KGCTL_COMMANDS },
];

/** Verbs of Kilo's kgctl that pages name as missing. */
const MISSING = ["connect", "showconf", "graph"];

describe("commands in the documentation", () => {
  const commands = PAGES.flatMap((page) => commandsIn(read(page)).map((words) => ({ page, words })));

  it("of kg and kgctl have verbs and flags that there are", () => {
    const own = commands.filter(({ words: [name = ""] }) =>
      PROGRAMS.some((program) => program.name === name),
    );
    assert.ok(own.length >= 60, `only ${own.length} commands found: the scan is broken`);
    const isMissing = ({ words }: { readonly words: readonly string[] }) => MISSING.includes(words[1] ?? "");
    const wrong = own.filter((command) => !isMissing(command) && !canBeTyped(command.words));
    assert.deepEqual(
      KGCTL_COMMANDS.filter(({ name }) => MISSING.includes(name)),
      [],
      "no longer missing",
    );
    assert.deepEqual(
      wrong.map(({ page, words }) => `${page}: ${words.join(" ")}`),
      [],
    );
  });

  it("of helm name charts, files and values that there are", () => {
    const own = commands.filter(
      ({ words: [name, verb = ""] }) => name === "helm" && /install|upgrade/.test(verb),
    );
    const withChart = own.filter(({ words }) => words.some((word) => word.startsWith("charts/")));
    assert.ok(withChart.length >= 5, "the scan is broken");
    const wrong = withChart.flatMap(({ page, words }) =>
      helmFaults(words).map((fault) => `${page}: ${fault}`),
    );
    assert.deepEqual(wrong, []);
  });

  it("the scan tells right from wrong", () => {
    assert.ok(canBeTyped(["kgctl", "clustermesh", "join", "--context", "a"]));
    assert.ok(!canBeTyped(["kgctl", "clustermesh", "join", "--contest", "a"]));
    assert.ok(!canBeTyped(["kgctl", "connect"]));
    assert.deepEqual(helmFaults(["helm", "install", "x", "charts/kilomesh", "--set", "mesh.prot=1"]), [
      "mesh.prot",
    ]);
  });
});

function canBeTyped([name, ...rest]: readonly string[]): boolean {
  const verbs = PROGRAMS.find((program) => program.name === name)?.verbs ?? [];
  const text = rest.join(" ");
  if (text === "" || rest[0] === "help" || verbs.some((verb) => verb.name.startsWith(`${text} `)))
    return true;
  const fitting = verbs.filter((verb) =>
    verb.name === "" ? /^[[-]/.test(text) : `${text} `.startsWith(`${verb.name} `),
  );
  const verb = fitting.sort((a, b) => b.name.length - a.name.length)[0];
  const known = Object.values(verb?.flags ?? {}).flatMap((flag) => [`--${flag.name}`, `-${flag.short}`]);
  const flags = rest.filter((word) => /^--?[a-z]/.test(word)).map((word) => word.split("=")[0] ?? "");
  return verb !== undefined && flags.every((flag) => [...known, "--help", "--version"].includes(flag));
}

/** Charts, files and values that there are not. */
function helmFaults(words: readonly string[]): string[] {
  const chart = words.find((word) => word.startsWith("charts/")) ?? "";
  const after = (flag: string) => words.flatMap((word, index) => (words[index - 1] === flag ? [word] : []));
  const files = [chart, ...after("--values")].filter((file) => !existsSync(file));
  const values = after("--set").flatMap((text) => text.split(",").map((one) => one.split("=")[0] ?? ""));
  const schema = JSON.parse(read(`${chart}/values.schema.json`));
  return [...files, ...values.filter((value) => !hasValue(schema, value.split(".")))];
}

interface Schema {
  readonly properties?: Readonly<Record<string, Schema>>;
}

/** Below a value without properties of its own there may be any. */
function hasValue({ properties }: Schema, [name, ...rest]: readonly string[]): boolean {
  if (name === undefined || properties === undefined) return true;
  const below = properties[name];
  return below !== undefined && hasValue(below, rest);
}
