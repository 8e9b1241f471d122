/** Service accounts that may read nodes, and tokens of theirs that can be revoked one by one. */
import { setTimeout as sleep } from "node:timers/promises";
import { createKubeClient, NODES, StatusError } from "../../../../src/kube/index.ts";
import { configOf, type RealServer } from "./servers.ts";

const NAMESPACE = "default";
const ACCOUNT = "node-reader";
const ACCOUNT_PATH = `/api/v1/namespaces/${NAMESPACE}/serviceaccounts`;
const SECRETS_PATH = `/api/v1/namespaces/${NAMESPACE}/secrets`;
const RBAC_PATH = "/apis/rbac.authorization.k8s.io/v1";

/** Seconds of life of a token that is to outlive its test; the shortest that TokenRequest gives. */
const TOKEN_SECONDS = 600;

/** An API server remembers for 10 s that a token was good; twice that for a busy machine. */
const FORGET_MS = 20_000;

export class NodeReaders {
  readonly #server: RealServer;
  readonly #secrets = new Map<string, string>();
  #uid: Promise<string> | undefined;

  constructor(server: RealServer) {
    this.#server = server;
  }

  /** The uid of the account, which is made with its role on first use. */
  get uid(): Promise<string> {
    this.#uid ??= this.#makeAccount();
    return this.#uid;
  }

  /** A token by TokenRequest, bound to a Secret of its own. Resolves when it is good for reading nodes. */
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
    const answer = await cluster.expect("POST", `${ACCOUNT_PATH}/${ACCOUNT}/token`, request);
    const { token } = (answer as { status: { token: string } }).status;
    this.#secrets.set(token, name);
    await this.#until(token, undefined);
    return token;
  }

  /** Deletes the Secret of a token. Resolves when the API server has forgotten that it was good. */
  async revoke(token: string): Promise<void> {
    await this.#server.cluster.expect("DELETE", `${SECRETS_PATH}/${this.#secrets.get(token)}`);
    await this.#until(token, 401);
  }

  /** A token of so many seconds from now, not bound to anything; may be over already. */
  async sign(seconds: number): Promise<string> {
    const now = Math.floor(Date.now() / 1000);
    const claims = { namespace: NAMESPACE, account: ACCOUNT, uid: await this.uid };
    return this.#server.cluster.signToken({ ...claims, issuedAt: now - 60, expiresAt: now + seconds });
  }

  async #makeAccount(): Promise<string> {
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

  /** Waits until a list of nodes with the token ends so; undefined: well. */
  async #until(token: string, status: number | undefined): Promise<void> {
    const { ca } = this.#server.cluster;
    const client = createKubeClient({
      config: { ...configOf(this.#server), credentials: () => ({ ca, token }) },
    });
    const deadline = Date.now() + FORGET_MS;
    try {
      for (;;) {
        const error: unknown = await client.list(NODES, { limit: 1 }).then(
          () => undefined,
          (reason: unknown) => reason,
        );
        const found = error instanceof StatusError ? error.status : error;
        if (found === status) return;
        if (Date.now() > deadline) throw new Error(`waited in vain for ${status}: ${String(error)}`);
        await sleep(100);
      }
    } finally {
      client.close();
    }
  }
}
