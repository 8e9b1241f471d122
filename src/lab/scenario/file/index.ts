/**
 * Scenario files in YAML or JSON. One schema validates them, types them and is published. An invalid file is
 * rejected with all its errors, each with its line, key path and the allowed values.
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
