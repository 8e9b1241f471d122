import type { AcceptanceSource } from "../api/index.ts";
import type { Address } from "../ip/index.ts";
import type { Reflector } from "../kube/index.ts";
import type { ConnectionReader, HostDriver, PathProber } from "../linux/index.ts";
import type { AnnotationPatch, ForwardedPacket, NodeObject, PeerObject, Plan, Route } from "../mesh/index.ts";
import type { Clock } from "../runtime/index.ts";
import type { AgentStatus } from "../status/index.ts";
import type { Logger } from "../telemetry/index.ts";
import type { PublicKey, SecretKey } from "../wireguard/index.ts";
import type { StateFiles } from "./host/block-list.ts";
import type { Takeover } from "./host/takeover.ts";
import type { AgentMetrics } from "./status/metrics.ts";
import type { TunnelMonitor } from "./wireguard/tunnel-monitor.ts";

/** The read side of a reflector. */
export type ObjectCache<T extends NodeObject | PeerObject> = Pick<
  Reflector<T>,
  "items" | "synced" | "lastContactAt" | "lastError"
>;

/** Called at the end of every reconcile. It must not throw or block. */
export type StatusSubscriber = (status: AgentStatus) => void;

/** Everything that the agent uses to reach the outside world. Tests pass fakes. */
export interface AgentDependencies {
  readonly nodes: ObjectCache<NodeObject>;
  readonly peers: ObjectCache<PeerObject>;
  readonly acceptance: AcceptanceSource;
  readonly patchLocalNode: (annotations: AnnotationPatch, signal: AbortSignal) => Promise<void>;
  /** Closes the connections to the API server from addresses that this host has lost. */
  readonly closeConnectionsFrom: (addresses: readonly Address[]) => void;
  /** The known addresses of the API server. */
  readonly apiServer: () => readonly Address[];
  /** The ports on which a proxy on this host may reach the API server. */
  readonly apiServerPorts: readonly number[];
  readonly host: HostDriver;
  readonly connections: ConnectionReader;
  readonly prober: Pick<PathProber, "echo" | "connect">;
  readonly stateFiles: StateFiles;
  readonly tunnels: TunnelMonitor;
  /** Applies `--iptables-forward-rules`. Resolves to one message for each failure. */
  readonly applyForwardRules: (plan: Plan) => Promise<readonly string[]>;
  /** Checks in the background that nothing on the host blocks these packets. */
  readonly checkForwarding: (packets: readonly ForwardedPacket[]) => void;
  /** The MTUs found for tunnels, by allowed IP. It is given the host's routes, to resume after a restart. */
  readonly discoveredMtus?: ((routes: readonly Route[]) => ReadonlyMap<string, number>) | undefined;
  /** See `OwnHost.lostGateways`. */
  readonly lostGateways?: (() => readonly string[]) | undefined;
  readonly takeover?: Pick<Takeover, "adopt" | "release" | "problems"> | undefined;
  /** The last known addresses of a DNS name. Starts a lookup if one is due. */
  readonly resolve: (name: string) => readonly Address[];
  /** What the hostname resolved to at startup. */
  readonly hostnameAddresses: readonly Address[];
  readonly privateKey: SecretKey;
  readonly publicKey: PublicKey;
  /** The program's version, for the `kilomesh.io/agent` annotation. */
  readonly version: string;
  readonly subscribers: readonly StatusSubscriber[];
  readonly clock: Clock;
  readonly log: Logger;
  readonly metrics: AgentMetrics;
}
