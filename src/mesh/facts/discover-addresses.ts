/** Chooses a host's internal IP and endpoint address from the addresses on its links. */
import {
  type Address,
  compareAddresses,
  containsAddress,
  type InterfaceAddress,
  isLocal,
  isPublic,
  type Prefix,
  textsOf,
} from "../../ip/index.ts";

export interface DiscoveryLink {
  readonly name: string;
  /** rtnetlink's kind, e.g. `wireguard`, `bridge`; undefined for physical links. */
  readonly kind?: string | undefined;
  readonly up: boolean;
  readonly loopback: boolean;
  readonly addresses: readonly InterfaceAddress[];
}

export interface DiscoveryFacts {
  readonly links: readonly DiscoveryLink[];
  readonly defaultRoute?: { readonly link: string } | undefined;
  /** The addresses that the hostname resolves to. */
  readonly hostnameAddresses?: readonly Address[] | undefined;
  /** The `InternalIP` addresses in the status of this host's Node. */
  readonly nodeInternalIPs?: readonly Address[] | undefined;
  /** Whether an address is in one of the Node's pod CIDRs. */
  readonly isPodAddress?: ((address: Address) => boolean) | undefined;
  /**
   * Current or earlier announcements. The first that is still a candidate wins, so a restart changes nothing.
   */
  readonly announced?:
    | { readonly endpoint?: readonly Address[]; readonly internalIP?: readonly Address[] }
    | undefined;
  /** The announced internal IP may be a copy of `force-internal-ip`, which must not outlast that annotation. */
  readonly wasForced?: boolean | undefined;
  /** `announced` is what the previous agent left on the Node, and this agent has not had to change it. */
  readonly isInherited?: boolean | undefined;
}

export interface DiscoveryOptions {
  /** If not empty, the internal IP must be in one of these. */
  readonly internalCIDRs?: readonly Prefix[] | undefined;
  /** Announce the internal IP as the endpoint, even if the host has a public address. */
  readonly prioritisePrivateAddresses?: boolean | undefined;
}

export interface DiscoveredAddresses {
  /** Undefined if the host has no suitable private address. */
  readonly internalIP?: InterfaceAddress | undefined;
  /** The link that leads to the location. It has the internal IP, unless that is on a loopback or dummy link. */
  readonly privateLink?: string | undefined;
  /** The endpoint address. Undefined if the host has no usable address. */
  readonly external?: Address | undefined;
}

/** Kinds of link that belong to containers, VPNs or overlays instead of the host's own network. */
const FOREIGN_KINDS: ReadonlySet<string> = new Set([
  "wireguard",
  "dummy",
  "bridge",
  "tun",
  "ipip",
  "sit",
  "gre",
  "ip6tnl",
  "vxlan",
  "geneve",
]);

/**
 * Such links by name. The kind is not enough for a veth: it may be a pod's, or the `eth0` of a container
 * host.
 */
const FOREIGN_NAMES =
  /^(docker|br-|veth|cni|cilium|lxc|flannel|cali|kube-|virbr|tun|tap|wg|kilo|nodelocaldns|dummy)/;

/** The foreign links that cannot lead to other nodes. The rest may be a bridged LAN, or a VPN between nodes. */
const LOCAL_NAMES = /^(docker|br-[0-9a-f]{12}|veth|cni|cilium|lxc|flannel|cali|kube-|virbr|tunl|kilo)/;

/** The links of the mesh and of CNIs. A CNI with its own IPAM gives them addresses outside the pod CIDRs. */
const POD_NETWORK_NAMES = /^(kilo|kube-bridge$|cni|cilium|lxc|flannel|cali|vxlan.*\.calico$|tunl)/;

/**
 * Prefers, in this order: the announced address, the Node's `InternalIP`, the hostname's address, the link of
 * the default route, and any other link. Ties go to IPv4 and then to the lowest address.
 *
 * The `InternalIP` counts on any link that is up and not part of the pod network. Other addresses must be on the
 * host's own links, except that an announced internal IP also stays on a bridge or a VPN: Kilo may have chosen
 * it, and losing it would split the location.
 */
export function discoverAddresses(
  observed: DiscoveryFacts,
  options: DiscoveryOptions = {},
): DiscoveredAddresses {
  const facts = { ...observed, links: withoutPodAddresses(observed) };
  const own = candidatesOf(facts);
  const trusted = internalIPsOnForeignLinks(facts);
  const withoutTrusted = choose(own, facts, options);
  if (keepsInherited(withoutTrusted, trusted, facts, options)) return withoutTrusted;
  return choose([...own, ...trusted], facts, options);
}

/**
 * An address in a pod CIDR belongs to the pod network, whatever its link is called. The exception is an uplink
 * that has no other address of that family, as when the pod CIDR is part of the host's own IPv6 prefix.
 */
function withoutPodAddresses({ links, defaultRoute, isPodAddress }: DiscoveryFacts): DiscoveryLink[] {
  return links.map((link) => {
    const others = link.addresses.filter(({ address }) => !isLocal(address) && !isPodAddress?.(address));
    const isOnlyOnUplink = ({ address: { family } }: InterfaceAddress) =>
      link.name === defaultRoute?.link && !others.some(({ address }) => address.family === family);
    return {
      ...link,
      addresses: link.addresses.filter((each) => others.includes(each) || isOnlyOnUplink(each)),
    };
  });
}

