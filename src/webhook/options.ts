/** The settings of `kg webhook`. */
import type { LogLevel } from "../telemetry/index.ts";

/** The default name shared by the Service, the Secret and the ValidatingWebhookConfiguration. */
export const WEBHOOK_NAME = "kilomesh-webhook";

export interface WebhookSettings {
  /** The HTTPS address that serves `/validate`. */
  readonly listen: string;
  /** The plain HTTP address that serves `/metrics`, `/healthz` and `/readyz`. */
  readonly listenMetrics: string;
  readonly logLevel: LogLevel;
  /** An externally managed certificate. Without it, the webhook issues its own. */
  readonly files?: CertificateFiles | undefined;
  /** See `WEBHOOK_NAME`. Unused with `files`. */
  readonly name: string;
  /** The namespace of the Service and the Secret. @default the namespace of the credentials */
  readonly namespace?: string | undefined;
  readonly kubeconfig?: string | undefined;
  readonly master?: string | undefined;
}

export interface CertificateFiles {
  readonly certificate: string;
  readonly key: string;
}
