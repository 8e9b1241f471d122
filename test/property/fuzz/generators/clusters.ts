/** Generates clusters with a known physical network, and the Node objects that describe them correctly. */
import fc from "fast-check";
import {
  type Address,
  addressAt,
  containsAddress,
  type InterfaceAddress,
  networkOf,
  type Prefix,
} from "../../../../src/ip/index.ts";
import {
  address,
  key,
  meshOptions,
  NOW,
  node,
  prefix,
  versionWithClaim,
  versionWithLevel,
} from "../../../../src/mesh/fixtures.test-kit.ts";
import {
  type ClaimEpochs,
  type MeshOptions,
  type NodeObject,
  type PeerObject,
  type Plan,
  type PlanInput,
  planHost,
} from "../../../../src/mesh/index.ts";
import type { PublicKey } from "../../../../src/wireguard/index.ts";

/** A host's real configuration, regardless of what its Node object says. */
export interface SimulatedHost {
  readonly name: string;
  /** Internal IPs are reachable only within a site. */
  readonly site: string;
  readonly publicIP?: Address | undefined;
  readonly internalIP?: InterfaceAddress | undefined;
  readonly podCIDR: Prefix;
  readonly publicKey: PublicKey;
  readonly kilo: boolean;
  readonly leader: boolean;
  readonly keepalive: number;
  /** The epoch of its claim to lead, or 0. */
  readonly claim: number;
  readonly cordoned: boolean;
  /** A network that only this host's site can reach directly. */
  readonly locationIP?: Prefix | undefined;
  /** The networks that an administrator has routed through the site's router. */
  readonly routed?: readonly Prefix[] | undefined;
  /** A policy rule that sends these packets to the site's router. */
  readonly foreignRule?: { readonly priority: number; readonly from?: Prefix | undefined } | undefined;
}

export interface Cluster {
  readonly hosts: readonly SimulatedHost[];
  readonly options: MeshOptions;
  /** 1 is the released agent, and 3 has failover. */
  readonly level: 1 | 2 | 3;
}

export interface Objects {
  readonly nodes: readonly NodeObject[];
  readonly peers: readonly PeerObject[];
}

/**
 * Generates healthy clusters of one to eight hosts in one to three sites.
 * @param failover only clusters in which locations can have standbys
 */
export function clusters({ failover = false } = {}): fc.Arbitrary<Cluster> {
  return fc
    .record({
      family: fc.constantFrom<4 | 6>(4, 4, 4, 6),
      granularity: fc.constantFrom(
        "location" as const,
        "location" as const,
        "full" as const,
        "cross" as const,
      ),
      network: fc.constantFrom(
        "plain",
        "plain",
        "ipip",
        "ipip across subnets",
        "flannel",
        "cilium",
        "plain with flannel",
      ),
      local: fc.boolean(),
      routeInternalIP: fc.boolean(),
      mixed: fc.boolean(),
      overlapping: fc.boolean(),
      level: fc.constantFrom<1 | 3>(1, 3, 3),
      hosts: fc.array(hostDraft(), { minLength: 1, maxLength: 8 }),
    })
    .map((draft) =>
      makeCluster(failover ? { ...draft, granularity: "location", mixed: false, level: 3 } : draft),
    );
}

/** Returns the cluster's objects just after every agent has checked in. */
export function objectsOf({ hosts, options, level }: Cluster): Objects {
  const nodes = hosts.map((host) => {
    const endpointIP = host.publicIP ?? host.internalIP?.address;
    const announced = level === 1 ? "test" : versionWithLevel("test", level);
    const object = node({
      version: level === 3 && host.claim > 0 ? versionWithClaim(announced, host.claim, host.site) : announced,
      name: host.name,
      endpoint: endpointIP?.family === 6 ? `[${endpointIP.text}]:51820` : `${endpointIP?.text}:51820`,
      internalIP: host.internalIP?.text ?? "",
      location: host.site,
      podCIDR: host.podCIDR.text,
      key: host.publicKey,
      kilo: host.kilo,
      keepalive: host.keepalive,
      annotations: {
        ...(host.leader ? { leader: "" } : {}),
        ...(host.locationIP === undefined ? {} : { "allowed-location-ips": host.locationIP.text }),
        ...(options.compatibility === "cilium"
          ? { "cni-compatibility-ip": `${ciliumIP(host).text}/32` }
          : {}),
      },
    });
    return host.cordoned ? { ...object, spec: { ...object.spec, unschedulable: true } } : object;
  });
  return { nodes, peers: [] };
}

/** Returns one host's plan, before any endpoint has been learned from a handshake. */
export function planAt(host: SimulatedHost, cluster: Cluster, objects: Objects, claims?: ClaimEpochs): Plan {
  return planHost({ ...inputAt(host, cluster, objects), claims });
}

export function inputAt(host: SimulatedHost, { options }: Cluster, { nodes, peers }: Objects): PlanInput {
  const addresses = [host.publicIP, host.internalIP?.address].filter((own) => own !== undefined);
  const connected = host.internalIP === undefined ? [] : [networkOf(host.internalIP)];
  const gateway = defaultGateway(host);
  return {
    hostname: host.name,
    now: NOW,
    nodes,
    peers,
    options,
    own: { mtu: 1420, learned: [], addresses, connected, gateway, family: gateway.family },
    resolve: () => undefined,
  };
}

/** Half of the public hosts have a link of their own to the internet. The others' LAN carries the default route. */
export function hasUplink({ name, publicIP, internalIP }: SimulatedHost): boolean {
  return internalIP === undefined || (publicIP !== undefined && /[13579]$/.test(name));
}

