/**
 * Where the packets of a broken tunnel are lost, and what to do about it. An agent's path checks conclude this from
 * one end, and `kgctl doctor` from both.
 */
import { type Family, isPublic } from "../ip/index.ts";
import { ANNOTATIONS, type NodeFacts } from "../mesh/index.ts";
import { shellQuote } from "../text/index.ts";
import { parseEndpoint } from "../wireguard/index.ts";
import { listOf } from "./doctor/findings.ts";

/**
 * - `inbound`, `outbound`, `both`: on the way to one end, from it, or in both directions.
 * - `unknown`: that end does not answer, and nothing tells the direction.
 * - `nat`: neither end can be reached.
 * - `none`: not between the WireGuard devices.
 */
export type Loss = "inbound" | "outbound" | "both" | "unknown" | "nat" | "none";

const PLACES = "in host firewalls, security groups and routers";

/**
 * @param end the end to which the loss is relative
 * @param inbound where the other ends send to, from `udpTarget`
 * @param outbound where this end sends to
 */
export function lossFix(loss: Loss, end: string, inbound: string, outbound: string): string {
  const override = `If an address is wrong, set the node's ${ANNOTATIONS.forceEndpoint} annotation.`;
  const fixes: Record<Loss, string> = {
    inbound: `Allow inbound ${inbound} (${end}), ${PLACES}.`,
    outbound: `Allow outbound ${outbound} from ${end}, ${PLACES}.`,
    both: `Allow inbound ${inbound} (${end}) and outbound ${outbound}, ${PLACES}. ${override}`,
    unknown: `Allow inbound ${inbound} (${end}) and the replies, ${PLACES}. ${override}`,
    nat: `Forward a UDP port of the router to WireGuard's port on ${end}, and put the router's address and port in its ${ANNOTATIONS.forceEndpoint} annotation. Or give one end a public address, or both ends IPv6. In a cloud, or if a private network joins them, allow the port in its firewall. If their locations have other nodes with a public address, use \`mesh.granularity=location\` with \`mesh.vxlan=true\`.`,
    none: "Allow ICMP and pod traffic on the WireGuard interface in the hosts' firewalls, and check that no other route covers the tunnel subnet. After a leader change, run this check again.",
  };
  return fixes[loss];
}

export function silentPeerFix(name: string, inbound: string): string {
  return `Check that the Peer is running with the current \`kgctl showconf peer ${shellQuote(name)}\`, and allow inbound ${inbound}. If it is not always online, remove its \`spec.endpoint\`.`;
}

/** `UDP port 51820 to 203.0.113.1 and 203.0.113.2`. */
export function udpTarget(texts: readonly string[]): string {
  const endpoints = texts.flatMap((text) => parseEndpoint(text) ?? []);
  const addresses = endpoints.map((each) => (each.kind === "name" ? each.name : each.address.text));
  if (addresses.length === 0) return "UDP to WireGuard's port";
  return `UDP port ${listOf(endpoints.map(({ port }) => String(port)))} to ${listOf(addresses)}`;
}

export interface TunnelHistory {
  /** Whether an end has been seen behind NAT. */
  readonly isTranslated: boolean | undefined;
  /** Whether the tunnel has worked between private addresses. */
  readonly hasWorkedPrivately: boolean;
}

/** Two private endpoints may also share a network, which is assumed for nodes of one location. */
export function areBothBehindNat(
  a: NodeFacts | undefined,
  b: NodeFacts | undefined,
  history: TunnelHistory,
): boolean {
  if (a === undefined || b === undefined || history.hasWorkedPrivately) return false;
  // A global IPv6 endpoint is of no use to an end that announces an IPv4 one.
  const isHidden = (node: NodeFacts, other: NodeFacts) =>
    node.declaresNoEndpoint ||
    hasPrivateEndpoint(node) ||
    (node.reportsNat && endpointFamily(node) === 6 && endpointFamily(other) === 4);
  const areHidden = isHidden(a, b) && isHidden(b, a);
  return (
    areHidden && (a.location !== b.location || history.isTranslated === true || [a, b].some(isBehindNat))
  );
}

function endpointFamily({ endpoints: [endpoint] }: NodeFacts): Family | undefined {
  return endpoint?.kind === "address" ? endpoint.address.family : undefined;
}

export function isBehindNat(node: NodeFacts | undefined): boolean {
  return (
    node !== undefined &&
    (node.declaresNoEndpoint || (node.persistentKeepalive > 0 && hasPrivateEndpoint(node)))
  );
}

export function hasPrivateEndpoint({ endpoints: [endpoint] }: NodeFacts): boolean {
  return endpoint?.kind === "address" && !isPublic(endpoint.address);
}
