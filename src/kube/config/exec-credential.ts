/**
 * Exec credential plugins (client.authentication.k8s.io), which cloud providers' kubeconfigs use. Only
 * interactive commands run them, because a plugin that prompts for a login would hang an agent.
 */

import { ConfigError } from "../errors.ts";
import { type Fields, fieldsOf } from "../json.ts";
import { type ConfigHost, type Credentials, fileErrorReason } from "./cluster-config.ts";

export interface ExecOptions {
  /** The user's `exec` field in the kubeconfig. */
  readonly exec: Fields;
  readonly run: NonNullable<ConfigHost["run"]>;
  /** The kubeconfig's folder, against which a relative command is resolved. */
  readonly folder: string;
  /** Passed to a plugin that sets `provideClusterInfo`. */
  readonly cluster: { readonly server: string; readonly ca: string | undefined };
  /** For messages: `kubeconfig /etc/x: users[u]`. */
  readonly where: string;
}

/**
 * Returns a function that runs the plugin on first use and whenever the credentials have expired. It throws
 * ConfigError, which never quotes the plugin's output.
 */
export function execCredentials(options: ExecOptions): () => Credentials {
  let last: { readonly credentials: Credentials; readonly expiresAt: number } | undefined;
  return () => {
    if (last === undefined || last.expiresAt <= Date.now()) last = runPlugin(options);
    return last.credentials;
  };
}

function runPlugin({ exec, run, folder, cluster, where }: ExecOptions) {
  const { command, args, env, apiVersion, provideClusterInfo } = exec;
  if (typeof command !== "string" || command === "") throw malformed(where, "exec has no command");
  const { server, ca } = cluster;
  const info = {
    apiVersion,
    kind: "ExecCredential",
    spec: {
      interactive: true,
      cluster:
        provideClusterInfo === true
          ? { server, "certificate-authority-data": ca && Buffer.from(ca).toString("base64") }
          : undefined,
    },
  };
  const variables = listOf(env).map((entry) => [String(fieldsOf(entry).name), String(fieldsOf(entry).value)]);
  const pluginEnv = { ...Object.fromEntries(variables), KUBERNETES_EXEC_INFO: JSON.stringify(info) };
  let output: string;
  try {
    output = run({ command, args: listOf(args).map(String), env: pluginEnv, folder });
  } catch (error) {
    throw new ConfigError(
      "Unreadable",
      `cannot use ${where}: the credential plugin ${command} failed (${exitReason(error)}); install it, or log in with it`,
    );
  }
  return parseOutput(output, where, command);
}

/** Node.js's own message quotes the command line, which may contain a secret. */
function exitReason(error: unknown): string {
  const { status, signal } = fieldsOf(error);
  if (typeof status === "number") return `exit code ${status}`;
  return typeof signal === "string" ? `killed by ${signal}` : fileErrorReason(error);
}

function parseOutput(text: string, where: string, command: string) {
  const { token, clientCertificateData, clientKeyData, expirationTimestamp } = fieldsOf(
    fieldsOf(tryParseJson(text)).status,
  );
  const credentials = {
    token: textOf(token),
    certificate: textOf(clientCertificateData),
    key: textOf(clientKeyData),
  };
  if (credentials.token === undefined && credentials.certificate === undefined) {
    throw malformed(where, `the output of ${command} has neither a token nor a certificate`);
  }
  const expiresAt = Date.parse(String(expirationTimestamp));
  return { credentials, expiresAt: Number.isNaN(expiresAt) ? Number.POSITIVE_INFINITY : expiresAt };
}

function tryParseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

function textOf(value: unknown): string | undefined {
  return typeof value === "string" && value !== "" ? value : undefined;
}

function listOf(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [];
}

function malformed(where: string, reason: string): ConfigError {
  return new ConfigError("Malformed", `cannot use ${where}: ${reason}`);
}
