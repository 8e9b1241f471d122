/** The paths that an agent has found broken, and their likely causes. `kgctl doctor` uses the same rules. */
import type { Family } from "../ip/index.ts";
import { ANNOTATIONS, VXLAN_PORT } from "../mesh/index.ts";
import { lossFix, silentPeerFix, udpTarget } from "./tunnel-loss.ts";

/** The result of an agent's continuous checks. It never affects readiness. */
export interface PathStatus {
  readonly broken: readonly BrokenPath[];
  /** Broken paths beyond the limit of the list. */
  readonly omitted: number;
  /** Why the agent sends no probes. It then sees only broken tunnels that have traffic. */
  readonly probesUnavailable?: string | undefined;
}

/**
 * - `tunnel`: from a leader through WireGuard to a remote leader or a Peer.
 * - `next-hop`: to another node of the same location.
 * - `forwarded`: from a follower through its leader to a remote leader.
 */
export const PATH_KINDS = ["tunnel", "next-hop", "forwarded"] as const;

/** It starts at the node that reports it. */
export interface BrokenPath extends Explanation {
  readonly kind: (typeof PATH_KINDS)[number];
  readonly to: { readonly kind: "Node" | "Peer"; readonly name: string };
  /** For `forwarded`, the local leader. */
  readonly via?: string | undefined;
  /** The family of the packets that are lost. Absent for a tunnel, which carries both. */
  readonly family?: Family | undefined;
  /** The tunnel's endpoint, or the next hop. Absent for a tunnel without an endpoint. */
  readonly address?: string | undefined;
  /** When the path first failed to answer, in Unix milliseconds. */
  readonly since: number;
}

export interface ReportedPath extends BrokenPath {
  /** The node whose agent reports it. */
  readonly from: string;
}

export interface Explanation {
  readonly cause: PathCause;
  readonly message: string;
  readonly fix: string;
}

/** These codes are stable. */
export type PathCause = HopCause | TunnelCause | "not-forwarded";

export type HopCause = "ipip-blocked" | "neighbour-unreachable" | "not-layer-2" | "pod-traffic-dropped";

type TunnelCause =
  | "both-behind-nat"
  | "device-unreadable"
  | "no-inbound-handshake"
  | "no-route"
  | "peer-silent"
  | "replies-lost"
  | "udp-blocked";

const ENCAPSULATE =
  "set `mesh.vxlan=true` (`--vxlan`), or for IPIP `mesh.encapsulate=always` (`--encapsulate=always`)";

export const HOP_FIXES: Readonly<Record<HopCause, string>> = {
  "ipip-blocked": `Allow IP protocol 4 between the nodes, or UDP port ${VXLAN_PORT} if they use IPv6 or \`mesh.vxlan\`. If the network cannot carry IPIP, as in Azure, set \`mesh.vxlan=true\`, or beside Cilium \`mesh.granularity=cross\`.`,
  "neighbour-unreachable":
    "Check that both nodes are running. Allow all traffic between their internal IPs, including VXLAN or IPIP if that is in use. If they share no network, give them different locations.",
  "not-layer-2": `To carry pod traffic across the router, ${ENCAPSULATE}.`,
  "pod-traffic-dropped": `If the network carries only the nodes' own addresses, as cloud and routed networks do, ${ENCAPSULATE}. Otherwise allow the pod network in the hosts' firewalls.`,
};

/** What is known about a next hop that does not carry the mesh's traffic. */
export interface HopSymptoms {
  /** Whether the node answers plain probes at its internal IP. */
  readonly isReachable: boolean;
  readonly isEncapsulated: boolean;
  /** The gateway of the host's own route to that internal IP. */
  readonly router?: string | undefined;
}

export function hopCause({ isReachable, isEncapsulated, router }: HopSymptoms): HopCause {
  if (!isReachable) return "neighbour-unreachable";
  if (isEncapsulated) return "ipip-blocked";
  return router === undefined ? "pod-traffic-dropped" : "not-layer-2";
}

export function explainHop(node: string, address: string, symptoms: HopSymptoms): Explanation {
  const hop = `${node} (${address})`;
  const messages: Record<HopCause, string> = {
    "ipip-blocked": `encapsulated packets to ${hop} are lost, although plain pings pass`,
    "neighbour-unreachable": `${hop} is in this location, but does not answer at its internal IP`,
    "not-layer-2": `the location is not a layer-2 network: ${hop} is behind the router ${symptoms.router}, so it cannot be a next hop`,
    "pod-traffic-dropped": `packets with pod addresses to ${hop} are lost, although plain pings pass`,
  };
  const cause = hopCause(symptoms);
  return { cause, message: messages[cause], fix: HOP_FIXES[cause] };
}

