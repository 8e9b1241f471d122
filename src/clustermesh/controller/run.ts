/** Runs the controller until it is told to stop. */
import { randomBytes } from "node:crypto";
import { lookup } from "node:dns/promises";
import { hostname } from "node:os";
import { createElector, createKubeClient, type Elector, loadClusterConfig } from "../../kube/index.ts";
import { type Resources, stopSignal, systemClock, withResources } from "../../runtime/index.ts";
import {
  createLogger,
  healthPage,
  type Logger,
  metricsPage,
  type Page,
  serveHttp,
} from "../../telemetry/index.ts";
import { LEASE } from "../api/names.ts";
import { createHeldPeerReader } from "../plan/index.ts";
import { Controller } from "./controller.ts";
import { installDefinition } from "./install-definition.ts";
import { createControllerMetrics } from "./metrics.ts";
import { refuseSecondController } from "./only-one.ts";
import type { ControllerSettings } from "./options.ts";
import type { Surroundings } from "./surroundings.ts";

const NAME = "kg clustermesh";

/** As kubectl does where a kubeconfig names no namespace. */
const DEFAULT_NAMESPACE = "default";

/**
 * Runs until SIGTERM or SIGINT. All Peers stay as they are then; the Lease is given back, so that another replica goes on within 3 s.
 * @returns exit code
 * @throws ConfigError, ListenError, OtherControllerError, KubeError: what is wrong at the start, and what to do
 */
export async function runClusterMesh(settings: ControllerSettings, version: string): Promise<number> {
  const log = createLogger({ level: settings.logLevel, component: "clustermesh" });
  return withResources(log, async (resources) => {
    await start(settings, version, log, resources);
    const signal = await stopSignal();
    log.info("stopping; all Peers stay as they are", { signal });
    return 0;
  });
}

async function start(
  settings: ControllerSettings,
  version: string,
  log: Logger,
  resources: Resources,
): Promise<void> {
  const config = loadClusterConfig(settings);
  const surroundings = surroundingsOf(settings, version, log);
  const { clock, metrics } = surroundings;
  const hub = surroundings.connect(config);
  resources.push(() => hub.close());
  const namespace = settings.namespace ?? config.namespace ?? DEFAULT_NAMESPACE;

  let elector: Elector | undefined;
  const mayWrite = () => elector?.leading ?? !settings.leaderElect;
  const controller = new Controller({ config, hub, surroundings, mayWrite });
  await serve(settings, resources, {
    "/healthz": () => healthPage(),
    "/readyz": () => healthPage(controller.notReady),
    ...(!settings.metricsSecure && { "/metrics": () => metricsPage(metrics.registry.render()) }),
  });
  if (settings.leaderElect) await refuseSecondController({ client: hub, namespace, clock, log });
  await installDefinition(hub, log);

  log.info("starting", { version, namespace, leaderElect: settings.leaderElect });
  metrics.registry.beforeRender(() => metrics.leading.set(mayWrite() ? 1 : 0));
  controller.start();
  resources.push(() => controller.stop());
  if (!settings.leaderElect) return;
  let waitingFor: string | undefined;
  const competing = createElector({
    ...{ client: hub, namespace, name: LEASE, identity: `${hostname()}_${randomBytes(4).toString("hex")}` },
    onChange: (leading) => {
      log.info(leading ? "leading: writes from now on" : "no longer leading: writes nothing", { namespace });
      if (leading) controller.takeOver();
    },
    onContact: (wrote) => {
      const holder = wrote ? undefined : competing.holder;
      if (holder !== undefined && holder !== waitingFor) {
        log.info("another replica leads; waiting for its Lease", { namespace, holder });
      }
      waitingFor = holder;
    },
    onFailure: (error, retryInMs) => log.warn("cannot look after the Lease", { namespace, error, retryInMs }),
  });
  elector = competing;
  competing.start();
  resources.push(() => competing.stop());
}

function surroundingsOf(settings: ControllerSettings, version: string, log: Logger): Surroundings {
  return {
    clock: systemClock,
    random: Math.random,
    connect: (config) => createKubeClient({ config, userAgent: `kilomesh-clustermesh/${version}` }),
    lookUp: async (name) => (await lookup(name, { all: true })).map(({ address }) => address),
    acceptNamespace: settings.acceptNamespace,
    log,
    metrics: createControllerMetrics(),
    readPeer: createHeldPeerReader(),
  };
}

/** Metrics and probes have an address each, as with the old operator; both answer everything. */
async function serve(
  { metricsAddress, healthAddress }: ControllerSettings,
  resources: Resources,
  pages: Readonly<Record<string, () => Page>>,
): Promise<void> {
  for (const listen of new Set([metricsAddress, healthAddress])) {
    if (listen === undefined) continue;
    const http = await serveHttp({ listen, name: NAME, pages });
    resources.push(() => http.close());
  }
}
