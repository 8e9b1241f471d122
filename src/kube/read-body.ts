/** Reads the body of an answer as a whole, bounded in size and time. */
import type { IncomingMessage } from "node:http";
import type { Clock } from "../runtime/index.ts";
import { ProtocolError } from "./errors.ts";
import { GatheredBytes } from "./gathered-bytes.ts";

/** A body that stands still for this long is given up: the connection is dead, or the server hangs. */
const STANDSTILL_MS = 30_000;

export interface ReadBodyOptions {
  /** For messages: `list nodes`. */
  readonly what: string;
  readonly maxBytes: number;
  readonly signal?: AbortSignal | undefined;
  readonly clock: Clock;
}

/** The whole body. Rejects with ProtocolError when it is too large, cut off or stands still, and with the signal's reason. */
export function readBody(body: IncomingMessage, options: ReadBodyOptions): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const gathered = new GatheredBytes();

    const fail = (code: string, reason: string) => {
      cancel();
      body.removeAllListeners("data");
      body.destroy();
      if (options.signal?.aborted) reject(options.signal.reason);
      else reject(new ProtocolError(code, `cannot ${options.what}: ${reason}`));
    };
    const wait = () =>
      options.clock.after(STANDSTILL_MS, () =>
        fail("Silent", `the answer stopped after ${gathered.length} bytes`),
      );
    let cancel = wait();

    body.on("data", (chunk: Buffer) => {
      cancel();
      cancel = wait();
      const isTooLarge = gathered.length + chunk.length > options.maxBytes;
      if (isTooLarge) fail("TooLarge", `the answer is larger than ${options.maxBytes} bytes`);
      else gathered.put(chunk);
    });
    body.on("end", () => {
      cancel();
      resolve(gathered.take());
    });
    body.on("error", () => fail("CutOff", `the connection was cut after ${gathered.length} bytes`));
  });
}
