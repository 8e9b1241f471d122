/** Loads a kubeconfig or the in-cluster configuration, following Kilo's `--kubeconfig` and `--master`. */
import { createSecureContext } from "node:tls";
import { errorMessage } from "../../runtime/index.ts";
import { ConfigError } from "../errors.ts";
import { type ClusterConfig, type ConfigHost, CredentialFile } from "./cluster-config.ts";
import { restrictedConfig, selectContext } from "./kubeconfig.ts";
import { readConfigFile } from "./read-file.ts";
import { parseKubeconfig, readKubeconfig } from "./section.ts";

export interface ConfigFlags {
  /** The path of a kubeconfig. @default the pod's service account */
  readonly kubeconfig?: string | undefined;
  /** @default the kubeconfig's current-context */
  readonly context?: string | undefined;
  /** Overrides the address of the API server. */
  readonly master?: string | undefined;
}

export const localHost: ConfigHost = {
  get env() {
    return process.env;
  },
  readFile: readConfigFile,
};

/**
 * Also validates the credentials, so that mistakes are reported at startup. With only `--master`, it uses the
 * pod's credentials if there are any.
 * @throws ConfigError
 */
export function loadClusterConfig(flags: ConfigFlags, host: ConfigHost = localHost): ClusterConfig {
  const server = masterUrl(flags.master);
  return checkConfig(withMaster(selectConfig(flags, server, host), server));
}

/**
 * Parses an untrusted kubeconfig, such as one from a Secret. It may not run a program or refer to a file or
 * socket on this host.
 * @param name its origin, for messages: `kubeconfig of Secret a/b`
 * @throws ConfigError
 */
export function parseClusterConfig(text: string, name: string): ClusterConfig {
  const selected = selectContext([parseKubeconfig(text, { name })], {});
  return checkConfig(restrictedConfig(selected), NETWORK_PROTOCOLS);
}

const NETWORK_PROTOCOLS: readonly string[] = ["https:", "http:"];

function selectConfig(flags: ConfigFlags, server: string | undefined, host: ConfigHost): ClusterConfig {
  const { kubeconfig, context } = flags;
  if (kubeconfig)
    return restrictedConfig(selectContext([readKubeconfig(kubeconfig, host)], { context, server }));
  if (isInCluster(host)) return inClusterConfig(host);
  if (server !== undefined) return { server, source: "--master", credentials: () => ({}) };
  throw new ConfigError(
    "NoCluster",
    "cannot find an API server: --kubeconfig is not set and this is not a pod (KUBERNETES_SERVICE_HOST is not set); " +
      "pass --kubeconfig FILE, or run in a pod with a service account",
  );
}

export function masterUrl(master: string | undefined): string | undefined {
  if (!master) return undefined;
  return master.includes("://") ? master : `https://${master}`;
}

export function withMaster(config: ClusterConfig, server: string | undefined): ClusterConfig {
  if (server === undefined || config.source === "--master") return config;
  return { ...config, server, source: `${config.source} and --master` };
}

/** Returns the configuration if its address and credentials are usable. @throws ConfigError */
export function checkConfig(
  config: ClusterConfig,
  protocols: readonly string[] = [...NETWORK_PROTOCOLS, "unix:"],
): ClusterConfig {
  checkServer(config, protocols);
  checkCredentials(config);
  return config;
}

function checkServer(config: ClusterConfig, protocols: readonly string[]): void {
  const url = URL.canParse(config.server) ? new URL(config.server) : undefined;
  const usable = url !== undefined && protocols.includes(url.protocol);
  if (usable && url.username === "" && url.password === "") return;
  const shown = url === undefined ? config.server.replace(/[^/]*@/, "") : `${url.protocol}//${url.host}`;
  throw new ConfigError(
    "Malformed",
    `cannot use the API server address of ${config.source}: it must have the form https://host:port, without a user name (${shown})`,
  );
}

/** OpenSSL's error messages never quote their input, so they are safe to show. */
function checkCredentials(config: ClusterConfig): void {
  const { ca, certificate, key } = config.credentials();
  try {
    if (ca !== undefined && !ca.includes("-----BEGIN CERTIFICATE-----")) {
      throw new Error("the CA is not a PEM certificate");
    }
    createSecureContext({ ca, cert: certificate, key });
  } catch (error) {
    throw new ConfigError(
      "Malformed",
      `cannot use the certificates of ${config.source}: ${errorMessage(error)}; check the CA, client certificate and key`,
    );
  }
}

const SERVICE_ACCOUNT_FOLDER = "/var/run/secrets/kubernetes.io/serviceaccount";

/** The kubelet sets both variables in every container. */
export function isInCluster(host: ConfigHost): boolean {
  return Boolean(host.env.KUBERNETES_SERVICE_HOST) && Boolean(host.env.KUBERNETES_SERVICE_PORT);
}

/** @throws ConfigError if the mounted token cannot be read */
function inClusterConfig(host: ConfigHost): ClusterConfig {
  const address = host.env.KUBERNETES_SERVICE_HOST ?? "";
  const port = host.env.KUBERNETES_SERVICE_PORT ?? "";
  const token = new CredentialFile(`${SERVICE_ACCOUNT_FOLDER}/token`, "service account token", host);
  const ca = new CredentialFile(`${SERVICE_ACCOUNT_FOLDER}/ca.crt`, "cluster CA", host);
  token.read();
  return {
    server: `https://${address.includes(":") ? `[${address}]` : address}:${port}`,
    source: "this pod's service account",
    namespace: readNamespace(host),
    credentials: () => ({ token: token.read().trim(), ca: ca.read() }),
  };
}

function readNamespace(host: ConfigHost): string | undefined {
  try {
    return host.readFile(`${SERVICE_ACCOUNT_FOLDER}/namespace`).trim();
  } catch {
    return undefined;
  }
}
