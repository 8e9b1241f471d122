/**
 * Makes the hub's kubeconfig for a member cluster, and tries it. Of the user's context, it takes over only the
 * address and the TLS settings: no credentials, impersonation or proxy.
 */
import { rootCertificates } from "node:tls";
import {
  CONFIG_MAPS,
  createKubeClient,
  isForbidden,
  KubeError,
  NODES,
  parseClusterConfig,
  privateRoot,
  StatusError,
  TlsError,
  UnreachableError,
} from "../../kube/index.ts";
import { sleep, systemClock } from "../../runtime/index.ts";
import { type AccountAccess, accountKubeconfig, TOKEN_SECONDS } from "../sources/kubernetes/credentials.ts";
import { type ClusterContext, JoinError } from "./members.ts";

/** The account's role was bound a moment ago, and API servers authorize from a cache. */
const FORBIDDEN_ATTEMPTS = 6;
const FORBIDDEN_RETRY_MS = 500;

export interface MemberAddress extends ClusterContext {
  /** The API server's URL as reachable from the hub. Defaults to the one in the context. */
  readonly server?: string | undefined;
}

export interface CredentialRequest {
  readonly account: string;
  readonly namespace: string;
  /** Whether to try the kubeconfig from this machine. */
  readonly verify: boolean;
  readonly signal?: AbortSignal | undefined;
}

/** Resolves to the secret kubeconfig, and a note for the user. @throws JoinError, KubeError */
export async function issueKubeconfig(
  member: MemberAddress,
  { account, namespace, verify, signal }: CredentialRequest,
): Promise<{ kubeconfig: string; note: string }> {
  const { name, client, config } = member;
  const { token, expiresAt } = await client.requestToken(account, {
    namespace,
    seconds: TOKEN_SECONDS,
    signal,
  });
  const notes = [`the token expires at ${new Date(expiresAt * 1_000).toISOString()}`];
  const root = await privateRoot(config, signal);
  let access: AccountAccess = {
    server: member.server ?? config.server,
    serverName: config.serverName,
    ca: root ?? config.credentials().ca,
    insecureSkipTlsVerify: config.insecureSkipTlsVerify,
    account,
    namespace,
    token,
  };
  const isOtherAddress = access.server !== config.server;
  // From this machine, the hub's address may lead to another host, which must not receive the token.
  const isUnknownHost = isOtherAddress && (access.insecureSkipTlsVerify || !/^https:/i.test(access.server));
  let failure = verify && !isUnknownHost ? await tryAccess(member, access, signal) : undefined;
  // Behind a proxy such as Rancher's, the API server has a certificate from its own CA.
  const ownCa =
    failure instanceof TlsError && isOtherAddress ? await clusterCa(member, namespace, signal) : undefined;
  if (ownCa !== undefined) {
    access = { ...access, ca: ownCa, serverName: undefined };
    failure = await tryAccess(member, access, signal);
  }

  const untested = (reason: string) =>
    notes.push(`WARNING: it is untested, because ${reason}; check it with kgctl clustermesh status`);
  if (verify && isUnknownHost) untested(`no certificate is checked at ${access.server}`);
  else if (failure instanceof UnreachableError && isOtherAddress)
    untested(`this machine cannot reach ${access.server}`);
  else if (failure !== undefined) throw rejection(name, access.server, failure, isOtherAddress);
  if (root !== undefined && access.ca === root) notes.push("its CA is from this machine's trust store");
  return { kubeconfig: accountKubeconfig(access), note: notes.join("; ") };
}

/** Lists Nodes as the controller will, except that it may need this machine's proxy. Resolves to the failure. */
async function tryAccess(
  { name, config: context }: ClusterContext,
  access: AccountAccess,
  signal?: AbortSignal,
): Promise<KubeError | undefined> {
  const config = {
    ...parseClusterConfig(accountKubeconfig(access), `the new kubeconfig for ${name}`),
    proxyFor: context.proxyFor,
    systemRoots: () => [...rootCertificates],
  };
  const client = createKubeClient({ config, userAgent: "kgctl" });
  try {
    for (let attempt = 1; ; attempt++) {
      try {
        await client.listPage(NODES, { limit: 1, signal });
        return undefined;
      } catch (error) {
        if (!(error instanceof KubeError)) throw error;
        if (!isForbidden(error) || attempt === FORBIDDEN_ATTEMPTS) return error;
      }
      await sleep(systemClock, FORBIDDEN_RETRY_MS, signal);
    }
  } finally {
    client.close();
  }
}

/** Kubernetes publishes the CA of its API server in every namespace. */
async function clusterCa({ client }: ClusterContext, namespace: string, signal?: AbortSignal) {
  try {
    return (await client.get(CONFIG_MAPS, "kube-root-ca.crt", { namespace, signal })).data?.["ca.crt"];
  } catch (error) {
    if (error instanceof StatusError) return undefined;
    throw error;
  }
}

function rejection(name: string, server: string, failure: KubeError, isOtherAddress: boolean): JoinError {
  const isDenied = failure instanceof StatusError && [401, 403].includes(failure.status);
  const reason = isDenied
    ? `${server} rejects the new service account token (${failure.status} ${failure.code}), as proxies such as Rancher's do`
    : `the new kubeconfig does not work (${failure.message})`;
  const advice = `give the API server's own address with --server ${name}=URL, or use a context that reaches it directly`;
  const skip = isOtherAddress ? "; if that address leads to another host from here, add --verify=false" : "";
  return new JoinError(
    "CredentialRejected",
    `cannot join ${name}: ${reason}; the Secret is unchanged; ${advice}${skip}`,
  );
}

/** The controller supports no proxy, so it may not reach what this machine reaches. */
export function proxyWarning({ name, config, server }: MemberAddress): string | undefined {
  const proxy =
    (server ?? config.server) === config.server ? config.proxyFor?.(new URL(config.server)) : undefined;
  if (proxy === undefined) return undefined;
  const advice = `if it needs another address, give --server ${name}=URL`;
  return `you reach ${name} through the proxy ${proxy.url.host}, but the hub connects to ${config.server} directly; ${advice}`;
}
