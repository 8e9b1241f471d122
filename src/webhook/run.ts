/** Runs the webhook until it is told to stop. */
import { createKubeClient, loadClusterConfig } from "../kube/index.ts";
import { type Resources, stopSignal, withResources } from "../runtime/index.ts";
import { createLogger, healthPage, type Logger, metricsPage, serveHttp } from "../telemetry/index.ts";
import { CertificateFilesWatch } from "./certificate-files.ts";
import { createWebhookMetrics } from "./metrics.ts";
import type { WebhookSettings } from "./options.ts";
import { OwnCertificate } from "./own-certificate.ts";
import type { Reviewers } from "./review.ts";
import { type ServingPair, startReviewServer } from "./server.ts";
import { endOf } from "./trust.ts";

/** As kubectl does where a kubeconfig names no namespace. */
const DEFAULT_NAMESPACE = "default";

/**
 * Runs until SIGTERM or SIGINT; what is being answered then is answered.
 * @returns exit code
 * @throws ConfigError, ListenError, CertificateFileError: what is wrong at the start, and what to do
 */
export async function runWebhook(
  settings: WebhookSettings,
  reviewers: Reviewers,
  version: string,
): Promise<number> {
  const log = createLogger({ level: settings.logLevel, component: "webhook" });
  return withResources(log, async (resources) => {
    await start(settings, reviewers, version, log, resources);
    const signal = await stopSignal();
    log.info("stopping", { signal });
    return 0;
  });
}

async function start(
  settings: WebhookSettings,
  reviewers: Reviewers,
  version: string,
  log: Logger,
  resources: Resources,
): Promise<void> {
  const metrics = createWebhookMetrics();
  let notReady = (): readonly string[] => ["start: not done"];
  const http = await serveHttp({
    listen: settings.listenMetrics,
    name: "kg webhook",
    pages: {
      "/healthz": () => healthPage(),
      "/readyz": () => healthPage(notReady()),
      "/metrics": () => metricsPage(metrics.registry.render()),
    },
  });
  resources.push(() => http.close());
  const server = await startReviewServer({ listen: settings.listen, reviewers, log, metrics });
  resources.push(() => server.close());
  const serve = (pair: ServingPair) => {
    server.serve(pair);
    const ends = endOf(pair.certificate);
    metrics.certificateEnds.set(ends);
    log.info("serving with another certificate", { until: new Date(ends * 1000) });
  };

  log.info("starting", { version, kinds: Object.keys(reviewers) });
  if (settings.files !== undefined) {
    const files = new CertificateFilesWatch(settings.files, log, serve);
    await files.start();
    resources.push(() => files.stop());
    notReady = () => [];
    return;
  }
  const own = ownCertificate(settings, version, log, serve, resources);
  notReady = () => own.notReady;
}

function ownCertificate(
  { kubeconfig, master, name, namespace }: WebhookSettings,
  version: string,
  log: Logger,
  onPair: (pair: ServingPair) => void,
  resources: Resources,
): OwnCertificate {
  const config = loadClusterConfig({ kubeconfig, master });
  const client = createKubeClient({ config, userAgent: `kilomesh-webhook/${version}` });
  resources.push(() => client.close());
  const own = new OwnCertificate({
    ...{ client, name, log, onPair },
    namespace: namespace ?? config.namespace ?? DEFAULT_NAMESPACE,
  });
  resources.push(() => own.stop());
  own.start();
  return own;
}
