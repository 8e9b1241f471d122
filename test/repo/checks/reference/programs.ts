/** Generates the pages for `kg` and `kgctl` from their command definitions. */
import type { Command } from "../../../../src/cli/framework/command.ts";
import { UsageError } from "../../../../src/cli/framework/errors.ts";
import { flagSyntax, parseFlags, visibleFlags } from "../../../../src/cli/framework/flags.ts";
import { AGENT_FLAGS, agentOptions } from "../../../../src/cli/kg/flags.ts";
import { usageLine } from "../../../../src/cli/kg/program.ts";
import { code, page, table } from "./markdown.ts";

export function programPage(program: string, commands: readonly Command[], intro: string): string {
  const parts = commands.flatMap((command) => commandSection(program, command));
  return page(program, "src/cli", `${intro} \`${program} help COMMAND\` prints the same text.`, ...parts);
}

function commandSection(program: string, command: Command): string[] {
  const { name, summary, description } = command;
  const flags = visibleFlags(command.flags).map((flag) => [
    code(flagSyntax(flag)),
    flag.defaultText === undefined ? flag.help : `${flag.help} (default ${code(flag.defaultText)})`,
  ]);
  return [
    name === "" ? "## The agent" : `## ${program} ${name}`,
    `    ${usageLine(program, command)}`,
    `${summary}.`,
    ...(description === undefined ? [] : [description]),
    ...(flags.length === 0 ? [] : [table(["Flag", "Meaning"], flags)]),
    ...(name === ""
      ? ["### Unsupported flags", UNSUPPORTED, table(["Argument", "Error"], unsupportedFlags())]
      : []),
  ];
}

const UNSUPPORTED =
  "The agent exits with code 2 for these flags of Kilo, for an unknown flag, and for a single-value flag that is given twice.";

/** Tries every value of the boolean and choice flags. */
function unsupportedFlags(): string[][] {
  const args = visibleFlags(AGENT_FLAGS).flatMap(({ name, value }) => {
    if (value === undefined) return [`--${name}`, `--${name}=false`];
    return value.includes("|") ? value.split("|").map((choice) => `--${name}=${choice}`) : [];
  });
  return args.flatMap((arg) => {
    try {
      agentOptions(parseFlags(AGENT_FLAGS, [arg]).values, "host");
      return [];
    } catch (error) {
      if (error instanceof UsageError) return [[code(arg), error.message]];
      throw error;
    }
  });
}
