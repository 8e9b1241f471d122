/**
 * The hub's credential for a member cluster: a service account token in a kubeconfig. The account may request
 * tokens for itself only, and the hub does so at half of the token's lifetime. If the hub is down until the
 * token expires, existing Peers stay, but the cluster must be joined again. Errors never contain a token.
 */
import { dump } from "js-yaml";
import {
  type CredentialLifetime,
  credentialLifetime,
  type KubeClient,
  parseClusterConfig,
  withToken,
} from "../../../kube/index.ts";

export { type CredentialLifetime, credentialLifetime };

/** The requested lifetime. It lets a hub be down over a long weekend. The API server may grant less. */
export const TOKEN_SECONDS = 7 * 24 * 3_600;

/** Bounds what a member cluster can have written to a Secret on the hub. Real tokens have about 1,000. */
const MAX_TOKEN_LENGTH = 16_384;

export interface AccountAccess {
  /** `https://host:port`, as reachable from the hub. */
  readonly server: string;
  readonly serverName?: string | undefined;
  /** PEM. Without it, the hub uses its system roots. */
  readonly ca?: string | undefined;
  readonly insecureSkipTlsVerify?: boolean | undefined;
  readonly account: string;
  readonly namespace: string;
  readonly token: string;
}

/** Builds the kubeconfig of a service account. The result is secret. */
export function accountKubeconfig(access: AccountAccess): string {
  const { server, serverName, ca, insecureSkipTlsVerify, account, namespace, token } = access;
  const cluster = {
    server,
    "certificate-authority-data": ca === undefined ? undefined : Buffer.from(ca).toString("base64"),
    "tls-server-name": serverName,
    "insecure-skip-tls-verify": insecureSkipTlsVerify === true ? true : undefined,
  };
  const kubeconfig = {
    apiVersion: "v1",
    kind: "Config",
    clusters: [{ name: "cluster", cluster }],
    users: [{ name: account, user: { token } }],
    contexts: [{ name: account, context: { cluster: "cluster", user: account, namespace } }],
    "current-context": account,
  };
  return dump(kubeconfig, { lineWidth: -1, skipInvalid: true });
}

export interface RenewalInput {
  /** A client that uses the kubeconfig. */
  readonly client: Pick<KubeClient, "requestToken">;
  readonly kubeconfig: string;
  /** Unix seconds. */
  readonly now: number;
  /** Called before a token is requested. It rejects if the new token could not be stored. */
  readonly assertCanStore?: (() => Promise<void>) | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** Times are Unix seconds. */
export interface Renewal {
  /** The kubeconfig with the new token. Undefined if no renewal was due. */
  readonly kubeconfig?: string | undefined;
  readonly expiresAt?: number | undefined;
  /** When to renew next. Undefined if the credential cannot be renewed. */
  readonly dueAt?: number | undefined;
}

/**
 * Renews the token of a kubeconfig if it is due. The old token stays valid until it expires.
 * @throws KubeError if the cluster is unreachable or refuses, or the error of the permission check
 */
export async function renewCredential(input: RenewalInput): Promise<Renewal> {
  const { client, kubeconfig, now, assertCanStore, signal } = input;
  const lifetime = credentialLifetime(parseClusterConfig(kubeconfig, "kubeconfig"));
  const dueAt = renewalDueAt(lifetime);
  if (lifetime.account === undefined || dueAt === undefined || now < dueAt) {
    return { expiresAt: lifetime.expiresAt, dueAt };
  }
  await assertCanStore?.();
  const { namespace, name } = lifetime.account;
  const { token, expiresAt } = await client.requestToken(name, {
    namespace,
    seconds: TOKEN_SECONDS,
    signal,
  });
  if (token.length > MAX_TOKEN_LENGTH) {
    throw new Error(`the cluster issued an oversized token of ${token.length} characters`);
  }
  return { kubeconfig: withToken(kubeconfig, token), expiresAt, dueAt: Math.ceil((now + expiresAt) / 2) };
}

/** The middle of the lifetime in Unix seconds, or undefined if the credential cannot be renewed. */
export function renewalDueAt({ account, issuedAt, expiresAt }: CredentialLifetime): number | undefined {
  const isRenewable = account !== undefined && issuedAt !== undefined && expiresAt !== undefined;
  return isRenewable ? (issuedAt + expiresAt) / 2 : undefined;
}
