/** Checks that the commands, flags, chart values and files in the documentation exist. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { describe, it } from "node:test";
import type { Command } from "../../../src/cli/framework/command.ts";
import { KG_COMMANDS } from "../../../src/cli/kg/index.ts";
import { loadKgctlCommands } from "../../../src/cli/kgctl/commands.test-kit.ts";
import { splitCommand } from "../../../src/cli/kgctl/commands.ts";
import { commandsIn } from "./reference/commands.ts";
import { filesBelow, read } from "./sources.ts";

const KGCTL_COMMANDS = await loadKgctlCommands();

/** Decision records are left out, because they also describe rejected options. */
const PAGES = ["README.md", "CONTRIBUTING.md", ...filesBelow("docs", [".md"])].filter(
  (page) => !page.startsWith("docs/decisions"),
);

const PROGRAMS: readonly { name: string; commands: readonly Command[] }[] = [
  { name: "kg", commands: KG_COMMANDS },
  { name: "kgctl", commands: KGCTL_COMMANDS },
];

describe("commands in the documentation", () => {
  const commands = PAGES.flatMap((page) => commandsIn(read(page)).map((words) => ({ page, words })));

  it("use existing kg and kgctl commands and flags", () => {
    const own = commands.filter(({ words: [name = ""] }) =>
      PROGRAMS.some((program) => program.name === name),
    );
    assert.ok(own.length >= 60, `only ${own.length} commands found: the scan is broken`);
    const wrong = own.filter((command) => !isValid(command.words));
    assert.deepEqual(
      wrong.map(({ page, words }) => `${page}: ${words.join(" ")}`),
      [],
    );
  });

  it("use existing charts, files and values", () => {
    const own = commands.filter(
      ({ words: [name, command = ""] }) => name === "helm" && /install|upgrade/.test(command),
    );
    const withChart = own.filter(({ words }) => words.some((word) => word.startsWith("charts/")));
    assert.ok(withChart.length >= 5, "the scan is broken");
    // A page may first write a values file of its own.
    const wrong = withChart.flatMap(({ page, words }) =>
      unknownInHelm(words)
        .filter((unknown) => !read(page).includes(`> ${unknown}\n`))
        .map((unknown) => `${page}: ${unknown}`),
    );
    assert.deepEqual(wrong, []);
  });

  it("are reported if they are wrong", () => {
    assert.ok(isValid(["kgctl", "clustermesh", "join", "--context", "a"]));
    assert.ok(!isValid(["kgctl", "clustermesh", "join", "--contest", "a"]));
    assert.ok(!isValid(["kgctl", "disconnect"]));
    assert.deepEqual(unknownInHelm(["helm", "install", "x", "charts/kilomesh", "--set", "mesh.prot=1"]), [
      "mesh.prot",
    ]);
  });
});

function isValid([name, ...rest]: readonly string[]): boolean {
  const commands = PROGRAMS.find((program) => program.name === name)?.commands ?? [];
  const { words, others } = splitCommand(rest);
  const text = (name === "kgctl" ? [...words, ...others] : rest).join(" ");
  if (
    ["", "--help"].includes(text) ||
    rest[0] === "help" ||
    commands.some((command) => command.name.startsWith(`${text} `))
  )
    return true;
  const fitting = commands.filter((command) =>
    command.name === "" ? /^[[-]/.test(text) : `${text} `.startsWith(`${command.name} `),
  );
  const command = fitting.sort((a, b) => b.name.length - a.name.length)[0];
  const known = Object.values(command?.flags ?? {}).flatMap((flag) => [`--${flag.name}`, `-${flag.short}`]);
  const flags = rest.filter((word) => /^--?[a-z]/.test(word)).map((word) => word.split("=")[0] ?? "");
  return command !== undefined && flags.every((flag) => [...known, "--help", "--version"].includes(flag));
}

/** The charts, files and values in a helm command that do not exist. */
function unknownInHelm(words: readonly string[]): string[] {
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

/** A value without declared properties accepts any key. */
function hasValue({ properties }: Schema, [name, ...rest]: readonly string[]): boolean {
  if (name === undefined || properties === undefined) return true;
  const below = properties[name];
  return below !== undefined && hasValue(below, rest);
}
