/** Benchmarks, their figures, and the comparison of a figure with its goal. */

export interface Benchmark {
  /** As in `make bench WHAT=NAME`. */
  readonly name: string;
  readonly title: string;
  /** Markdown for the page of figures. */
  readonly method: string;
  run(): Promise<Result>;
}

export interface Result {
  readonly figures: readonly Figure[];
  /** Measurements without goals. The first row is the header. */
  readonly table?: readonly (readonly string[])[];
}

export interface Figure {
  readonly name: string;
  readonly value: number;
  readonly unit: string;
  readonly goal: number;
  readonly kind: keyof typeof TOLERANCE;
  readonly note?: string | undefined;
}

/**
 * The factor by which a figure may miss its goal before the command fails. Times depend on the machine more
 * than sizes do. A `minimum` is a lower bound, and all others are upper bounds. An `unmet` goal is known to
 * be out of reach for now, so a miss is reported but does not fail.
 */
const TOLERANCE = { count: 1, time: 3, size: 1.5, minimum: 0.9, unmet: Number.POSITIVE_INFINITY };

/** Something that may happen at most `goal` times. */
export function count(name: string, value: number, goal = 0, note?: string): Figure {
  return { name, value, unit: "", goal, kind: "count", note };
}

/** The median of several durations. */
export function seconds(name: string, values: readonly number[], goal: number, note?: string): Figure {
  return { name, value: median(values), unit: "s", goal, kind: "time", note };
}

export function megabytes(name: string, value: number, goal: number): Figure {
  return { name, value, unit: "MB", goal, kind: "size" };
}

export function judge({ kind, value, goal }: Pick<Figure, "kind" | "value" | "goal">) {
  const isWithin = (limit: number) => (kind === "minimum" ? value >= limit : value <= limit);
  return { met: isWithin(goal), fails: !isWithin(goal * TOLERANCE[kind]) };
}

/** For example `ok    start: 1.50 s (goal at most 2 s)`. */
export function figureLine(figure: Figure): string {
  const { name, value, unit, note } = figure;
  const details = [`goal ${goalText(figure)}`, note].filter(Boolean).join("; ");
  return `${judge(figure).met ? "ok  " : "MISS"}  ${name}: ${quantity(value, unit)} (${details})`;
}

export function goalText({ kind, goal, unit }: Figure): string {
  return goal === 0 ? "0" : `${kind === "minimum" ? "at least" : "at most"} ${`${goal} ${unit}`.trim()}`;
}

/** Rounds to about three significant digits. */
export function quantity(value: number, unit = ""): string {
  const digits = Number.isInteger(value) || value >= 100 ? 0 : value < 10 ? 2 : 1;
  const text = value.toLocaleString("en-US", {
    minimumFractionDigits: digits,
    maximumFractionDigits: digits,
  });
  return `${text} ${unit}`.trim();
}

/** Of an even number of values, returns the lower middle one. @throws RangeError for no values, or NaN */
export function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b);
  const middle = sorted[Math.floor((sorted.length - 1) / 2)];
  if (middle === undefined || sorted.some(Number.isNaN)) throw new RangeError("there is no measurement");
  return middle;
}

export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

/** Measures items one after another. */
export async function each<Item, T>(
  items: readonly Item[],
  measure: (item: Item) => Promise<T>,
): Promise<T[]> {
  const results: T[] = [];
  for (const item of items) results.push(await measure(item));
  return results;
}

export function repeat<T>(times: number, measure: (round: number) => Promise<T>): Promise<T[]> {
  return each([...Array(times).keys()], measure);
}

/** Runs `action`, and then stops the resource. */
export async function using<Resource extends { stop(): Promise<void> }, T>(
  starting: Promise<Resource>,
  action: (resource: Resource) => Promise<T>,
): Promise<T> {
  const resource = await starting;
  return action(resource).finally(() => resource.stop());
}
