/** Clusters whose truth is known: which host stands where, and what reaches it there. Their objects say the truth, until a test spoils them. */
import fc from "fast-check";
import {
  type Address,
  containsAddress,
  type InterfaceAddress,
  networkOf,
  type Prefix,
} from "../../../src/ip/index.ts";
import { address, key, meshOptions, NOW, node, prefix } from "../../../src/mesh/fixtures.test-kit.ts";
import {
  type MeshOptions,
  type NodeObject,
  type PeerObject,
  type Plan,
  planHost,
} from "../../../src/mesh/index.ts";
import type { PublicKey } from "../../../src/wireguard/index.ts";

/** One host as it is, whatever objects say of it. */
export interface Place {
  readonly name: string;
  /** Hosts of one site reach each other's internal IPs; no internal IP is reached from another site. */
  readonly site: string;
  readonly publicIP?: Address | undefined;
  readonly internalIP?: InterfaceAddress | undefined;
  readonly podCIDR: Prefix;
  readonly publicKey: PublicKey;
  readonly kilo: boolean;
  readonly leader: boolean;
  readonly keepalive: number;
  /** A network behind this host's site, in nobody else's. */
  readonly locationIP?: Prefix | undefined;
}

export interface Cluster {
  readonly places: readonly Place[];
  readonly options: MeshOptions;
}

export interface Objects {
  readonly nodes: readonly NodeObject[];
  readonly peers: readonly PeerObject[];
}

/** Healthy clusters of one to eight hosts in one to three sites. */
export function clusters(): fc.Arbitrary<Cluster> {
  return fc
    .record({
      family: fc.constantFrom<4 | 6>(4, 4, 4, 6),
      granularity: fc.constantFrom(
        "location" as const,
        "location" as const,
        "full" as const,
        "cross" as const,
      ),
      network: fc.constantFrom("plain", "plain", "ipip", "ipip where needed", "flannel", "cilium"),
      local: fc.boolean(),
      routeInternalIP: fc.boolean(),
      mixed: fc.boolean(),
      overlapping: fc.boolean(),
      hosts: fc.array(hostDraft(), { minLength: 1, maxLength: 8 }),
    })
    .map(makeCluster);
}

/** The objects of a cluster in which every agent has just checked in and says the truth. */
export function objectsOf({ places, options }: Cluster): Objects {
  const nodes = places.map((place) => {
    const reached = place.publicIP ?? place.internalIP?.address;
    return node({
      name: place.name,
      endpoint: reached?.family === 6 ? `[${reached.text}]:51820` : `${reached?.text}:51820`,
      internalIP: place.internalIP?.text ?? "",
      location: place.site,
      podCIDR: place.podCIDR.text,
      key: place.publicKey,
      kilo: place.kilo,
      keepalive: place.keepalive,
      annotations: {
        ...(place.leader ? { leader: "" } : {}),
        ...(place.locationIP === undefined ? {} : { "allowed-location-ips": place.locationIP.text }),
        ...(options.compatibility === "cilium"
          ? { "cni-compatibility-ip": `${ciliumIP(place).text}/32` }
          : {}),
      },
    });
  });
  return { nodes, peers: [] };
}

/** The plan of one host of a cluster, in which nobody has heard anybody yet. */
export function planAt(place: Place, { options }: Cluster, { nodes, peers }: Objects): Plan {
  const addresses = [place.publicIP, place.internalIP?.address].filter((own) => own !== undefined);
  const connected = place.internalIP === undefined ? [] : [networkOf(place.internalIP)];
  return planHost({
    hostname: place.name,
    now: NOW,
    nodes,
    peers,
    options,
    own: { mtu: 1420, learned: [], addresses, connected },
    resolve: () => undefined,
  });
}

/** An address of a host's pods. */
export function podOf({ podCIDR }: Pick<Place, "podCIDR">): Address {
  const { base } = podCIDR;
  return address(base.family === 4 ? base.text.replace(/0$/, "5") : `${base.text}5`);
}

/** Cilium's own address on a host; any that its pods do not have. */
export function ciliumIP({ podCIDR }: Place): Address {
  const { base } = podCIDR;
  return address(base.family === 4 ? base.text.replace(/0$/, "200") : `${base.text}200`);
}

/** Whether two hosts stand on one wire: a gateway has to. */
export function onOneWire(a: Place, b: Place): boolean {
  if (a.site !== b.site || a.internalIP === undefined || b.internalIP === undefined) return false;
  return containsAddress(networkOf(a.internalIP), b.internalIP.address);
}

