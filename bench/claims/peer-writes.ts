/** How fast a real API server takes Peers, written as the controller writes them: server-side apply, so many at once as it allows itself. */

import { setTimeout as sleep } from "node:timers/promises";
import { PEER_CRD } from "../../src/api/index.ts";
import { applyPeer } from "../../src/clustermesh/controller/write-peer.ts";
import { planClusters, readHeldPeer } from "../../src/clustermesh/index.ts";
import { fleet } from "../../src/clustermesh/plan/fleet.test-kit.ts";
import {
  CUSTOM_RESOURCE_DEFINITIONS,
  createKubeClient,
  type KubeClient,
  PEERS,
} from "../../src/kube/index.ts";
import { Semaphore } from "../../src/runtime/index.ts";
import { configOf, startServer } from "../../test/integration/kube/real/servers.ts";
import type { Claim } from "./claim.ts";
import { once } from "./once.ts";

/** See `WRITES_AT_ONCE` of the controller. */
const AT_ONCE = 8;

/** Clusters, and nodes of each: all are written once, as new Peers. */
const ROUNDS = 3;
const NODES = 250;

const measured = once(async () => {
  const server = await startServer();
  const client = createKubeClient({ config: configOf(server) });
  try {
    await client.create(CUSTOM_RESOURCE_DEFINITIONS, PEER_CRD);
    await untilServed(client);
    const size = { clusters: ROUNDS + 1, nodes: NODES, places: 1, granularity: "full" } as const;
    const [plan] = planClusters(fleet(size)).meshes.values();
    const target = { client, signal: new AbortController().signal, read: readHeldPeer };
    const rates: number[] = [];
    for (const { targets } of plan?.members.slice(1) ?? []) {
      const peers = [...(targets.get("c0")?.peers.values() ?? [])];
      const begun = performance.now();
      await new Semaphore(AT_ONCE).runAll(peers, async (peer) => void (await applyPeer(target, peer, false)));
      rates.push(peers.length / ((performance.now() - begun) / 1000));
    }
    return { rates, version: server.version };
  } finally {
    client.close();
    await server.close();
  }
});

export const PEER_WRITES_CLAIMS: readonly Claim[] = [
  {
    name: "Peers written to a real API server in a second",
    kind: "ratio",
    // The 9,800 Peers of one of 50 clusters with granularity full stand after two minutes.
    goal: 80,
    unit: "",
    beside: async () => (await measured()).version,
    measure: async () => (await measured()).rates,
  },
];

/** A definition is taken up a moment after it was written. */
async function untilServed(client: KubeClient): Promise<void> {
  const deadline = Date.now() + 60_000;
  for (;;) {
    const error = await client.list(PEERS).then(
      () => undefined,
      (refusal: unknown) => refusal,
    );
    if (error === undefined) return;
    if (Date.now() > deadline) throw error;
    await sleep(100);
  }
}