/** A follower cannot see its leader's tunnels, so it cannot tell these causes apart. */
export function explainForwarding(
  leader: string,
  address: string,
  remote: string,
  family: Family,
): Explanation {
  const sysctl = family === 4 ? "net.ipv4.ip_forward" : "net.ipv6.conf.all.forwarding";
  return {
    cause: "not-forwarded",
    message: `the leader ${leader} (${address}) answers, but ${remote} cannot be reached through it over IPv${family}`,
    fix: `If ${leader} reports a broken tunnel, repair that. Otherwise set ${sysctl}=1 on it, and accept the mesh's traffic in the firewalls of both leaders (\`--iptables-forward-rules\`).`,
  };
}

/** What is known about a tunnel that does not answer. */
export interface TunnelSymptoms {
  readonly to: BrokenPath["to"];
  /** Where the device sends to. */
  readonly endpoint: string | undefined;
  /** The endpoints that the agent tries in turn. */
  readonly candidates: readonly string[];
  /** A follower at either end whose Node has an external address. */
  readonly betterLeader: string | undefined;
  /** This host's listen port. */
  readonly port: number | undefined;
  readonly isDeviceUnreadable: boolean;
  /** The host would not send the other end's packets through WireGuard. */
  readonly hasNoRoute: boolean;
  /** Packets arrive, but no handshake completes. */
  readonly isOneWay: boolean;
  readonly areBothBehindNat: boolean;
  /** This host knows no endpoint that it can reach. */
  readonly isInboundOnly: boolean;
}

export function explainTunnel(symptoms: TunnelSymptoms): Explanation {
  const { to, endpoint, candidates, betterLeader, port } = symptoms;
  const isPeer = to.kind === "Peer";
  const endpoints = candidates.length > 1 ? candidates : [endpoint ?? "no endpoint"];
  const remote = `${isPeer ? "Peer " : ""}${to.name} (${endpoints.join(" or ")})`;
  const [here, there] = [`UDP port ${port}`, udpTarget(endpoints)];
  const check = `Check that ${to.name} is running.`;
  const lead = betterLeader
    ? ` ${betterLeader} has an external address, and leads if you annotate it with ${ANNOTATIONS.leader}=true.`
    : "";
  const explanations: Record<TunnelCause, [message: string, fix: string]> = {
    "device-unreadable": [
      `${remote} does not answer, and the local WireGuard device cannot be read`,
      "Check this node's readiness, and the log of its tunnel pod if it has one.",
    ],
    "no-route": [
      `packets for ${remote} are not routed to the WireGuard link`,
      "Remove the route or policy rule that covers the tunnel subnet, or choose another `mesh.subnet`.",
    ],
    "replies-lost": [
      `WireGuard packets from ${remote} arrive, but no handshake completes`,
      `${lossFix("outbound", "this node", here, there)}${isPeer ? " Check that the preshared keys match." : ""}`,
    ],
    "peer-silent": [`${remote} does not answer through WireGuard`, silentPeerFix(to.name, there)],
    "both-behind-nat": [
      `there is no direct path to ${remote}: both ends are behind NAT`,
      `${check} ${lossFix("nat", to.name, there, here)}${lead}`,
    ],
    "no-inbound-handshake": [
      `${remote} has no endpoint that this node can reach, and its own handshakes do not arrive`,
      `${check} ${lossFix("inbound", "this node", here, there)}`,
    ],
    "udp-blocked": [
      `${remote} does not answer through WireGuard`,
      `${check} ${lossFix("unknown", to.name, there, here)}`,
    ],
  };
  const cause = tunnelCause(symptoms);
  const [message, fix] = explanations[cause];
  return { cause, message, fix };
}

function tunnelCause(symptoms: TunnelSymptoms): TunnelCause {
  if (symptoms.isDeviceUnreadable) return "device-unreadable";
  if (symptoms.hasNoRoute) return "no-route";
  if (symptoms.isOneWay) return "replies-lost";
  if (symptoms.to.kind === "Peer") return "peer-silent";
  if (symptoms.areBothBehindNat) return "both-behind-nat";
  return symptoms.isInboundOnly ? "no-inbound-handshake" : "udp-blocked";
}
