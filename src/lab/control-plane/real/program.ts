/** Long-running programs, as this room needs them; who calls it says how they are started. */

/** A program that was started. */
export interface Program {
  readonly running: boolean;
  /** Resolves when it has ended, with its status (128 + n after signal n). */
  readonly ended: Promise<number>;
  /** Sends a signal; nothing when it has ended. */
  signal(signal: NodeJS.Signals): void;
  /** Asks it to end, waits, and kills it when it takes longer than `timeout` milliseconds. Idempotent. */
  stop(timeout?: number): Promise<void>;
  /** Kills it and waits until it is gone. Idempotent. */
  kill(): Promise<void>;
  /** The last lines that it printed. */
  tail(): string;
}

/** Starts a program; its output is appended to a log called after `name`. Resolves when it runs. */
export type StartProgram = (name: string, command: readonly string[]) => Promise<Program>;
