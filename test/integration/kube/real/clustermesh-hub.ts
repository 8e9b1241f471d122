/** Creates a hub's service account on a real API server, exactly as `kgctl clustermesh join` does. */

import {
  accountName,
  accountObjects,
  type HubAccount,
  type ManagedObject,
  serviceAccountUser,
} from "../../../../src/clustermesh/join/account.ts";
import { admissionPolicyObjects } from "../../../../src/clustermesh/join/admission-policies.ts";
import {
  createKubeClient,
  type IssuedToken,
  type KubeClient,
  NODES,
  StatusError,
} from "../../../../src/kube/index.ts";
import { configOf, type RealServer } from "./servers.ts";
import { HAS_POLICIES } from "./versions.ts";

export const ACCOUNT: HubAccount = { mesh: "prod", namespace: "kube-system", joinedBy: "uid/hub/prod" };

/** Time for new roles, CRDs and policies to take effect on a busy machine. */
const PROPAGATION_TIMEOUT_MS = 60_000;

/** Creates the account and, where supported, its admission policies. */
export async function createHubAccount(admin: KubeClient): Promise<void> {
  const user = serviceAccountUser({ namespace: ACCOUNT.namespace, name: accountName(ACCOUNT.mesh) });
  const guard = HAS_POLICIES ? admissionPolicyObjects({ ...ACCOUNT, user }) : [];
  for (const placed of [...guard, ...accountObjects(ACCOUNT)]) await create(admin, placed);
}

/** Returns a client with a new token for the account, once its role has taken effect. */
export async function connectHub(server: RealServer, admin: KubeClient): Promise<KubeClient> {
  const { token } = await requestHubToken(admin);
  const hub = connectWith(server, token);
  await until(
    "the account's role",
    async () => (await denialOf(hub.list(NODES, { limit: 1 }))) === undefined,
  );
  return hub;
}

export function requestHubToken(admin: KubeClient, seconds = 3_600): Promise<IssuedToken> {
  return admin.requestToken(accountName(ACCOUNT.mesh), { namespace: ACCOUNT.namespace, seconds });
}

export function connectWith(server: RealServer, token: string): KubeClient {
  const { ca } = server.cluster;
  return createKubeClient({ config: { ...configOf(server), credentials: () => ({ ca, token }) } });
}

export async function until(what: string, condition: () => Promise<boolean>): Promise<void> {
  const end = Date.now() + PROPAGATION_TIMEOUT_MS;
  while (!(await condition())) {
    if (Date.now() > end)
      throw new Error(`timed out after ${PROPAGATION_TIMEOUT_MS} ms waiting for: ${what}`);
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
}

/** Returns the message if authorization, admission or validation denied the request. */
export async function denialOf(call: Promise<unknown>): Promise<string | undefined> {
  try {
    await call;
    return undefined;
  } catch (error) {
    if (error instanceof StatusError && [403, 422].includes(error.status)) return error.message;
    throw error;
  }
}

async function create(admin: KubeClient, { resource, object }: ManagedObject): Promise<void> {
  await admin.create(resource, object, { namespace: object.metadata.namespace });
}
