/** Generates the page of metrics from the programs' registries. */
import { createAgentMetrics } from "../../../../src/agent/status/metrics.ts";
import { createControllerMetrics } from "../../../../src/clustermesh/controller/metrics.ts";
import { createMetrics } from "../../../../src/meshmesh/controller/metrics.ts";
import type { Registry } from "../../../../src/telemetry/index.ts";
import { createWebhookMetrics } from "../../../../src/webhook/metrics.ts";
import { code, page, table } from "./markdown.ts";

const PROGRAMS: readonly (readonly [title: string, where: string, registry: Registry])[] = [
  ["The agent", "`kg`, port 1107 of each node (`--listen`).", createAgentMetrics().registry],
  [
    "The ClusterMesh controller",
    "`kg clustermesh`, port 8080 (`--metrics-bind-address`).",
    createControllerMetrics().registry,
  ],
  ["meshmesh", "`kg meshmesh`, port 8080 (`--metrics-bind-address`).", createMetrics().registry],
  ["The webhook", "`kg webhook`, port 1107 (`--listen-metrics`).", createWebhookMetrics().registry],
];

export function metricsPage(): string {
  return page(
    "Metrics",
    "the registries in src",
    "Metrics are served at `/metrics` over plain HTTP, in the Prometheus text format. Names that start with `kilo_` mean the same as in Kilo. See [Monitoring](../operate/monitoring.md) for collection and dashboards.",
    ...PROGRAMS.flatMap(([title, where, registry]) => [`## ${title}`, where, metricTable(registry)]),
  );
}

function metricTable(registry: Registry): string {
  return table(
    ["Metric", "Type", "Labels", "Meaning"],
    registry
      .describe()
      .map(({ name, type, labels, help }) => [code(name), type, labels.map(code).join(", "), help]),
  );
}
