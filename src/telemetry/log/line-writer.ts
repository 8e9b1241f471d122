/** Writes log lines synchronously and without a queue, so that a crash loses none. */
import { writeSync } from "node:fs";

/** Writes from `offset` and returns the number of bytes written, like `fs.writeSync`. */
export type WriteBytes = (bytes: Uint8Array, offset: number) => number;

/**
 * Consecutive writes without progress before a line is dropped. A slow reader catches up within these, and a
 * hung reader must not block the agent.
 */
const MAX_ATTEMPTS = 10;

export const writeToStdout = createLineWriter((bytes, offset) => writeSync(1, bytes, offset));

/**
 * Returns a function that writes one line, including its newline, and never throws. If the output is full or
 * closed, the line is dropped, and the number of dropped lines is logged before the next one.
 */
export function createLineWriter(write: WriteBytes): (line: string) => void {
  let lost = 0;
  let truncated = false;
  return (line) => {
    const text = (truncated ? "\n" : "") + (lost > 0 ? lossNote(lost) : "") + line;
    const bytes = new TextEncoder().encode(text);
    const written = writeAll(bytes, write);
    if (written === bytes.length) {
      lost = 0;
      truncated = false;
      return;
    }
    lost += 1;
    if (written > 0) truncated = bytes[written - 1] !== NEWLINE;
  };
}

const NEWLINE = 10;

/** Returns the number of bytes written. */
function writeAll(bytes: Uint8Array, write: WriteBytes): number {
  let written = 0;
  for (let attempt = 0; written < bytes.length && attempt < MAX_ATTEMPTS; attempt++) {
    try {
      const taken = write(bytes, written);
      written += taken;
      if (taken > 0) attempt = -1;
    } catch (error) {
      if (!isFull(error)) return written;
    }
  }
  return written;
}

function isFull(error: unknown): boolean {
  return error instanceof Error && "code" in error && error.code === "EAGAIN";
}

function lossNote(lines: number): string {
  return `${JSON.stringify({ ts: new Date().toISOString(), level: "warn", component: "log", msg: "log lines were lost", lines })}\n`;
}
