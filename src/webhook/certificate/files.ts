/** Reloads a certificate from files that something else manages, such as cert-manager. */
import { readFile } from "node:fs/promises";
import { createSecureContext } from "node:tls";
import type { KeyPair } from "../../pki/index.ts";
import { errorMessage, every, systemClock } from "../../runtime/index.ts";
import { createWarnOnce, type Logger, type WarnOnce } from "../../telemetry/index.ts";
import type { CertificateFiles } from "../options.ts";

/** The kubelet takes a minute or two to update a mounted Secret, so polling adds little delay. */
const POLL_INTERVAL_MS = 10_000;

export class CertificateFileError extends Error {
  readonly code = "certificate-file";
}

/** The two files do not change atomically, so a mismatched pair is skipped and the last valid one kept. */
export class CertificateFilesWatch {
  readonly #files: CertificateFiles;
  readonly #onCertificate: (pair: KeyPair) => void;
  readonly #warnings: WarnOnce;
  #served = "";
  #stopPolling = () => {};

  constructor(files: CertificateFiles, log: Logger, onCertificate: (pair: KeyPair) => void) {
    this.#files = files;
    this.#onCertificate = onCertificate;
    this.#warnings = createWarnOnce(log);
  }

  /** Resolves once the first certificate is loaded. @throws CertificateFileError */
  async start(): Promise<void> {
    await this.#reload();
    this.#stopPolling = every(systemClock, POLL_INTERVAL_MS, () => {
      this.#reload().then(
        () => this.#warnings.clear("files"),
        (error: unknown) => {
          const message = "cannot reload the certificate; keeping the previous one";
          this.#warnings.raise({ key: "files", message, context: { error } });
        },
      );
    });
  }

  stop(): void {
    this.#stopPolling();
  }

  async #reload(): Promise<void> {
    const { certificate, key } = this.#files;
    try {
      const pair = { certificate: await readFile(certificate, "utf8"), key: await readFile(key, "utf8") };
      const text = `${pair.certificate}\0${pair.key}`;
      if (text === this.#served) return;
      createSecureContext({ cert: pair.certificate, key: pair.key });
      this.#onCertificate(pair);
      this.#served = text;
    } catch (cause) {
      const message = `cannot load the certificate ${certificate} and key ${key}: ${errorMessage(cause)}`;
      throw new CertificateFileError(message, { cause });
    }
  }
}
