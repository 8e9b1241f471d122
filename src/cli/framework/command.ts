/** The definition of a kg or kgctl subcommand. Parsing, help and docs/reference are derived from it. */
import { errorStack } from "../../runtime/index.ts";
import { EXIT } from "./errors.ts";
import type { FlagTable, FlagValues, ParsedFlags } from "./flags.ts";
import { type Io, processIo } from "./io.ts";
import { linesOf } from "./lines.ts";

/** Set by the bundler, from package.json. */
declare const KILOMESH_VERSION: string;

export const VERSION = KILOMESH_VERSION;

export type ObjectKind = "nodes" | "peers" | "services" | "service-exports" | "meshmesh-clusters";

/** A positional argument. */
export interface Operand {
  /** The placeholder in help, such as `NAME`. */
  readonly name: string;
  readonly optional?: boolean;
  /** Takes all remaining arguments. */
  readonly repeatable?: boolean;
  /** What shell completion offers: the names of the cluster's objects, or fixed words. */
  readonly complete?: ObjectKind | "files" | readonly string[];
}

/** What a command takes and does. */
export interface Action<Table extends FlagTable = FlagTable> {
  /** The arguments in the usage line. */
  readonly usage: string;
  readonly description?: string;
  readonly flags: Table;
  readonly operands?: readonly Operand[];
  /** Returns the exit code. @param given the names of the flags on the command line */
  run(
    values: FlagValues<Table>,
    io: Io,
    given: ReadonlySet<string>,
    operands: readonly string[],
  ): Promise<number>;
}

export interface Command<Table extends FlagTable = FlagTable> extends Action<Table> {
  /** One or two words. Empty for the agent, which is `kg` without a subcommand. */
  readonly name: string;
  /** One line for the list of commands. */
  readonly summary: string;
  /** Also accepts `-name` for `--name`, like Go's flag package. */
  readonly singleDash?: boolean;
  /** Replaces the strict parser. @throws UsageError */
  parse?(table: Table, args: readonly string[], warn: (message: string) => void): ParsedFlags<Table>;
}

/** Infers the types of the flag values. */
export function defineCommand<Table extends FlagTable>(command: Command<Table>): Command {
  return command;
}

/** Like `defineCommand`, for kgctl, whose names and summaries are in a table of their own. */
export function defineAction<Table extends FlagTable>(action: Action<Table>): Action {
  return action;
}

export const version = defineCommand({
  name: "version",
  summary: "Print the version",
  usage: "",
  flags: {},
  async run(_values, io) {
    io.print(VERSION);
    return EXIT.ok;
  },
});

/**
 * Runs a program with the arguments and streams of this process.
 * @param describe returns the escaped text for an internal error
 */
export function runMain(
  name: string,
  main: (args: readonly string[], io: Io) => Promise<number>,
  describe = errorStack,
): void {
  const io = processIo(process, name);
  // Node.js would print the source line first, which in a bundle is the whole program.
  process.on("uncaughtException", (error) => {
    io.printError(linesOf(`${name}: internal error: ${describe(error)}`));
    process.exit(EXIT.failed);
  });
  main(process.argv.slice(2), io).then((exitCode) => {
    // process.exit would cut off output to a pipe. An earlier write error keeps its exit code.
    process.exitCode ||= exitCode;
  });
}
