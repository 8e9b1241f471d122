/** What decoders may do with whatever comes: throw errors of ours, nothing else; take time that grows with the input, and memory too. */
import assert from "node:assert/strict";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

type ErrorClass = abstract new (...args: never[]) => Error;

/** Runs it; what it throws must be one of these. Undefined when it threw. */
export function onlyThrows<T>(run: () => T, ...classes: readonly ErrorClass[]): T | undefined {
  try {
    return run();
  } catch (error) {
    assertOurs(error, classes);
    assertShort(error);
    return undefined;
  }
}

/** The same for what tells a user of every mistake in a file at once, each in a line. */
export function onlyTells<T>(run: () => T, ...classes: readonly ErrorClass[]): T | undefined {
  try {
    return run();
  } catch (error) {
    assertOurs(error, classes);
    return undefined;
  }
}

/** As `onlyThrows`, for what is waited for. */
export async function onlyRejects<T>(
  promise: Promise<T>,
  ...classes: readonly ErrorClass[]
): Promise<T | undefined> {
  try {
    return await promise;
  } catch (error) {
    assertOurs(error, classes);
    assertShort(error);
    return undefined;
  }
}

/** Messages go to logs and terminals: none may repeat megabytes of what came. */
const LONGEST_MESSAGE = 4_000;

function assertShort(error: unknown): void {
  const { length } = String(error);
  assert.ok(length <= LONGEST_MESSAGE, `a message of ${length} characters`);
}

function assertOurs(error: unknown, classes: readonly ErrorClass[]): void {
  assert.ok(error instanceof Error, `not even an error: ${String(error)}`);
  const isOurs = classes.some((known) => error instanceof known);
  assert.ok(isOurs, `${error.constructor.name} is no error of ours: ${error.stack}`);
}

/**
 * Work that grows with its input and not with the square of it. Measured is the CPU time of one size and of eight times that: eight times
 * the work for what is linear, 64 times for what is quadratic. The shortest time of each counts, since others use the machine too.
 * @param make input of a size
 * @param size of the smaller input: large enough for some milliseconds
 */
export function assertGrowsWithInput<Input>(
  make: (size: number) => Input,
  run: (input: Input) => void,
  size: number,
): void {
  const small = make(size);
  const large = make(size * 8);
  run(small);
  let [least, most] = [Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY];
  for (let tries = 0; tries < TRIES; tries++) {
    least = Math.min(
      least,
      cpuTime(() => run(small)),
    );
    most = Math.min(
      most,
      cpuTime(() => run(large)),
    );
    if (most <= FACTOR * Math.max(least, LEAST_MICROSECONDS)) return;
  }
  assert.fail(`${size * 8} takes ${(most / least).toFixed(1)} times as long as ${size}`);
}

/** Between 8 (linear, 10 with a logarithm) and 64 (quadratic). */
const FACTOR = 28;
const TRIES = 20;
/** Shorter than this the clock of the CPU says nothing. */
const LEAST_MICROSECONDS = 200;

/** Both parts: the kernel measures the sum, and guesses by its ticks which part of it was whose. */
function cpuTime(run: () => void): number {
  const before = process.cpuUsage();
  run();
  const { user, system } = process.cpuUsage(before);
  return user + system;
}

/** Bytes that stay in memory after `run`, as long as what it returns is held. */
export function retainedBytes(run: () => unknown): number {
  collectGarbage();
  const before = usedBytes();
  const held = run();
  collectGarbage();
  const after = usedBytes();
  return held === before ? 0 : after - before;
}

function usedBytes(): number {
  const { heapUsed, external } = process.memoryUsage();
  return heapUsed + external;
}

let gc: (() => void) | undefined;

function collectGarbage(): void {
  setFlagsFromString("--expose-gc");
  gc ??= runInNewContext("gc") as () => void;
  gc();
}
