/** `kgctl`, the administrator's tool. */
import { asksForCompletion } from "../framework/completion.ts";
import { EXIT } from "../framework/errors.ts";
import type { Io } from "../framework/io.ts";
import { ACTIONS } from "./actions.ts";
import { complete } from "./completion.ts";
import { runProgram } from "./program.ts";

/** Returns the exit code. Rejects only for internal errors. */
export async function runKgctl(args: readonly string[], io: Io): Promise<number> {
  if (!asksForCompletion(args)) return runProgram(args, io, ACTIONS);
  io.print(await complete(args, ACTIONS));
  return EXIT.ok;
}
