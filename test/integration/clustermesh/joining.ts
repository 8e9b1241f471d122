/** For tests of the controller: a hub whose mesh joins clusters, and what is looked at in them. */
import { afterEach } from "node:test";
import {
  type Hub,
  type Running,
  runController,
  startCluster,
  startHub,
  type TestCluster,
  until,
} from "./clusters.ts";

export interface Joined {
  readonly hub: Hub;
  readonly b: TestCluster;
  readonly c: TestCluster;
}

/** Gives what starts clusters and controllers, and ends them after each test. To be called in a `describe`. */
export function joining() {
  const toClose: (() => Promise<void>)[] = [];
  afterEach(async () => {
    for (const close of toClose.splice(0).reverse()) await close();
  });
  return {
    /** A hub `a` and the others `b`, `c` …, joined by the mesh `m`. */
    async joined(others = 1, nodes = 2): Promise<Joined> {
      const hub = await startHub("a", 1, nodes);
      const b = await startCluster("b", 2, nodes);
      const c = await startCluster("c", 3, nodes);
      for (const cluster of [hub, b, c]) toClose.push(() => cluster.api.close());
      for (const cluster of [b, c]) hub.putSecret(cluster);
      hub.putMesh("m", [{ cluster: hub }, { cluster: b }, { cluster: c }].slice(0, others + 1));
      return { hub, b, c };
    },
    run(hub: Hub, options = {}): Running {
      const running = runController(hub, options);
      toClose.push(() => running.stop());
      return running;
    },
  };
}

export function hasPeers(cluster: TestCluster, wanted: readonly string[]): Promise<unknown> {
  const isSo = (seen: readonly string[]) => [...seen].sort().join() === [...wanted].sort().join();
  return until(`Peers ${wanted.join(", ")} in ${cluster.name}`, cluster.peers, isSo);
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

/** Of all Peers that stand there: those that are made anew have others. */
export function uidsIn(...clusters: readonly TestCluster[]): (string | undefined)[] {
  return clusters
    .flatMap((cluster) => cluster.peers().map((name) => cluster.peer(name)?.metadata.uid))
    .sort();
}

export function readyOf(hub: Hub) {
  const conditions = hub.mesh("m")?.status?.conditions ?? [];
  return conditions.find(({ type }) => type === "Ready") ?? { status: "Unknown", message: "none yet" };
}

export function warnings({ log }: Running): string[] {
  return log.filter((line) => !line.includes('"level":"info"'));
}
