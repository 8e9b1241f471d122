/**
 * The chains and rules of kg's nftables table. Their number is fixed: everything that grows with the mesh is
 * in sets.
 *
 * Each rule has a comment with a digest of its text. The comment identifies the rule in a listing, however
 * the installed nft version prints it. The comments are therefore stored state: changing a rule or its
 * description makes an upgraded agent replace the table.
 */
import { createHash } from "node:crypto";
import type { Family } from "../../ip/index.ts";
import {
  type AnySetName,
  type Firewall,
  type LinkRole,
  NFT_TABLE,
  SET_NAMES,
  type SetName,
  VXLAN_LINK,
  VXLAN_PORT,
} from "../../mesh/index.ts";

/** One table for both IPv4 and IPv6. */
export const TABLE_FAMILY = "inet";
export const TABLE = `${TABLE_FAMILY} ${NFT_TABLE}`;

export const FAMILIES: readonly Family[] = [4, 6];

/** The nft keyword for the header of each address family. */
export const IP_KEYWORD = { 4: "ip", 6: "ip6" } as const;

/**
 * The only link through which forwarded packets may leave for other locations. `nowhere` drops them all,
 * because the role has no link. Undefined disables the guard.
 */
export type Guard = { readonly link: string } | "nowhere" | undefined;

/** The inputs that determine the chains and rules. */
export interface TableShape {
  /** IPv6 rules exist only while a set has an IPv6 prefix, so an IPv4 mesh never affects IPv6 traffic. */
  readonly ipv6: boolean;
  readonly guard: Guard;
  /** The guard for IPv6, if it is a different one. */
  readonly guard6?: Guard;
  /** Drop VXLAN packets that do not come from a node of this location. */
  readonly guardsVxlan?: boolean;
  /** Drop IPIP packets that do not come from a node of this location. */
  readonly guardsTunnel: boolean;
  /** Masquerade what the nodes of this location send through the guarded link. */
  readonly hidesNodes: boolean;
  /**
   * Mark replies that arrive on the guarded link as untracked instead of invalid, if the request bypassed
   * this host (asymmetric routing).
   */
  readonly seesHalves: boolean;
  /** Some remote internal IP is being tried as an endpoint. */
  readonly hasTrials?: boolean | undefined;
  /** Set if the firewall has `gateway_hops`. The guard then allows those and the WireGuard link too. */
  readonly gateways?: { readonly link: string } | undefined;
  /** Set in add-on mode. `meshLink` is the name of the WireGuard link, on a leader or standby. */
  readonly addOn?: { readonly ports: readonly number[]; readonly meshLink: string | undefined } | undefined;
}

export interface FixedChain {
  readonly name: string;
  /** Undefined for a chain that packets enter only by a jump, or not at all. */
  readonly hook?: Hook | undefined;
  readonly rules: readonly FixedRule[];
}

export interface Hook {
  readonly type: "nat" | "filter";
  readonly name: "prerouting" | "postrouting" | "forward" | "input" | "output";
  /** Lower priorities run first. */
  readonly priority: number;
}

export interface FixedRule {
  /** Without the comment. */
  readonly text: string;
  readonly comment: string;
}

/** The standard `srcnat` priority. */
const SOURCE_NAT_PRIORITY = 100;

/** The standard `mangle` priority: after connection tracking, before filtering. */
export const MANGLE_PRIORITY = -150;

/** The standard `filter` priority. A drop in any chain is final, so the order of chains does not matter. */
const FILTER_PRIORITY = 0;

/** kube-proxy marks packets that it will masquerade with 0x4000, and the portmap CNI plugin with 0x2000. */
const MASQUERADE_MARKS = "0x6000";

