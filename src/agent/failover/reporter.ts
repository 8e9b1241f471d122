/** Reports failover in the log, the metrics and Events. */
import type { OwnClaim } from "../../health/index.ts";
import type { NodeObject, Segment } from "../../mesh/index.ts";
import type { Clock } from "../../runtime/index.ts";
import type { FailoverStatus, LeaderChange, LeaderChangeReason } from "../../status/index.ts";
import { createWarnOnce, type Logger, type WarnOnce } from "../../telemetry/index.ts";
import type { AgentMetrics } from "../status/metrics.ts";
import type { FailoverEvents } from "./events.ts";

const TAKEOVERS = {
  failure: { reason: "leader-failed", because: "it stopped forwarding" },
  cordon: { reason: "cordoned", because: "it is cordoned" },
  preferred: { reason: "preferred", because: "this node is the preferred gateway" },
  silence: { reason: "leader-failed", because: "its agent has stopped" },
} as const;

export interface ReporterOptions {
  readonly events: Pick<FailoverEvents, "add">;
  readonly metrics: Pick<AgentMetrics, "failovers" | "standbyReady" | "failoverProblems">;
  readonly clock: Clock;
  readonly log: Logger;
}

export class FailoverReporter {
  readonly #options: ReporterOptions;
  readonly #warnings: WarnOnce;
  #segment: { readonly name: string; readonly leader: string } | undefined;
  #lastChange: LeaderChange | undefined;
  /** Why this node last took over. */
  #ownReason: LeaderChangeReason | undefined;
  #reported = "";

  constructor(options: ReporterOptions) {
    this.#options = options;
    this.#warnings = createWarnOnce(options.log);
    // Prometheus can compute the first increase of a series only if it was exported as 0 before.
    for (const { reason } of Object.values(TAKEOVERS)) options.metrics.failovers.add(0, { reason });
    options.metrics.standbyReady.clear();
  }

  get lastChange(): LeaderChange | undefined {
    return this.#lastChange;
  }

  claimed({ epoch, reason: cause, previous }: OwnClaim, node: NodeObject["metadata"]): void {
    const { events, metrics, log } = this.#options;
    if (cause === "confirm") return;
    const { reason, because } = TAKEOVERS[cause];
    const isFailure = reason === "leader-failed";
    this.#ownReason = reason;
    log[isFailure ? "warn" : "info"]("taking over as the location's leader", { previous, reason, epoch });
    metrics.failovers.add(1, { reason });
    events.add(node, {
      type: isFailure ? "Warning" : "Normal",
      reason: isFailure ? "GatewayFailover" : "GatewayHandover",
      message: `Took over as the location's leader from ${previous}, because ${because}`,
    });
  }

  /** Notes a change of the leader, once the host follows it. */
  observeLeader({ name, leader: { name: to } }: Segment, self: string, hasClaim: boolean): void {
    const from = this.#segment?.name === name ? this.#segment.leader : to;
    this.#segment = { name, leader: to };
    if (from === to) return;
    const reason = hasClaim ? (to === self ? this.#ownReason : undefined) : "election";
    this.#ownReason = undefined;
    this.#lastChange = { at: this.#options.clock.now(), from, to, reason };
    this.#options.log.info("the location's leader changed", { from, to, reason });
  }

  update(status: FailoverStatus | undefined): void {
    const { metrics, log } = this.#options;
    const { standby, problems = [] } = status ?? {};
    const state = JSON.stringify([standby, problems]);
    if (state === this.#reported) return;
    this.#reported = state;
    metrics.standbyReady.clear();
    if (standby) metrics.standbyReady.set(standby.ready ? 1 : 0);
    metrics.failoverProblems.clear();
    for (const { reason } of problems) metrics.failoverProblems.set(1, { reason });
    this.#warnings.replace(
      problems.map(({ reason, message }) => ({ key: reason, message: reason, context: { message } })),
    );
    if (standby?.ready) log.info("this standby is ready to take over");
    else if (standby) log.info("this standby is not ready to take over", { reason: standby.message });
  }
}
