/**
 * scenario-file: scenarios of the lab as YAML or JSON files.
 *
 * Promises: one schema is published, checks files and types them; a file with mistakes is refused with all of them, each with its line, the
 * path in the file, the value, what is allowed, and what was probably meant. What is read here is only read: nothing is built.
 */
export { mistakesOf } from "./check.ts";
export type { Expect, FaultExpect } from "./expect-schema.ts";
export type { FaultStep } from "./fault-schema.ts";
export { unfitParts } from "./fit.ts";
export { pathText } from "./mistake.ts";
export { closed, milliseconds } from "./parts.ts";
export { type Ends, matchingPairs, pathMatcher } from "./patterns.ts";
export { planOf, podNames, type RunPlan } from "./plan.ts";
export { readScenarioFile } from "./read.ts";
export { SCENARIO_SCHEMA } from "./schema.ts";
