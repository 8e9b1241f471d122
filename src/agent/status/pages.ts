import type { AgentStatus } from "../../status/index.ts";
import { type HttpOptions, healthPage, metricsPage, type Page } from "../../telemetry/index.ts";
import type { AgentMetrics } from "./metrics.ts";

/** A dual-stack socket reports IPv4 clients as IPv4-mapped addresses. */
const LOOPBACK = /^(::1|(::ffff:)?127(\.\d+){3})$/;

const STARTING = ["start: the agent is starting"];

/**
 * The agent's HTTP routes.
 * @param getStatus returns undefined until the agent has been created
 */
export function agentPages(
  getStatus: () => AgentStatus | undefined,
  metrics: AgentMetrics,
): HttpOptions["pages"] {
  const readiness = () => healthPage(getStatus()?.notReady ?? STARTING);
  return {
    "/livez": () => healthPage(),
    "/health": readiness,
    "/healthz": readiness,
    "/readyz": readiness,
    "/metrics": () => metricsPage(metrics.registry.render()),
    "/status": ({ remoteAddress }) => statusPage(getStatus(), remoteAddress),
  };
}

/** The status names every node, and the port is open on all addresses of the host without authentication. */
function statusPage(status: AgentStatus | undefined, remoteAddress = ""): Page {
  if (!LOOPBACK.test(remoteAddress)) {
    return {
      status: 403,
      type: "text/plain; charset=utf-8",
      body: "only loopback clients may read the status\n",
    };
  }
  if (status === undefined) return healthPage(STARTING);
  return { status: 200, type: "application/json", body: `${JSON.stringify(status)}\n` };
}
