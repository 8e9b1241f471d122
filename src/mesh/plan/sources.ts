/**
 * Chooses the source addresses of the host's own packets. Other locations must accept the address from the
 * tunnel, and route the replies back through it.
 */
import { type Address, addressAt, type Family, hostPrefix, textsOf } from "../../ip/index.ts";
import type { Route } from "../host-state.ts";
import { rulesFor } from "../kilo-compatibility.ts";
import type { MeshOptions } from "../options.ts";
import { internalIPOf } from "../overlay/index.ts";
import { primaryIP } from "../overlay/next-hops.ts";
import type { Topology } from "../topology/topology.ts";
import type { Ownership } from "./ownership.ts";

export type Path = Pick<Route, "link" | "gateway" | "source" | "outerSource">;

export interface SourceContext {
  readonly topology: Topology;
  readonly options: MeshOptions;
  /** The addresses that the kernel accepts as a route's source. If undefined, any address is used. */
  readonly assigned: readonly Address[] | undefined;
  /** See `reachedDirectly`. */
  readonly reachedDirectly: readonly Address[];
}

/**
 * This node's internal IPs that other locations do not route through the mesh. That happens if the address is
 * the segment's endpoint, if internal IPs are not routed at all, or if another object won the address. They must
 * not be the source of WireGuard traffic, because replies would bypass the tunnel, unencrypted or not at all.
 */
export function reachedDirectly(
  { own, ownNode }: Topology,
  { routeInternalIP }: MeshOptions,
  { claimOf }: Ownership,
  segmentEndpoint: Address | undefined,
): Address[] {
  const internalIPs = (ownNode?.internalIPs ?? []).map(({ address }) => address);
  return internalIPs.filter((address) => {
    const isOwn = own !== undefined && claimOf(hostPrefix(address))?.holder === own;
    return !routeInternalIP || !isOwn || segmentEndpoint?.text === address.text;
  });
}

/** The address of the endpoint that this host's segment has while the host leads it. */
export function endpointAsLeader({
  leader,
  own,
  ownNode,
  publishedEndpoints,
}: Topology): Address | undefined {
  if (leader || ownNode === undefined) return own?.endpoint?.address;
  const [announced] = ownNode.endpoints;
  const discovered = ownNode.persistentKeepalive > 0 ? publishedEndpoints.get(ownNode.publicKey) : undefined;
  return discovered?.address ?? (announced?.kind === "address" ? announced.address : undefined);
}

/**
 * Returns a function that drops the sources that a path must not have. Without a source, the kernel uses the
 * link's address, which on the mesh link is the tunnel address.
 */
export function usableSources({
  assigned,
  reachedDirectly,
}: Pick<SourceContext, "assigned" | "reachedDirectly">): (path: Path) => Path {
  const local = assigned && textsOf(assigned);
  const direct = textsOf(reachedDirectly);
  const ifAssigned = (address: Address | undefined) =>
    address && (local?.has(address.text) ?? true) ? address : undefined;
  return ({ link, gateway, source, outerSource }) => ({
    link,
    gateway,
    source: source && link === "mesh" && direct.has(source.text) ? undefined : ifAssigned(source),
    outerSource: ifAssigned(outerSource),
  });
}

interface FallbackSources {
  /** For routes over the mesh link, and for the others. Undefined leaves the choice to the kernel. */
  readonly mesh?: Address | undefined;
  readonly location?: Address | undefined;
  /** Replaces `location` on the VXLAN link. */
  readonly vxlan?: Address | undefined;
  /** The pods' gateway. The pod bridge has it only once a pod has run, so the agent adds it to the loopback. */
  readonly gateway?: Address | undefined;
}

/**
 * The source on routes that have none yet. The kernel might choose an address that other locations do not
 * accept, such as a temporary or a global IPv6 address.
 */
export function fallbackSources(
  { topology, options, assigned, reachedDirectly }: SourceContext,
  family: Family,
): FallbackSources {
  const { ownNode, subnet, mode } = topology;
  if (ownNode === undefined || !rulesFor(mode).routesBothFamilies) return {};
  const pods = options.cni ? ownNode.podCIDRs.find((prefix) => prefix.family === family) : undefined;
  const gateway = pods && addressAt(pods, 1);
  const mesh = subnet.family === family ? undefined : gateway;
  const internalIP = internalIPOf(ownNode, family);
  const isInternalIP = ({ text }: Address) => text === internalIP?.text;
  const isRouted = (assigned?.some(isInternalIP) ?? true) && !reachedDirectly.some(isInternalIP);
  // On the private link, the kernel chooses the internal IP itself.
  if (family === 4 && primaryIP(ownNode)?.family === 4)
    return { mesh, vxlan: isRouted ? internalIP : undefined, gateway };
  return { mesh, location: (isRouted && internalIP) || gateway, gateway };
}

export function sourceOn(link: Route["link"], { mesh, location, vxlan }: FallbackSources) {
  return link === "mesh" ? mesh : link === "vxlan" ? (vxlan ?? location) : location;
}

/** Completes a path in one step, as `candidateRouting`, `hostRouting` and `planDualStack` do in turn. */
export function withSources(context: SourceContext, path: Path, family: Family): Path {
  const { ownNode } = context.topology;
  const prefersInternalIP = ownNode !== undefined && (path.link === "mesh" || path.link === "tunnel");
  const preferred = prefersInternalIP ? internalIPOf(ownNode, family) : undefined;
  const usable = usableSources(context)({ ...path, source: preferred });
  const fallback = sourceOn(path.link, fallbackSources(context, family));
  return { ...usable, source: usable.source ?? fallback };
}
