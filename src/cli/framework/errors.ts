/** Errors that the user can fix. They are printed without a stack. */

import { errorText, InputError } from "../../runtime/index.ts";
import { type Lines, linesOf } from "./lines.ts";

/**
 * Exit codes. `excluded` means that the plan was printed, but its subject is not part of the mesh.
 * `systemctl status` uses 3 in the same way.
 */
export const EXIT = { ok: 0, failed: 1, usage: 2, excluded: 3 } as const;

/** An unknown, malformed, missing or unsupported argument. */
export class UsageError extends Error {
  override readonly name = "UsageError";
}

/** Prints an expected error and returns its exit code. Rethrows internal errors, which keep their stack. */
export function reportError(program: string, error: unknown, print: (lines: Lines) => void): number {
  if (!(error instanceof UsageError || error instanceof InputError) && !isExpected(error)) throw error;
  print(linesOf(`${program}: ${errorText(error)}`));
  return error instanceof UsageError ? EXIT.usage : EXIT.failed;
}

/** Errors of the other modules have a code and start with "cannot". Those of Node.js have only a code. */
function isExpected(error: unknown): error is Error {
  return error instanceof Error && "code" in error && error.message.startsWith("cannot ");
}
