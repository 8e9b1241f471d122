/** Wires gateway failover to the real host and API server. */
import type { KubeClient } from "../../kube/index.ts";
import { EchoSockets, type PathProber, RouteChecker } from "../../linux/index.ts";
import type { Resources } from "../../runtime/index.ts";
import { stateFiles } from "../host/block-list.ts";
import type { AgentOptions } from "../options.ts";
import type { AgentMetrics } from "../status/metrics.ts";
import type { Identity } from "./channel.ts";
import { ClaimStore } from "./claim-store.ts";
import { FailoverEvents } from "./events.ts";
import type { GatewayWatch } from "./gateway-watch.ts";
import { ProbeSender } from "./probe-sender.ts";
import { FailoverReporter } from "./reporter.ts";
import { FailoverRunner, type RunnerDependencies } from "./runner.ts";
import { Transport } from "./transport.ts";

interface Dependencies extends Pick<RunnerDependencies, "agent" | "nodes" | "forwarding" | "clock" | "log"> {
  readonly self: Identity;
  readonly client: Pick<KubeClient, "create">;
  readonly prober: PathProber;
  readonly gateways: GatewayWatch;
  readonly metrics: AgentMetrics;
}

export async function startFailover(
  options: AgentOptions,
  deps: Dependencies,
  resources: Resources,
): Promise<FailoverRunner> {
  const { self, prober, gateways, metrics, clock, log } = deps;
  const routes = new RouteChecker();
  const common = { routes, meshLink: options.interface, port: options.failoverPort };
  const probes = new ProbeSender({ ...common, echoes: new EchoSockets(), prober, gateways, clock });
  const transport = new Transport({
    ...common,
    self,
    metrics,
    clock,
    onMessage: (from, message) => {
      gateways.heardFrom(from);
      runner.handleMessage(from, message);
    },
  });
  const store = new ClaimStore(stateFiles(options.stateFolder), clock, log);
  const events = new FailoverEvents(deps);
  const reporter = new FailoverReporter({ events, metrics, clock, log });
  const runner: FailoverRunner = new FailoverRunner(options, {
    ...deps,
    transport,
    probes,
    store,
    reporter,
    links: routes,
  });
  resources.push(async () => {
    runner.stop();
    for (const each of [transport, probes, routes]) each.close();
    await Promise.all([store.stop(), events.stop()]);
  });
  await runner.start();
  return runner;
}
