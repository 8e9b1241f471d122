/** Reads one context of a kubeconfig. Unsupported ways to connect or authenticate are errors, not ignored. */
import { dirname, resolve } from "node:path";
import { load, YAMLException } from "js-yaml";
import { ConfigError } from "../errors.ts";
import type { Fields } from "../json.ts";
import {
  type ClusterConfig,
  type ConfigHost,
  CredentialFile,
  type Credentials,
  fileErrorReason,
} from "./cluster-config.ts";
import { execCredentials } from "./exec-credential.ts";

/**
 * As with kubectl, inline data overrides files, `tokenFile` overrides `token`, and relative paths are
 * resolved against the kubeconfig's folder.
 * @param context defaults to `current-context`
 * @throws ConfigError, which names the file and the field but never a secret
 */
export function readKubeconfig(path: string, context: string | undefined, host: ConfigHost): ClusterConfig {
  const origin = {
    name: `kubeconfig ${path}`,
    advice: "fix the file, or pass another with --kubeconfig",
    files: { folder: dirname(path), host },
  };
  return contextConfig(new Kubeconfig(readFile(path, host), origin), context);
}

/**
 * Parses the `current-context` of an untrusted kubeconfig. References to files on this host are rejected.
 * @param name its origin, for messages: `kubeconfig of Secret a/b`
 */
export function parseKubeconfig(text: string, name: string): ClusterConfig {
  return contextConfig(new Kubeconfig(text, { name, advice: "fix the kubeconfig" }), undefined);
}

function contextConfig(file: Kubeconfig, context: string | undefined): ClusterConfig {
  const name = context ?? file.string(file.root, "current-context", "");
  if (name === undefined || name === "")
    throw file.malformed("it has no current-context, and no context was specified");

  const selected = file.named("contexts", "context", name);
  const where = `contexts[${name}]`;
  const clusterName = file.string(selected, "cluster", where);
  if (clusterName === undefined) throw file.malformed(`${where} names no cluster`);
  const cluster = file.named("clusters", "cluster", clusterName);
  const userName = file.string(selected, "user", where);
  const user = userName === undefined || userName === "" ? {} : file.named("users", "user", userName);
  rejectUnsupported(file, cluster, `clusters[${clusterName}]`, UNSUPPORTED_CLUSTER_FIELDS);
  const { exec, ...otherFields } = user;
  const runsPlugin = isFields(exec) && file.origin.files?.host.run !== undefined;
  rejectUnsupported(file, runsPlugin ? otherFields : user, `users[${userName}]`, UNSUPPORTED_USER_FIELDS);

  const server = file.string(cluster, "server", `clusters[${clusterName}]`);
  if (server === undefined || server === "") throw file.malformed(`clusters[${clusterName}] has no server`);
  return {
    server,
    source: `${file.origin.name}, context ${name}`,
    serverName: file.string(cluster, "tls-server-name", `clusters[${clusterName}]`),
    insecureSkipTlsVerify: file.boolean(cluster, "insecure-skip-tls-verify", `clusters[${clusterName}]`),
    namespace: file.string(selected, "namespace", where),
    credentials: credentialsOf(file, { cluster, clusterName, user, userName: userName ?? "" }),
  };
}

const UNSUPPORTED_CLUSTER_FIELDS: Readonly<Record<string, string>> = {
  "proxy-url": "connect without a proxy",
};

/** `exec` is allowed only for interactive commands, because a credential plugin could hang an agent. */
const UNSUPPORTED_USER_FIELDS: Readonly<Record<string, string>> = {
  exec: "use a service account token or a client certificate",
  "auth-provider": "use a service account token or a client certificate",
  username: "API servers accept no passwords since 1.19; use a token or a client certificate",
  password: "API servers accept no passwords since 1.19; use a token or a client certificate",
  as: "grant the permissions to the account itself",
  "as-uid": "grant the permissions to the account itself",
  "as-groups": "grant the permissions to the account itself",
  "as-user-extra": "grant the permissions to the account itself",
};

function rejectUnsupported(
  file: Kubeconfig,
  fields: Fields,
  where: string,
  unsupported: Readonly<Record<string, string>>,
): void {
  for (const [field, advice] of Object.entries(unsupported)) {
    const value = fields[field];
    if (value === undefined || value === null || value === "") continue;
    throw new ConfigError(
      "Unsupported",
      `cannot use ${file.origin.name}: ${where} has ${field}, which is not supported here; ${advice}`,
    );
  }
}

interface SelectedContext {
  readonly cluster: Fields;
  readonly clusterName: string;
  readonly user: Fields;
  readonly userName: string;
}