/**
 * An earlier agent may have passed over an `InternalIP` on a foreign link. Adopting it during an upgrade would
 * move the endpoint of a working node, or merge its segment into a location that it may not reach. The user
 * asks for it with `--internal-cidr`, or by deleting the annotation.
 */
function keepsInherited(
  { internalIP }: DiscoveredAddresses,
  trusted: readonly Candidate[],
  { isInherited, wasForced, announced }: DiscoveryFacts,
  { internalCIDRs = [] }: DiscoveryOptions,
): boolean {
  const endpoint = announced?.endpoint?.[0];
  if (!isInherited || wasForced || internalCIDRs.length > 0) return false;
  if (trusted.some(({ address }) => address.text === endpoint?.text)) return false;
  return internalIP?.address.text === announced?.internalIP?.[0]?.text;
}

function choose(
  candidates: readonly Candidate[],
  facts: DiscoveryFacts,
  options: DiscoveryOptions,
): DiscoveredAddresses {
  const { endpoint = [], internalIP = [] } = facts.announced ?? {};
  const hints = [facts.nodeInternalIPs ?? [], facts.hostnameAddresses ?? []].flatMap(sortAddresses);
  const isInternal = internalIPFilter(options.internalCIDRs ?? []);

  const internal = firstOf(candidates, [...internalIP, ...hints], isInternal);
  const publicAddress = firstOf(candidates, [...endpoint, ...hints], ({ address }) => isPublic(address));
  const isPrivateFirst = options.prioritisePrivateAddresses === true;
  const kept = facts.wasForced ? undefined : announcedOnForeignLink(facts, internalIP[0]).find(isInternal);
  const isKeptEndpoint = kept !== undefined && kept.address.text === endpoint[0]?.text;
  const fallback = isKeptEndpoint ? kept : internal;
  const preferred = isPrivateFirst ? (fallback ?? publicAddress) : (publicAddress ?? fallback);
  // `--internal-cidr` may have rejected every private address. Any of them is still a usable endpoint.
  const external = preferred ?? firstOf(candidates, [...endpoint, ...hints], () => true);
  const { assigned, link } = kept ?? internal ?? {};
  return { internalIP: assigned, privateLink: link, external: external?.address };
}

function internalIPsOnForeignLinks({ links, defaultRoute, nodeInternalIPs = [] }: DiscoveryFacts) {
  const texts = textsOf(nodeInternalIPs.filter((address) => !isLocal(address)));
  return links
    .filter((link) => link.up && !isOwnLink(link, defaultRoute?.link) && !POD_NETWORK_NAMES.test(link.name))
    .flatMap(({ name, kind, loopback, addresses }) => {
      // These links only hold a routed address. Packets that are sent into them go nowhere.
      const link = loopback || kind === "dummy" ? (defaultRoute?.link ?? name) : name;
      return addresses.map((assigned): Candidate => ({ address: assigned.address, assigned, link }));
    })
    .filter(({ address }) => texts.has(address.text))
    .sort((a, b) => compareAddresses(a.address, b.address));
}

function announcedOnForeignLink({ links, defaultRoute }: DiscoveryFacts, address?: Address): Candidate[] {
  if (address === undefined) return [];
  return links
    .filter((link) => link.up && !link.loopback && !isOwnLink(link, defaultRoute?.link))
    .filter(({ name, kind }) => kind !== "dummy" && !LOCAL_NAMES.test(name))
    .flatMap(({ name, addresses }) => addresses.map((assigned) => ({ address, assigned, link: name })))
    .filter(({ assigned }) => assigned.address.text === address.text);
}

interface Candidate {
  readonly address: Address;
  readonly assigned: InterfaceAddress;
  readonly link: string;
}

/** Sorted by address, with the link of the default route first. */
function candidatesOf({ links, defaultRoute }: DiscoveryFacts): Candidate[] {
  const usable = links.filter((link) => isOwnLink(link, defaultRoute?.link));
  const all = usable.flatMap(({ name, addresses }) => {
    return addresses.map((assigned): Candidate => ({ address: assigned.address, assigned, link: name }));
  });
  const reachable = all.filter(({ address }) => !isLocal(address));
  const rank = ({ link }: Candidate) => (link === defaultRoute?.link ? 0 : 1);
  return reachable.sort((a, b) => rank(a) - rank(b) || compareAddresses(a.address, b.address));
}

/** The link of the default route counts regardless of its name or kind, because an uplink may be a bridge. */
function isOwnLink({ name, kind, up, loopback }: DiscoveryLink, defaultLink: string | undefined): boolean {
  if (!up || loopback || kind === "wireguard") return false;
  return name === defaultLink || !(FOREIGN_NAMES.test(name) || FOREIGN_KINDS.has(kind ?? ""));
}

function firstOf(
  candidates: readonly Candidate[],
  preferred: readonly Address[],
  isEligible: (candidate: Candidate) => boolean,
): Candidate | undefined {
  const eligible = candidates.filter(isEligible);
  const hinted = preferred.flatMap(
    (hint) => eligible.find(({ address }) => address.text === hint.text) ?? [],
  );
  return hinted[0] ?? eligible[0];
}

function internalIPFilter(internalCIDRs: readonly Prefix[]): (candidate: Candidate) => boolean {
  return ({ address }) => {
    if (isPublic(address)) return false;
    return internalCIDRs.length === 0 || internalCIDRs.some((prefix) => containsAddress(prefix, address));
  };
}

function sortAddresses(addresses: readonly Address[]): Address[] {
  return [...addresses].sort(compareAddresses);
}
