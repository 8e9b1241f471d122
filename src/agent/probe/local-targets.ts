/** Builds the probes that start in the location's own network: to next hops, and through the leader. Pure. */
import { type Address, addressAt, type Family, hostPrefix, type Prefix } from "../../ip/index.ts";
import { MAIN_TABLE, type Plan, type Route, type Segment, sharesVxlanTrial } from "../../mesh/index.ts";
import { directProbe, isPodAddress, type ProbeTarget, throughOf } from "./addressing.ts";

type Member = Segment["leader"];

export interface Context {
  readonly plan: Plan;
  /** The addresses on all of the host's links. */
  readonly addresses: readonly Address[];
  readonly ownNode: Member;
  /** The link with the internal IP. */
  readonly privateLink: string | undefined;
  /** The MTU of pods, limited by the location's own link. */
  readonly localMtu: number;
}

/** One next hop, for one address family. */
export interface HopTargets {
  readonly family: Family;
  readonly gateway: Address;
  /** A plain probe of the node's internal IP. If this host lacks that family, it is the `carrier`. */
  readonly direct: ProbeTarget;
  /** One that travels like a pod's packet, if that is possible. */
  readonly carrier?: ProbeTarget | undefined;
}

/** From this level, an agent keeps its pods' gateway on the loopback for some families. See `podGateway`. */
const POD_GATEWAY_LEVEL = 2;

/** The first hop is that of the family of the nodes' own network. */
export function hopTargets(context: Context, node: Member): HopTargets[] {
  const { ownNode, privateLink, localMtu } = context;
  const directs = node.internalIPs
    .filter(({ address }) => internalIP(ownNode, address.family))
    .map(
      ({ address }): ProbeTarget => ({
        ...directProbe(ownNode, privateLink, address),
        node: node.name,
        mtu: localMtu,
      }),
    );
  const [first] = directs;
  if (first === undefined) return hopsWithoutCommonFamily(context, node);
  const families = new Set([first.address.family, ...node.podCIDRs.map(({ family }) => family)]);
  return [...families].flatMap((family): HopTargets[] => {
    const pods = node.podCIDRs.find((prefix) => prefix.family === family);
    const route = pods && routeTo(context.plan, pods);
    const carrier = (route && likePods(context, node, route)) ?? toOwnLeader(context, node, family);
    const gateway = (carrier && route?.gateway) ?? first.address;
    const direct = directs.find(({ address }) => address.text === gateway.text) ?? first;
    return carrier || family === first.address.family ? [{ family, gateway, direct, carrier }] : [];
  });
}

/** This host cannot send to the node's internal IP, but the packets of their pods may still pass. */
function hopsWithoutCommonFamily(context: Context, node: Member): HopTargets[] {
  return node.podCIDRs.flatMap((pods) => {
    const route = routeTo(context.plan, pods);
    const carrier = route && likePods(context, node, route);
    return carrier && route.gateway
      ? { family: pods.family, gateway: route.gateway, direct: carrier, carrier }
      : [];
  });
}

/** @param route to the node's pod CIDR */
function likePods(context: Context, node: Member, route: Route): ProbeTarget | undefined {
  const { family } = route.destination;
  const target = { node: node.name, mtu: mtuOf(context, route) };
  // During a trial of the VXLAN link, packets between the two pod gateways do not travel like those of pods.
  const isDiverted = sharesVxlanTrial(context.ownNode, node);
  if (route.link === "tunnel") {
    // The trial takes the IPv6 gateways if there are any.
    if (isDiverted && node.podCIDRs.every((pods) => pods.family === 4)) return undefined;
    // Each IPIP link has the first address of its pod CIDR. Another CNI's overlay has other gateways.
    const source = context.plan.state.tunnel?.addresses[0]?.address;
    const address = addressAt(route.destination, 1);
    if (!source || !address || route.gateway?.text !== internalIP(node, family)?.text) return undefined;
    return { ...target, path: "ipip", address, source, through: throughOf(route) };
  }
  const path = route.link === "vxlan" ? "ipip" : "pod";
  const source = podAddress(context, family);
  const gateway = podGateway(context, node, family);
  if (source === undefined) return undefined;
  if (gateway !== undefined && !isDiverted)
    return { ...target, path, address: gateway, source, through: throughOf(route) };
  // The other node may have no pod address yet, but the request and the reply both carry this one.
  const address = internalIP(context.ownNode, family) && internalIP(node, family);
  return address && { ...target, path, address, source, through: { lan: context.privateLink ?? "" } };
}

