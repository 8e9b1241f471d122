/** Plans what `--iptables-forward-rules` accepts on a host whose firewall drops packets by default. */
import { type Family, hostPrefix, mergePrefixes, type Prefix } from "../../ip/index.ts";
import { hasTunnels } from "../topology/topology.ts";
import type { Plan } from "./plan.ts";

/** Accepts the packets that match all of its fields. */
export interface AcceptRule {
  readonly family: Family;
  readonly chain: "FORWARD" | "INPUT";
  readonly from?: Prefix;
  readonly to?: Prefix;
  /** The names of the input and output links. */
  readonly input?: string;
  readonly output?: string;
  /**
   * - `established`: packets of a connection whose first packet was accepted.
   * - `service`: connections that kube-proxy redirects and masquerades, such as those to a NodePort. In
   *   nftables mode, kube-proxy does not accept them in iptables.
   * - `ipip`: IP protocol 4.
   * - `vxlan`: the UDP port of the VXLAN link.
   */
  readonly only?: "established" | "service" | "ipip" | "vxlan";
}

/**
 * Only a gateway's rules grow, and only with its own segment. Returns undefined while the host is excluded
 * from the mesh: its pods keep running, so the existing rules must stay.
 */
export function planAcceptRules({ topology, state }: Plan, meshLink: string): AcceptRule[] | undefined {
  const { own, ownNode } = topology;
  if (own === undefined || ownNode === undefined) return undefined;
  const isGateway = hasTunnels(topology);
  const members = mergePrefixes([...ownNode.podCIDRs, ...(isGateway ? own.allowedIPs : [])]);
  const locationIPs = (isGateway && state.firewall?.sets.location_ips) || [];
  const routed = state.routes.filter(({ link }) => link === "mesh").map(({ destination }) => destination);
  const used = new Set([...members, ...locationIPs, ...routed].map(({ family }) => family));
  const forward = (family: Family, match: Partial<AcceptRule>): AcceptRule => ({
    family,
    chain: "FORWARD",
    ...match,
  });
  const rules = ([4, 6] as const)
    .filter((family) => used.has(family))
    .flatMap((family) => [
      forward(family, { only: "established" }),
      forward(family, { only: "service" }),
      // WireGuard has authenticated the sender. Peers may also use the leader as their internet gateway.
      forward(family, { input: meshLink }),
    ]);
  // On any link, as in Kilo: a leader may be the default gateway of its followers, and load balancers and
  // other machines may reach all pods of the location through it.
  for (const member of members)
    rules.push(forward(member.family, { from: member }), forward(member.family, { to: member }));
  // Without a source, any neighbour could send into the mesh.
  for (const from of locationIPs) rules.push(forward(from.family, { from, output: meshLink }));
  // kg's nftables table drops IPIP packets to this address unless a node of the location sent them.
  const local = state.firewall?.guardsTunnel && state.tunnel?.local;
  if (local) rules.push({ family: local.family, chain: "INPUT", to: hostPrefix(local), only: "ipip" });
  for (const { family } of state.firewall?.guardsVxlan ? ownNode.hosts : [])
    rules.push({ family, chain: "INPUT", only: "vxlan" });
  return rules;
}
