/** The webhook's metrics. Those without the `kilomesh_` prefix have the same names as in Kilo. */
import {
  addProcessMetrics,
  type Counter,
  createRegistry,
  type Gauge,
  type Registry,
} from "../telemetry/index.ts";

export interface WebhookMetrics {
  readonly registry: Registry;
  readonly errors: Counter;
  readonly admissions: Counter<"operation" | "response">;
  readonly requests: Counter<"handler" | "method">;
  readonly certificateExpiry: Gauge;
}

export function createWebhookMetrics(): WebhookMetrics {
  const registry = createRegistry();
  const metrics: WebhookMetrics = {
    registry,
    errors: registry.counter({
      name: "errors_total",
      help: "Requests that were malformed or failed with an internal error.",
    }),
    admissions: registry.counter({
      name: "admission_requests_total",
      help: "Admission reviews, by operation and response.",
      labels: ["operation", "response"],
    }),
    requests: registry.counter({
      name: "http_requests_total",
      help: "HTTP requests to the webhook, by handler and method.",
      labels: ["handler", "method"],
    }),
    certificateExpiry: registry.gauge({
      name: "kilomesh_webhook_certificate_expiry_timestamp_seconds",
      help: "Expiry time of the serving certificate in Unix seconds.",
    }),
  };
  addProcessMetrics(registry);
  return metrics;
}
