/** How often a property is tried, and from which seed. */
import type fc from "fast-check";

/** Few runs in `make check`; the suite `fuzz` sets a factor (scripts/suites/table.mjs). Any whole number from 1 by hand: FUZZ=100. */
const FACTOR = wholeNumber("FUZZ") ?? 1;

/** One seed for all properties of a run, so that a failure in CI is repeated by FUZZ_SEED=<seed>; the report of a failure also names its path. */
const SEED = wholeNumber("FUZZ_SEED") ?? Math.floor(Math.random() * 2 ** 31);

console.log(`fuzz: FUZZ=${FACTOR} FUZZ_SEED=${SEED}`);

/**
 * Parameters of `fc.assert`: `few` runs, times the factor.
 * @param examples tried first, every time: samples that are whole, and counterexamples that were found once
 */
export function runs<Values>(few: number, examples: Values[] = []): fc.Parameters<Values> {
  return { numRuns: few * FACTOR, seed: SEED, examples };
}

function wholeNumber(variable: string): number | undefined {
  const number = Number(process.env[variable] ?? Number.NaN);
  return Number.isInteger(number) && number >= 0 ? number : undefined;
}
