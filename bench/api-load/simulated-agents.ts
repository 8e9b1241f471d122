/** Hundreds of agents in one process, reduced to their requests. Each has its own client, and so its own connections. */
import { patchAnnotations, WATCH_SECONDS_WITHOUT_CHECK_INS } from "../../src/agent/cluster/kubernetes.ts";
import {
  createKubeClient,
  type KubeClient,
  loadAgentConfig,
  NODES,
  type RawObject,
} from "../../src/kube/index.ts";
import { CheckIns } from "../agent/api-server.ts";
import { checkIn, fleetNodes, MANAGED_FIELDS, nameOf, STATUS_SECONDS } from "../agent/nodes.ts";
import { each } from "../harness.ts";

export const SIMULATED_AGENTS = "--simulated-agents";

export interface SimulationSettings {
  readonly kubeconfig: string;
  readonly nodes: number;
  readonly checkIns: boolean;
}

/**
 * Prints the numbers of writes and of delivered events every second, from when all agents watch. SIGUSR2 starts the
 * kubelets' status updates.
 */
export async function simulateAgents({ kubeconfig, nodes, checkIns }: SimulationSettings): Promise<void> {
  const config = loadAgentConfig({ kubeconfig }, console.error);
  const connect = () => createKubeClient({ config, userAgent: "kg" });
  const [admin, counts, { signal }] = [connect(), { writes: 0, events: 0 }, new AbortController()];
  const existing = (await admin.list(NODES, {})).items.length;
  for (const node of fleetNodes({ nodes, granularity: "location", now: 1 }).slice(existing))
    await admin.create(NODES, withoutPadding(node), {});

  // Real agents list the Nodes first, which would take minutes here and is no part of the steady state.
  const { resourceVersion } = await admin.listPage(NODES, { limit: 1 });
  const timeoutSeconds = checkIns ? 600 : WATCH_SECONDS_WITHOUT_CHECK_INS;
  const watch = async (client: KubeClient, onOpen: () => void) => {
    for (let version = resourceVersion; ; ) {
      await client.watch(NODES, {
        resourceVersion: version,
        timeoutSeconds,
        onOpen,
        onEvent: ({ type, object }) => {
          version = object.metadata.resourceVersion ?? version;
          if (type === "MODIFIED") counts.events += 1;
        },
      });
    }
  };
  const clients = await each([...Array(nodes).keys()], async () => {
    const client = connect();
    await new Promise<void>((resolve) => void watch(client, resolve));
    return client;
  });

  const count = (write: Promise<unknown>) => void write.then(() => counts.writes++);
  const kubelets = new CheckIns(nodes, (index) =>
    count(admin.patchStatus(NODES, nameOf(index), heartbeat(), { kind: "merge" })),
  );
  process.once("SIGUSR2", () => kubelets.every(STATUS_SECONDS));
  if (checkIns) {
    new CheckIns(nodes, (index) =>
      count(
        patchAnnotations(
          clients[index] ?? admin,
          nameOf(index),
          checkIn(Math.floor(Date.now() / 1000)),
          signal,
        ),
      ),
    ).every(30);
  }
  setInterval(() => console.log(JSON.stringify(counts)), 1_000);
}

/** A status patch that changes nothing that the mesh reads, like a kubelet's. */
export function heartbeat() {
  return { status: { nodeInfo: { osImage: `Debian GNU/Linux 13 (${Date.now()})` } } };
}

/** A real API server adds managedFields itself. */
function withoutPadding(node: unknown): RawObject {
  const { metadata, ...rest } = node as RawObject;
  const { [MANAGED_FIELDS]: _, ...annotations } = metadata.annotations ?? {};
  return { ...rest, metadata: { ...metadata, annotations } };
}
