/** What pings lose while clusters, credentials and controllers come and go. */
import { setTimeout as sleep } from "node:timers/promises";
import { applyFault } from "../../src/lab/index.ts";
import { HUB } from "../../test/integration/clustermesh/start-joined.ts";
import type { JoinedMesh } from "./joined-mesh.ts";

/** Within a cluster and across, from and to the one whose API server goes away, which has its nodes behind NAT. */
const STREAMS = [
  ["two-1", "two-2"],
  ["two-1", "one-1"],
  ["one-2", "three-3"],
] as const;

const NAMESPACE = "clustermesh";
const SECRETS = `/api/v1/namespaces/${NAMESPACE}/secrets`;

/** The user of the controller, and the one whose credential follows. */
const OLD_USER = "clustermesh";

/** Until every agent and the controller have found the server again: the pauses between tries grow to half a minute. */
const FOUND_AGAIN_MS = 35_000;

/** Pings lost while something happens. */
export async function lostDuring(mesh: JoinedMesh, work: () => Promise<unknown>): Promise<number> {
  const streams = await Promise.all(STREAMS.map(([from, to]) => mesh.stream(from, to)));
  await work();
  const results = await Promise.all(streams.map((stream) => stream.stop()));
  return results.reduce((sum, { lost }) => sum + lost, 0);
}

/** Nobody reaches the API server of a cluster for so long. */
export async function withoutApiServer(mesh: JoinedMesh, seconds: number): Promise<void> {
  const heal = await applyFault(mesh.lab, { fault: "cut", host: "api-two" });
  await sleep(seconds * 1_000);
  await heal();
  await sleep(FOUND_AGAIN_MS);
}

/** The Secret of a cluster gets another user's credential; then it is deleted, and made anew. Resolves to requests with the old one afterwards. */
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
  if (before === 0) throw new Error(`${OLD_USER} never asked the API server`);
  await sleep(2_000);
  await hub.expect("DELETE", `${SECRETS}/two`);
  await sleep(3_000);
  const metadata = { name: "two", namespace: NAMESPACE };
  await hub.expect("POST", SECRETS, { ...secret, metadata, data });
  await sleep(3_000);
  // A node that changes has to be written into the cluster: with the new credential.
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
