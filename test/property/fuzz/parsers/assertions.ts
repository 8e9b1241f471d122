/** Assertions for parsers: they throw only their declared errors, and use linear time and memory. */
import assert from "node:assert/strict";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

type ErrorClass = abstract new (...args: never[]) => Error;

/** Returns the result, or undefined if `run` threw a short error of one of `classes`. Fails otherwise. */
export function onlyThrows<T>(run: () => T, ...classes: readonly ErrorClass[]): T | undefined {
  try {
    return run();
  } catch (error) {
    assertErrorClass(error, classes);
    assertShort(error);
    return undefined;
  }
}

/** Like `onlyThrows` without the length limit, for errors that list every mistake in a file. */
export function onlyThrowsAnyLength<T>(run: () => T, ...classes: readonly ErrorClass[]): T | undefined {
  try {
    return run();
  } catch (error) {
    assertErrorClass(error, classes);
    return undefined;
  }
}

/** Like `onlyThrows`, for a promise. */
export async function onlyRejects<T>(
  promise: Promise<T>,
  ...classes: readonly ErrorClass[]
): Promise<T | undefined> {
  try {
    return await promise;
  } catch (error) {
    assertErrorClass(error, classes);
    assertShort(error);
    return undefined;
  }
}

/** Messages go to logs and terminals, so they must not quote large input. */
const MAX_MESSAGE_LENGTH = 4_000;

function assertShort(error: unknown): void {
  const { length } = String(error);
  assert.ok(length <= MAX_MESSAGE_LENGTH, `a message of ${length} characters`);
}

function assertErrorClass(error: unknown, classes: readonly ErrorClass[]): void {
  assert.ok(error instanceof Error, `not an Error: ${String(error)}`);
  const isExpected = classes.some((known) => error instanceof known);
  assert.ok(isExpected, `unexpected ${error.constructor.name}: ${error.stack}`);
}

/**
 * Asserts that `run` is not quadratic, by comparing its CPU time at `size` and at eight times that. Uses the
 * fastest of several runs, because the machine may be busy.
 * @param size large enough for a run to take a few milliseconds
 */
export function assertLinearTime<Input>(
  make: (size: number) => Input,
  run: (input: Input) => void,
  size: number,
): void {
  const small = make(size);
  const large = make(size * 8);
  run(small);
  let [smallTime, largeTime] = [Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY];
  for (let tries = 0; tries < TRIES; tries++) {
    smallTime = Math.min(
      smallTime,
      cpuTime(() => run(small)),
    );
    largeTime = Math.min(
      largeTime,
      cpuTime(() => run(large)),
    );
    if (largeTime <= FACTOR * Math.max(smallTime, MIN_MICROSECONDS)) return;
  }
  assert.fail(`${size * 8} takes ${(largeTime / smallTime).toFixed(1)} times as long as ${size}`);
}

/** Between 8 (linear, 10 with a logarithm) and 64 (quadratic). */
const FACTOR = 28;
const TRIES = 20;
/** CPU times below this are too imprecise to compare. */
const MIN_MICROSECONDS = 200;

/** Adds user and system time, because the kernel measures their sum but only samples the split. */
function cpuTime(run: () => void): number {
  const before = process.cpuUsage();
  run();
  const { user, system } = process.cpuUsage(before);
  return user + system;
}

/** Returns how much memory the result of `run` retains. */
export function retainedBytes(run: () => unknown): number {
  collectGarbage();
  const before = usedBytes();
  const result = run();
  collectGarbage();
  const after = usedBytes();
  return result === before ? 0 : after - before;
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
