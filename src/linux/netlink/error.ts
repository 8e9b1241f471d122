import { constants } from "node:os";
import type { Ack } from "./message.ts";

const ERRNO_NAMES = new Map(Object.entries(constants.errno).map(([name, value]) => [value, name]));

/** The kernel rejected a request, or a socket operation failed. */
export class NetlinkError extends Error {
  override readonly name = "NetlinkError";
  /** The errno name, such as `EEXIST`, or `E<number>` if Node.js does not know it. */
  readonly code: string;
  /** Positive. */
  readonly errno: number;

  /** `what` completes "cannot …", e.g. "add route 10.0.0.0/8". */
  constructor(what: string, ack: Ack) {
    const code = ERRNO_NAMES.get(ack.errno) ?? `E${ack.errno}`;
    super(`cannot ${what}: ${ack.text === undefined ? code : `${ack.text} (${code})`}`);
    this.code = code;
    this.errno = ack.errno;
  }
}

/** Whether a value is a NetlinkError with one of these codes, or with any code if none is given. */
export function isNetlinkError(value: unknown, ...codes: string[]): value is NetlinkError {
  return value instanceof NetlinkError && (codes.length === 0 || codes.includes(value.code));
}
