import type { ClusterConfig, KubeClient } from "../../../kube/index.ts";
import type { Clock } from "../../../runtime/index.ts";
import type { Logger } from "../../../telemetry/index.ts";
import type { ClusterId, ObservedPeer, RawPeer } from "../../plan/index.ts";

/** What the connections to all clusters share. Tests replace parts of it. */
export interface ClusterDependencies {
  readonly clock: Clock;
  /** Uniform in [0, 1). */
  readonly random: () => number;
  /** Creates a client, which connects on its first request. */
  readonly connect: (config: ClusterConfig) => KubeClient;
  /** Resolves a host name to its addresses. */
  readonly lookUp: (name: string) => Promise<readonly string[]>;
  /** The namespace of the ConfigMap in which each cluster lists the networks it accepts. */
  readonly acceptNamespace: string;
  readonly log: Logger;
  readonly metrics: RequestMetrics;
  /** Parses and interns a Peer, so that equal Peers in different clusters are one object. */
  readonly readPeer: (raw: RawPeer) => ObservedPeer;
}

export interface RequestMetrics {
  observeWrite(cluster: ClusterId, verb: "apply" | "delete", seconds: number): void;
  /** Counts a failed request, list or watch. */
  countError(cluster: ClusterId, error: unknown): void;
}
