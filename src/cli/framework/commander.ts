/** The commander setup that kgctl and lab share. kg does not use it, to keep the agent small. */
import { Command, CommanderError } from "commander";
import { WIDTH } from "../output/text.ts";
import { EXIT, reportError } from "./errors.ts";
import type { Io } from "./io.ts";
import { linesOf } from "./lines.ts";

const exitCodes = new WeakMap<Command, number>();

/** Add subcommands with `command()`, so that they inherit these settings. */
export function createProgram(name: string, description: string, io: Io): Command {
  return new Command(name)
    .description(description)
    .exitOverride()
    .helpOption("-h, --help", "Show help")
    .helpCommand("help [command]", "Show help for a command")
    .configureHelp({ helpWidth: WIDTH, subcommandTerm: (command) => command.name() })
    .configureOutput({
      writeOut: (text) => io.print(linesOf(text)),
      writeErr: (text) => io.printError(linesOf(text)),
      outputError: (text, write) => write(text.replace(/^error:/, `${name}:`)),
    });
}

/**
 * Sets the action of a command. `run` returns the exit code, and reads `command.opts()` and `command.args`.
 */
export function onRun(command: Command, run: () => Promise<number> | number): void {
  command.action(async () => {
    let root = command;
    while (root.parent !== null) root = root.parent;
    exitCodes.set(root, await run());
  });
}

/** Returns the exit code. Rejects only for internal errors. */
export async function runCommander(program: Command, args: readonly string[], io: Io): Promise<number> {
  // After `help`, commander reports process.exitCode, which has nothing to do with this command line.
  let askedForHelp = false;
  program.on("beforeAllHelp", ({ error }) => {
    askedForHelp = !error;
  });
  try {
    await program.parseAsync(args, { from: "user" });
    return exitCodes.get(program) ?? EXIT.ok;
  } catch (error) {
    // commander has already printed its message, the help or the version.
    if (error instanceof CommanderError) return askedForHelp || error.exitCode === 0 ? EXIT.ok : EXIT.usage;
    return reportError(program.name(), error, io.printError);
  }
}