export function defaultGateway(host: SimulatedHost): Address {
  return routerOf(hasUplink(host) ? { ...host, internalIP: undefined } : host);
}

/** The router on the host's LAN, or else its provider's. */
export function routerOf({ internalIP, podCIDR }: SimulatedHost): Address {
  const provider = address(podCIDR.family === 4 ? "198.51.100.1" : "2001:db8:ff::1");
  return (internalIP && addressAt(networkOf(internalIP), 254)) ?? provider;
}

/** Returns the address of a pod on the host. */
export function podOf({ podCIDR }: Pick<SimulatedHost, "podCIDR">): Address {
  const { base } = podCIDR;
  return address(base.family === 4 ? base.text.replace(/0$/, "5") : `${base.text}5`);
}

/** Returns Cilium's address on the host, which differs from the pod's. */
export function ciliumIP({ podCIDR }: SimulatedHost): Address {
  const { base } = podCIDR;
  return address(base.family === 4 ? base.text.replace(/0$/, "200") : `${base.text}200`);
}

/** Whether two hosts share a LAN, as a host and its next hop must. */
export function shareLan(a: SimulatedHost, b: SimulatedHost): boolean {
  if (a.site !== b.site || a.internalIP === undefined || b.internalIP === undefined) return false;
  return containsAddress(networkOf(a.internalIP), b.internalIP.address);
}

interface HostDraft {
  readonly site: number;
  readonly lan: number;
  readonly isPublic: boolean;
  readonly hasInternalIP: boolean;
  readonly leader: boolean;
  readonly keepalive: number;
  readonly kilo: boolean;
  readonly hasLocationIP: boolean;
  readonly claim: number;
  readonly cordoned: boolean;
}

function hostDraft(): fc.Arbitrary<HostDraft> {
  return fc.record({
    site: fc.nat(2),
    lan: fc.nat(1),
    isPublic: fc.boolean(),
    hasInternalIP: fc.constantFrom(true, true, true, false),
    leader: fc.constantFrom(false, false, true),
    keepalive: fc.constantFrom(0, 10),
    kilo: fc.boolean(),
    hasLocationIP: fc.constantFrom(false, false, true),
    claim: fc.constantFrom(0, 0, 1, 2),
    cordoned: fc.constantFrom(false, false, true),
  });
}

interface ClusterDraft {
  readonly family: 4 | 6;
  readonly granularity: MeshOptions["granularity"];
  readonly network: string;
  readonly local: boolean;
  readonly routeInternalIP: boolean;
  readonly mixed: boolean;
  /** Whether all sites use the same internal subnets. */
  readonly overlapping: boolean;
  readonly level: Cluster["level"];
  readonly hosts: readonly HostDraft[];
}

function makeCluster(draft: ClusterDraft): Cluster {
  const { family, granularity, network, routeInternalIP } = draft;
  // IPIP carries only IPv4.
  const kind = family === 6 || network.startsWith("plain") ? "plain" : network;
  const compatibility = (["flannel", "cilium"] as const).find((cni) => family === 4 && network.endsWith(cni));
  const overlay = compatibility !== undefined;
  const isNodeCrossBroken = draft.mixed && granularity === "cross";
  const hosts = draft.hosts.map((host) => {
    // With cross granularity, Kilo's fork keeps a node without an internal IP in its location, where it is
    // unreachable.
    const hasInternalIP = host.hasInternalIP || isNodeCrossBroken;
    const isAlone = granularity !== "location" || !hasInternalIP;
    return { ...host, hasInternalIP, isPublic: host.isPublic || isAlone, kilo: host.kilo && draft.mixed };
  });
  return {
    hosts: hosts.map((host, i) =>
      makeHost(reachable(host, i, hosts), { i, nth: nthOfSite(host, i, hosts) }, draft, kind),
    ),
    level: draft.level,
    options: meshOptions({
      granularity,
      routeInternalIP,
      subnet: prefix(family === 4 ? "10.4.0.0/16" : "fd00:4::/64"),
      compatibility: compatibility ?? "none",
      encapsulate: kind === "plain" ? "never" : kind === "ipip" ? "always" : "crosssubnet",
      local: !overlay && draft.local,
      cni: !overlay,
    }),
  };
}

/** Gives every site at least one public host, and allows the leader annotation and claims only on public hosts. */
function reachable(host: HostDraft, i: number, hosts: readonly HostDraft[]): HostDraft {
  const isFirst = hosts.findIndex(({ site, hasInternalIP }) => site === host.site && hasInternalIP) === i;
  const isPublic = host.isPublic || isFirst;
  return { ...host, isPublic, leader: host.leader && isPublic, claim: isPublic ? host.claim : 0 };
}

/** Returns the host's index within its site, so that overlapping sites reuse internal IPs. */
function nthOfSite({ site }: HostDraft, i: number, hosts: readonly HostDraft[]): number {
  return hosts.slice(0, i).filter((other) => other.site === site).length;
}

interface Position {
  readonly i: number;
  readonly nth: number;
}

function makeHost(
  host: HostDraft,
  { i, nth }: Position,
  { family, overlapping }: ClusterDraft,
  kind: string,
): SimulatedHost {
  const site = overlapping ? 0 : host.site;
  // Without encapsulation, the next hop must be on the same LAN.
  const lan = kind === "plain" ? 0 : host.lan;
  const internal = family === 4 ? `10.${site}.${lan}.${nth + 1}/24` : `fd00:1:${site}:${lan}::${nth + 1}/64`;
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
    claim: host.claim,
    cordoned: host.cordoned,
    locationIP: host.hasLocationIP
      ? prefix(family === 4 ? `192.168.${i}.0/24` : `fd00:192:${i}::/64`)
      : undefined,
  };
}
