/**
 * Finds and reads kubeconfigs as kubectl does, with proxies, impersonation, credential plugins and OIDC. Only
 * kgctl and bin/kubeconfig.ts import this folder, which keeps it out of the agent's bundle and away from
 * kubeconfigs in Secrets.
 *
 * The reference is https://github.com/kubernetes/client-go/tree/master/tools/clientcmd.
 */
import { homedir } from "node:os";
import { delimiter, join } from "node:path";
import { unescape as percentDecode } from "node:querystring";
import type { ClusterConfig, ConfigHost } from "../config/cluster-config.ts";
import { type SelectedContext, selectContext, staticConfig } from "../config/kubeconfig.ts";
import {
  type ConfigFlags,
  checkConfig,
  isInCluster,
  loadClusterConfig,
  localHost,
  masterUrl,
  withMaster,
} from "../config/load.ts";
import { readKubeconfig, Section } from "../config/section.ts";
import { ConfigError } from "../errors.ts";
import { fieldsOf } from "../json.ts";
import { execAuthentication } from "./exec-plugin.ts";
import { basicAuthorization, type ImpersonationFlags, impersonationHeaders } from "./headers.ts";
import { oidcAuthentication } from "./oidc.ts";
import { proxySelector } from "./proxy-rules.ts";
import { systemRoots } from "./system-roots.ts";

export interface KubectlFlags extends ConfigFlags, ImpersonationFlags {
  /** In a pod, ignores ~/.kube/config. */
  readonly preferServiceAccount?: boolean;
}

/** Also runs the user's credential plugin, if there is one. @throws ConfigError */
export function loadKubectlConfig(flags: KubectlFlags, host: ConfigHost = localHost): ClusterConfig {
  const { env } = host;
  const server = masterUrl(flags.master);
  const listed = [...new Set(env.KUBECONFIG?.split(delimiter).filter(Boolean))];
  const paths = listed.length > 0 ? listed : [homeKubeconfig()];
  const empty = new Section({ name: "--master" }, "", {});

  // A CI runner may be a pod in a different cluster than the one that KUBECONFIG or --context was meant for.
  const isDefault = !flags.kubeconfig && !env.KUBECONFIG && flags.context === undefined;
  if (
    isDefault &&
    isInCluster(host) &&
    (flags.preferServiceAccount || !selectsCluster(homeKubeconfig(), host))
  ) {
    const headers = impersonationHeaders(empty, flags);
    return { ...loadClusterConfig({ master: server }, host), headers: () => headers };
  }
  const [first, ...more] = flags.kubeconfig
    ? [readKubeconfig(flags.kubeconfig, host)]
    : paths.flatMap((path) => readIfPresent(path, host));
  if (first === undefined && (server === undefined || flags.context !== undefined)) {
    throw new ConfigError(
      "Unreadable",
      `cannot read kubeconfig ${paths.join(" or ")}: no such file; pass --kubeconfig FILE, or set KUBECONFIG`,
    );
  }
  const selected = selectContext([first ?? empty, ...more], { context: flags.context, server });
  const config = contextConfig(selected, flags, host);
  return checkConfig(withMaster(config, server && config.server));
}

function homeKubeconfig(): string {
  try {
    return join(homedir(), ".kube", "config");
  } catch {
    // A container may run without HOME, as a user who is not in /etc/passwd.
    return "/.kube/config";
  }
}

/** An unreadable file selects none: with `runAsUser`, HOME is often another user's folder. */
function selectsCluster(path: string, host: ConfigHost): boolean {
  let file: Section;
  try {
    file = readKubeconfig(path, host);
  } catch (error) {
    if (error instanceof ConfigError && error.code === "Unreadable") return false;
    throw error;
  }
  if (file.sections("clusters").length === 0) return false;
  const name = file.string("current-context") ?? "";
  const context = file.entry("context", name);
  // A reference to a missing entry counts, so that it is reported.
  if (context === undefined && name !== "") return true;
  return context?.string("cluster") !== undefined || file.entry("cluster", "") !== undefined;
}

function readIfPresent(path: string, host: ConfigHost): Section[] {
  try {
    return [readKubeconfig(path, host)];
  } catch (error) {
    if (error instanceof ConfigError && fieldsOf(error.cause).code === "ENOENT") return [];
    throw error;
  }
}

function contextConfig(selected: SelectedContext, flags: KubectlFlags, host: ConfigHost): ClusterConfig {
  const { cluster, user, namespace, source } = selected;
  const { server, login } = splitLogin(selected.server);
  const headers = impersonationHeaders(user, flags);
  const connection = {
    server,
    context: selected.name,
    proxyFor: proxySelector(host.env, cluster),
    systemRoots: () => systemRoots(host.env),
    headers: () => headers,
  };
  if (login !== undefined) headers.authorization = login;
  // kubectl does not send the user's credentials without TLS. The source explains the resulting 401 or 403.
  if (/^http:/i.test(server)) {
    const note = Object.keys(user.fields).length > 0 ? " (credentials are not sent over http://)" : "";
    return { ...connection, namespace, source: `${source}${note}`, credentials: () => ({}) };
  }

  const config = { ...staticConfig(selected), ...connection };
  const { token, certificate } = config.credentials();
  const [username, password] = [user.string("username"), user.string("password")];
  if (token !== undefined && username !== undefined) throw user.malformed("has both a token and a username");
  if (username !== undefined) headers.authorization ??= basicAuthorization(username, password ?? "");
  const [exec, provider] = [user.section("exec"), user.section("auth-provider")];
  if (exec !== undefined && provider !== undefined) throw user.malformed("has both exec and auth-provider");

  // Credentials in the file take precedence. OIDC adds only a token, so it also works with a certificate.
  if (token !== undefined || headers.authorization !== undefined) return config;
  if (provider !== undefined)
    return { ...config, ...oidcAuthentication(provider, selected.userName, config, host) };
  if (exec === undefined || certificate !== undefined) return config;
  return { ...config, ...execAuthentication(exec, cluster, config, host) };
}

/** Moves `user:password@` out of the address, which appears in messages. Without a scheme, kubectl uses HTTP. */
function splitLogin(address: string): { server: string; login?: string } {
  const server = address.includes("://") ? address : `http://${address}`;
  const url = URL.canParse(server) ? new URL(server) : undefined;
  if (url === undefined || (url.username === "" && url.password === "")) return { server };
  const login = basicAuthorization(percentDecode(url.username), percentDecode(url.password));
  return { server: `${url.origin}${url.pathname}`.replace(/\/$/, ""), login };
}
