/** Reads a kubeconfig, or a file that one refers to, up to a limit. */
import { closeSync, openSync, readSync } from "node:fs";
import { decodeText } from "../yaml/index.ts";

/** A cluster with embedded certificates takes about 6 kB, so this is enough for over 2,000 of them. */
export const MAX_CONFIG_BYTES = 16 * 1024 * 1024;

export const TOO_LARGE = `it is larger than ${MAX_CONFIG_BYTES / 1024 / 1024} MiB`;

/** Tokens and certificates are read for each request, and fit in one chunk. */
const chunk = Buffer.alloc(16 * 1024);

/**
 * Counts while it reads, because a device or pipe has no size and may never end.
 * @throws Node.js's error, or RangeError above the limit
 */
export function readConfigFile(path: string): string {
  const file = openSync(path, "r");
  try {
    const parts: Buffer[] = [];
    for (let size = 0; size <= MAX_CONFIG_BYTES; ) {
      const length = readSync(file, chunk);
      if (length === 0) return decodeText(Buffer.concat(parts));
      parts.push(Buffer.from(chunk.subarray(0, length)));
      size += length;
    }
    throw new RangeError(TOO_LARGE);
  } finally {
    closeSync(file);
  }
}
