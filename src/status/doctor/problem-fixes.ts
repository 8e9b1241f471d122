/** The severity and the fix for each of the planner's problem reasons. */
import type { ProblemReason } from "../../mesh/index.ts";
import type { Severity } from "./findings.ts";

export interface Advice {
  readonly severity: Severity;
  readonly fix: string;
}

const error = (fix: string): Advice => ({ severity: "error", fix });
const warning = (fix: string): Advice => ({ severity: "warning", fix });

/** A problem is an error if it takes a node or Peer out of the mesh, or misroutes traffic. */
export const PROBLEM_FIXES: Readonly<Record<ProblemReason, Advice>> = {
  "access-list-invalid": error("Correct what the message names. The Peer then has access again at once."),
  "address-ignored": warning("Use an address that other hosts can reach, or remove the annotation."),
  "address-in-subnet": warning(
    "Give the node another address, or start all agents with a `--subnet` that nothing else uses.",
  ),
  "annotation-invalid": warning("Correct or remove the annotation named in the message."),
  "annotation-suspicious": warning(
    "Write the value that the message suggests. If two locations really are separate, give them clearly different names.",
  ),
  "annotation-unknown": warning("Set the key that the message suggests, and remove the other."),
  "block-list-file": warning(
    "Make the state folder writable, and check its disk. After a read error, restart the agent to clear this.",
  ),
  "block-list-full": warning(
    "Release the ranges that nothing sends to any more, with `kgctl blocked release`.",
  ),
  "clock-ahead": warning("Synchronize that host's clock with NTP."),
  "clock-behind": warning("Synchronize that host's clock with NTP."),
  "cni-address-unroutable": error(
    "Give each Node a unique IPv4 InternalIP. If the message names a leader that runs Kilo, replace that agent.",
  ),
  "cni-compatibility-unset": warning(
    "Start the agents with `--compatibility`, or delete the link if that CNI was uninstalled.",
  ),
  "cni-file-shadowed": error(
    "Move that file out of its folder, and recreate the pods that have addresses of that network.",
  ),
  "cni-link-missing": error("Check the CNI's pod on that node."),
  "cni-mtu-too-large": warning(
    "Set the CNI's MTU to the value in the message, and restart its pods and yours.",
  ),
  "cni-unsupported": error(
    "Use flannel's `vxlan` backend with VNI 1, or Cilium with `ipam.mode=kubernetes`.",
  ),
  "default-route-refused": warning("List the specific networks instead."),
  "duplicate-key": error(
    "Give one of them a new key. On a node, stop the agent, delete `/var/lib/kilo/key` and start the agent again.",
  ),
  "duplicate-prefix": error(
    "Remove the prefix from one of them. If two Nodes have the same pod CIDR, delete the obsolete Node.",
  ),
  "duplicate-tunnel-address": warning(
    "Nothing, unless it persists. Then check that the reported node's agent runs and can update its Node.",
  ),
  "endpoint-hidden": warning(
    "Nothing, if the node's location has a leader with a public address. Otherwise set `force-endpoint`.",
  ),
  "endpoint-shared": warning(
    "For nodes behind the same router, forward a separate port to each and set `force-endpoint`, or set `persistent-keepalive` so that they initiate the handshakes.",
  ),
  "foreign-route": error(
    "Remove that route on the host, or stop the program that adds it from routing the mesh's addresses.",
  ),
  "foreign-rule": warning(
    "Nothing, if no packet for the mesh matches the rule. Otherwise put `ip rule add to PREFIX lookup main` before it for the pod and node networks.",
  ),
  "gateway-is-own": error(
    "Give each node a unique internal IP outside `--subnet`, with `force-internal-ip`.",
  ),
  "gateway-lost-state": error(
    "Start that node's agent, which needs the API server. If it runs, allow its WireGuard port from the other nodes of its location.",
  ),
  "granularity-differs": error("Start all agents with the same `--mesh-granularity`."),
  "granularity-left-out": error("Start that node's agent with the same `--mesh-granularity` as the others."),
  "host-bits-masked": warning(
    "Nothing is required. Write the prefix without host bits to clear the warning.",
  ),
  "host-left-out": error("Fix the problem of this host's Node that the message names."),
  "host-unknown": error("Set `--hostname` to the name of this host's Node."),
  "internal-cidr-unmatched": warning(
    "Add this host's network to `--internal-cidr`. If the node should have no internal IP, set `force-internal-ip` to `-`.",
  ),
  "internal-ip-unassigned": warning("Correct `force-internal-ip`, or assign the address to an interface."),
  "ipv6-unavailable": error("Change the setting that the message names on the host."),
  "kilo-running": error("Stop one of the two agents."),
  "kilo-state-kept": warning("Do what the message says, or reboot the host."),
  "leader-false-counts": warning("Remove the annotation instead of setting it to `false`."),
  "local-network-overlap": warning(
    "Nothing, if no machine on that network has the address. Otherwise renumber one of the networks, or start the agents with `--route-internal-ip=false`.",
  ),
  "location-ip-left-out": warning("Remove the overlapping prefix from `allowed-location-ips`."),
  "location-ip-over-underlay": warning(
    "Use smaller prefixes in `allowed-location-ips` that exclude the address in the message.",
  ),
  "expiry-unsupported": warning(
    "Upgrade to Linux 5.4 or newer, or remove `spec.access.expires` from the Peers.",
  ),
  "mss-clamp-unsupported": warning("Upgrade the kernel, or allow ICMP errors to reach the pods."),
  "name-unresolved": warning(
    "Check the name, and DNS on the host that reports it. The agent retries the lookup.",
  ),
  "node-late": warning("Check that the agent runs on that node and reaches the API server."),
  "node-stale": error(
    "Check that the agent runs on that node and reaches the API server. If the machine is gone, delete the Node.",
  ),
  "node-without-endpoint": error(
    'Set `force-endpoint`, or give the Node an InternalIP. For a node that only initiates handshakes, set `force-endpoint: "-"`.',
  ),
  "node-without-key": error(
    "Start the agent on that node. If it is running, its log shows why it cannot write the annotation.",
  ),
  "node-without-pod-cidr": error(
    "Start kube-controller-manager with `--allocate-node-cidrs`, or set `spec.podCIDR`.",
  ),
  "option-refused": warning("Remove the option, or replace the remaining Kilo agents."),
  "peer-expired": warning("Remove it with `kgctl peer remove`, or set a later `spec.access.expires`."),
  "peer-invalid": warning("Correct the field named in the message."),
  "peer-not-accepted": warning(
    "If the prefix is legitimate, add it to that cluster's entry in the `clustermesh-accept` ConfigMap. Otherwise contact the administrator of the ClusterMesh.",
  ),
  "peer-over-underlay": warning(
    "Use smaller prefixes in `allowedIPs` that exclude the address in the message.",
  ),
  "peer-overlaps-mesh": warning(
    "Unless the overlap is intended, choose allowed IPs outside the pod CIDRs, the subnet and the node addresses.",
  ),
  "peer-too-large": error("Use fewer, larger prefixes. The limit is 10,000 per Peer."),
  "peer-without-allowed-ips": error("Add at least one prefix to the field in the message."),
  "peer-without-family": warning(
    "Add an unused address of that family to the Peer's allowed IPs, and give it to the Peer's interface.",
  ),
  "peer-without-key": error("Set `spec.publicKey` to the output of `wg pubkey`."),
  "pod-cidr-invalid": error(
    "`spec.podCIDRs` cannot be changed, so delete the Node and register it again with a valid prefix.",
  ),
  "pod-cidr-unrouted": warning("Do what the message says. The IPv6 page of the manual lists the cases."),
  "prefix-nested": warning(
    "Nothing, if the longer prefix is meant as an exception. Otherwise change one of the two.",
  ),
  "standby-failed": warning("Free WireGuard's port on this host, or correct what the message names."),
  "route-refused": error("Correct that object's address, or remove the host's conflicting route."),
  "route-to-endpoint": error("Remove the endpoint's address from the prefixes that its tunnel carries."),
  "self-gateway": error("Give each node in the location a unique internal IP, with `force-internal-ip`."),
  "source-address-missing": warning(
    "Give the node a private internal IP or a pod CIDR of that family, or use a `--subnet` of that family.",
  ),
  "standby-address-missing": warning(
    "Start all agents with a larger `--subnet`, or move Peers out of its upper half.",
  ),
  "subnet-exhausted": error("Start all agents with a larger `--subnet`."),
  "subnet-overlaps": error("Start all agents with a `--subnet` that nothing else uses."),
  "underlay-mtu-too-small": warning(
    "Raise the MTU of the link or route in the message. If you cannot, and pods use IPv6, allow IP fragments between the nodes.",
  ),
  "vxlan-unavailable": warning(
    "Load the kernel module `vxlan`, or migrate or delete the Node that the message names.",
  ),
  "vxlan-unanswered": warning("Allow UDP port 4790 between the nodes of the location, in both directions."),
};
