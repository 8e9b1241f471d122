/**
 * The chains and rules of kg's nftables table. Apart from access lists, their number is fixed: everything that grows
 * with the mesh is in sets.
 */
import {
  type AnySetName,
  DIRECT_PROBE_PORT,
  type Firewall,
  SET_NAMES,
  VXLAN_PORT,
} from "../../mesh/index.ts";
import { accessChains } from "./access.ts";
import { barrierChains } from "./barrier.ts";
import {
  FILTER_PRIORITY,
  type FixedChain,
  type FixedRule,
  filterHook,
  IPV4,
  IPV6,
  MANGLE_PRIORITY,
  type Matches,
  rule,
  TABLE,
  type TableLinks,
} from "./chain.ts";
import { mssClampChains } from "./mss-clamp.ts";
import { settingsChain } from "./settings.ts";

/** The standard `srcnat` priority. */
const SOURCE_NAT_PRIORITY = 100;

/** The standard `raw` priority, before connection tracking. */
const RAW_PRIORITY = -300;

/** kube-proxy marks packets that it will masquerade with 0x4000, and the portmap CNI plugin with 0x2000. */
const MASQUERADE_MARKS = "0x6000";

const BOTH_FAMILIES = [IPV4, IPV6];

export function fixedChains(firewall: Firewall, links: TableLinks): FixedChain[] {
  const { overlayPorts, sets } = firewall;
  const { mesh } = links;
  const families = hasIPv6(firewall) ? BOTH_FAMILIES : [IPV4];
  const postrouting: FixedChain = {
    name: "postrouting",
    // In add-on mode the chain must run before the CNI's, which has the standard priority.
    hook: { type: "nat", name: "postrouting", priority: SOURCE_NAT_PRIORITY - (overlayPorts ? 1 : 0) },
    rules: families.flatMap((family) => [
      ...(firewall.hidesNodes ? [masqueradeNodesRule(family, mesh)] : []),
      ...(overlayPorts ? pinSourceRules(family) : []),
      ...masqueradeRules(family),
    ]),
  };
  const prerouting: FixedChain = {
    name: "prerouting",
    hook: filterHook("prerouting", MANGLE_PRIORITY),
    rules: families.map((family) => asymmetricReplyRule(family, mesh)),
  };
  return [
    settingsChain(firewall, links),
    postrouting,
    ...barrierChains(firewall, families, links),
    ...(firewall.guardsTunnel ? [tunnelChain()] : []),
    ...(overlayPorts ? overlayChains(overlayPorts, mesh) : []),
    ...(firewall.guardsVxlan ? vxlanChains() : []),
    ...(sets.transit ? [transitChain(families, mesh)] : []),
    ...(firewall.seesHalves ? [prerouting] : []),
    ...(firewall.probesFromPort ? directProbeChains(firewall.probesFromPort, mesh) : []),
    ...accessChains(firewall, mesh),
    ...(firewall.lacksMssClamp ? [] : mssClampChains(links)),
  ];
}

/** IPv6 rules exist only while a set has an IPv6 prefix, so an IPv4 mesh never affects IPv6 traffic. */
export function hasIPv6({ sets }: Firewall): boolean {
  return [...SET_NAMES, "own_pods" as const].some((name) => sets[name]?.some(({ family }) => family === 6));
}

/**
 * The source NAT rules, in order:
 *
 * 1. Destinations in the mesh see the original source address.
 * 2. Local pods and external peers are masqueraded to all other destinations.
 * 3. Traffic to this location's allowed IPs is masqueraded here, where it enters the location, because those
 *    hosts have no route back. The location's nodes and this host's own addresses, including floating ones,
 *    are exempt: replies to them are routable.
 *
 * `fully-random` avoids source port collisions when many pods query one resolver at once.
 */
function masqueradeRules({ from, notFrom, to }: Matches): FixedRule[] {
  return [
    rule(`${to("keep_source")} return`, "known destinations see the true source"),
    rule(`${from("masquerade_from")} masquerade fully-random`, "own pods and peers to the outside"),
    rule(
      `${to("location_ips")} ${notFrom("location_nodes")} fib saddr . oif type != local masquerade fully-random`,
      "others to this location",
    ),
  ];
}

