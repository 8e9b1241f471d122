/**
 * Detects and kills a wireguard-go that accepts connections but never responds. Such a device can be neither
 * read nor changed until its process is replaced. A process that uses CPU time is left alone: it may be
 * forwarding packets, and a restart ends every session on the host.
 */
import { DeviceError } from "./errors.ts";
import { activityOf, holdsSocket, type ProcessActivity, processOfDevice, waitForExit } from "./process.ts";

/** Each timeout takes 5 s. Three of them give two intervals in which to observe CPU usage. */
const MAX_IDLE_TIMEOUTS = 3;

export interface HangDetectorOptions {
  /** The link name. */
  readonly name: string;
  /** The path of the UAPI socket. */
  readonly socket: string;
  /** Called after a process was killed. */
  readonly onWarning: (message: string) => void;
}

/** The state of the process after a read timed out. */
interface ProcessSample {
  readonly pid: number;
  readonly activity: ProcessActivity;
}

/** Counts consecutive read timeouts during which the process was idle. */
export class HangDetector {
  readonly #options: HangDetectorOptions;
  #idleTimeouts = 0;
  #last: ProcessSample | undefined;

  constructor(options: HangDetectorOptions) {
    this.#options = options;
  }

  /**
   * Runs `read`. After the third idle timeout in a row, kills the process and reads again. The device is then
   * missing, so the next reconcile recreates it.
   */
  async read<T>(read: () => Promise<T>): Promise<T> {
    try {
      const seen = await read();
      this.#reset();
      return seen;
    } catch (error) {
      const sample = isTimeout(error) ? await this.#sampleProcess() : undefined;
      this.#count(sample);
      if (sample === undefined || this.#idleTimeouts < MAX_IDLE_TIMEOUTS) throw error;
      this.#reset();
      if (!(await this.#kill(sample.pid))) throw error;
      return await read();
    }
  }

  /** Resolves to undefined unless the process is confirmed to hold the device's socket. */
  async #sampleProcess(): Promise<ProcessSample | undefined> {
    const { name, socket } = this.#options;
    const pid = await processOfDevice(name);
    if (pid === undefined || !(await holdsSocket(pid, socket))) return undefined;
    const activity = await activityOf(pid);
    return activity === undefined ? undefined : { pid, activity };
  }

  /** Any activity restarts the count. */
  #count(sample: ProcessSample | undefined): void {
    const continued = sample !== undefined && this.#last !== undefined && wasIdle(this.#last, sample);
    this.#idleTimeouts = sample === undefined ? 0 : continued ? this.#idleTimeouts + 1 : 1;
    this.#last = sample;
  }

  #reset(): void {
    this.#idleTimeouts = 0;
    this.#last = undefined;
  }

  /** Resolves to whether the process has exited. */
  async #kill(pid: number): Promise<boolean> {
    const { name, onWarning } = this.#options;
    process.kill(pid, "SIGKILL");
    if (!(await waitForExit(pid))) return false;
    onWarning(
      `wireguard-go of ${name} (process ${pid}) did not respond ${MAX_IDLE_TIMEOUTS} times in a row and was idle; it was killed and will be restarted`,
    );
    return true;
  }
}

/** Stopped, traced and zombie; see proc(5). Uninterruptible sleep (D) is judged by CPU time instead. */
const STOPPED_STATES = new Set(["T", "t", "Z"]);

/** A runnable process without CPU time is not hung. It is waiting for a CPU on an overloaded machine. */
const RUNNABLE = "R";

function wasIdle(before: ProcessSample, now: ProcessSample): boolean {
  if (before.pid !== now.pid) return false;
  if (STOPPED_STATES.has(now.activity.state)) return true;
  return now.activity.state !== RUNNABLE && now.activity.ticks === before.activity.ticks;
}

function isTimeout(error: unknown): boolean {
  return error instanceof DeviceError && error.code === "DEVICE_TIMEOUT";
}
