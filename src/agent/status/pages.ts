/** The agent's HTTP routes, and who may use them. */
import { type Address, parseAddress } from "../../ip/index.ts";
import type { AgentReport, AgentStatus, PodProbeResult, ProbeReport } from "../../status/index.ts";
import {
  type HttpOptions,
  healthPage,
  ListenError,
  type Logger,
  metricsPage,
  type Page,
  type PageHandler,
  type PageRequest,
  serveHttp,
  textPage,
} from "../../telemetry/index.ts";
import type { LiveReader } from "./live.ts";

export interface RouteSources {
  /** Returns undefined until the agent has been created. */
  readonly status: () => AgentStatus | undefined;
  readonly live: Pick<LiveReader, "status" | "metrics">;
  /** Returns undefined until the agent has a plan. */
  readonly probe: () => Promise<ProbeReport> | undefined;
  readonly pingPods: (addresses: readonly Address[]) => Promise<PodProbeResult[]> | undefined;
  readonly graph: PageHandler;
}

type Routes = Pick<HttpOptions, "pages" | "actions">;

/** A dual-stack socket reports IPv4 clients as IPv4-mapped addresses. */
const LOOPBACK_ADDRESS = /^(::1|(::ffff:)?127(\.\d+){3})$/;

/** The port is not checked, because a port-forward may listen on any. */
const LOOPBACK_HOST = /^(localhost|127(\.\d+){3}|\[::1\])(:\d+)?$/i;

const MAX_PINGED_PODS = 64;

const STARTING = ["start: the agent is starting"];

export function agentRoutes({ status, live, probe, pingPods, graph }: RouteSources): Routes {
  const readiness = () => healthPage(status()?.notReady ?? STARTING);
  return {
    pages: {
      "/livez": () => healthPage(),
      "/health": readiness,
      "/healthz": readiness,
      "/readyz": readiness,
      "/metrics": async (request) => metricsPage(await live.metrics(clientAddress(request))),
      "/status": loopbackOnly(async () => {
        const current = status();
        return current === undefined
          ? healthPage(STARTING)
          : jsonPage({ ...current, live: await live.status() });
      }),
      "/graph": loopbackOnly(graph),
    },
    actions: {
      "/probe": loopbackOnly(async () => {
        const report = await probe();
        return report === undefined ? readiness() : jsonPage(report);
      }),
      "/probe/pods": loopbackOnly(async ({ query }) => {
        const addresses = query.getAll("address").flatMap((text) => parseAddress(text) ?? []);
        const results = await pingPods(addresses.slice(0, MAX_PINGED_PODS));
        return results === undefined ? readiness() : jsonPage({ results });
      }),
    },
  };
}

/**
 * Listens on `listen`, and also on 127.0.0.1 if that is not included, because port-forwarding arrives there.
 * Resolves to a function that stops listening.
 * @throws ListenError if `listen` is invalid or in use
 */
export async function serveAgent(listen: string, routes: Routes, log: Logger): Promise<() => Promise<void>> {
  const onError = (error: unknown) => log.error("internal error while serving a request", { error });
  const options = { ...routes, name: "kilomesh agent", onError };
  const main = await serveHttp({ ...options, listen });
  const servers = [main];
  try {
    if (!["::", "0.0.0.0", "127.0.0.1"].includes(main.address)) {
      servers.push(await serveHttp({ ...options, listen: `127.0.0.1:${main.port}` }));
    }
  } catch (error) {
    if (!(error instanceof ListenError)) throw error;
    log.warn("cannot listen on loopback; kgctl status and kgctl doctor will not reach this agent", { error });
  }
  return async () => {
    await Promise.all(servers.map((server) => server.close()));
  };
}

/** These routes reveal keys, endpoints and addresses, and the port is open without authentication. */
function loopbackOnly(handler: PageHandler): PageHandler {
  return (request) => {
    const reason = whyForbidden(request);
    return reason === undefined ? handler(request) : textPage(403, `${reason}\n`);
  };
}

/**
 * A browser on the node, or behind a port-forward, is a loopback client for any website that it shows. The
 * Host header exposes a name that was rebound to 127.0.0.1, and the other two headers expose a direct request.
 */
function whyForbidden({ remoteAddress = "", headers }: PageRequest): string | undefined {
  if (!LOOPBACK_ADDRESS.test(remoteAddress)) {
    return 'only loopback clients may use this path; use "kubectl port-forward" to the agent\'s pod';
  }
  const { host = "localhost", origin, "sec-fetch-site": site = "none" } = headers;
  if (!LOOPBACK_HOST.test(host)) return "the Host header must be localhost or a loopback address";
  const isSameOrigin =
    (origin === undefined || origin === `http://${host}`) && (site === "none" || site === "same-origin");
  return isSameOrigin
    ? undefined
    : "requests from other websites are not allowed; enter the address directly";
}

/** Removes the IPv4-mapped prefix of a dual-stack socket, and the zone of a link-local address. */
function clientAddress({ remoteAddress = "" }: PageRequest): Address | undefined {
  return parseAddress(remoteAddress.replace(/^::ffff:(?=\d+\.)|%.*$/g, ""));
}

function jsonPage(value: AgentReport | ProbeReport | { results: PodProbeResult[] }): Page {
  return { status: 200, type: "application/json", body: `${JSON.stringify(value)}\n` };
}
