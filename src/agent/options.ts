import type { Prefix } from "../ip/index.ts";
import type { MeshOptions } from "../mesh/index.ts";
import type { LogLevel } from "../telemetry/index.ts";

/** The command line of `kg`. */
export interface AgentOptions {
  readonly mesh: MeshOptions;
  /** Must equal the name of the Node. */
  readonly hostname: string;
  /** The name of the WireGuard link. */
  readonly interface: string;
  /**
   * `auto` and `tunnel` both prefer the kernel. Without it, `auto` starts wireguard-go, and `tunnel` uses the
   * one that `kg tunnel` runs.
   */
  readonly wireguard: "auto" | "kernel" | "userspace" | "tunnel";
  /** Whether to create the link if it is missing. */
  readonly createInterface: boolean;
  /** Undefined selects the in-cluster credentials. */
  readonly kubeconfig?: string | undefined;
  /** Overrides the API server's address. */
  readonly master?: string | undefined;
  /** The namespace of the ConfigMap that lists the prefixes accepted from other clusters. */
  readonly acceptNamespace: string;
  /** The HTTP address for health, metrics and status. */
  readonly listen: string;
  /** The MTU of the WireGuard link. `auto` derives it from the default route, and lowers it for peers on a smaller route. */
  readonly mtu: number | "auto";
  /** In seconds; greater than 0. */
  readonly resyncPeriod: number;
  /** Only private addresses in these prefixes can become the internal IP. Empty allows all. */
  readonly internalCIDRs: readonly Prefix[];
  /** Whether to publish the private address as the endpoint. */
  readonly prioritisePrivateAddresses: boolean;
  /** Whether to accept mesh traffic in the host's iptables. */
  readonly iptablesForwardRules: boolean;
  /** Whether to use VXLAN inside the location. `mesh.encapsulate` applies to neighbours that cannot yet. */
  readonly vxlan: boolean;
  /** Whether the continuous path checks send probes. */
  readonly probePaths: boolean;
  /** If false, the agent stops checking in while no other agent and no ClusterMesh controller needs that. */
  readonly checkIns: boolean;
  /** Whether to announce support for relays. One agent without it turns them off for the mesh. */
  readonly relay: boolean;
  /** Whether to announce support for gateway failover. One agent without it turns it off for the mesh. */
  readonly failover: boolean;
  /** The UDP port of failover messages. It must be the same on all agents. */
  readonly failoverPort: number;
  /** How long the leader must fail to forward before a standby takes over. */
  readonly failoverTimeoutMs: number;
  /** How long the preferred gateway must be healthy before it takes back over. */
  readonly failoverHoldMs: number;
  readonly cniPath: string;
  /** Whether the CNI file chains the `bandwidth` plugin. */
  readonly cniBandwidth: boolean;
  /** The directory of the private key. */
  readonly stateFolder: string;
  readonly logLevel: LogLevel;
}
