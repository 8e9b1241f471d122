/** Wires up and runs `kg webhook`. */
import { createKubeClient, loadClusterConfig } from "../kube/index.ts";
import type { KeyPair } from "../pki/index.ts";
import { type Resources, stopSignal, withResources } from "../runtime/index.ts";
import { createLogger, healthPage, type Logger, metricsPage, serveHttp } from "../telemetry/index.ts";
import type { Reviewers } from "./admission/review.ts";
import { CertificateController } from "./certificate/controller.ts";
import { CertificateFilesWatch } from "./certificate/files.ts";
import { expiryTime } from "./certificate/issue.ts";
import { createWebhookMetrics } from "./metrics.ts";
import type { WebhookSettings } from "./options.ts";
import { startReviewServer } from "./server.ts";

/** As with kubectl, for a kubeconfig without a namespace. */
const DEFAULT_NAMESPACE = "default";

/**
 * Runs until SIGTERM or SIGINT, then finishes the requests in progress.
 * @returns the exit code
 * @throws ConfigError, ListenError or CertificateFileError at startup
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
  let notReady = (): readonly string[] => ["start: in progress"];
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
  const serve = (pair: KeyPair) => {
    server.serve(pair);
    const expiresAt = expiryTime(pair.certificate);
    metrics.certificateExpiry.set(expiresAt);
    log.info("serving with a new certificate", { until: new Date(expiresAt * 1000) });
  };

  log.info("starting", { version, kinds: Object.keys(reviewers) });
  if (settings.files !== undefined) {
    const files = new CertificateFilesWatch(settings.files, log, serve);
    await files.start();
    resources.push(() => files.stop());
    notReady = () => [];
    return;
  }
  const controller = startCertificateController(settings, version, log, serve, resources);
  notReady = () => controller.notReady;
}

function startCertificateController(
  { kubeconfig, master, name, namespace }: WebhookSettings,
  version: string,
  log: Logger,
  onCertificate: (pair: KeyPair) => void,
  resources: Resources,
): CertificateController {
  const config = loadClusterConfig({ kubeconfig, master });
  const client = createKubeClient({ config, userAgent: `kilomesh-webhook/${version}` });
  resources.push(() => client.close());
  const controller = new CertificateController({
    client,
    name,
    log,
    onCertificate,
    namespace: namespace ?? config.namespace ?? DEFAULT_NAMESPACE,
  });
  resources.push(() => controller.stop());
  controller.start();
  return controller;
}
