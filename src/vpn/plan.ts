/** Plans the tunnel of a VPN client: its WireGuard peers and its routes. Pure. */
import {
  type Address,
  containsAddress,
  containsPrefix,
  createPrefixIndex,
  hostPrefix,
  type InterfaceAddress,
  lastAddress,
  makePrefix,
  type Prefix,
  subtractPrefixes,
  uniquePrefixes,
} from "../ip/index.ts";
import type { LocalNetwork } from "../linux/client/index.ts";
import { awaitsDiscovery, compareBytes, type PeerPlan } from "../mesh/index.ts";
import { formatEndpoint, type PeerConfig, type PublicKey } from "../wireguard/index.ts";
import { listedRoutes } from "./peers/access.ts";
import { withGatewayRoutes } from "./peers/client-config.ts";
import { abbreviate } from "./report.ts";

export interface TunnelRequest {
  /** This machine's addresses in the mesh. */
  readonly addresses: readonly InterfaceAddress[];
  /** Further networks of the cluster, such as the Service range. */
  readonly extraPrefixes: readonly Prefix[];
  /**
   * The cluster's DNS servers and Service ranges, for `--dns`. Unlike `extraPrefixes`, they are routed through a
   * leader that is not behind NAT, if there is one.
   */
  readonly dnsPrefixes?: readonly Prefix[] | undefined;
  readonly direct: readonly DirectAddress[];
  /** The networks that this machine is attached to. */
  readonly networks: readonly LocalNetwork[];
  /** The destinations of the routes that other programs own. */
  readonly foreignRoutes: readonly Prefix[];
}

/** An address that must stay reachable without the tunnel. */
export interface DirectAddress {
  readonly address: Address;
  /** For example `the API server`. */
  readonly description: string;
}

export interface Leader {
  readonly name: string;
  readonly publicKey: PublicKey;
  /** Undefined if the node has to initiate the handshake. */
  readonly endpoint: string | undefined;
}

export interface TunnelPlan {
  readonly peers: readonly PeerConfig[];
  readonly leaders: readonly Leader[];
  /** The parts of the peers' allowed IPs that are routed into the tunnel. Each occurs once. */
  readonly routes: readonly { readonly destination: Prefix; readonly publicKey: PublicKey }[];
  /** One sentence for each prefix that is not routed, or only in part. */
  readonly omissions: readonly string[];
}

export function planTunnel(mesh: PeerPlan, request: TunnelRequest): TunnelPlan {
  const { extraPrefixes, dnsPrefixes = [] } = request;
  const peers = withGatewayRoutes({ ...mesh, peers: withExtraPrefixes(mesh, extraPrefixes) }, [
    ...dnsPrefixes,
    ...listedRoutes(mesh.allow),
  ]).peers;
  const leaders = leadersOf(mesh);
  const leaderKeys = new Set(leaders.map(({ publicKey }) => publicKey));
  const findExclusions = exclusionFinder(request.networks, [...request.direct, ...endpointsOf(peers)]);
  const foreign = new Set(request.foreignRoutes.map(({ text }) => text));
  const routes = new Map<string, TunnelPlan["routes"][number]>();
  const omissions = new Set(
    mesh.problems.filter(({ reason }) => reason === "route-to-endpoint").map(({ message }) => message),
  );
  // Nested prefixes can split into the same parts. The longest comes first, and keeps them.
  const claims = peers
    .flatMap(({ publicKey, allowedIPs }) => allowedIPs.map((prefix) => ({ publicKey, prefix })))
    .sort((a, b) => b.prefix.length - a.prefix.length);

  for (const { publicKey, prefix } of claims) {
    const { family, text } = prefix;
    if (request.addresses.every(({ address }) => address.family !== family)) {
      omissions.add(
        `IPv${family} networks are not routed: this machine has no IPv${family} address in the mesh`,
      );
      continue;
    }
    const exclusions = findExclusions(prefix);
    const holes = exclusions.map((exclusion) => exclusion.prefix);
    // Another Peer gets all of a prefix or nothing. Otherwise a Peer with 0.0.0.0/0, which the nodes refuse
    // to route, would receive this machine's internet traffic.
    const isRefused = !leaderKeys.has(publicKey) && (holes.length > 0 || prefix.length === 0);
    const parts = isRefused ? [] : subtractPrefixes(prefix, holes).flatMap(splitDefault);
    const reasons = abbreviate([...new Set(exclusions.map(({ description }) => description))]);
    if (parts.length === 0)
      omissions.add(`${text} is not routed: it overlaps ${reasons || "the default route"}`);
    else if (holes.length > 0) omissions.add(`${text} is routed except for ${reasons}`);
    for (const part of parts) {
      if (foreign.has(part.text))
        omissions.add(`${part.text} is not routed: this machine has another route for it`);
      else if (!routes.has(part.text)) routes.set(part.text, { destination: part, publicKey });
    }
  }
  return { peers, leaders, routes: [...routes.values()], omissions: [...omissions] };
}

