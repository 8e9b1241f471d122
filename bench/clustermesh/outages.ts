/** Measures loss while an API server is unreachable, or a credential is replaced. */
import { setTimeout as sleep } from "node:timers/promises";
import { HUB_USER } from "../../src/lab/control-plane/rbac.ts";
import { applyFault } from "../../src/lab/index.ts";
import { HUB } from "../../test/integration/clustermesh/start-joined.ts";
import type { JoinedMesh } from "./joined-mesh.ts";

/** Cluster two loses its API server. Its nodes are behind NAT. */
const STREAMS = [
  ["two-1", "two-2"],
  ["two-1", "one-1"],
  ["one-2", "three-3"],
] as const;

const NAMESPACE = "clustermesh";
const SECRETS = `/api/v1/namespaces/${NAMESPACE}/secrets`;

/** The controller's user before the credential is replaced. */
const OLD_USER = HUB_USER.name;

/** The backoff of agents and controller grows to 30 s. */
const RECONNECT_MS = 35_000;

/** Returns the number of pings lost during `work`. */
export async function lostDuring(mesh: JoinedMesh, work: () => Promise<unknown>): Promise<number> {
  const streams = await Promise.all(STREAMS.map(([from, to]) => mesh.stream(from, to)));
  await work();
  const results = await Promise.all(streams.map((stream) => stream.stop()));
  return results.reduce((sum, { lost }) => sum + lost, 0);
}

export async function withoutApiServer(mesh: JoinedMesh, seconds: number): Promise<void> {
  const heal = await applyFault(mesh.lab, { fault: "cut", host: "api-two" });
  await sleep(seconds * 1_000);
  await heal();
  await sleep(RECONNECT_MS);
}

/**
 * Puts another user's credential into a cluster's Secret, then deletes and recreates the Secret. Returns the
 * number of later requests with the old credential.
 */
export async function otherCredentials(mesh: JoinedMesh): Promise<number> {
  const hub = mesh.lab.cluster(HUB).controlPlane.api;
  const { controlPlane } = mesh.lab.cluster("two");
  const secret = (await hub.expect("GET", `${SECRETS}/two`)) as { readonly metadata: object };
  const user = Object.keys(controlPlane.api.clients).find((name) => name !== OLD_USER && !name.includes(":"));
  if (user === undefined) throw new Error("there is no other user");
  const data = { kubeconfig: Buffer.from(controlPlane.kubeconfigOf(user)).toString("base64") };
  await hub.expect("PATCH", `${SECRETS}/two`, { data }, "application/merge-patch+json");
  await sleep(1_000);
  const before = await requestsOf(mesh, OLD_USER);
  if (before === 0) throw new Error(`${OLD_USER} made no request`);
  await sleep(2_000);
  await hub.expect("DELETE", `${SECRETS}/two`);
  await sleep(3_000);
  const metadata = { name: "two", namespace: NAMESPACE };
  await hub.expect("POST", SECRETS, { ...secret, metadata, data });
  await sleep(3_000);
  // Causes a write, which must use the new credential.
  await controlPlane.patchNode("two-1", {
    metadata: { annotations: { "kilo.squat.ai/persistent-keepalive": "11" } },
  });
  await sleep(3_000);
  return (await requestsOf(mesh, OLD_USER)) - before;
}

async function requestsOf(mesh: JoinedMesh, user: string): Promise<number> {
  const stats = await mesh.lab.cluster("two").controlPlane.api.expect("GET", "/lab/stats");
  const { clients } = stats as { clients: Record<string, { requests: Record<string, number> } | undefined> };
  return Object.values(clients[user]?.requests ?? {}).reduce((sum, count) => sum + count, 0);
}
