/** Exec credential plugins (client.authentication.k8s.io), which cloud providers' kubeconfigs use. */
import { spawnSync } from "node:child_process";
import { basename } from "node:path";
import { isatty } from "node:tty";
import { fileErrorReason, multilineError } from "../../runtime/index.ts";
import type { ClusterConfig, ConfigHost, Credentials } from "../config/cluster-config.ts";
import type { Section } from "../config/section.ts";
import { ConfigError } from "../errors.ts";
import { fieldsOf } from "../json.ts";
import { decodeText, parseYaml, YamlError } from "../yaml/index.ts";

/** The cluster extension whose content a plugin receives as `spec.cluster.config`. */
const CONFIG_EXTENSION = "client.authentication.k8s.io/exec";

/**
 * Where every version of the chart mounts the ConfigMap `api.kubeconfig`. Permission to edit that ConfigMap must
 * not allow running commands in the agents' pods. In Kilo's manifests, this path is a file.
 */
const CHART_KUBECONFIG_FOLDER = "/etc/kubernetes/kubeconfig/";

/**
 * Runs the plugin on first use, and again when its credentials have expired or were rejected. Errors never
 * quote its arguments or output, which may be secret.
 */
export function execAuthentication(
  exec: Section,
  cluster: Section,
  config: ClusterConfig,
  { env }: ConfigHost,
): Pick<ClusterConfig, "credentials" | "onRejected" | "isSelfRenewing"> {
  if (exec.origin.file?.path.startsWith(CHART_KUBECONFIG_FOLDER)) {
    const reason = "names a credential plugin, which is not run from the chart's ConfigMap";
    throw exec.error("Unsupported", reason, "use a tokenFile, or set the chart value api.server");
  }
  let last: { readonly issued: Credentials; readonly expiresAt: number } | undefined;
  return {
    isSelfRenewing: true,
    credentials() {
      if (last === undefined || last.expiresAt <= Date.now()) {
        const info = exec.boolean("provideClusterInfo") ? clusterInfo(cluster, config) : undefined;
        last = readOutput(exec, runPlugin(exec, info, env));
      }
      return { ...config.credentials(), ...last.issued };
    },
    onRejected({ token, certificate }) {
      if (last?.issued.token === token && last?.issued.certificate === certificate) last = undefined;
    },
  };
}

function clusterInfo(cluster: Section, config: ClusterConfig): object {
  const { ca } = config.credentials();
  return {
    server: config.server,
    "tls-server-name": config.serverName,
    "insecure-skip-tls-verify": config.insecureSkipTlsVerify || undefined,
    "certificate-authority-data": ca && Buffer.from(ca).toString("base64"),
    "proxy-url": cluster.string("proxy-url"),
    "disable-compression": cluster.boolean("disable-compression") || undefined,
    config: cluster.item("extensions", CONFIG_EXTENSION)?.extension ?? null,
  };
}

function runPlugin(exec: Section, cluster: object | undefined, env: ConfigHost["env"]): Buffer {
  const command = exec.string("command");
  if (command === undefined) throw exec.malformed("has no command");
  const interactive = isInteractive(exec);
  const info = {
    kind: "ExecCredential",
    apiVersion: exec.string("apiVersion"),
    spec: { cluster, interactive },
  };
  const variables = exec.sections("env").map((item) => {
    const name = item.string("name");
    if (name === undefined) throw item.malformed("has no name");
    return [name, item.string("value") ?? ""];
  });
  const args = exec.strings("args");
  if ([command, ...args, ...variables.flat()].some((text) => text.includes("\0")))
    throw exec.malformed("contains a null character");
  const path = basename(command) === command ? command : exec.resolve(command);
  const { error, status, signal, stdout } = spawnSync(path, args, {
    env: { ...env, ...Object.fromEntries(variables), KUBERNETES_EXEC_INFO: JSON.stringify(info) },
    stdio: [interactive ? "inherit" : "ignore", "pipe", "inherit"],
  });
  if (error === undefined && status === 0) return stdout;

  const failed = (reason: string, advice: string) =>
    exec.error("Unreadable", `runs the credential plugin ${command}, which ${reason}`, advice);
  if (fieldsOf(error).code === "ENOENT") {
    const hint = exec.string("installHint")?.trim();
    if (!hint) throw failed("is not installed", "install it, or check the PATH");
    const { code, message } = failed("is not installed", "install it:");
    // Cloud providers write hints of several lines. The indentation sets them apart from kgctl's own.
    const lines = hint.split(/\r?\n/).map((line) => `  ${line.replaceAll("\t", "  ")}`);
    throw multilineError([message, ...lines], (text) => new ConfigError(code, text));
  }
  if (error !== undefined) throw failed(`cannot be run (${fileErrorReason(error)})`, "check the command");
  const reason = signal === null ? `exit code ${status}` : `killed by ${signal}`;
  throw failed(`failed (${reason})`, "check its messages, or log in with it");
}

/** A plugin that is not interactive gets no standard input, so that it cannot consume what is piped to kgctl. */
function isInteractive(exec: Section): boolean {
  const mode = exec.string("interactiveMode") ?? "IfAvailable";
  if (!["Never", "IfAvailable", "Always"].includes(mode))
    throw exec.malformed("interactiveMode is not Never, IfAvailable or Always");
  if (mode === "Always" && !isatty(0)) {
    const reason = "has interactiveMode Always, but standard input is not a terminal";
    throw exec.error("Unsupported", reason, "run the command in a terminal");
  }
  return mode !== "Never" && isatty(0);
}

function readOutput(exec: Section, output: Buffer) {
  let status: unknown;
  try {
    status = fieldsOf(parseYaml(decodeText(output))).status;
  } catch (error) {
    if (!(error instanceof YamlError)) throw error;
  }
  const { token, clientCertificateData, clientKeyData, expirationTimestamp } = fieldsOf(status);
  const text = (value: unknown) => (typeof value === "string" && value !== "" ? value : undefined);
  const issued = { token: text(token), certificate: text(clientCertificateData), key: text(clientKeyData) };
  const hasPair = issued.certificate !== undefined;
  if (hasPair !== (issued.key !== undefined) || (!hasPair && issued.token === undefined)) {
    const reason = `runs ${exec.string("command")}, which printed neither a token nor a certificate with its key`;
    throw exec.error("Malformed", reason, "it must print an ExecCredential");
  }
  const expiresAt = Date.parse(String(expirationTimestamp));
  return { issued, expiresAt: Number.isNaN(expiresAt) ? Number.POSITIVE_INFINITY : expiresAt };
}
