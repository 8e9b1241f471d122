/** Captures what a command prints. */
import { type Io, processIo } from "./io.ts";

export interface CaptureOptions {
  readonly stdin?: string | Buffer;
  /** @default false */
  readonly isTerminal?: boolean;
}

/** The real `Io`, on streams in memory. `output.all` has both streams, in the order of their writes. */
export function capturedIo({ stdin = "", isTerminal = false }: CaptureOptions = {}) {
  const output = { stdout: "", stderr: "", all: "" };
  const stream = (name: "stdout" | "stderr") => ({
    isTTY: isTerminal,
    on() {},
    write(text: string, done?: () => void) {
      output[name] += text;
      output.all += text;
      done?.();
    },
  });
  const input = {
    async *[Symbol.asyncIterator]() {
      yield Buffer.from(stdin);
    },
  };
  const io: Io = processIo({ stdin: input, stdout: stream("stdout"), stderr: stream("stderr") });
  return { io, output };
}