/**
 * Keeps the source address of connections through the mesh, which flannel and Cilium would masquerade. `return`
 * or `accept` would end only this chain. A mapping, even to the same address, makes the kernel skip all later
 * source NAT chains, including those of iptables-legacy.
 *
 * Both ends must be addresses that the mesh routes, or the reply would have no way back.
 */
function pinSourceRules({ ip, from, to }: Matches): FixedRule[] {
  const pin = (source: AnySetName, destination: AnySetName, description: string) =>
    rule(
      `${from(source)} ${to(destination)} meta mark & ${MASQUERADE_MARKS} == 0 snat ${ip} to ${ip} saddr`,
      description,
    );
  return [
    pin("keep_source", "via_mesh", "keep the source towards the mesh"),
    pin("location_ips", "via_mesh", "keep the source of allowed-location-ips"),
    pin("via_mesh", "keep_source", "keep the source from the mesh"),
  ];
}

/**
 * Drops the CNI's overlay packets unless they stay in the location or enter the mesh. The rules cover both
 * families even in an IPv4 mesh, because they deny by default. Of forwarded packets they check only those from
 * nodes, so pods may use the same ports. Connection tracking reassembles fragments before either hook.
 */
function overlayChains(ports: readonly number[], meshLink: string): FixedChain[] {
  if (ports.length === 0) return [];
  const isOverlay = `udp dport { ${ports.join(", ")} }`;
  const jump = (match: string) => rule(`${match} jump overlay`, `overlay ports ${ports.join(" ")}`);
  const allowed = BOTH_FAMILIES.flatMap(({ to, via }) => [
    rule(`${to("overlay_direct")} return`, "overlay packets in this location"),
    // The output link proves nothing on a follower, where it often carries the default route too.
    rule(`${via("leader_gateways")} return`, "overlay packets via the leader"),
  ]);
  allowed.push(rule(`oifname "${meshLink}" return`, "overlay packets in WireGuard"));
  return [
    { name: "overlay", rules: [...allowed, rule("counter drop", "unencrypted overlay packets")] },
    { name: "overlay_output", hook: filterHook("output"), rules: [jump(isOverlay)] },
    {
      name: "overlay_forward",
      hook: filterHook("forward"),
      rules: BOTH_FAMILIES.map(({ from }) => jump(`${isOverlay} ${from("overlay_direct")}`)),
    },
  ];
}

/** Must come first, because the `keep_source` rule would otherwise match these packets. */
function masqueradeNodesRule({ from }: Matches, link: string): FixedRule {
  const text = `${from("location_nodes")} oifname "${link}" masquerade fully-random`;
  return rule(text, "nodes whose addresses are not known elsewhere");
}

/**
 * After a failover, conntrack finds the packets of open connections invalid if it does not pick connections up
 * in mid-stream, or if it still has their entries from an earlier term with outdated TCP windows. Untracked
 * packets pass kube-proxy's rule against invalid ones. The nodes at both ends still track and filter them.
 */
function transitChain(families: readonly Matches[], link: string): FixedChain {
  const untrack = (match: string, description: string) =>
    rule(`ct state invalid ${match} notrack`, description);
  const rules = families.flatMap(({ from, to, via }) => [
    untrack(`iifname "${link}" ${to("transit")}`, "moved connections from the mesh"),
    untrack(`oifname "${link}" ${from("transit")}`, "moved connections to the mesh"),
    // A machine with a static route to this gateway gets its replies directly from the leader.
    ...(["gateway_hops", "neighbour_hops"] as const).map((hops) =>
      untrack(`${from("location_ips")} ${via(hops)}`, "allowed-location-ips via another gateway"),
    ),
  ]);
  return { name: "transit", hook: filterHook("forward", MANGLE_PRIORITY), rules };
}