export function fixedChains(shape: TableShape): FixedChain[] {
  const { guard, guardsTunnel, hidesNodes, seesHalves, gateways, addOn } = shape;
  const families: Family[] = shape.ipv6 ? [4, 6] : [4];
  const mesh = gateways ?? guard;
  const masqueradesNodes = hidesNodes && typeof mesh === "object";
  const postrouting: FixedChain = {
    name: "postrouting",
    // In add-on mode the chain must run before the CNI's, which has the standard priority.
    hook: { type: "nat", name: "postrouting", priority: SOURCE_NAT_PRIORITY - (addOn ? 1 : 0) },
    rules: families.flatMap((family) => [
      ...(masqueradesNodes ? [masqueradeNodesRule(family, mesh)] : []),
      ...(addOn ? pinSourceRules(family) : []),
      ...masqueradeRules(family),
    ]),
  };
  const always = [postrouting, ...(guardsTunnel ? [INPUT] : []), ...(addOn ? overlayChains(addOn) : [])];
  if (shape.hasTrials) always.push(TRIALS);
  if (shape.guardsVxlan) always.push(...vxlanChains());
  if (guard === undefined) return [...always, UNGUARDED];
  const forward: FixedChain = {
    name: "forward",
    hook: { type: "filter", name: "forward", priority: FILTER_PRIORITY },
    rules: families.flatMap((family) => [
      guardRule(family, (family === 6 && shape.guard6) || guard, shape),
      absentRule(family),
    ]),
  };
  if (gateways) return [...always, forward, transitChain(families, gateways)];
  if (!seesHalves || guard === "nowhere") return [...always, forward];
  const prerouting: FixedChain = {
    name: "prerouting",
    hook: { type: "filter", name: "prerouting", priority: MANGLE_PRIORITY },
    rules: families.map((family) => asymmetricReplyRule(family, guard)),
  };
  return [...always, forward, prerouting];
}

/** An empty marker chain. It distinguishes a table that needs no guard from one whose guard was deleted. */
const UNGUARDED: FixedChain = { name: "unguarded", rules: [] };

const INPUT: FixedChain = {
  name: "input",
  hook: { type: "filter", name: "input", priority: FILTER_PRIORITY },
  rules: [tunnelRule()],
};

const dropTrials = (set: AnySetName, match: string, comment: string): FixedRule[] =>
  FAMILIES.map((family) =>
    rule(`${IP_KEYWORD[family]} daddr @${kernelSetName(set, family)} ${match}counter drop`, comment),
  );

const TRIALS: FixedChain = {
  name: "trials",
  hook: { type: "filter", name: "output", priority: FILTER_PRIORITY },
  rules: [
    // A type up to 4 and three zero bytes (white paper, section 5.4). A VXLAN header has the same zeros.
    rule("meta l4proto udp @th,64,8 1-4 @th,72,24 0 return", "WireGuard packets"),
    ...dropTrials("trial_fallback", "", "endpoint is being tried"),
    // The agent knows neither etcd's members nor an API server behind a local proxy. If it lost them, it could
    // never remove this chain.
    rule("tcp dport { 2379, 2380, 6443 } return", "etcd and the API server"),
    ...dropTrials("trial_new", "ct state != established ", "endpoint has never answered"),
  ],
};

export function shapeOf(firewall: Firewall, nameOf: (role: LinkRole) => string | undefined): TableShape {
  const { overlayPorts: ports, remoteInternalLink, sets } = firewall;
  const meshLink = remoteInternalLink === "mesh" || sets.gateway_hops ? nameOf("mesh") : undefined;
  return {
    ipv6: hasIPv6(firewall),
    guard: guardOf(remoteInternalLink, nameOf),
    guard6: guardOf(firewall.remoteInternalLink6, nameOf),
    guardsVxlan: firewall.guardsVxlan === true,
    guardsTunnel: firewall.guardsTunnel === true,
    hidesNodes: firewall.hidesNodes === true,
    seesHalves: firewall.seesHalves === true,
    hasTrials: firewall.sets.trial_new !== undefined,
    gateways: sets.gateway_hops && meshLink !== undefined ? { link: meshLink } : undefined,
    addOn: ports && { ports, meshLink },
  };
}

/** Resolves a role to a guard, using the current link names. */
export function guardOf(role: LinkRole | undefined, nameOf: (role: LinkRole) => string | undefined): Guard {
  if (role === undefined) return undefined;
  const link = nameOf(role);
  return link === undefined ? "nowhere" : { link };
}

export function hasIPv6(firewall: Firewall): boolean {
  return SET_NAMES.some((name) => firewall.sets[name].some((prefix) => prefix.family === 6));
}