/** A follower without a pod address can still test its leader as a next hop, at the leader's tunnel address. */
function toOwnLeader({ plan, localMtu }: Context, node: Member, family: Family): ProbeTarget | undefined {
  const { own } = plan.topology;
  if (own?.leader !== node || own.tunnelAddress.family !== family) return undefined;
  const route = routeTo(plan, hostPrefix(own.tunnelAddress));
  if (route?.link !== "private" || route.gateway?.family !== family) return undefined;
  return { path: "pod", node: node.name, address: own.tunnelAddress, through: route.gateway, mtu: localMtu };
}

/**
 * A probe of a remote leader's tunnel address, and one for the pods' other family. The source must be an address
 * that the remote leader routes back here. One in the pod CIDR, such as the bridge's, is best, because firewalls
 * then treat the probe like a pod's packet. A forced internal IP may belong to a router, so the host may have no
 * such address.
 */
export function forwardedTargets(context: Context, { leader, tunnelAddress }: Segment): ProbeTarget[] {
  const { plan, addresses, ownNode } = context;
  const via = plan.topology.own?.leader.name;
  const yields = via !== undefined && via > leader.name;
  const probe = (address: Address | undefined, destination: Prefix): ProbeTarget[] => {
    const route = address && routeTo(plan, destination);
    if (address === undefined || route === undefined) return [];
    const own = internalIP(ownNode, address.family);
    const source = podAddress(context, address.family) ?? addresses.find(({ text }) => text === own?.text);
    const target = { node: leader.name, via, address, source, mtu: mtuOf(context, route), yields };
    return source === undefined ? [] : [{ ...target, path: "forwarded", through: throughOf(route) }];
  };
  const otherPods = leader.podCIDRs.find(
    ({ family }) => family !== tunnelAddress.family && podAddress(context, family),
  );
  const otherIP = otherPods && internalIP(leader, otherPods.family);
  return [
    ...probe(tunnelAddress, hostPrefix(tunnelAddress)),
    ...(otherIP ? probe(otherIP, hostPrefix(otherIP)) : []),
    ...(otherPods && !otherIP ? probe(podGateway(context, leader, otherPods.family), otherPods) : []),
  ];
}

/** The address of a node's pod gateway, if the node has it even before its first pod runs. */
function podGateway({ plan }: Context, node: Member, family: Family): Address | undefined {
  const isOnLoopback = family === 6 || node.internalIPs[0]?.address.family === 6;
  const pods = node.podCIDRs.find((prefix) => prefix.family === family);
  const isOnVxlan = node.vxlan.forAll === "active" && !node.vxlan.isRefused;
  return plan.state.cni && node.level >= POD_GATEWAY_LEVEL && (isOnLoopback || isOnVxlan)
    ? pods && addressAt(pods, 1)
    : undefined;
}

/** The host's own address in its pod CIDR. The bridge gets one with the first pod. */
function podAddress({ plan, addresses, ownNode }: Context, family: Family): Address | undefined {
  const added = (plan.state.addresses ?? []).map(({ address }) => address);
  return [...addresses, ...added].find(
    (address) => address.family === family && isPodAddress(ownNode, address),
  );
}

function internalIP({ internalIPs }: Member, family: Family): Address | undefined {
  return internalIPs.find(({ address }) => address.family === family)?.address;
}

function mtuOf({ plan: { state }, localMtu }: Context, { link }: Route): number {
  return (link === "tunnel" || link === "vxlan" ? state[link]?.mtu : undefined) ?? localMtu;
}

export function routeTo({ state }: Plan, { text }: Prefix): Route | undefined {
  return state.routes.find(
    ({ kind, table, destination }) => destination.text === text && kind === "unicast" && table === MAIN_TABLE,
  );
}
