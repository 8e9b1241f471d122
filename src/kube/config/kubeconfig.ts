/** Selects a context of a kubeconfig, and reads the settings that every program supports. */
import { dump } from "js-yaml";
import { ConfigError } from "../errors.ts";
import { fieldsOf } from "../json.ts";
import type { ClusterConfig } from "./cluster-config.ts";
import { parseKubeconfig, Section } from "./section.ts";

export interface SelectedContext {
  /** Empty if there is none. */
  readonly name: string;
  readonly cluster: Section;
  readonly user: Section;
  readonly userName: string;
  readonly server: string;
  readonly namespace: string | undefined;
  /** For messages: `kubeconfig /etc/x, context y`. */
  readonly source: string;
}

export interface Selection {
  /** @default `current-context` */
  readonly context?: string | undefined;
  /** Replaces the cluster's address. */
  readonly server?: string | undefined;
}

/**
 * As in kubectl, the first file that has an entry supplies all of it, and a name that is left out refers to
 * the entry without a name.
 * @throws ConfigError
 */
export function selectContext(
  files: readonly [Section, ...Section[]],
  selection: Selection,
): SelectedContext {
  const paths = files.map(({ origin }) => origin.file?.path).join(" + ");
  const all = files.length === 1 ? files[0] : new Section({ name: `kubeconfigs ${paths}` }, "", {});
  const none = new Section(all.origin, "", {});
  const find = (kind: "cluster" | "context" | "user", name: string, isRequired: boolean) => {
    const found = files.map((file) => file.entry(kind, name)).find(Boolean);
    if (found !== undefined || name === "" || !isRequired) return found;
    throw all.malformed(`${kind}s has no entry named "${name}"`);
  };

  const name = selection.context ?? files.map((file) => file.string("current-context")).find(Boolean) ?? "";
  const context = find("context", name, true);
  const cluster = find("cluster", context?.string("cluster") ?? "", selection.server === undefined);
  const server = selection.server ?? cluster?.string("server");
  if (server === undefined) {
    throw (
      cluster?.malformed("has no server") ??
      context?.malformed("names no cluster") ??
      all.malformed("it has no current-context, and no context was specified")
    );
  }
  const userName = context?.string("user") ?? "";
  const { origin } = context ?? all;
  return {
    name,
    cluster: cluster ?? none,
    // kubectl looks at the user only for TLS.
    user: find("user", userName, /^https:/i.test(server)) ?? none,
    userName,
    server,
    namespace: context?.string("namespace"),
    source: name === "" ? origin.name : `${origin.name}, context ${name}`,
  };
}

/** Reads the address, the TLS settings, the client certificate and the token. @throws ConfigError */
export function staticConfig({ cluster, user, server, namespace, source }: SelectedContext): ClusterConfig {
  const ca = cluster.pem("certificate-authority");
  const certificate = user.pem("client-certificate");
  const key = certificate && user.pem("client-key");
  if (certificate !== undefined && key === undefined)
    throw user.malformed("has a client-certificate, but no client-key");
  const token = tokenOf(user);
  return {
    server,
    source,
    serverName: cluster.string("tls-server-name"),
    insecureSkipTlsVerify: cluster.boolean("insecure-skip-tls-verify"),
    namespace,
    credentials: () => ({ ca: ca?.(), certificate: certificate?.(), key: key?.(), token: token() }),
  };
}

/** `tokenFile` overrides `token` whenever it can be read. */
function tokenOf(user: Section): () => string | undefined {
  const token = user.string("token");
  const readFile = user.file("tokenFile", "token");
  return () => {
    try {
      return readFile?.().trim() ?? token;
    } catch (error) {
      if (token === undefined || !(error instanceof ConfigError)) throw error;
      return token;
    }
  };
}

const USE_TOKEN = "use a service account token or a client certificate";
const NO_PASSWORDS = "API servers accept no passwords since 1.19; use a token or a client certificate";
const NO_IMPERSONATION = "grant the permissions to the account itself";

/**
 * A plugin that waits for a login would hang a controller, and a Secret must not make it run programs or
 * contact further hosts. Ignoring these fields would change the file's meaning.
 * @throws ConfigError
 */
export function restrictedConfig(selected: SelectedContext): ClusterConfig {
  const { cluster, user } = selected;
  const reject = (section: Section, field: string, isSet: unknown, advice: string) => {
    if (isSet) throw section.error("Unsupported", `has ${field}, which is not supported here`, advice);
  };
  reject(cluster, "proxy-url", cluster.string("proxy-url"), "connect without a proxy");
  for (const field of ["exec", "auth-provider"]) reject(user, field, user.section(field), USE_TOKEN);
  for (const field of ["username", "password"]) reject(user, field, user.string(field), NO_PASSWORDS);
  for (const field of ["as", "as-uid"]) reject(user, field, user.string(field), NO_IMPERSONATION);
  for (const field of ["as-groups", "as-user-extra"])
    reject(user, field, Object.keys(user.fields[field] ?? {}).length, NO_IMPERSONATION);
  return staticConfig(selected);
}

/** Returns the text of `file` with these fields of one user replaced. Like kubectl, it drops comments. */
export function withUserFields(file: Section, name: string, fields: object): string {
  const target = file.item("users", name);
  const users = [file.fields.users]
    .flat()
    .map((item) => (item === target ? { ...target, user: { ...fieldsOf(target?.user), ...fields } } : item));
  return dump({ ...file.fields, users }, { lineWidth: -1, noRefs: true });
}

/** Replaces the token of the current context's user. @throws ConfigError */
export function withToken(kubeconfig: string, token: string): string {
  const file = parseKubeconfig(kubeconfig, { name: "kubeconfig" });
  return withUserFields(file, selectContext([file], {}).userName, { token });
}