function credentialsOf(file: Kubeconfig, selected: SelectedContext): () => Credentials {
  const user = `users[${selected.userName}]`;
  const ca = file.pem(selected.cluster, "certificate-authority", `clusters[${selected.clusterName}]`);
  const certificate = file.pem(selected.user, "client-certificate", user);
  const key = file.pem(selected.user, "client-key", user);
  if ((certificate === undefined) !== (key === undefined)) {
    throw file.malformed(`${user} must have both client-certificate and client-key, or neither`);
  }
  const fixedToken = file.string(selected.user, "token", user);
  const tokenPath = file.string(selected.user, "tokenFile", user);
  const tokenFile = tokenPath === undefined ? undefined : file.credential(tokenPath, "token");
  const plugin = pluginCredentials(file, selected, ca);
  if (plugin !== undefined) return () => ({ ca: ca?.(), ...plugin() });
  return () => ({
    ca: ca?.(),
    certificate: certificate?.(),
    key: key?.(),
    token: tokenFile?.read().trim() ?? fixedToken,
  });
}

/** Returns undefined unless the user has a credential plugin and the host may run it. */
function pluginCredentials(
  file: Kubeconfig,
  { cluster, clusterName, user, userName }: SelectedContext,
  ca: (() => string) | undefined,
): (() => Credentials) | undefined {
  const { name, files } = file.origin;
  const run = files?.host.run;
  if (files === undefined || run === undefined || !isFields(user.exec)) return undefined;
  const server = file.string(cluster, "server", `clusters[${clusterName}]`) ?? "";
  const where = `${name}: users[${userName}]`;
  return execCredentials({
    exec: user.exec,
    run,
    folder: files.folder,
    cluster: { server, ca: ca?.() },
    where,
  });
}

interface Origin {
  /** For messages: `kubeconfig /etc/x`. */
  readonly name: string;
  /** Appended to the message about a malformed kubeconfig. */
  readonly advice: string;
  /** Access to the files that the kubeconfig refers to. Undefined for an untrusted kubeconfig. */
  readonly files?: { readonly folder: string; readonly host: ConfigHost } | undefined;
}

/** A parsed kubeconfig, with typed access to its fields. */
class Kubeconfig {
  readonly origin: Origin;
  readonly root: Fields;

  constructor(text: string, origin: Origin) {
    this.origin = origin;
    this.root = this.#parse(text);
  }

  malformed(reason: string): ConfigError {
    const { name, advice } = this.origin;
    return new ConfigError("Malformed", `cannot use ${name}: ${reason}; ${advice}`);
  }

  /** Finds an entry of `contexts`, `clusters` or `users`. */
  named(list: string, field: string, name: string): Fields {
    const entries = this.root[list];
    const found = (Array.isArray(entries) ? entries : []).find(
      (entry) => isFields(entry) && entry.name === name,
    );
    if (found === undefined) throw this.malformed(`${list} has no entry named "${name}"`);
    const fields = (found as Fields)[field];
    if (!isFields(fields)) throw this.malformed(`${list}[${name}] has no ${field}`);
    return fields;
  }

  string(fields: Fields, field: string, where: string): string | undefined {
    const value = fields[field];
    if (value === undefined || value === null) return undefined;
    if (typeof value !== "string") throw this.malformed(`${where} ${field} is not a string (quote it)`);
    return value;
  }

  boolean(fields: Fields, field: string, where: string): boolean {
    const value = fields[field] ?? false;
    if (typeof value !== "boolean") throw this.malformed(`${where} ${field} is neither true nor false`);
    return value;
  }

  /** Returns a reader for PEM data that is inline in `<field>-data` or in the file named by `<field>`. */
  pem(fields: Fields, field: string, where: string): (() => string) | undefined {
    const data = this.string(fields, `${field}-data`, where);
    if (data !== undefined && data !== "") {
      const text = Buffer.from(data, "base64").toString("utf8");
      if (!text.includes("-----BEGIN"))
        throw this.malformed(`${where} ${field}-data is not base64-encoded PEM`);
      return () => text;
    }
    const path = this.string(fields, field, where);
    if (path === undefined || path === "") return undefined;
    const credential = this.credential(path, field);
    return () => credential.read();
  }

  credential(path: string, description: string): CredentialFile {
    const { name, files } = this.origin;
    if (files !== undefined) {
      return new CredentialFile(resolve(files.folder, path), `${description} of ${name}`, files.host);
    }
    throw new ConfigError(
      "Unsupported",
      `cannot use ${name}: it refers to a file for its ${description}, which is not allowed here; embed the content instead (kubectl config view --flatten)`,
    );
  }

  /** The parser's error is not kept as the cause, because it quotes nearby lines, which may contain a key. */
  #parse(text: string): Fields {
    let parsed: unknown;
    try {
      parsed = load(text);
    } catch (error) {
      if (!(error instanceof YAMLException)) throw error;
      const line = error.mark === undefined ? "" : ` in line ${error.mark.line + 1}`;
      throw this.malformed(`it is not YAML: ${error.reason}${line}`);
    }
    if (!isFields(parsed)) throw this.malformed("it is not a mapping with clusters, users and contexts");
    return parsed;
  }
}

function readFile(path: string, host: ConfigHost): string {
  try {
    return host.readFile(path);
  } catch (error) {
    throw new ConfigError(
      "Unreadable",
      `cannot read kubeconfig ${path}: ${fileErrorReason(error)}; check --kubeconfig and the file's permissions`,
      { cause: error },
    );
  }
}

function isFields(value: unknown): value is Fields {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
