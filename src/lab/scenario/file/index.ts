/**
 * Scenario files in YAML or JSON. One schema validates them, types them and is published. An invalid file is
 * rejected with all its errors, each with its line, key path and the allowed values.
 */

export { scenarioHosts } from "../scenario.ts";
export { checkConsistency } from "./consistency.ts";
export { type Ends, matchingPairs, pathMatcher, pathName } from "./patterns.ts";
export { joiningNodes, planOf, podNames, type RunPlan } from "./plan.ts";
export { readScenarioFile } from "./read.ts";
export type { Expect, FaultExpect, FaultStep } from "./schema.ts";
export { SCENARIO_SCHEMA } from "./schema.ts";
export { parseDuration, strictObject } from "./schema-types.ts";
export { validate } from "./validate.ts";
export { pathText } from "./violation.ts";
