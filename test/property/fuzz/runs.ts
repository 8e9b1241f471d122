/** The number of runs of the fuzz tests. scripts/suites/seed.mjs sets their seed. */
import type fc from "fast-check";

/** Multiplies the number of runs. The `fuzz` suite raises it; set FUZZ=100 for a long run by hand. */
const FACTOR = Number(process.env.FUZZ || 1);

/**
 * Returns the parameters for `fc.assert`, with `baseRuns` multiplied by FUZZ.
 * @param examples always tried first: valid samples and known counterexamples
 */
export function runs<Values>(baseRuns: number, examples: Values[] = []): fc.Parameters<Values> {
  return { numRuns: baseRuns * FACTOR, examples };
}
