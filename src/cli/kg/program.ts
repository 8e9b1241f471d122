/** Command selection and help for `kg`. It avoids a parser library, which would cost the agent memory. */
import { didYouMean } from "../../runtime/index.ts";
import { type Command, version } from "../framework/command.ts";
import { EXIT, reportError, UsageError } from "../framework/errors.ts";
import { flagHelp, flagSyntax, parseFlags, visibleFlags } from "../framework/flags.ts";
import type { Io } from "../framework/io.ts";
import { paragraphs, WIDTH, wrap } from "../output/text.ts";
import { commandFirst } from "./roles.ts";

/** Runs one of `commands` and returns the exit code. Rejects only for internal errors. */
export async function runKg(commands: readonly Command[], args: readonly string[], io: Io): Promise<number> {
  try {
    if (args[0] === "help") return help(commands, args.slice(1), io);
    const { command, rest } = findCommand(commands, commandFirst(args));
    if (asksForHelp(rest)) return help(commands, nameParts(command), io);
    if (rest[0] === "--version") return await runCommand(version, rest.slice(1), io);
    if (rest.some((arg) => /^--version(=(1|t|true))?$/i.test(arg))) return await runCommand(version, [], io);
    return await runCommand(command, rest, io);
  } catch (error) {
    return reportError("kg", error, io.printError);
  }
}

function runCommand(command: Command, args: readonly string[], io: Io): Promise<number> {
  const operands = args.slice(0, command.operands?.length ?? 0);
  // In cobra, these two are ordinary boolean flags.
  const flags = args.slice(operands.length).filter((arg) => !/^--(help|version)=(0|f|false)$/i.test(arg));
  const { values, given } = (command.parse ?? parseFlags)(
    command.flags,
    command.singleDash ? flags.map(doubleDash) : flags,
    (message) => io.printError(`kg: warning: ${message}`),
  );
  return command.run(values, io, given, operands);
}

/** Finds the command with the longest matching name. */
function findCommand(commands: readonly Command[], args: readonly string[]) {
  const [first = "-"] = args;
  const [command] = commands
    .filter((each) =>
      each.name === "" ? first.startsWith("-") : nameParts(each).every((part, i) => part === args[i]),
    )
    .sort((a, b) => b.name.length - a.name.length);
  if (command !== undefined) return { command, rest: args.slice(nameParts(command).length) };
  if (first === "agent")
    throw new UsageError('unknown command "agent": run kg without a command to start the agent');
  const group = commands.map(nameParts).flatMap(([word, second]) => (word === first && second) || []);
  if (group.length > 0) throw new UsageError(`"${first}" needs a subcommand: ${group.join(" or ")}`);
  const hint = didYouMean(first, [...commands.flatMap((each) => nameParts(each).slice(0, 1)), "help"]);
  throw new UsageError(`unknown command "${first}"${hint}; see \`kg help\``);
}

function help(commands: readonly Command[], topic: readonly string[], io: Io): number {
  const isOverview = topic.length === 0 || topic[0] === "help";
  const { command, rest } = findCommand(commands, isOverview || topic.join() === "agent" ? [] : topic);
  parseFlags({}, rest);
  const subcommands = isOverview ? commands.filter((each) => each !== command) : [];
  const width = Math.max(...subcommands.map(({ name }) => name.length));
  const flags = visibleFlags(command.flags).flatMap((flag) => [
    `  ${flagSyntax(flag)}`,
    ...wrap(flagHelp(flag), WIDTH - 8).map((line) => `        ${line}`),
  ]);
  const blocks = [
    ["Usage:", ...[command, ...subcommands].map((each) => `  ${usageLine("kg", each)}`)],
    wrap(`${command.summary}.`),
    command.description && wrap(command.description),
    isOverview && [
      "Commands:",
      ...subcommands.map(({ name, summary }) => `  ${name.padEnd(width)}  ${summary}`),
    ],
    isOverview && ["Run `kg help COMMAND` for the flags of a command."],
    flags.length > 0 && ["Flags:", ...flags],
  ];
  io.print(paragraphs(blocks.filter(Array.isArray)));
  return EXIT.ok;
}

export function usageLine(program: string, { name, usage }: Command): string {
  return [program, name, usage].filter(Boolean).join(" ");
}

function nameParts({ name }: Command): string[] {
  return name.split(" ").filter(Boolean);
}

function doubleDash(arg: string): string {
  return /^-[a-z]{2}/.test(arg) ? `-${arg}` : arg;
}

function asksForHelp(args: readonly string[]): boolean {
  const end = args.indexOf("--");
  return args.slice(0, end < 0 ? undefined : end).some((arg) => arg === "--help" || arg === "-h");
}
