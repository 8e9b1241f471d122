/** The hidden verb `lab delay QUEUE DELAY JITTER`: holds the packets of a queue of its network; the kernel keeps them, whatever they are. */
import { openPacketQueue } from "../../../linux/index.ts";
import { Holding } from "./delay-queue.ts";

/** What it prints once packets may come. */
export const READY = "ready";

/**
 * Holds packets until SIGTERM; then it lets all go at once, and nothing is lost if no more come.
 * @param args number of the queue, milliseconds of delay, milliseconds of jitter
 */
export async function serveDelay(args: readonly string[]): Promise<void> {
  const [number = 0, delay = 0, jitter = 0] = args.map(Number);
  const holding = new Holding({ delay, jitter });
  let timer: NodeJS.Timeout | undefined;
  let timerFor = Number.POSITIVE_INFINITY;

  const queue = openPacketQueue({
    queue: number,
    onPacket: (id) => {
      holding.take(id, performance.now());
      schedule();
    },
  });

  const schedule = (): void => {
    const next = holding.next;
    if (next === undefined || next >= timerFor) return;
    clearTimeout(timer);
    timerFor = next;
    timer = setTimeout(releaseDue, next - performance.now());
  };
  const releaseDue = (): void => {
    timerFor = Number.POSITIVE_INFINITY;
    queue.release(holding.due(performance.now()));
    schedule();
  };

  const ended = new Promise<void>((resolve) => {
    process.once("SIGTERM", resolve);
  });
  // The queue alone is no reason for the process to live on.
  const alive = setInterval(() => undefined, 60_000);
  process.stdout.write(`${READY}\n`);
  await ended;
  clearInterval(alive);
  clearTimeout(timer);
  queue.drain();
  queue.release(holding.due(Number.POSITIVE_INFINITY));
  queue.close();
}
