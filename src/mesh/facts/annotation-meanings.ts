/** Descriptions of the Node annotations, for the reference docs and for hints in problem messages. */
import { AGENT_ANNOTATION } from "../names.ts";
import { ANNOTATIONS } from "./annotations.ts";

export interface AnnotationMeaning {
  readonly annotation: string;
  readonly example: string;
  readonly meaning: string;
}

export const ANNOTATION_MEANINGS: readonly AnnotationMeaning[] = [
  {
    annotation: ANNOTATIONS.location,
    example: "cloud-a",
    meaning:
      "The node's location. Overrides the label named by `--topology-label`. Nodes in one location reach each other without WireGuard.",
  },
  {
    annotation: ANNOTATIONS.leader,
    example: "true",
    meaning:
      "Prefer this node as the leader of its location. `false`, `0` and `no` turn the preference off, unless Kilo agents are in the mesh.",
  },
  {
    annotation: ANNOTATIONS.forceEndpoint,
    example: "203.0.113.7:51820",
    meaning:
      "The address or DNS name, with port, at which other locations reach the node. `-` or empty means that it has no endpoint and initiates all connections, unless Kilo agents are in the mesh.",
  },
  {
    annotation: ANNOTATIONS.forceInternalIP,
    example: "10.0.1.7/24",
    meaning:
      "The node's address inside its location, with the prefix length of that network. `-` or empty means that it has none.",
  },
  {
    annotation: ANNOTATIONS.persistentKeepalive,
    example: "10",
    meaning:
      "Seconds between keepalive packets, from 0 (off) to 65535. Without it, the agent sends one every 10 s on tunnels that cross NAT. A value above 0 applies to all tunnels to other nodes, and marks the node's endpoint as one that may change.",
  },
  {
    annotation: ANNOTATIONS.allowedLocationIPs,
    example: "192.168.20.0/24, 192.168.21.5/32",
    meaning: "Additional networks in the node's location, which other locations reach through its leader.",
  },
  {
    annotation: ANNOTATIONS.blockLocationIPs,
    example: "false",
    meaning:
      "With `false` on any node of a location, other locations may reach its `allowed-location-ips` unencrypted while the mesh cannot.",
  },
  {
    annotation: ANNOTATIONS.relay,
    example: "never",
    meaning:
      "With `prefer`, this node is the first choice as a [relay](../network/nat.md#relays) while it is a leader or standby. With `never`, it relays for nobody.",
  },
  {
    annotation: ANNOTATIONS.releaseBlocked,
    example: "10.244.7.0/24@1",
    meaning:
      "Blocked ranges of deleted Nodes that this node releases, each once. Any text after `@` makes an entry new. `kgctl blocked release` writes it.",
  },
  {
    annotation: ANNOTATIONS.endpoint,
    example: "203.0.113.7:51820",
    meaning: "The node's WireGuard endpoint: the forced one, or else the one that the agent detected.",
  },
  {
    annotation: ANNOTATIONS.internalIP,
    example: "10.0.1.7/24",
    meaning:
      "The node's address inside its location: the forced one, or else the one that the agent detected.",
  },
  {
    annotation: ANNOTATIONS.key,
    example: "wCQ…=",
    meaning:
      "The node's WireGuard public key. It has the prefix `duplicate:` while the node stays out because an older object has that key.",
  },
  {
    annotation: ANNOTATIONS.lastSeen,
    example: "1700000000",
    meaning:
      "The time of the agent's last check-in, in Unix seconds. Updated every 30 s. After 60 s without an update, the node is stale. It is `1` while [check-ins are paused](../operate/scale.md#pause-the-check-ins).",
  },
  {
    annotation: ANNOTATIONS.wireguardIP,
    example: "10.4.0.1/16",
    meaning: "The node's tunnel address. Only leaders have one.",
  },
  {
    annotation: ANNOTATIONS.discoveredEndpoints,
    example: '{"wCQ…=":{"IP":"198.51.100.7","Port":40001,"Zone":""}}',
    meaning:
      "The endpoints that this node has learned for peers behind NAT, by public key. Other nodes use them to reach those peers.",
  },
  {
    annotation: ANNOTATIONS.granularity,
    example: "location",
    meaning: "The agent's `--mesh-granularity`.",
  },
  {
    annotation: ANNOTATIONS.cniCompatibilityIP,
    example: "10.42.0.0/32",
    meaning: "With `--compatibility=cilium`, the address of the node's `cilium_host` link. Otherwise empty.",
  },
  {
    annotation: AGENT_ANNOTATION,
    example: "0.1.0 1700000000",
    meaning:
      "The version and last check-in of a Kilomesh agent. Features that Kilo lacks are enabled when every node has it. The suffix `+level3` announces the features that agents of 0.1.0 (36eba79) lack, `+nat` that the agent has detected NAT, and `+no-vxlan` that it must not be sent VXLAN. `+vxlan-trial` means that its VXLAN link is being tested after an upgrade, and `+vxlan-probes` that it answers such tests. With `--vxlan`, `+vxlan-all-trial` becomes `+vxlan-all-active` once the neighbours have answered. `+relay` announces support for relays, and a number after it how many other leaders the node reaches through one. `+pause` offers to pause the check-ins. `+gateway` records the node's claim to lead its location, and `+vouch` lists the neighbours that have stopped checking in but answer probes. The suffix `+no-tunnel` on the version means that WireGuard does not work on the node, so another node leads its location.",
  },
];
