import { constants } from "node:os";
import type { Ack } from "./message.ts";

const ERRNO_NAMES = new Map(Object.entries(constants.errno).map(([name, value]) => [value, name]));
// Kernel WireGuard returns it when no peer has the destination in its allowed IPs. Node.js lacks the name.
ERRNO_NAMES.set(126, "ENOKEY");

/** Returns `E<number>` if the name is unknown. @param errno positive */
export function errnoName(errno: number): string {
  return ERRNO_NAMES.get(errno) ?? `E${errno}`;
}

/** The kernel rejected a request, or a socket operation failed. */
export class NetlinkError extends Error {
  override readonly name = "NetlinkError";
  /** The errno name, such as `EEXIST`, or `E<number>` if Node.js does not know it. */
  readonly code: string;
  /** Positive. */
  readonly errno: number;

  /** `what` completes "cannot …", e.g. "add route 10.0.0.0/8". */
  constructor(what: string, ack: Ack) {
    const code = errnoName(ack.errno);
    super(`cannot ${what}: ${ack.text === undefined ? code : `${ack.text} (${code})`}`);
    this.code = code;
    this.errno = ack.errno;
  }
}

/** Whether a value is a NetlinkError with one of these codes, or with any code if none is given. */
export function isNetlinkError(value: unknown, ...codes: string[]): value is NetlinkError {
  return value instanceof NetlinkError && (codes.length === 0 || codes.includes(value.code));
}
