/** `graphviz FORMAT LAYOUT`: renders the DOT text on standard input. `renderGraph` starts this program. */
import { instance } from "@viz-js/viz";
import { EXIT } from "../framework/errors.ts";
import type { Io } from "../framework/io.ts";

const MAX_INPUT_BYTES = 64 * 1024 * 1024;

export async function runGraphviz(args: readonly string[], io: Io): Promise<number> {
  const [format, engine] = args;
  if (format === undefined || engine === undefined || args.length > 2) {
    io.stderr("graphviz: usage: graphviz FORMAT LAYOUT < DOT\n");
    return EXIT.usage;
  }
  try {
    const dot = await io.read("-", MAX_INPUT_BYTES);
    io.stdout((await instance()).renderString(dot, { format, engine }));
    return EXIT.ok;
  } catch (error) {
    io.stderr(`graphviz: ${error instanceof Error ? error.message : error}\n`);
    return EXIT.failed;
  }
}
