/**
 * Work that grows with the mesh is written as a generator, which yields wherever it may be interrupted. The agent
 * runs it in slices, so that it keeps answering probes. Other callers run it to the end with `finish`.
 */

export type Steps<Result> = Generator<void, Result, void>;

/** A step of this many nodes, routes or peers takes at most a few milliseconds. */
const ITEMS_PER_STEP = 128;

export function finish<Result>(steps: Steps<Result>): Result {
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
  }
}

export function* mapInSteps<Item, Result>(
  items: readonly Item[],
  map: (item: Item, index: number) => Result,
): Steps<Result[]> {
  const results: Result[] = [];
  for (const item of items) {
    results.push(map(item, results.length));
    if (results.length % ITEMS_PER_STEP === 0) yield;
  }
  return results;
}
