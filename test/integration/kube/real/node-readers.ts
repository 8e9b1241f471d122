/** A service account that may read Nodes, with individually revocable tokens. */
import { setTimeout as sleep } from "node:timers/promises";
import { createKubeClient, NODES, StatusError } from "../../../../src/kube/index.ts";
import { configOf, type RealServer } from "./servers.ts";

const NAMESPACE = "default";
const ACCOUNT = "node-reader";
const ACCOUNT_PATH = `/api/v1/namespaces/${NAMESPACE}/serviceaccounts`;
const SECRETS_PATH = `/api/v1/namespaces/${NAMESPACE}/secrets`;
const RBAC_PATH = "/apis/rbac.authorization.k8s.io/v1";

/** The shortest lifetime that TokenRequest allows, which still outlasts a test. */
const TOKEN_SECONDS = 600;

/** The API server caches a successful authentication for 10 s. Doubled for a busy machine. */
const AUTH_CACHE_TIMEOUT_MS = 20_000;

export class NodeReaders {
  readonly #server: RealServer;
  readonly #secrets = new Map<string, string>();
  #uid: Promise<string> | undefined;

  constructor(server: RealServer) {
    this.#server = server;
  }

  /** The account's uid. The account and its role are created on first use. */
  get uid(): Promise<string> {
    this.#uid ??= this.#createAccount();
    return this.#uid;
  }

  /** Requests a token bound to a new Secret. Resolves once the token can read Nodes. */
  async issue(): Promise<string> {
    await this.uid;
    const { cluster } = this.#server;
    const name = `bound-${this.#secrets.size}`;
    const secret = await cluster.expect("POST", SECRETS_PATH, { metadata: { name } });
    const { uid } = (secret as { metadata: { uid: string } }).metadata;
    const spec = {
      expirationSeconds: TOKEN_SECONDS,
      boundObjectRef: { apiVersion: "v1", kind: "Secret", name, uid },
    };
    const request = { apiVersion: "authentication.k8s.io/v1", kind: "TokenRequest", spec };
    const response = await cluster.expect("POST", `${ACCOUNT_PATH}/${ACCOUNT}/token`, request);
    const { token } = (response as { status: { token: string } }).status;
    this.#secrets.set(token, name);
    await this.#waitForStatus(token, undefined);
    return token;
  }

  /** Deletes the token's Secret. Resolves once the API server rejects the token. */
  async revoke(token: string): Promise<void> {
    await this.#server.cluster.expect("DELETE", `${SECRETS_PATH}/${this.#secrets.get(token)}`);
    await this.#waitForStatus(token, 401);
  }

  /** Signs an unbound token that expires in `seconds`, which may be negative. */
  async sign(seconds: number): Promise<string> {
    const now = Math.floor(Date.now() / 1000);
    const claims = { namespace: NAMESPACE, account: ACCOUNT, uid: await this.uid };
    return this.#server.cluster.signToken({ ...claims, issuedAt: now - 60, expiresAt: now + seconds });
  }

  async #createAccount(): Promise<string> {
    const { cluster } = this.#server;
    const metadata = { name: ACCOUNT };
    const account = await cluster.expect("POST", ACCOUNT_PATH, { metadata });
    const rules = [{ apiGroups: [""], resources: ["nodes"], verbs: ["get", "list", "watch"] }];
    await cluster.expect("POST", `${RBAC_PATH}/clusterroles`, { metadata, rules });
    await cluster.expect("POST", `${RBAC_PATH}/clusterrolebindings`, {
      metadata,
      roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: ACCOUNT },
      subjects: [{ kind: "ServiceAccount", name: ACCOUNT, namespace: NAMESPACE }],
    });
    return (account as { metadata: { uid: string } }).metadata.uid;
  }

  /** Waits until listing Nodes with the token fails with `status`, or succeeds if that is undefined. */
  async #waitForStatus(token: string, status: number | undefined): Promise<void> {
    const { ca } = this.#server.cluster;
    const client = createKubeClient({
      config: { ...configOf(this.#server), credentials: () => ({ ca, token }) },
    });
    const deadline = Date.now() + AUTH_CACHE_TIMEOUT_MS;
    try {
      for (;;) {
        const error: unknown = await client.list(NODES, { limit: 1 }).then(
          () => undefined,
          (reason: unknown) => reason,
        );
        const found = error instanceof StatusError ? error.status : error;
        if (found === status) return;
        if (Date.now() > deadline)
          throw new Error(`timed out waiting for status ${status}: ${String(error)}`);
        await sleep(100);
      }
    } finally {
      client.close();
    }
  }
}
