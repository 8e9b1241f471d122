/**
 * Runs a scenario file and reports the results.
 *
 * A report contains only what was observed on the hosts or measured through them, and never a private key.
 * Its schema is published and versioned. The lab is always removed, however the run ends.
 */
export { keepAfterReport } from "./keep.ts";
export { readPlan } from "./read-plan.ts";
export { REPORT_SCHEMA } from "./report-schema.ts";
export { reportText } from "./report-text.ts";
export { runScenario } from "./run.ts";
