/**
 * The agent's flags: Kilo's, with Kilo's defaults, and a few additions. Other commands share some of them.
 */
import type { AgentOptions } from "../../agent/index.ts";
import {
  ACCEPT_CONFIG_MAP,
  ACCEPT_NAMESPACE,
  type Compatibility,
  type Encapsulation,
  FAILOVER_PORT,
  type Granularity,
  type MeshOptions,
  PEER_ACCESS,
} from "../../mesh/index.ts";
import {
  autoIntegerFlag,
  booleanFlag,
  choiceFlag,
  durationFlag,
  integerFlag,
  listenFlag,
  optionalFlag,
  prefixesFlag,
  prefixFlag,
  stringFlag,
} from "../framework/flag-types.ts";
import { type FlagValues, flagError } from "../framework/flags.ts";

/** The minimum MTUs of IPv4 (RFC 791) and IPv6 (RFC 8200). Below them, Linux disables the protocol on a link. */
export const MIN_MTU = { ipv4: 68, ipv6: 1280 };

/** These decide the plan, so `kg plan` takes them too. They must be the same on all agents of a mesh. */
export const TOPOLOGY_FLAGS = {
  subnet: prefixFlag({
    name: "subnet",
    default: "10.4.0.0/16",
    help: "Range of the WireGuard tunnel addresses",
  }),
  granularity: choiceFlag<Granularity>({
    name: "mesh-granularity",
    choices: ["location", "full", "cross"],
    default: "location",
    help: "Which nodes have WireGuard tunnels: one leader per location (location), all pairs of nodes (full), or all pairs in different locations (cross)",
  }),
  encapsulate: choiceFlag<Encapsulation>({
    name: "encapsulate",
    choices: ["never", "crosssubnet", "always"],
    default: "always",
    help: "When to use IPIP between the nodes of a location",
  }),
  compatibility: choiceFlag<Compatibility | "">({
    name: "compatibility",
    choices: ["", "flannel", "cilium"],
    default: "",
    help: "CNI that runs beside the agent and carries the traffic inside a location; use it with --cni=false and --local=false",
  }),
  overlayAllow: prefixesFlag({
    name: "overlay-allow",
    help: "With --compatibility, addresses outside the cluster to which the CNI may send its unencrypted overlay packets",
  }),
  local: booleanFlag({ name: "local", default: true, help: "Manage routes inside the node's location" }),
  topologyLabel: stringFlag({
    name: "topology-label",
    value: "LABEL",
    default: "topology.kubernetes.io/region",
    help: "Node label that names the location",
  }),
  port: integerFlag({
    name: "port",
    value: "PORT",
    default: 51820,
    min: 1,
    max: 65535,
    help: "UDP port of the node's WireGuard endpoint",
  }),
  serviceCIDRs: prefixesFlag({
    name: "service-cidr",
    help: "Service ranges; pod traffic to them is not masqueraded",
  }),
  cni: booleanFlag({
    name: "cni",
    default: true,
    help: "Manage the CNI configuration, and masquerade pod traffic that leaves the mesh",
  }),
  mtu: autoIntegerFlag({
    name: "mtu",
    value: "BYTES",
    min: MIN_MTU.ipv4,
    max: 65535,
    help: "MTU of the WireGuard interface and of pods",
  }),
  routeInternalIP: booleanFlag({
    name: "route-internal-ip",
    default: true,
    help: "Route the internal IPs of nodes in other locations through the mesh",
  }),
  blockLocationIPs: booleanFlag({
    name: "block-location-ips",
    default: true,
    help: "Block the allowed-location-ips of other locations while the mesh cannot reach them, instead of using the host's other routes",
  }),
  peerAccess: choiceFlag({
    name: "peer-access",
    choices: PEER_ACCESS,
    default: "any",
    help: "What Peers and joined clusters without an access list may reach; mesh is pods, nodes, --service-cidr and allowed-location-ips",
  }),
} as const;

