/** The lab's three clusters, joined by one ClusterMesh. */
import {
  type CLUSTER_RANGES,
  type ClusterEnds,
  crossesClusterBoundary,
  describeFailures,
  type JoinedClusters,
  type Lab,
  type Path,
  pathsAmong,
  waitForPaths,
} from "../../src/lab/index.ts";
import { type JoinedLab, startJoined } from "../../test/integration/clustermesh/start-joined.ts";

export type ClusterName = keyof typeof CLUSTER_RANGES;

const TIMEOUT_MS = 60_000;

const PEERS = "/apis/kilo.squat.ai/v1alpha1/peers";

export interface StoredPeer {
  readonly metadata: { readonly name: string; readonly resourceVersion: string };
  readonly spec: { readonly allowedIPs: readonly string[]; readonly publicKey: string };
}

export class JoinedMesh {
  readonly lab: Lab;
  readonly joined: JoinedClusters;
  readonly #sides: readonly ClusterEnds[];

  private constructor({ lab, sides, joined }: JoinedLab) {
    this.lab = lab;
    this.#sides = sides;
    this.joined = joined;
  }

  /** Starts everything and waits until all paths work. */
  static async start(): Promise<JoinedMesh> {
    const started = await startJoined(TIMEOUT_MS, "embedded");
    try {
      const mesh = new JoinedMesh(started);
      await mesh.untilOk(pathsAmong(started.sides));
      return mesh;
    } catch (error) {
      await started.lab.stop();
      throw error;
    }
  }

  /** The matching paths between one cluster and the others. */
  pathsAcross(cluster: ClusterName, matches: (path: Path) => boolean): Path[] {
    const side = this.side(cluster);
    return pathsAmong(this.#sides).filter((path) => crossesClusterBoundary(side, path) && matches(path));
  }

  side(cluster: ClusterName): ClusterEnds {
    const side = this.#sides.find(({ name }) => name === cluster);
    if (side === undefined) throw new Error(`there is no cluster ${cluster}`);
    return side;
  }

  /** @throws Error listing the paths that do not work */
  async untilOk(paths: readonly Path[]): Promise<void> {
    if (paths.length === 0) throw new Error("there are no paths to wait for");
    const failures = describeFailures(await waitForPaths(paths, { deadline: TIMEOUT_MS }));
    if (failures !== "") throw new Error(`paths are not ok: ${failures.replaceAll("\n", "; ")}`);
  }

  /** Pings 100 times a second from the pod of one node to that of another. */
  async stream(from: string, to: string) {
    const [source, target] = [from, to].map((node) => this.lab.host(node).pods[0]);
    if (source === undefined || target === undefined) throw new Error(`no pod on ${from} or ${to}`);
    return this.lab.stream(source, target.address);
  }

  /** The Peers in a cluster, by name. */
  async peers(cluster: ClusterName): Promise<ReadonlyMap<string, StoredPeer>> {
    const list = await this.lab.cluster(cluster).controlPlane.api.expect("GET", PEERS);
    const { items } = list as { readonly items: readonly StoredPeer[] };
    return new Map(items.map((peer) => [peer.metadata.name, peer]));
  }

  stop(): Promise<void> {
    return this.lab.stop();
  }
}
