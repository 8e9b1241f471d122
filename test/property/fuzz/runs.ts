/** The number of runs and the seed of the fuzz tests. */
import type fc from "fast-check";

/** Multiplies the number of runs. The `fuzz` suite raises it; set FUZZ=100 for a long run by hand. */
const FACTOR = wholeNumber("FUZZ") ?? 1;

/** All properties share one seed, so that FUZZ_SEED=<seed> reproduces a failure from CI. */
const SEED = wholeNumber("FUZZ_SEED") ?? Math.floor(Math.random() * 2 ** 31);

console.log(`fuzz: FUZZ=${FACTOR} FUZZ_SEED=${SEED}`);

/**
 * Returns the parameters for `fc.assert`, with `baseRuns` multiplied by FUZZ.
 * @param examples always tried first: valid samples and known counterexamples
 */
export function runs<Values>(baseRuns: number, examples: Values[] = []): fc.Parameters<Values> {
  return { numRuns: baseRuns * FACTOR, seed: SEED, examples };
}

function wholeNumber(variable: string): number | undefined {
  const number = Number(process.env[variable] ?? Number.NaN);
  return Number.isInteger(number) && number >= 0 ? number : undefined;
}
