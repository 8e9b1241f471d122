/** The fixture and helpers of the controller tests. */
import { afterEach } from "node:test";
import {
  type Hub,
  type RunningController,
  runController,
  startCluster,
  startHub,
  type TestCluster,
  until,
} from "./clusters.ts";

export interface MeshClusters {
  readonly hub: Hub;
  readonly b: TestCluster;
  readonly c: TestCluster;
}

/** Call it inside a `describe`. Clusters and controllers that it starts are stopped after each test. */
export function useMeshFixture() {
  const toClose: (() => Promise<void>)[] = [];
  afterEach(async () => {
    for (const close of toClose.splice(0).reverse()) await close();
  });
  return {
    /** Starts the hub `a` and the clusters `b` and `c`. The mesh `m` has the hub and the first `others`. */
    async startMesh(others = 1, nodes = 2): Promise<MeshClusters> {
      const hub = await startHub("a", 1, nodes);
      const b = await startCluster("b", 2, nodes);
      const c = await startCluster("c", 3, nodes);
      for (const cluster of [hub, b, c]) toClose.push(() => cluster.api.close());
      for (const cluster of [b, c]) hub.putSecret(cluster);
      hub.putMesh("m", [{ cluster: hub }, { cluster: b }, { cluster: c }].slice(0, others + 1));
      return { hub, b, c };
    },
    run(hub: Hub, options = {}): RunningController {
      const running = runController(hub, options);
      toClose.push(() => running.stop());
      return running;
    },
  };
}

export function untilPeers(cluster: TestCluster, expected: readonly string[]): Promise<unknown> {
  const matches = (seen: readonly string[]) => [...seen].sort().join() === [...expected].sort().join();
  return until(`Peers ${expected.join(", ")} in ${cluster.name}`, cluster.peers, matches);
}

export function putPeer(
  cluster: TestCluster,
  name: string,
  publicKey: string,
  labels: Record<string, string>,
): void {
  const spec = { allowedIPs: ["172.31.0.1/32"], publicKey };
  cluster.api.put({ apiVersion: "kilo.squat.ai/v1alpha1", kind: "Peer", metadata: { name, labels }, spec });
}

export function specOf(cluster: TestCluster, name: string): Record<string, string | number> {
  return (cluster.peer(name)?.spec ?? {}) as Record<string, string | number>;
}

/** The UIDs of all Peers, which show whether any was recreated. */
export function peerUids(...clusters: readonly TestCluster[]): (string | undefined)[] {
  return clusters
    .flatMap((cluster) => cluster.peers().map((name) => cluster.peer(name)?.metadata.uid))
    .sort();
}

export function readyOf(hub: Hub) {
  const conditions = hub.mesh("m")?.status?.conditions ?? [];
  return conditions.find(({ type }) => type === "Ready") ?? { status: "Unknown", message: "none yet" };
}

export function untilReady(hub: Hub) {
  const isReady = ({ status }: { status: string }) => status === "True";
  return until("Ready=True", () => readyOf(hub), isReady);
}

/** Waits for Ready=False with a matching message, and resolves to the condition. */
export function untilUnready(hub: Hub, pattern = /^/) {
  return until(
    `Ready=False with ${pattern}`,
    () => readyOf(hub),
    ({ status, message }) => status === "False" && pattern.test(message),
  );
}

export function warnings({ log }: RunningController): string[] {
  return log.filter((line) => !line.includes('"level":"info"'));
}