interface HostDraft {
  readonly site: number;
  readonly wire: number;
  readonly isPublic: boolean;
  readonly hasInternalIP: boolean;
  readonly leader: boolean;
  readonly keepalive: number;
  readonly kilo: boolean;
  readonly hasLocationIP: boolean;
}

function hostDraft(): fc.Arbitrary<HostDraft> {
  return fc.record({
    site: fc.nat(2),
    wire: fc.nat(1),
    isPublic: fc.boolean(),
    hasInternalIP: fc.constantFrom(true, true, true, false),
    leader: fc.constantFrom(false, false, true),
    keepalive: fc.constantFrom(0, 10),
    kilo: fc.boolean(),
    hasLocationIP: fc.constantFrom(false, false, true),
  });
}

interface ClusterDraft {
  readonly family: 4 | 6;
  readonly granularity: MeshOptions["granularity"];
  readonly network: string;
  readonly local: boolean;
  readonly routeInternalIP: boolean;
  readonly mixed: boolean;
  /** Sites number their hosts alike. */
  readonly overlapping: boolean;
  readonly hosts: readonly HostDraft[];
}

function makeCluster(draft: ClusterDraft): Cluster {
  const { family, granularity, network, routeInternalIP } = draft;
  // IPIP is a tunnel of IPv4 only (kilo.md §12.5).
  const kind = family === 6 ? "plain" : network;
  const overlay = kind === "flannel" || kind === "cilium";
  const isNodeCrossBroken = draft.mixed && granularity === "cross";
  const hosts = draft.hosts.map((host) => {
    // Kilo's fork counts a node without internal IP to its location, where nothing reaches it (kilo.md §5.11).
    const hasInternalIP = host.hasInternalIP || isNodeCrossBroken;
    const isAlone = granularity !== "location" || !hasInternalIP;
    return { ...host, hasInternalIP, isPublic: host.isPublic || isAlone, kilo: host.kilo && draft.mixed };
  });
  return {
    places: hosts.map((host, i) =>
      makePlace(reachable(host, i, hosts), { i, nth: nthOfSite(host, i, hosts) }, draft, kind),
    ),
    options: meshOptions({
      granularity,
      routeInternalIP,
      subnet: prefix(family === 4 ? "10.4.0.0/16" : "fd00:4::/64"),
      compatibility: overlay ? (kind as "flannel" | "cilium") : "none",
      encapsulate: kind === "plain" ? "never" : kind === "ipip" ? "always" : "crosssubnet",
      local: !overlay && draft.local,
      cni: !overlay,
    }),
  };
}

/** Every site has a host that others reach, or it could not take part; and only such hosts are told to lead. */
function reachable(host: HostDraft, i: number, hosts: readonly HostDraft[]): HostDraft {
  const isFirst = hosts.findIndex(({ site, hasInternalIP }) => site === host.site && hasInternalIP) === i;
  const isPublic = host.isPublic || isFirst;
  return { ...host, isPublic, leader: host.leader && isPublic };
}

/** How many hosts of the same site come before: sites that number their hosts alike share internal IPs. */
function nthOfSite({ site }: HostDraft, i: number, hosts: readonly HostDraft[]): number {
  return hosts.slice(0, i).filter((other) => other.site === site).length;
}

interface Position {
  readonly i: number;
  readonly nth: number;
}

function makePlace(
  host: HostDraft,
  { i, nth }: Position,
  { family, overlapping }: ClusterDraft,
  kind: string,
): Place {
  const site = overlapping ? 0 : host.site;
  // Plain routes need their gateway on the own wire.
  const wire = kind === "plain" ? 0 : host.wire;
  const internal =
    family === 4 ? `10.${site}.${wire}.${nth + 1}/24` : `fd00:1:${site}:${wire}::${nth + 1}/64`;
  const publicIP = family === 4 ? `203.0.113.${i + 1}` : `2001:db8::${i + 1}`;
  const [base, length] = internal.split("/");
  return {
    name: `n${(i * 7) % 11}`,
    site: `s${host.site}`,
    publicIP: host.isPublic ? address(publicIP) : undefined,
    internalIP: host.hasInternalIP
      ? { address: address(base ?? ""), length: Number(length), text: internal }
      : undefined,
    podCIDR: prefix(family === 4 ? `10.244.${i}.0/24` : `fd00:244:${i}::/64`),
    publicKey: key(i + 1),
    kilo: host.kilo,
    leader: host.leader,
    keepalive: host.keepalive,
    locationIP: host.hasLocationIP
      ? prefix(family === 4 ? `192.168.${i}.0/24` : `fd00:192:${i}::/64`)
      : undefined,
  };
}
