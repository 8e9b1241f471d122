/** Loads a kubeconfig or the in-cluster configuration, following Kilo's `--kubeconfig` and `--master`. */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { basename, resolve } from "node:path";
import { createSecureContext } from "node:tls";
import { errorMessage } from "../../runtime/index.ts";
import { ConfigError } from "../errors.ts";
import { type ClusterConfig, type ConfigHost, CredentialFile } from "./cluster-config.ts";
import { parseKubeconfig, readKubeconfig } from "./kubeconfig.ts";

export interface ConfigFlags {
  /** The path of a kubeconfig. @default the pod's service account */
  readonly kubeconfig?: string | undefined;
  /** @default the kubeconfig's current-context */
  readonly context?: string | undefined;
  /** Overrides the address of the API server. */
  readonly master?: string | undefined;
}

const localHost: ConfigHost = {
  env: process.env,
  readFile: (path) => readFileSync(path, "utf8"),
};

/** For interactive commands, which may run the credential plugins that cloud providers' kubeconfigs use. */
export const interactiveHost: ConfigHost = {
  ...localHost,
  run: ({ command, args, env, folder }) =>
    execFileSync(basename(command) !== command ? resolve(folder, command) : command, args, {
      env: { ...process.env, ...env },
      encoding: "utf8",
      stdio: ["inherit", "pipe", "inherit"],
    }),
};

/**
 * Also validates the credentials, so that mistakes are reported at startup. With only `--master`, it uses the
 * pod's credentials if there are any.
 * @throws ConfigError
 */
export function loadClusterConfig(flags: ConfigFlags, host: ConfigHost = localHost): ClusterConfig {
  const config = withMaster(selectConfig(flags, host), flags.master);
  checkServer(config);
  checkCredentials(config);
  return config;
}

/**
 * Parses an untrusted kubeconfig, such as one from a Secret. It may not run a program or refer to a file or
 * socket on this host.
 * @param name its origin, for messages: `kubeconfig of Secret a/b`
 * @throws ConfigError
 */
export function parseClusterConfig(text: string, name: string): ClusterConfig {
  const config = parseKubeconfig(text, name);
  checkServer(config, NETWORK_PROTOCOLS);
  checkCredentials(config);
  return config;
}

const NETWORK_PROTOCOLS: readonly string[] = ["https:", "http:"];

function selectConfig(flags: ConfigFlags, host: ConfigHost): ClusterConfig {
  if (isSet(flags.kubeconfig)) return readKubeconfig(flags.kubeconfig, flags.context, host);
  if (isInCluster(host)) return inClusterConfig(host);
  if (isSet(flags.master)) {
    return { server: flags.master, source: "--master", credentials: () => ({}) };
  }
  throw new ConfigError(
    "NoCluster",
    "cannot find an API server: --kubeconfig is not set and this is not a pod (KUBERNETES_SERVICE_HOST is not set); " +
      "pass --kubeconfig FILE, or run in a pod with a service account",
  );
}

function withMaster(config: ClusterConfig, master: string | undefined): ClusterConfig {
  if (!isSet(master)) return config;
  const server = master.includes("://") ? master : `https://${master}`;
  return {
    ...config,
    server,
    source: config.source === "--master" ? "--master" : `${config.source} and --master`,
  };
}

function isSet(text: string | undefined): text is string {
  return text !== undefined && text !== "";
}

function checkServer(
  config: ClusterConfig,
  protocols: readonly string[] = [...NETWORK_PROTOCOLS, "unix:"],
): void {
  const url = URL.canParse(config.server) ? new URL(config.server) : undefined;
  const usable = url !== undefined && protocols.includes(url.protocol);
  if (usable && url.username === "" && url.password === "") return;
  const shown = url === undefined ? config.server : `${url.protocol}//${url.host}`;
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
function isInCluster(host: ConfigHost): boolean {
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
