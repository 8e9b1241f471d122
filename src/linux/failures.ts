/** Failed operations as values, so that one failure does not stop the remaining operations. */
import { errorMessage } from "../runtime/index.ts";
import type { ApplyFailure } from "./drivers.ts";

/** Converts a thrown value. The code is `UNKNOWN` if the error has none. */
export function failureOf(part: ApplyFailure["part"], subject: string, cause: unknown): ApplyFailure {
  return { part, subject, code: codeOf(cause), message: errorMessage(cause), cause };
}

/** Builds a failure that has no underlying error. */
export function createFailure(
  part: ApplyFailure["part"],
  subject: string,
  code: string,
  message: string,
): ApplyFailure {
  return { part, subject, code, message };
}

/** Whether the device could not be configured because another socket holds its listen port. */
export function isPortTaken(failure: ApplyFailure | undefined): boolean {
  return failure?.code === "DEVICE_BUSY_PORT";
}

function codeOf(cause: unknown): string {
  const code = cause instanceof Error ? Reflect.get(cause, "code") : undefined;
  return typeof code === "string" ? code : "UNKNOWN";
}
