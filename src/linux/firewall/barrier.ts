/**
 * The barrier: a packet for a mesh address leaves only by its planned tunnel or next hop, or by a named exception.
 *
 * It runs on the postrouting hook, before source NAT. That hook sees forwarded packets and the host's own, after
 * every policy rule, destination NAT and mark has chosen their route.
 */
import { type Firewall, type PacketException, VPN_KINDS, VXLAN_LINK } from "../../mesh/index.ts";
import { type FixedChain, filterHook, IPV6, type Matches, rule, type TableLinks } from "./chain.ts";

/** Linux 5.1 and later know both. */
const VPN_MATCHES = [
  `meta oifkind { ${VPN_KINDS.map((kind) => `"${kind}"`).join(", ")} }`,
  "rt ipsec exists",
];

/** ARPHRD_NONE, the type of WireGuard, tun and xfrm links, but also of some modems. */
const OLD_VPN_MATCHES = ["meta oiftype 65534"];

/** Whether nft's errors concern those matches. nft quotes each line that it or the kernel rejects. */
export function rejectsLinkKinds(stderr: string): boolean {
  return VPN_MATCHES.some((match) => stderr.includes(match));
}

export function barrierChains(
  firewall: Firewall,
  families: readonly Matches[],
  links: TableLinks,
): FixedChain[] {
  if (firewall.controlPlanePorts === undefined) return [];
  const ports = `{ ${firewall.controlPlanePorts.join(", ")} }`;
  const astray = (match: string, description: string) => rule(`${match} goto exceptions`, description);
  const allow = (match: string, name: PacketException | "established" | "host_direct") =>
    rule(`${match} counter accept`, `exception ${name}`);
  const onPrivateLink = links.private && `oifname "${links.private}"`;

  // Routes over the VXLAN link have no next hop. Unlike the private link, it never carries the default route.
  const ownLinks = [...new Set([links.mesh, VXLAN_LINK, "lo"])].map((name) => `"${name}"`);
  const checks = [
    rule(`oifname { ${ownLinks.join(", ")} } accept`, "own links"),
    ...families.flatMap(({ to, notTo, via, notVia }) => [
      astray(
        `${to("remote_internal")} ${notVia("gateway_hops")} ${notTo("neighbour_pods")}`,
        "not to a gateway",
      ),
      astray(to("absent_internal"), "no way through the mesh"),
      astray(`${to("neighbour_pods")} ${notVia("neighbour_hops")}`, "not to a neighbour"),
      // The route to a pod has no gateway, so its next hop is the pod itself. A default route without a gateway
      // looks the same, so the link must be Ethernet, unlike `ppp0`, and must not be the private one.
      rule(
        `${to("own_pods")} ${via("own_pods")} meta oiftype ether ${links.private ? `oifname != "${links.private}" ` : ""}accept`,
        "to a pod",
      ),
      astray(to("own_pods"), "not to a pod"),
    ]),
  ];
  const drop = rule("counter drop", "never in clear to other locations");
  const exceptions = [
    // A WireGuard endpoint on the same link may have an address that the mesh routes. Without IPv6 neighbour
    // discovery, the two hosts could not resolve each other's MAC addresses.
    ...(families.includes(IPV6)
      ? [allow("icmpv6 type 133-137 ip6 hoplimit 255", "neighbour-discovery")]
      : []),
    ...families.flatMap(({ via }) =>
      (firewall.allowsNoNextHop && onPrivateLink ? (["remote_internal", "neighbour_pods"] as const) : []).map(
        (set) => allow(`${onPrivateLink} ${via(set)}`, "no-next-hop"),
      ),
    ),
    rule("fib saddr type local jump host_exceptions", "the host's own packets"),
    // A rule ends at a full set, so the drop is a rule of its own.
    ...families.map(({ notTo, noteDropped }) =>
      rule(`${notTo("absent_internal")} ${noteDropped}`, "unexpected drops, for kgctl doctor"),
    ),
    drop,
  ];
  const hostExceptions = [
    // A WireGuard message starts with a type from 1 to 4 and three zero bytes (white paper, section 5.4). The type
    // must be checked too, because a VXLAN header has the same zeros.
    allow("meta l4proto udp @th,64,8 1-4 @th,72,24 0", "wireguard"),
    ...families.flatMap(({ to }) => [
      allow(to("host_direct"), "host_direct"),
      allow(`${to("remote_nodes")} tcp dport ${ports}`, "control-plane"),
      allow(`${to("remote_nodes")} tcp sport ${ports}`, "control-plane"),
      // The reply to a ping or datagram that came through the mesh is "established" too, and proves nothing.
      allow(`${to("trial_new")} meta l4proto tcp ct state established`, "established"),
    ]),
    ...(firewall.lacksLinkKinds ? OLD_VPN_MATCHES : VPN_MATCHES).map((match) => allow(match, "other-vpn")),
  ];
  return [
    { name: "host_exceptions", rules: hostExceptions },
    { name: "exceptions", rules: exceptions },
    { name: "barrier", hook: filterHook("postrouting"), rules: checks },
  ];
}
