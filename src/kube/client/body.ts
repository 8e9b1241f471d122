/** Reads response bodies with bounded memory: as a whole, or line by line. */
import type { IncomingMessage } from "node:http";
import type { Clock } from "../../runtime/index.ts";
import { ProtocolError } from "../errors.ts";

/** A body that stalls for this long means a dead connection or a hung server. */
const STALL_TIMEOUT_MS = 30_000;

export interface ReadBodyOptions {
  /** For messages: `list nodes`. */
  readonly action: string;
  readonly maxBytes: number;
  readonly signal?: AbortSignal | undefined;
  readonly clock: Clock;
}

/** Rejects with ProtocolError if the body is too large, truncated or stalled, or with the abort reason. */
export function readBody(body: IncomingMessage, options: ReadBodyOptions): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const buffer = new ByteBuffer();

    const fail = (code: string, reason: string) => {
      cancel();
      body.removeAllListeners("data");
      body.destroy();
      if (options.signal?.aborted) reject(options.signal.reason);
      else reject(new ProtocolError(code, `cannot ${options.action}: ${reason}`));
    };
    const wait = () =>
      options.clock.after(STALL_TIMEOUT_MS, () =>
        fail("Silent", `the response stalled after ${buffer.length} bytes`),
      );
    let cancel = wait();

    body.on("data", (chunk: Buffer) => {
      cancel();
      cancel = wait();
      const isTooLarge = buffer.length + chunk.length > options.maxBytes;
      if (isTooLarge) fail("TooLarge", `the response is larger than ${options.maxBytes} bytes`);
      else buffer.append(chunk);
    });
    body.on("end", () => {
      cancel();
      resolve(buffer.take());
    });
    body.on("error", () => fail("CutOff", `the connection was lost after ${buffer.length} bytes`));
  });
}

/** etcd stores objects of up to 1.5 MiB, and JSON with managed fields can be two or three times that. */
const MAX_LINE_BYTES = 8 * 1024 * 1024;

const NEWLINE = 0x0a;

/** Splits a stream into non-empty lines. It uses bytes, since a chunk can end inside a UTF-8 character. */
export class LineSplitter {
  readonly #onLine: (line: Buffer) => void;
  readonly #maxBytes: number;
  readonly #partialLine = new ByteBuffer();

  constructor(onLine: (line: Buffer) => void, limit: number = MAX_LINE_BYTES) {
    this.#onLine = onLine;
    this.#maxBytes = limit;
  }

  /** The length of the incomplete last line. */
  get unfinishedBytes(): number {
    return this.#partialLine.length;
  }

  /** Calls back for each line that ends in the chunk. @throws ProtocolError if a line is too long */
  push(chunk: Buffer): void {
    let start = 0;
    for (;;) {
      const end = chunk.indexOf(NEWLINE, start);
      if (end < 0) break;
      this.#finish(chunk.subarray(start, end));
      start = end + 1;
    }
    this.#buffer(chunk.subarray(start));
  }

  /** Most lines lie within one chunk and need no copy. */
  #finish(rest: Buffer): void {
    if (this.#partialLine.length === 0) {
      this.#checkLength(rest.length);
      if (rest.length > 0) this.#onLine(rest);
      return;
    }
    this.#buffer(rest);
    this.#onLine(this.#partialLine.take());
  }

  #buffer(chunk: Buffer): void {
    this.#checkLength(this.#partialLine.length + chunk.length);
    if (chunk.length > 0) this.#partialLine.append(chunk);
  }

  #checkLength(bytes: number): void {
    if (bytes <= this.#maxBytes) return;
    throw new ProtocolError(
      "TooLarge",
      `cannot read a line of the stream: it is longer than ${this.#maxBytes} bytes`,
    );
  }
}

/** The first chunk of a line or body is rarely smaller. */
const MIN_CAPACITY = 1024;

/**
 * A growable buffer that uses at most twice the size of its content. A list of chunks would cost an object
 * per chunk, even for chunks of one byte.
 */
class ByteBuffer {
  #buffer = Buffer.alloc(0);
  #length = 0;

  get length(): number {
    return this.#length;
  }

  /** Copies the chunk, so that its memory is not retained. */
  append(chunk: Buffer): void {
    const needed = this.#length + chunk.length;
    if (needed > this.#buffer.length) {
      const larger = Buffer.allocUnsafeSlow(Math.max(needed, this.#buffer.length * 2, MIN_CAPACITY));
      this.#buffer.copy(larger, 0, 0, this.#length);
      this.#buffer = larger;
    }
    chunk.copy(this.#buffer, this.#length);
    this.#length = needed;
  }

  /** Hands the content to the caller and empties the buffer. */
  take(): Buffer {
    const taken = this.#buffer.subarray(0, this.#length);
    this.#buffer = Buffer.alloc(0);
    this.#length = 0;
    return taken;
  }
}