function leadersOf({ topology, peers }: PeerPlan): Leader[] {
  const configured = new Map(peers.map((peer) => [peer.publicKey, peer]));
  return topology.segments.flatMap(({ leader: { name, publicKey } }) => {
    const peer = configured.get(publicKey);
    return peer === undefined
      ? []
      : [{ name, publicKey, endpoint: peer.endpoint && formatEndpoint(peer.endpoint) }];
  });
}

/** As in Kilo, they go to the location of the first node by name. Those that may be unreachable come last. */
function withExtraPrefixes({ topology, peers }: PeerPlan, extra: readonly Prefix[]): readonly PeerConfig[] {
  const configured = new Map(peers.map((peer) => [peer.publicKey, peer]));
  const candidates = [...topology.segments]
    .sort((a, b) => compareBytes(a.members[0]?.name ?? "", b.members[0]?.name ?? ""))
    .sort((a, b) => Number(awaitsDiscovery(a)) - Number(awaitsDiscovery(b)))
    .flatMap(({ leader }) => configured.get(leader.publicKey) ?? []);
  const gateway = candidates.find(({ endpoint }) => endpoint !== undefined) ?? candidates[0];
  const taken = new Set(candidates.flatMap(({ allowedIPs }) => allowedIPs.map(({ text }) => text)));
  const added = uniquePrefixes(extra).filter(({ text }) => !taken.has(text));
  // A device gives each prefix to one peer, so another Peer loses a prefix that the user asked for.
  const isKept = ({ text }: Prefix) => added.every((prefix) => prefix.text !== text);
  return peers.map((peer) => ({
    ...peer,
    allowedIPs: peer === gateway ? [...peer.allowedIPs, ...added] : peer.allowedIPs.filter(isKept),
  }));
}

export function endpointsOf(peers: readonly PeerConfig[]): DirectAddress[] {
  return peers.flatMap(({ endpoint }) =>
    endpoint === undefined ? [] : [{ address: endpoint.address, description: "a tunnel endpoint" }],
  );
}

interface Exclusion {
  readonly prefix: Prefix;
  readonly description: string;
}

/** Returns a function that lists what overlaps a prefix and must stay outside the tunnel. */
function exclusionFinder(networks: readonly LocalNetwork[], direct: readonly DirectAddress[]) {
  const local = networks.map(({ prefix, link }) => ({
    prefix,
    description: `the network of ${link} (${prefix.text})`,
  }));
  const single = direct
    .filter(({ address }) => !local.some(({ prefix }) => containsAddress(prefix, address)))
    .map(({ address, description }) => ({
      prefix: hostPrefix(address),
      description: `${description} (${address.text})`,
    }));
  const index = createPrefixIndex([...single, ...local].map((entry) => [entry.prefix, entry] as const));
  return (prefix: Prefix): Exclusion[] => {
    const around = local.find((network) => containsPrefix(network.prefix, prefix));
    return around === undefined ? index.within(prefix).map(([, entry]) => entry) : [around];
  };
}

/** Two halves take precedence over the machine's default route without replacing it. */
function splitDefault(prefix: Prefix): Prefix[] {
  return prefix.length > 0 ? [prefix] : [makePrefix(prefix.base, 1), makePrefix(lastAddress(prefix), 1)];
}
