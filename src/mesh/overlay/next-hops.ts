/**
 * Chooses how a host reaches the other nodes of its location, for each address family. The family of the pods
 * need not be that of the network between the nodes.
 */
import { type Address, containsAddress, type Family, makeAddress, networkOf } from "../../ip/index.ts";
import type { NodeFacts } from "../facts/node.ts";
import type { LinkRole } from "../host-state.ts";
import { rulesFor } from "../kilo-compatibility.ts";
import { LINK_LOCAL_PREFIX } from "../names.ts";
import type { OwnHost } from "../options.ts";
import { nearSegments, type Topology } from "../topology/topology.ts";
import { internalIPOf } from "./addresses.ts";
import { isAddOn, isEncapsulated, nextHop, type OverlayOptions } from "./index.ts";

/** The level from which agents have the VXLAN link and the link-local next hop. */
export const DUAL_STACK_LEVEL = 2;

export interface NextHop {
  readonly link: LinkRole;
  /** On the `vxlan` link, the outer destination. It may be of the other family. */
  readonly gateway: Address;
  readonly outerSource?: Address | undefined;
}

export type NextHopHost = Pick<OwnHost, "links" | "location" | "unavailable">;

export class NextHops {
  /** The nodes that this host reaches without WireGuard, including itself. */
  readonly nodes: readonly NodeFacts[];
  /** The families of their pods. Empty in a mixed mesh, because Kilo routes only its internal IP's family. */
  readonly podFamilies: ReadonlySet<Family>;
  /** Whether this host should have the VXLAN link, even if creating it has failed. */
  readonly wantsVxlan: boolean;
  readonly #own: NodeFacts | undefined;
  readonly #options: OverlayOptions;
  readonly #hasVxlan: boolean;
  readonly #encapsulatesIPv6: boolean;
  readonly #prefersOtherIP: boolean;