/** An nftables set holds one address family, so each logical set has two. */
export function kernelSetName(set: AnySetName, family: Family): string {
  return `${set}${family}`;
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
function masqueradeRules(family: Family): FixedRule[] {
  const ip = IP_KEYWORD[family];
  const set = (name: SetName): string => `@${kernelSetName(name, family)}`;
  return [
    rule(`${ip} daddr ${set("keep_source")} return`, "known destinations see the true source"),
    rule(
      `${ip} saddr ${set("masquerade_from")} masquerade fully-random`,
      "own pods and peers to the outside",
    ),
    rule(
      `${ip} daddr ${set("location_ips")} ${ip} saddr != ${set("location_nodes")} fib saddr . oif type != local masquerade fully-random`,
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
function pinSourceRules(family: Family): FixedRule[] {
  const ip = IP_KEYWORD[family];
  const pin = (from: AnySetName, to: AnySetName, description: string) =>
    rule(
      `${ip} saddr @${kernelSetName(from, family)} ${ip} daddr @${kernelSetName(to, family)} meta mark & ${MASQUERADE_MARKS} == 0 snat ${ip} to ${ip} saddr`,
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
function overlayChains({ ports, meshLink }: NonNullable<TableShape["addOn"]>): FixedChain[] {
  if (ports.length === 0) return [];
  const isOverlay = `udp dport { ${ports.join(", ")} }`;
  const jump = (match: string) => rule(`${match} jump overlay`, `${OVERLAY_PORTS} ${ports.join(" ")}`);
  const hook = (name: Hook["name"]): Hook => ({ type: "filter", name, priority: FILTER_PRIORITY });
  const direct = (family: Family) => `@${kernelSetName("overlay_direct", family)}`;
  const allowed = FAMILIES.flatMap((family) => {
    const ip = IP_KEYWORD[family];
    return [
      rule(`${ip} daddr ${direct(family)} return`, "overlay packets in this location"),
      // The output link proves nothing on a follower, where it often carries the default route too.
      rule(
        `rt ${ip} nexthop @${kernelSetName("leader_gateways", family)} return`,
        "overlay packets via the leader",
      ),
    ];
  });
  if (meshLink !== undefined)
    allowed.push(rule(`oifname "${meshLink}" return`, "overlay packets in WireGuard"));
  return [
    { name: "overlay", rules: [...allowed, rule("counter drop", "unencrypted overlay packets")] },
    { name: "overlay_output", hook: hook("output"), rules: [jump(isOverlay)] },
    {
      name: "overlay_forward",
      hook: hook("forward"),
      rules: FAMILIES.map((family) => jump(`${isOverlay} ${IP_KEYWORD[family]} saddr ${direct(family)}`)),
    },
  ];
}

/** The comments of the overlay rules list the ports after these words, so that a listing reveals them. */
const OVERLAY_PORTS = "overlay ports";

export function overlayPortsIn(comment: string): number[] {
  const ports = new RegExp(`${OVERLAY_PORTS} ([\\d ]+) `).exec(comment)?.[1];
  return ports?.split(" ").map(Number) ?? [];
}

/** Must come first, because the `keep_source` rule would otherwise match these packets. */
function masqueradeNodesRule(family: Family, { link }: { readonly link: string }): FixedRule {
  const ip = IP_KEYWORD[family];
  const text = `${ip} saddr @${kernelSetName("location_nodes", family)} oifname "${link}" masquerade fully-random`;
  return rule(text, "nodes whose addresses are not known elsewhere");
}

/** Applies only to forwarded packets. The host must still reach these addresses to send WireGuard packets. */
function guardRule(
  family: Family,
  guard: NonNullable<Guard>,
  { gateways, guardsVxlan }: TableShape,
): FixedRule {
  const ip = IP_KEYWORD[family];
  const links = new Set(guard === "nowhere" ? [] : [guard.link]);
  if (gateways) links.add(gateways.link);
  // Routes over the VXLAN link have no next hop. Unlike the private link, it never carries the default route.
  if (gateways && guardsVxlan) links.add(VXLAN_LINK);
  const unless = [...links].map((link) => ` oifname != "${link}"`);
  if (gateways) unless.push(` rt ${ip} nexthop != @${kernelSetName("gateway_hops", family)}`);
  const text = `${ip} daddr @${kernelSetName("remote_internal", family)}${unless.join("")} counter drop`;
  return rule(text, "never in clear to other locations");
}

/**
 * After a failover, conntrack finds the packets of open connections invalid if it does not pick connections up
 * in mid-stream, or if it still has their entries from an earlier term with outdated TCP windows. Untracked
 * packets pass kube-proxy's rule against invalid ones. The nodes at both ends still track and filter them.
 */
function transitChain(families: readonly Family[], { link }: { readonly link: string }): FixedChain {
  const rules = families.flatMap((family) => {
    const ip = IP_KEYWORD[family];
    const set = (name: AnySetName) => `@${kernelSetName(name, family)}`;
    const untrack = (match: string, description: string) =>
      rule(`ct state invalid ${match} notrack`, description);
    return [
      untrack(`iifname "${link}" ${ip} daddr ${set("transit")}`, "moved connections from the mesh"),
      untrack(`oifname "${link}" ${ip} saddr ${set("transit")}`, "moved connections to the mesh"),
      // A machine with a static route to this gateway gets its replies directly from the leader.
      untrack(
        `${ip} saddr ${set("location_ips")} rt ${ip} nexthop ${set("gateway_hops")}`,
        "allowed-location-ips via another gateway",
      ),
    ];
  });
  return { name: "transit", hook: { type: "filter", name: "forward", priority: MANGLE_PRIORITY }, rules };
}

/**
 * Traffic to a source outside `keep_source` is not routed through the mesh, so a packet from it on the mesh
 * link is a reply to a request that bypassed this host. The rule matches only unknown connections: Kilo
 * followers send their requests through the leader, which must track those connections in full.
 */
function asymmetricReplyRule(family: Family, { link }: { readonly link: string }): FixedRule {
  const ip = IP_KEYWORD[family];
  const text = `iifname "${link}" ${ip} saddr != @${kernelSetName("keep_source", family)} ${ip} daddr @${kernelSetName("location_nodes", family)} fib daddr type != local ct state invalid notrack`;
  return rule(text, "answers to what did not pass here");
}

/** Drops on every link, because the guarded link may also carry the default route. */
function absentRule(family: Family): FixedRule {
  const ip = IP_KEYWORD[family];
  return rule(
    `${ip} daddr @${kernelSetName("absent_internal", family)} counter drop`,
    "no way through the mesh",
  );
}

/**
 * IPIP is IP protocol 4 (RFC 2003), and is sent between the internal IPs of nodes. IPIP packets to other
 * addresses of this host belong to other tunnels and are not filtered.
 */
function tunnelRule(): FixedRule {
  const nodes = `@${kernelSetName("location_nodes", 4)}`;
  const text = `ip protocol 4 ip daddr ${nodes} ip saddr != ${nodes} counter drop`;
  return rule(text, "encapsulated packets of strangers");
}

export const VXLAN_INPUT = "vxlan_input";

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
  const nodes = (family: Family, side: "saddr" | "daddr") =>
    `${IP_KEYWORD[family]} ${side} @${kernelSetName("location_nodes", family)}`;
  const accept = (family: Family) =>
    rule(
      `${isVxlan} ${nodes(family, "saddr")} ${nodes(family, "daddr")} meta priority set ${VXLAN_CHECKED} accept`,
      "VXLAN packets from this location",
    );
  const forwarded = (family: Family) =>
    rule(
      `${isVxlan} ${nodes(family, "daddr")} ct direction original counter drop`,
      "forwarded VXLAN packets",
    );
  return [
    {
      name: VXLAN_INPUT,
      hook: { type: "filter", name: "input", priority: FILTER_PRIORITY },
      rules: [...FAMILIES.map(accept), rule(`${isVxlan} counter drop`, "VXLAN packets from elsewhere")],
    },
    {
      name: "vxlan_forward",
      hook: { type: "filter", name: "forward", priority: FILTER_PRIORITY },
      rules: FAMILIES.map(forwarded),
    },
  ];
}

export const VXLAN_LOCK_TABLE = `${TABLE}_vxlan`;

/**
 * The only chain of a second table. After a rollback, an older agent rewrites the main table without the VXLAN
 * rules and leaves the link up. This chain then drops all of the link's packets.
 */
export const VXLAN_LOCK: FixedChain = {
  name: "input",
  hook: { type: "filter", name: "input", priority: FILTER_PRIORITY + 1 },
  rules: [
    rule(`udp dport ${VXLAN_PORT} meta priority != ${VXLAN_CHECKED} counter drop`, "unchecked VXLAN packets"),
  ],
};

/** Eight hex digits are enough to distinguish versions of a rule. The digest is not a security measure. */
export function rule(text: string, description: string): FixedRule {
  const digest = createHash("sha256").update(text).digest("hex").slice(0, 8);
  return { text, comment: `kilomesh: ${description} [${digest}]` };
}
