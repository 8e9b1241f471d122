/** Errors that the user can fix, and text for values that were thrown. */
import { printable } from "../text/index.ts";

/** An unusable file, document, object or name. Commands print its message without a stack. */
export class InputError extends Error {
  override readonly name = "InputError";
}

/** Guards against a circular chain of causes. */
const MAX_CAUSES = 8;

/**
 * The stacks of an error and its causes, for internal errors. Node.js itself would also print the source
 * line, which is the whole bundle, and other fields, which may hold secrets.
 */
export function errorStack(error: unknown): string {
  const parts: string[] = [];
  let current = error;
  while (current instanceof Error && parts.length < MAX_CAUSES) {
    const { name, message, stack = `${name}: ${message}` } = current;
    const escaped = errorText(current);
    parts.push(stack.replace(message, () => escaped));
    current = current.cause;
  }
  if (parts.length === 0) parts.push(errorText(error));
  return parts.join("\ncaused by ");
}

export function errorMessage(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** The escaped message, for printing. It is one line, unless the error lists its `lines`. */
export function errorText(error: unknown): string {
  return errorLines(error).map(printable).join("\n");
}

export function errorLines(error: unknown): readonly string[] {
  return error instanceof Error && "lines" in error && Array.isArray(error.lines)
    ? error.lines
    : [errorMessage(error)];
}

/** Creates an error that is printed on several lines. A line break in any other message is escaped. */
export function multilineError<E extends Error>(lines: readonly string[], create: (message: string) => E): E {
  return Object.defineProperty(create(lines.join("\n")), "lines", { value: lines });
}

const FILE_ERRORS: Readonly<Record<string, string>> = {
  ENOENT: "no such file",
  ENOTDIR: "a part of the path is not a folder",
  EACCES: "permission denied",
  EISDIR: "it is a folder",
  ENOSPC: "no space left on device",
  EBADF: "it is closed",
};

/** Describes a failed read or write without the errno name and system call of Node.js's own message. */
export function fileErrorReason(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const code = "code" in error ? String(error.code) : "";
  return FILE_ERRORS[code] ?? error.message;
}