export const AGENT_FLAGS = {
  hostname: stringFlag({
    name: "hostname",
    value: "NAME",
    default: "",
    help: "Name of this Node; defaults to the system's host name",
  }),
  interface: stringFlag({
    name: "interface",
    value: "LINK",
    default: "kilo0",
    help: "Name of the WireGuard interface",
  }),
  wireguard: choiceFlag({
    name: "wireguard",
    choices: ["auto", "kernel", "userspace", "tunnel"],
    default: "auto",
    help: "WireGuard implementation. auto and tunnel prefer the kernel's; without it, auto starts wireguard-go and tunnel uses the one that `kg tunnel` runs",
  }),
  createInterface: booleanFlag({
    name: "create-interface",
    default: true,
    help: "Create the WireGuard interface if it is missing",
  }),
  kubeconfig: optionalFlag({
    name: "kubeconfig",
    value: "FILE",
    help: "Path to a kubeconfig; defaults to the pod's service account",
  }),
  master: optionalFlag({
    name: "master",
    value: "URL",
    help: "API server address; overrides the kubeconfig",
  }),
  acceptNamespace: stringFlag({
    name: "accept-namespace",
    value: "NAMESPACE",
    default: ACCEPT_NAMESPACE,
    help: `Namespace of the ConfigMap ${ACCEPT_CONFIG_MAP}, which lists the networks that a cluster accepts from others`,
  }),
  listen: listenFlag({
    name: "listen",
    default: ":1107",
    help: "Address of the health and metrics endpoints",
  }),
  resyncPeriod: durationFlag({
    name: "resync-period",
    default: "30s",
    help: "Interval between full reconciles. It grows in proportion beyond 1,000 nodes",
  }),
  internalCIDRs: prefixesFlag({
    name: "internal-cidr",
    help: "Choose the node's internal IP only from these ranges",
  }),
  prioritisePrivateAddresses: booleanFlag({
    name: "prioritise-private-addresses",
    default: false,
    help: "Publish the private address as the endpoint",
  }),
  cniPath: stringFlag({
    name: "cni-path",
    value: "FILE",
    default: "/etc/cni/net.d/10-kilo.conflist",
    help: "Path of the CNI configuration",
  }),
  cniBandwidth: booleanFlag({
    name: "cni-bandwidth",
    default: false,
    help: "Add the bandwidth plugin to the CNI configuration, for the pod annotations kubernetes.io/ingress-bandwidth and egress-bandwidth",
  }),
  stateFolder: stringFlag({
    name: "state-folder",
    value: "FOLDER",
    default: "/var/lib/kilo",
    help: "Directory for the private key and other state",
  }),
  logLevel: choiceFlag({
    name: "log-level",
    choices: ["all", "debug", "info", "warn", "error", "none"],
    default: "info",
    help: "Lowest level to log",
  }),
  ...TOPOLOGY_FLAGS,
  backend: choiceFlag({
    name: "backend",
    choices: ["kubernetes"],
    default: "kubernetes",
    help: "Where Nodes and Peers are stored",
  }),
  cleanUp: booleanFlag({
    name: "clean-up",
    default: true,
    help: "Accepted for Kilo's manifests, but has no effect: stopping the agent never removes the data plane, `kg clean-up` does",
  }),
  cleanUpInterface: booleanFlag({
    name: "clean-up-interface",
    default: false,
    help: "Accepted for Kilo's manifests, but has no effect: `kg clean-up` removes the interface",
  }),
  iptablesForwardRules: booleanFlag({
    name: "iptables-forward-rules",
    default: false,
    help: "Accept mesh traffic in iptables, for hosts whose FORWARD chain drops packets",
  }),
  vxlan: booleanFlag({
    name: "vxlan",
    default: false,
    help: "Use VXLAN (UDP 4790) between the nodes of a location, which works in every cloud. --encapsulate applies to a neighbour until it has answered that way",
  }),
  probePaths: booleanFlag({
    name: "probe-paths",
    default: true,
    help: "Ping tunnels and next hops every 5 s. If false, idle tunnels stay idle, and their failures go unnoticed",
  }),
  checkIns: booleanFlag({
    name: "check-ins",
    default: true,
    help: "Write to the Node every 30 s, as Kilo does. If false on all agents, they rely on the kubelets' heartbeats instead",
  }),
  relay: booleanFlag({
    name: "relay",
    default: true,
    help: "Connect two gateways through a third if they have no direct path. If false on any agent, the whole mesh has no relays",
  }),
  failover: booleanFlag({
    name: "failover",
    default: true,
    help: "Let a standby take over when a location's leader stops forwarding. If false on any agent, the whole mesh only elects leaders",
  }),
  failoverPort: integerFlag({
    name: "failover-port",
    value: "PORT",
    default: FAILOVER_PORT,
    min: 1,
    max: 65_535,
    help: "UDP port of failover messages; the same on all agents",
  }),
  failoverTimeout: durationFlag({
    name: "failover-timeout",
    default: "500ms",
    help: "How long the leader must fail to forward before a standby takes over",
  }),
  failoverHold: durationFlag({
    name: "failover-hold",
    default: "30s",
    help: "How long the preferred gateway must be healthy before it takes back over",
  }),
} as const;

