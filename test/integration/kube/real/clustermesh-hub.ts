/** The account of a hub in a real cluster, exactly as a join makes it. */
import {
  accountName,
  accountObjects,
  guardObjects,
  type HubAccount,
  type Placed,
  userName,
} from "../../../../src/clustermesh/index.ts";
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

/** Milliseconds within which an API server has taken up new roles, definitions and policies, also a busy one. */
const TAKEN_UP_WITHIN = 60_000;

/** Makes the account and its guard. */
export async function makeHubAccount(admin: KubeClient): Promise<void> {
  const user = userName({ namespace: ACCOUNT.namespace, name: accountName(ACCOUNT.mesh) });
  const guard = HAS_POLICIES ? guardObjects({ ...ACCOUNT, user }) : [];
  for (const placed of [...guard, ...accountObjects(ACCOUNT)]) await create(admin, placed);
}

/** A client with a new token of the account, as soon as its role is in force. */
export async function connectHub(server: RealServer, admin: KubeClient): Promise<KubeClient> {
  const { token } = await tokenOf(admin);
  const hub = connectWith(server, token);
  await until(
    "the account's role",
    async () => (await refusalOf(hub.list(NODES, { limit: 1 }))) === undefined,
  );
  return hub;
}

export function tokenOf(admin: KubeClient, seconds = 3_600): Promise<IssuedToken> {
  return admin.requestToken(accountName(ACCOUNT.mesh), { namespace: ACCOUNT.namespace, seconds });
}

export function connectWith(server: RealServer, token: string): KubeClient {
  const { ca } = server.cluster;
  return createKubeClient({ config: { ...configOf(server), credentials: () => ({ ca, token }) } });
}

/** Asks until the answer is yes. */
export async function until(what: string, condition: () => Promise<boolean>): Promise<void> {
  const end = Date.now() + TAKEN_UP_WITHIN;
  while (!(await condition())) {
    if (Date.now() > end) throw new Error(`waited ${TAKEN_UP_WITHIN} ms in vain: ${what}`);
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
}

/** Why a request was refused, by whoever refused it; undefined: it was not. */
export async function refusalOf(call: Promise<unknown>): Promise<string | undefined> {
  try {
    await call;
    return undefined;
  } catch (error) {
    if (error instanceof StatusError && [403, 422].includes(error.status)) return error.message;
    throw error;
  }
}

async function create(admin: KubeClient, { resource, object }: Placed): Promise<void> {
  await admin.create(resource, object, { namespace: object.metadata.namespace });
}
