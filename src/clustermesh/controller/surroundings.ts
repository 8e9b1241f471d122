/** What the controller needs of the world, so that tests can give it another one. */

import type { ClusterConfig, KubeClient } from "../../kube/index.ts";
import type { Clock } from "../../runtime/index.ts";
import type { Logger } from "../../telemetry/index.ts";
import type { HeldPeer, RawPeer } from "../plan/index.ts";
import type { ControllerMetrics } from "./metrics.ts";

export interface Surroundings {
  readonly clock: Clock;
  /** Uniform in [0, 1). */
  readonly random: () => number;
  /** Opens nothing before the first call. */
  readonly connect: (config: ClusterConfig) => KubeClient;
  /** Addresses of a name. */
  readonly lookUp: (name: string) => Promise<readonly string[]>;
  /** Where each cluster says what it accepts. */
  readonly acceptNamespace: string;
  readonly log: Logger;
  readonly metrics: ControllerMetrics;
  /** Shared by all clusters: equal Peers are one object. */
  readonly readPeer: (raw: RawPeer) => HeldPeer;
}
