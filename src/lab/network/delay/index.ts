/**
 * The hidden subcommand `lab delay QUEUE DELAY JITTER`, which delays the packets of a netfilter queue. The
 * packets stay in the kernel, and this process only decides when to release them.
 */
import { once } from "node:events";
import { openPacketQueue } from "../../../linux/index.ts";
import { DelayQueue } from "./delay-queue.ts";

/** Printed when the queue is open. */
export const READY = "ready";

/**
 * Delays packets until SIGTERM, then releases all that are queued.
 * @param args the queue number, the delay and the jitter, with both times in milliseconds
 */
export async function serveDelay(args: readonly string[]): Promise<void> {
  const [number = 0, delay = 0, jitter = 0] = args.map(Number);
  const delayed = new DelayQueue({ delay, jitter });
  let timer: NodeJS.Timeout | undefined;
  let timerDueAt = Number.POSITIVE_INFINITY;

  const queue = openPacketQueue({
    queue: number,
    onPacket: (id) => {
      delayed.add(id, performance.now());
      schedule();
    },
  });

  const schedule = (): void => {
    const next = delayed.next;
    if (next === undefined || next >= timerDueAt) return;
    clearTimeout(timer);
    timerDueAt = next;
    timer = setTimeout(releaseDue, next - performance.now());
  };
  const releaseDue = (): void => {
    timerDueAt = Number.POSITIVE_INFINITY;
    queue.release(delayed.due(performance.now()));
    schedule();
  };

  const terminated = once(process, "SIGTERM");
  // The queue does not keep the event loop alive.
  const keepAlive = setInterval(() => undefined, 60_000);
  process.stdout.write(`${READY}\n`);
  await terminated;
  clearInterval(keepAlive);
  clearTimeout(timer);
  queue.drain();
  queue.release(delayed.due(Number.POSITIVE_INFINITY));
  queue.close();
}
