/** Pages for `kg` and `kgctl`: all verbs and flags, from the tables that also do the work. */
import { UsageError } from "../../../../src/cli/errors.ts";
import { type Flag, type FlagTable, parseFlags } from "../../../../src/cli/flags.ts";
import { agentOptions, KG_FLAGS } from "../../../../src/cli/kg-flags.ts";
import type { Program, Verb } from "../../../../src/cli/verb.ts";
import { code, page, table } from "./markdown.ts";

/** @param intro stands before the first verb */
export function programPage(program: Program, intro: string): string {
  const parts = program.verbs.flatMap((verb) => verbParts(program, verb));
  return page(program.name, "the tables in src/cli", intro, ...parts);
}

function verbParts({ name: program, nameOfUnnamed }: Program, verb: Verb): string[] {
  const { name, usage, summary, notes, flags } = verb;
  const title = name === "" ? `The ${nameOfUnnamed}` : `${program} ${name}`;
  const isAgent = flags === KG_FLAGS;
  return [
    `## ${title}`,
    `    ${program} ${usage}`,
    sentence(summary),
    ...(notes === undefined ? [] : [notes]),
    ...(Object.keys(flags).length === 0 ? [] : [flagTable(flags)]),
    ...(isAgent ? ["### What it refuses at its start", REFUSALS, refusalTable()] : []),
  ];
}

const REFUSALS =
  "Flags and values of Kilo's that are not served. An unknown flag, or one given twice where one value counts, is refused too, with exit code 2: nothing is ignored.";

function flagTable(flags: FlagTable): string {
  return table(
    ["flag", "meaning"],
    Object.values(flags).map((flag) => {
      const initial = flag.shown === undefined ? "" : ` (default ${code(flag.shown)})`;
      return [code(formOf(flag)), `${flag.help}${initial}`];
    }),
  );
}

function formOf({ name, short, value }: Flag<unknown>): string {
  return `${short === undefined ? "" : `-${short}, `}--${name}${value === undefined ? "" : ` ${value}`}`;
}

function refusalTable(): string {
  return table(
    ["given", "message"],
    refusals(KG_FLAGS).map(([given, message]) => [code(given), message]),
  );
}

/** Every value of switches and choices that the agent refuses, with its very message. */
export function refusals(flags: FlagTable): (readonly [given: string, message: string])[] {
  return choicesOf(flags).flatMap((given) => {
    const message = refusal(given);
    return message === undefined ? [] : [[given, message] as const];
  });
}

function choicesOf(flags: FlagTable): string[] {
  return Object.values(flags).flatMap(({ name, value }) => {
    if (value === undefined) return [`--${name}`, `--${name}=false`];
    return value.includes("|") ? value.split("|").map((word) => `--${name}=${word}`) : [];
  });
}

/** What kg says when it is started so, beside what it needs anyway. */
function refusal(given: string): string | undefined {
  const needed = given.startsWith("--encapsulate=") ? [] : ["--encapsulate=never"];
  try {
    agentOptions(parseFlags(KG_FLAGS, [...needed, given]).values, "host");
    return undefined;
  } catch (error) {
    if (error instanceof UsageError) return error.message;
    throw error;
  }
}

function sentence(text: string): string {
  const first = `${text.slice(0, 1).toUpperCase()}${text.slice(1)}`;
  return first.endsWith(".") ? first : `${first}.`;
}
