/** Page for metrics, from the registries that programs make at their start. */
import { createAgentMetrics } from "../../../../src/agent/metrics.ts";
import { createControllerMetrics } from "../../../../src/clustermesh/controller/metrics.ts";
import type { Registry } from "../../../../src/telemetry/index.ts";
import { createWebhookMetrics } from "../../../../src/webhook/metrics.ts";
import { code, page, table } from "./markdown.ts";

/** What each program serves, and where. */
const PROGRAMS: readonly (readonly [title: string, where: string, registry: Registry])[] = [
  ["The agent", "`kg`, port 1107 of each node (`--listen`).", createAgentMetrics().registry],
  [
    "The controller of clusters",
    "`kg clustermesh`, port 8080 (`--metrics-bind-address`).",
    createControllerMetrics().registry,
  ],
  ["The webhook", "`kg webhook`, port 1107 (`--listen-metrics`).", createWebhookMetrics().registry],
];

export function metricsPage(): string {
  return page(
    "Metrics",
    "the registries in src",
    "In Prometheus' text format at `/metrics`, in clear. Names that begin with `kilo_` are Kilo's, with its meanings. How to collect them, and what to watch: [monitoring](../monitoring.md).",
    ...PROGRAMS.flatMap(([title, where, registry]) => [`## ${title}`, where, metricTable(registry)]),
  );
}

function metricTable(registry: Registry): string {
  return table(
    ["metric", "type", "labels", "meaning"],
    registry
      .describe()
      .map(({ name, type, labels, help }) => [code(name), type, labels.map(code).join(", "), help]),
  );
}
