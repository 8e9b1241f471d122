/** `kgctl`, the administrator's tool. commander selects the command, splits the flags and prints help. */
import type { Command as Commander } from "commander";
import { type Command, VERSION, version } from "../framework/command.ts";
import { createProgram, onRun, runCommander } from "../framework/commander.ts";
import { UsageError } from "../framework/errors.ts";
import { type FlagArgument, flagHelp, flagValues } from "../framework/flags.ts";
import type { Io } from "../framework/io.ts";
import { check } from "./check.ts";
import { cleanUp } from "./clean-up.ts";
import { join } from "./join.ts";
import { leave } from "./leave.ts";
import { status } from "./status.ts";

export const KGCTL_COMMANDS = [join, leave, status, check, cleanUp, version];

const GROUPS = { clustermesh: "Join clusters into one network, and show its status" };

/** Commands of Kilo's kgctl that are not implemented, with the alternative. */
const MISSING = {
  connect: "`kg plan --peer NAME -o conf` prints a wg-quick file",
  graph: "`kg plan --hostname NAME` shows the tunnels of a node",
  showconf: "use `kg plan --hostname NAME` for a node, or `kg plan --peer NAME -o conf` for a Peer",
};

/** Returns the exit code. Rejects only for internal errors. */
export function runKgctl(args: readonly string[], io: Io): Promise<number> {
  const program = createProgram(
    "kgctl",
    "Manage Kilomesh installations and the meshes between clusters.",
    io,
  );
  // Without positional options, a stray --version would turn any command into a successful no-op.
  program.enablePositionalOptions().version(VERSION, "--version", "Print the version");
  for (const [name, summary] of Object.entries(GROUPS))
    program.command(name).description(summary).helpCommand("help [command]", "Show help for a command");
  for (const command of KGCTL_COMMANDS) addCommand(program, command, io);
  for (const [name, alternative] of Object.entries(MISSING)) {
    onRun(program.command(name, { hidden: true }).allowUnknownOption().allowExcessArguments(), () => {
      throw new UsageError(`${name} is not implemented yet; ${alternative}`);
    });
  }
  return runCommander(program, normalizeArgs(args), io);
}

function addCommand(program: Commander, definition: Command, io: Io): void {
  const [first = "", second] = definition.name.split(" ");
  const group = program.commands.find((each) => each.name() === first);
  const command = (group ?? program)
    .command(second ?? first)
    .summary(definition.summary)
    .usage(definition.usage)
    .description([`${definition.summary}.`, definition.description].filter(Boolean).join("\n\n"));
  const found: FlagArgument[] = [];
  const flags = Object.values(definition.flags);
  for (const flag of flags) {
    const syntax = [flag.short && `-${flag.short},`, `--${flag.name}`, flag.value && `<${flag.value}>`];
    command.option(syntax.filter(Boolean).join(" "), flag.value ? flagHelp(flag) : flag.help);
    command.on(`option:${flag.name}`, (text = "true") => found.push([flag, text]));
  }
  // commander takes `--yes=false`, which kubectl users expect to work, for an unknown option.
  const parseOptions = command.parseOptions.bind(command);
  command.parseOptions = (args) =>
    parseOptions(
      args.filter((arg) => {
        const flag = flags.find(({ name, value }) => value === undefined && arg.startsWith(`--${name}=`));
        if (flag !== undefined) found.push([flag, arg.slice(arg.indexOf("=") + 1)]);
        return flag === undefined;
      }),
    );
  onRun(command, () => {
    const { values, given } = flagValues(definition.flags, found);
    return definition.run(values, io, given);
  });
}

/** Supports forms that commander does not: a bare group, `help GROUP COMMAND` and `COMMAND --version`. */
function normalizeArgs(args: readonly string[]): readonly string[] {
  const line = args.join(" ");
  if (line === "" || line === "help help") return ["--help"];
  if (Object.hasOwn(GROUPS, line)) return [line, "--help"];
  if (KGCTL_COMMANDS.some(({ name }) => line === `${name} --version`)) return ["--version"];
  const [first, group = "", ...rest] = args;
  return first === "help" && rest.length > 0 ? [group, "help", ...rest] : args;
}
