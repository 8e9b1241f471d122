/** Input and output of a command, as an interface that tests can replace. */
import { open } from "node:fs/promises";
import { hostname } from "node:os";
import { fileErrorReason, InputError } from "../../runtime/index.ts";
import { EXIT } from "./errors.ts";
import { encodeLines, type Lines } from "./lines.ts";

export interface Io {
  /** Writes to standard output. @param end follows the last line; a line break by default */
  readonly print: (lines: Lines, end?: "") => void;
  /** For output that must not be lost. @throws InputError if it cannot be written, also to a closed pipe */
  readonly printConfirmed: (lines: Lines) => Promise<void>;
  /** Like `print`, to standard error. */
  readonly printError: (lines: Lines, end?: "") => void;
  /** Reads a file, or standard input for `-`. @throws InputError on failure, or above `limit` bytes */
  readonly read: (path: string, limit: number) => Promise<string>;
  /** Like `read`, without decoding. */
  readonly readBytes: (path: string, limit: number) => Promise<Buffer>;
  /** Reads one line from standard input. Empty at the end of input. */
  readonly line: () => Promise<string>;
  readonly hostname: () => string;
  readonly isTerminal: (stream: "stdout" | "stderr") => boolean;
}

/** The part of `process` that is needed. */
export interface Streams {
  readonly stdin: AsyncIterable<Buffer>;
  readonly stdout: Output;
  readonly stderr: Output;
  exitCode?: number | string | null | undefined;
}

interface Output {
  readonly isTTY?: boolean;
  write(text: string, done?: (error?: Error | null) => void): unknown;
  on(event: "error", listener: (error: NodeJS.ErrnoException) => void): unknown;
}

/**
 * If stdout cannot be written, for example on a full disk, this reports it once and sets exit code 1. It does
 * not throw, because the agent must keep running without its log.
 */
export function processIo(streams: Streams = process, program = "kg"): Io {
  const { stdout, stderr } = streams;
  let reported = false;
  stdout.on("error", (error) => {
    // The reader closed the pipe, as in `kg plan | head`.
    if (error.code === "EPIPE") return;
    streams.exitCode = EXIT.failed;
    if (!reported)
      stderr.write(encodeLines(`${program}: cannot write to standard output: ${fileErrorReason(error)}`));
    reported = true;
  });
  stderr.on("error", () => {});
  const readBytes: Io["readBytes"] = (path, limit) =>
    path === "-" ? readStream("standard input", streams.stdin, limit) : readFile(path, limit);
  return {
    print: (lines, end) => void stdout.write(encodeLines(lines, end)),
    printConfirmed: (lines) =>
      new Promise((resolve, reject) => {
        stdout.write(encodeLines(lines), (cause) => {
          if (!cause) return resolve();
          reported = true;
          reject(new InputError(`cannot write to standard output: ${fileErrorReason(cause)}`, { cause }));
        });
      }),
    printError: (lines, end) => void stderr.write(encodeLines(lines, end)),
    read: async (path, limit) => (await readBytes(path, limit)).toString("utf8"),
    readBytes,
    line: () => readLine(streams.stdin),
    hostname,
    isTerminal: (stream) => streams[stream].isTTY === true,
  };
}

async function readFile(path: string, limit: number): Promise<Buffer> {
  try {
    await using file = await open(path, "r");
    return await collect(path, file.createReadStream({ autoClose: false }), limit);
  } catch (cause) {
    throw readError(path, cause);
  }
}

async function readLine(chunks: AsyncIterable<Buffer>): Promise<string> {
  let text = "";
  for await (const chunk of chunks) {
    text += chunk.toString("utf8");
    if (text.includes("\n")) break;
  }
  return text.split("\n")[0] ?? "";
}

async function readStream(name: string, chunks: AsyncIterable<Buffer>, limit: number): Promise<Buffer> {
  try {
    return await collect(name, chunks, limit);
  } catch (cause) {
    throw readError(name, cause);
  }
}

function readError(name: string, cause: unknown): InputError {
  if (cause instanceof InputError) return cause;
  return new InputError(`cannot read ${name}: ${fileErrorReason(cause)}`, { cause });
}

async function collect(name: string, chunks: AsyncIterable<Buffer>, limit: number): Promise<Buffer> {
  const parts: Buffer[] = [];
  let size = 0;
  for await (const chunk of chunks) {
    size += chunk.length;
    if (size > limit) throw new InputError(`cannot read ${name}: larger than ${limit} bytes`);
    parts.push(chunk);
  }
  return Buffer.concat(parts);
}
