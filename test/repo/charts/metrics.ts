/** Whether queries in the charts ask for what there is. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";

const SOURCES = ["src/agent/metrics.ts", "src/webhook/metrics.ts", "src/clustermesh/controller/metrics.ts"];

/** Fails for a metric of ours that no program has. */
export function assertMetricsExist(query: string): void {
  const code = SOURCES.map((file) => readFileSync(file, "utf8")).join("\n");
  for (const [metric] of query.matchAll(/\bkilo(?:mesh)?_\w+/g)) {
    // Some names are put together there.
    const short = metric.replace("kilomesh_clustermesh_", "");
    assert.ok(code.includes(`"${metric}"`) || code.includes(`"${short}"`), metric);
  }
}
