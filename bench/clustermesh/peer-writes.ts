import { setTimeout as sleep } from "node:timers/promises";
import { PEER_CRD } from "../../src/api/index.ts";
import { FIELD_MANAGER, planClusters } from "../../src/clustermesh/index.ts";
import { fleet } from "../../src/clustermesh/plan/fleet.test-kit.ts";
import {
  CUSTOM_RESOURCE_DEFINITIONS,
  createKubeClient,
  type KubeClient,
  PEERS,
} from "../../src/kube/index.ts";
import { Semaphore } from "../../src/runtime/index.ts";
import { configOf, startServer } from "../../test/integration/kube/real/servers.ts";
import { type Benchmark, each, median } from "../harness.ts";

export const peerWrites: Benchmark = {
  name: "peer-writes",
  title: "Peer writes to kube-apiserver",
  method:
    "Measures the API server, not the controller: three batches of 250 new Peers are written as the controller writes them, with server-side apply and eight at a time. At the goal rate, the 9,800 Peers of one of 50 `full` clusters take two minutes.",
  async run() {
    const server = await startServer();
    const client = createKubeClient({ config: configOf(server) });
    try {
      await client.create(CUSTOM_RESOURCE_DEFINITIONS, PEER_CRD);
      await untilServed(client);
      const [plan] = planClusters(
        fleet({ clusters: 4, nodes: 250, locations: 1, granularity: "full" }),
      ).meshes.values();
      const rates = await each(plan?.members.slice(1) ?? [], async ({ targets }) => {
        const peers = [...(targets.get("c0")?.peers.values() ?? [])];
        const begun = performance.now();
        await new Semaphore(8).runAll(peers, async ({ name, text }) => {
          await client.patch(PEERS, name, JSON.parse(text), {
            kind: "apply",
            force: true,
            fieldManager: FIELD_MANAGER,
          });
        });
        return peers.length / ((performance.now() - begun) / 1000);
      });
      return {
        figures: [
          {
            name: "Peers written per second",
            value: median(rates),
            unit: "",
            goal: 80,
            kind: "minimum",
            note: server.version,
          },
        ],
      };
    } finally {
      client.close();
      await server.close();
    }
  },
};

/** A CRD is served shortly after it is created. */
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
