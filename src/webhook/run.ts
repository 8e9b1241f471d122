/** Wires up and runs `kg webhook`. */
import { ConfigError, createKubeClient, type KubeClient, loadClusterConfig } from "../kube/index.ts";
import type { KeyPair } from "../pki/index.ts";
import { type Resources, stopSignal, withResources } from "../runtime/index.ts";
import { createLogger, healthPage, type Logger, metricsPage, serveHttp } from "../telemetry/index.ts";
import { KeyOwners } from "./admission/key-owners.ts";
import { withPeerCheck } from "./admission/peer-reviewer.ts";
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
  const cluster = connect(settings, version, log, resources);
  const keys = cluster && new KeyOwners(cluster.client, log);
  resources.push(async () => await keys?.stop());
  keys?.start();
  const server = await startReviewServer({
    listen: settings.listen,
    reviewers: withPeerCheck(reviewers, (peer) => keys?.review(peer) ?? []),
    log,
    metrics,
  });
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
  } else if (cluster !== undefined) {
    const controller = new CertificateController({
      ...cluster,
      name: settings.name,
      log,
      onCertificate: serve,
    });
    resources.push(() => controller.stop());
    controller.start();
    notReady = () => controller.notReady;
  }
}

/** With an external certificate the webhook needs no cluster, and undefined is returned if it has none. */
function connect(
  { kubeconfig, master, namespace, files }: WebhookSettings,
  version: string,
  log: Logger,
  resources: Resources,
): { readonly client: KubeClient; readonly namespace: string } | undefined {
  try {
    const config = loadClusterConfig({ kubeconfig, master });
    const client = createKubeClient({ config, userAgent: `kilomesh-webhook/${version}` });
    resources.push(() => client.close());
    return { client, namespace: namespace ?? config.namespace ?? DEFAULT_NAMESPACE };
  } catch (error) {
    if (files === undefined || !(error instanceof ConfigError)) throw error;
    log.info("no access to a cluster; duplicate keys get no warning", { error });
    return undefined;
  }
}