/** The HTTP endpoints of the two controllers. */
export const ENDPOINT_FLAGS = {
  metricsAddress: listenFlag({
    name: "metrics-bind-address",
    default: ":8080",
    off: ["0", ""],
    help: "Address of the metrics endpoint (plain HTTP); 0 disables it",
  }),
  healthAddress: listenFlag({
    name: "health-probe-bind-address",
    default: ":8081",
    off: ["0", ""],
    help: "Address of /healthz and /readyz; 0 disables them",
  }),
} as const;

export function meshOptions(values: FlagValues<typeof TOPOLOGY_FLAGS>): MeshOptions {
  return {
    subnet: values.subnet,
    granularity: values.granularity,
    encapsulate: values.encapsulate,
    compatibility: values.compatibility === "" ? "none" : values.compatibility,
    overlayAllow: values.overlayAllow,
    local: values.local,
    topologyLabel: values.topologyLabel,
    port: values.port,
    serviceCIDRs: values.serviceCIDRs,
    cni: values.cni,
    routeInternalIP: values.routeInternalIP,
    blockLocationIPs: values.blockLocationIPs,
    peerAccess: values.peerAccess,
  };
}

/** @throws UsageError for an invalid interface name, or flags that contradict each other */
export function agentOptions(values: FlagValues<typeof AGENT_FLAGS>, systemHostname: string): AgentOptions {
  if (values.vxlan && (!values.local || values.compatibility !== ""))
    throw flagError(AGENT_FLAGS.vxlan, "it cannot be used with --local=false or --compatibility");
  return {
    mesh: meshOptions(values),
    hostname: values.hostname === "" ? systemHostname : values.hostname,
    interface: interfaceName(values.interface),
    wireguard: values.wireguard,
    createInterface: values.createInterface,
    kubeconfig: values.kubeconfig,
    master: values.master,
    acceptNamespace: values.acceptNamespace,
    listen: values.listen,
    mtu: values.mtu ?? "auto",
    resyncPeriod: values.resyncPeriod / 1000,
    internalCIDRs: values.internalCIDRs,
    prioritisePrivateAddresses: values.prioritisePrivateAddresses,
    iptablesForwardRules: values.iptablesForwardRules,
    vxlan: values.vxlan,
    probePaths: values.probePaths,
    checkIns: values.checkIns,
    relay: values.relay,
    failover: values.failover,
    failoverPort: values.failoverPort,
    failoverTimeoutMs: values.failoverTimeout,
    failoverHoldMs: values.failoverHold,
    cniPath: values.cniPath,
    cniBandwidth: values.cniBandwidth,
    stateFolder: values.stateFolder,
    logLevel: values.logLevel,
  };
}

/** Applies the kernel's rules for interface names (`dev_valid_name`). @throws UsageError */
export function interfaceName(name: string): string {
  if (/^[^\s/:]{1,15}$/.test(name) && name !== "." && name !== "..") return name;
  throw flagError(
    AGENT_FLAGS.interface,
    `expected 1 to 15 characters without spaces, slashes or colons (${name})`,
  );
}