  constructor(topology: Topology, options: OverlayOptions, host: NextHopHost = {}) {
    const own = topology.ownNode;
    const { routesBothFamilies } = rulesFor(topology.mode);
    this.#own = own;
    this.#options = options;
    this.nodes = nearSegments(topology).flatMap(({ members }) => members);
    const pods = routesBothFamilies ? this.nodes.flatMap(({ podCIDRs }) => podCIDRs) : [];
    this.podFamilies = new Set(pods.map(({ family }) => family));
    this.#encapsulatesIPv6 = needsVxlan(options, [...this.podFamilies, primaryIP(own)?.family]);
    this.wantsVxlan =
      routesBothFamilies &&
      this.nodes.length > 1 &&
      (own?.level ?? 0) >= DUAL_STACK_LEVEL &&
      (this.#encapsulatesIPv6 || own?.vxlan.forAll !== undefined);
    this.#hasVxlan = this.wantsVxlan && host.unavailable?.vxlan === undefined;
    this.#prefersOtherIP = isOnPrivateLink(own?.otherIP, host);
  }

  /** Undefined if packets of this family have no way to the node. */
  to(node: NodeFacts, family: Family): NextHop | undefined {
    const own = this.#own;
    if (own === undefined) return undefined;
    const gateway = nextHop(node, family, this.#options);
    const carriesPods = this.podFamilies.has(family);
    const mayUseVxlan = (carriesPods || gateway !== undefined) && this.#agreesOnVxlan(node);
    const isForAll = mayUseVxlan && own.vxlan.forAll === "active" && node.vxlan.forAll === "active";
    const preferred = isForAll ? this.overVxlan(node) : undefined;
    if (preferred !== undefined) return preferred;
    if (gateway !== undefined && isEncapsulated(own, gateway, this.#options))
      return { link: "tunnel", gateway };
    const encapsulated = mayUseVxlan && this.needsVxlanForIPv6(node) ? this.overVxlan(node) : undefined;
    if (encapsulated !== undefined) return encapsulated;
    const direct = carriesPods ? this.#directGateway(node, family, gateway) : gateway;
    return direct && { link: "private", gateway: direct };
  }

  /** The next hops that a route to the node has, or may have while the two change their encapsulation. */
  possible(node: NodeFacts, family: Family): Address[] {
    const gateway = nextHop(node, family, this.#options);
    const direct = this.podFamilies.has(family) ? this.#directGateway(node, family, gateway) : undefined;
    return [gateway, direct].filter((address) => address !== undefined);
  }

  /** The address to add to the private link, if a neighbour may use it as a next hop. */
  linkLocal(): Address | undefined {
    const isAllVxlan =
      this.#hasVxlan && this.#options.encapsulate === "always" && this.nodes.every(receivesVxlan);
    const isNeeded = this.podFamilies.has(6) && this.nodes.length > 1 && !isAllVxlan;
    return isNeeded && this.#own !== undefined ? linkLocalOf(this.#own) : undefined;
  }

  /** Whether `--encapsulate` asks for encapsulation towards the node that IPIP cannot give. */
  needsVxlanForIPv6(node: NodeFacts): boolean {
    const own = this.#own;
    return this.#encapsulatesIPv6 && own !== undefined && needsEncapsulation(own, node, this.#options);
  }

  /** The way to a node over the VXLAN link, whether or not the two use it yet. */
  overVxlan(node: NodeFacts): NextHop | undefined {
    const own = this.#own;
    if (!this.#hasVxlan || own === undefined) return undefined;
    for (const family of [4, 6] as const) {
      const [outerSource, gateway] = [internalIPOf(own, family), internalIPOf(node, family)];
      if (outerSource && gateway) return { link: "vxlan", gateway, outerSource };
    }
    return undefined;
  }

  #agreesOnVxlan(node: NodeFacts): boolean {
    return receivesVxlan(node) && !this.#own?.vxlan.isOnTrial;
  }

  #directGateway(node: NodeFacts, family: Family, gateway: Address | undefined): Address | undefined {
    const primary = primaryIP(node);
    // Linux accepts an IPv6 gateway for an IPv4 route, but not the reverse.
    if (family === 4) return gateway ?? node.otherIP ?? primary;
    if (primary?.family === 6) return primary;
    // Clouds resolve only the addresses that they assigned, but a host answers neighbour discovery only on the
    // link that has the address. The neighbours are assumed to have their addresses where this host has its own.
    const linkLocal = linkLocalOf(node);
    return this.#prefersOtherIP ? (node.otherIP ?? linkLocal) : (linkLocal ?? node.otherIP);
  }
}

/** @param families of the pods and of the network between the nodes */
export function needsVxlan(options: OverlayOptions, families: readonly (Family | undefined)[]): boolean {
  return options.encapsulate !== "never" && !isAddOn(options) && families.includes(6);
}

export function receivesVxlan({ level, vxlan }: NodeFacts): boolean {
  return level >= DUAL_STACK_LEVEL && !vxlan.isRefused;
}

/** The internal IP from the node's annotation, which is on its private link. */
export function primaryIP(node: NodeFacts | undefined): Address | undefined {
  return node?.internalIPs[0]?.address;
}

/** The IPv6 next hop of a node on an IPv4 network. Every agent can derive it from the internal IP. */
export function linkLocalOf(node: NodeFacts): Address | undefined {
  const primary = primaryIP(node);
  if (primary?.family !== 4 || node.level < DUAL_STACK_LEVEL) return undefined;
  return makeAddress(6, LINK_LOCAL_PREFIX + BigInt(primary.value));
}

export function needsEncapsulation(from: NodeFacts, to: NodeFacts, { encapsulate }: OverlayOptions): boolean {
  if (encapsulate !== "crosssubnet") return encapsulate === "always";
  return !from.internalIPs.some((own) =>
    to.internalIPs.some(({ address }) => containsAddress(networkOf(own), address)),
  );
}

/** Assumes so if the host's links are unknown. */
function isOnPrivateLink(address: Address | undefined, { links, location }: NextHopHost): boolean {
  if (address === undefined) return false;
  if (links === undefined) return true;
  return links.some(({ addresses }) =>
    [address, location?.address].every((each) =>
      addresses.some(({ address }) => address.text === each?.text),
    ),
  );
}