/**
 * Traffic to a source outside `keep_source` is not routed through the mesh, so a packet from it on the mesh
 * link is a reply to a request that bypassed this host. The rule matches only unknown connections: Kilo
 * followers send their requests through the leader, which must track those connections in full.
 */
function asymmetricReplyRule({ notFrom, to }: Matches, link: string): FixedRule {
  const text = `iifname "${link}" ${notFrom("keep_source")} ${to("location_nodes")} fib daddr type != local ct state invalid notrack`;
  return rule(text, "answers to what did not pass here");
}

/**
 * Lends WireGuard's port to the agent's probes of direct paths, so that they meet the same NAT mappings and firewalls as
 * the tunnel would. Conntrack and the host's own rules see only that port. A probe is a data message with a counter
 * that WireGuard never reaches (white paper, section 6.1).
 */
function directProbeChains(port: number, meshLink: string): FixedChain[] {
  const isProbe = "@th,64,32 0x04000000 @th,128,32 0xffffffff @th,160,32 0xffffffff";
  const sent = `udp sport ${DIRECT_PROBE_PORT} ${isProbe}`;
  return [
    {
      name: "probe_output",
      hook: filterHook("output", RAW_PRIORITY),
      rules: [
        rule(`${sent} oifname "${meshLink}" drop`, "a path through the mesh is not direct"),
        rule(`${sent} udp sport set ${port}`, "probes from WireGuard's port"),
      ],
    },
    {
      name: "probe_input",
      hook: filterHook("input", -RAW_PRIORITY),
      rules: [
        rule(`udp dport ${port} ${isProbe} udp dport set ${DIRECT_PROBE_PORT}`, "probes to WireGuard's port"),
      ],
    },
  ];
}

/**
 * IPIP is IP protocol 4 (RFC 2003), and is sent between the internal IPs of nodes. IPIP packets to other
 * addresses of this host belong to other tunnels and are not filtered.
 */
function tunnelChain(): FixedChain {
  const text = `ip protocol 4 ${IPV4.to("location_nodes")} ${IPV4.notFrom("location_nodes")} counter drop`;
  return {
    name: "input",
    hook: filterHook("input"),
    rules: [rule(text, "encapsulated packets of strangers")],
  };
}

/**
 * Shows `VXLAN_LOCK` that a packet was checked. The priority is used because, unlike the mark, no other program
 * has reserved bits in it. The class is "kg" in ASCII.
 */
const VXLAN_CHECKED = "6b67:0";

/**
 * The VXLAN link listens on every address, so all packets to its port are checked. Pods may not send to that
 * port of a node either, because masquerading could give their packets a node's address.
 */
function vxlanChains(): FixedChain[] {
  const isVxlan = `udp dport ${VXLAN_PORT}`;
  const accept = ({ from, to }: Matches) =>
    rule(
      `${isVxlan} ${from("location_nodes")} ${to("location_nodes")} meta priority set ${VXLAN_CHECKED} accept`,
      "VXLAN packets from this location",
    );
  const forwarded = ({ to }: Matches) =>
    rule(`${isVxlan} ${to("location_nodes")} ct direction original counter drop`, "forwarded VXLAN packets");
  const input = [
    ...BOTH_FAMILIES.map(accept),
    rule(`${isVxlan} counter drop`, "VXLAN packets from elsewhere"),
  ];
  return [
    { name: "vxlan_input", hook: filterHook("input"), rules: input },
    { name: "vxlan_forward", hook: filterHook("forward"), rules: BOTH_FAMILIES.map(forwarded) },
  ];
}

export const VXLAN_LOCK_TABLE = `${TABLE}_vxlan`;

/**
 * The only chain of a second table. After a rollback, an older agent rewrites the main table without the VXLAN
 * rules and leaves the link up. This chain then drops all of the link's packets.
 */
export const VXLAN_LOCK: FixedChain = {
  name: "input",
  hook: filterHook("input", FILTER_PRIORITY + 1),
  rules: [
    rule(`udp dport ${VXLAN_PORT} meta priority != ${VXLAN_CHECKED} counter drop`, "unchecked VXLAN packets"),
  ],
};
