/** The loss meter: pings one path 100 times a second with fping while something happens to it. */
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { MeasurementError } from "../errors.ts";
import type { ExecTarget } from "../hosts/command.ts";
import { Daemon } from "../hosts/daemon.ts";
import { requireProgram } from "../preflight.ts";
import { scaledTimeout } from "../wait.ts";
import { hasReplySince, readStream, type StreamResult, type StreamTiming } from "./stream-result.ts";

const TIMING: StreamTiming = {
  interval: scaledTimeout(10),
  // A late reply is not a loss: on a busy machine, packets queue for a second or more.
  timeout: scaledTimeout(3000),
  // Well above scheduling delays on a busy machine.
  maxPause: scaledTimeout(1000),
};

/** Milliseconds to wait for replies in flight. Far above the lab's round-trip times. */
const GRACE = scaledTimeout(300);

/** Milliseconds to wait for the first reply, and for fping to exit. */
const PROCESS_TIMEOUT = scaledTimeout(2000);

/** A running measurement. fping runs among the processes of the sending host, and dies with it. */
export class PingStream {
  readonly #fping: Daemon;
  readonly #start = Date.now();

  private constructor(fping: Daemon) {
    this.#fping = fping;
  }

  /**
   * Starts pinging from the network of a pod or host, and waits up to 2 s for the first reply.
   * @param log a new file for fping's output
   */
  static async start(from: ExecTarget, to: string, log: string): Promise<PingStream> {
    requireProgram("fping", "measure packet loss");
    const { interval, timeout } = TIMING;
    // -i stops fping from sending faster to catch up after a delay. It has room for only
    // 1 + timeout / period unanswered pings (event_storage_count in fping.c, 5.1), and more
    // than that corrupt its timeout queue.
    const command = ["fping", "-l", "-D", "-p", `${interval}`, "-i", `${interval}`, "-t", `${timeout}`, to];
    const name = `the ping stream from ${from.name} to ${to}`;
    const fping = await Daemon.start({ name, target: from, command, log });
    await waitForReply(fping, 0, PROCESS_TIMEOUT, 10);
    return new PingStream(fping);
  }

  /**
   * Ends the measurement and reports on the pings sent before this call.
   * @throws MeasurementError if fping exited early or stalled, because an outage could have gone unseen
   */
  async stop(): Promise<StreamResult> {
    const fping = this.#fping;
    const end = Date.now();
    await sleep(GRACE);
    // On a dead path, fping reports each ping only when it times out.
    await waitForReply(fping, end + TIMING.interval, TIMING.timeout, GRACE);
    if (!fping.running) {
      throw new MeasurementError(fping.name, `ended early: fping exited with status ${await fping.ended}`);
    }
    const interrupted = Date.now();
    await fping.stop(PROCESS_TIMEOUT, "SIGINT");
    const window = { start: this.#start, end, interrupted };
    const result = readStream(readFileSync(fping.log, "utf8"), window, TIMING);
    if ("invalid" in result) throw new MeasurementError(fping.name, result.invalid);
    return result;
  }

  /** Ends a stream that only generated traffic. */
  discard(): Promise<void> {
    return this.#fping.kill();
  }
}

async function waitForReply(fping: Daemon, since: number, timeout: number, poll: number): Promise<void> {
  const deadline = Date.now() + timeout;
  while (fping.running && Date.now() < deadline && !hasReplySince(readFileSync(fping.log, "utf8"), since)) {
    await sleep(poll);
  }
}
