/** `graphviz FORMAT LAYOUT`: renders the DOT text on standard input. `renderGraph` starts this program. */
import { instance } from "@viz-js/viz";
import { errorMessage } from "../../runtime/index.ts";
import { EXIT } from "../framework/errors.ts";
import type { Io } from "../framework/io.ts";
import { linesOf } from "../framework/lines.ts";

const MAX_INPUT_BYTES = 64 * 1024 * 1024;

export async function runGraphviz(args: readonly string[], io: Io): Promise<number> {
  const [format, engine] = args;
  if (format === undefined || engine === undefined || args.length > 2) {
    io.printError("graphviz: usage: graphviz FORMAT LAYOUT < DOT");
    return EXIT.usage;
  }
  try {
    const dot = await io.read("-", MAX_INPUT_BYTES);
    io.print(linesOf((await instance()).renderString(dot, { format, engine })));
    return EXIT.ok;
  } catch (error) {
    io.printError(`graphviz: ${errorMessage(error).trim()}`);
    return EXIT.failed;
  }
}
