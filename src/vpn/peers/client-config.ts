/** Builds the file that a client loads into wg-quick or a WireGuard app. No I/O. */
import {
  type Address,
  containsPrefix,
  createPrefixIndex,
  type Family,
  hostPrefix,
  makeAddress,
  makePrefix,
  mergePrefixes,
  type Prefix,
  uniquePrefixes,
} from "../../ip/index.ts";
import { awaitsDiscovery, type PeerPlan, type Problem } from "../../mesh/index.ts";
import { didYouMean, InputError } from "../../runtime/index.ts";
import { type ConfigFilePeer, configLines, type SecretKey } from "../../wireguard/index.ts";

export interface ClientOptions {
  /** Without it, the file has a comment in its place. */
  readonly privateKey?: SecretKey | undefined;
  readonly mtu: number;
  /** More networks to route through the gateway, such as the Service range. */
  readonly routes?: readonly Prefix[] | undefined;
  /** The servers are routed through the gateway too. */
  readonly dns?: ClientDns | undefined;
  /** Route everything else through the gateway. */
  readonly allTraffic?: boolean | undefined;
  /** The name of the leader that is the gateway. Defaults to the first one that has an endpoint. */
  readonly via?: string | undefined;
  /** False omits IPv6, because wg-quick fails to route it on a machine that has it disabled. @default true */
  readonly ipv6?: boolean | undefined;
  /** Omit comments and merge adjacent prefixes, to fit a QR code. */
  readonly compact?: boolean | undefined;
}

export interface ClientDns {
  readonly servers: readonly Address[];
  readonly search: readonly string[];
}

export interface ClientConfig {
  /** Contains the private key and any preshared key. */
  readonly text: string;
  /** The name of the gateway, if anything is routed through it. */
  readonly gateway: string | undefined;
}

interface Tunnel {
  readonly leader: string;
  readonly segment: string;
  readonly peer: ConfigFilePeer;
}

/** Both families, or the other one would bypass the tunnel. */
const DEFAULT_ROUTES = ([4, 6] satisfies Family[]).map((family) => makePrefix(makeAddress(family, 0), 0));

/**
 * For a client that routes all traffic, but has no IPv6 address in the mesh. The gateway drops its IPv6
 * packets. With a unique local source address, programs try IPv4 first (RFC 6724, section 6, rule 5) and do
 * not wait for IPv6 to time out.
 */
const UNROUTED_IPV6_ADDRESS = "fd6b:696c:6f00::1/128";

/** The file lists only leaders, because other Peers do not know a new client's key. @throws InputError */
export function clientConfig(plan: PeerPlan, options: ClientOptions): ClientConfig {
  const { privateKey, mtu, dns, allTraffic = false, ipv6 = true, compact = false } = options;
  const direct = tunnelsOf(plan);
  const gateway = chooseGateway(direct, plan, options.via);
  const routes = gatewayRoutes(direct, options);
  const routed = direct.map((tunnel) => {
    const prefixes = [...tunnel.peer.allowedIPs, ...(tunnel === gateway ? routes : [])];
    return withAllowedIPs(
      tunnel,
      prefixes.filter(({ family }) => ipv6 || family === 4),
    );
  });

  const addresses = plan.addresses.map(({ text }) => text);
  if (allTraffic && ipv6 && !plan.addresses.some(({ address }) => address.family === 6))
    addresses.push(UNROUTED_IPV6_ADDRESS);
  const file = {
    interface: {
      privateKey: privateKey ?? { placeholder: "insert the private key, and remove the #" },
      addresses,
      dns: dns && [...dns.servers.map(({ text }) => text), ...dns.search],
      mtu,
    },
    peers: (compact ? mergeAllowedIPs(routed) : routed).map(({ leader, segment, peer }) => ({
      ...peer,
      comment: `Node ${leader}, leader of ${segment}`,
    })),
  };
  const lines = configLines(file, { revealPresharedKeys: true, compact });
  return { text: `${lines.join("\n")}\n`, gateway: routes.length > 0 ? gateway.leader : undefined };
}

/** Problems of nodes that keep a client from reaching them. wg-quick fails if a name does not resolve. */
export function nodeWarnings({ problems }: PeerPlan): Problem[] {
  return problems.filter(
    ({ object, reason }) =>
      object.kind === "Node" && ["endpoint-hidden", "name-unresolved", "node-stale"].includes(reason),
  );
}

function tunnelsOf({ topology, peers }: PeerPlan): Tunnel[] {
  const byKey = new Map(peers.map((peer) => [peer.publicKey, peer]));
  return topology.segments.flatMap(({ leader, name }) => {
    const peer = byKey.get(leader.publicKey);
    if (peer === undefined) return [];
    byKey.delete(leader.publicKey);
    // A DNS name outlives its address. Behind NAT, however, the discovered endpoint is the one that works.
    const [announced] = leader.endpoints;
    const usesName =
      announced?.kind === "name" && (peer.endpoint === undefined || leader.persistentKeepalive === 0);
    return [{ leader: leader.name, segment: name, peer: usesName ? { ...peer, endpoint: announced } : peer }];
  });
}

function chooseGateway(tunnels: readonly Tunnel[], { topology }: PeerPlan, via: string | undefined): Tunnel {
  const reachable = tunnels.filter(({ peer }) => peer.endpoint !== undefined);
  if (via === undefined) {
    const gateway = defaultGateway(tunnels, topology);
    if (gateway !== undefined) return gateway;
    throw new InputError(
      "cannot configure a client: no leader is ready and has an endpoint; run: kgctl doctor",
    );
  }
  const gateway = reachable.find(({ leader }) => leader === via);
  if (gateway !== undefined) return gateway;
  const segment = topology.segments.find(({ members }) => members.some(({ name }) => name === via));
  const leader = segment?.leader;
  const names = reachable.map((tunnel) => tunnel.leader);
  const reason =
    leader === undefined
      ? `no ready node has this name${didYouMean(via, names)}`
      : leader.name === via
        ? "it has no endpoint that a client can reach"
        : segment?.gateways.length
          ? `it is not a leader for static files; the elected leader of its location is ${leader.name}`
          : `it is not a leader; its location is led by ${leader.name}`;
  throw new InputError(`cannot route through ${via}: ${reason}`);
}

/** The first leader that a client can reach, if possible one that is not behind NAT. */
function defaultGateway(tunnels: readonly Tunnel[], { segments }: PeerPlan["topology"]): Tunnel | undefined {
  const reachable = tunnels.filter(({ peer }) => peer.endpoint !== undefined);
  const behindNat = segments.filter(
    ({ leader, candidates: [first] }) =>
      leader.persistentKeepalive > 0 ||
      (leader.reportsNat && (first?.source === "discovered" || first?.source === "internal-ip")),
  );
  const firstExcept = (others: typeof behindNat) =>
    reachable.find(({ segment }) => !others.some(({ name }) => name === segment));
  return firstExcept(behindNat) ?? firstExcept(behindNat.filter(awaitsDiscovery)) ?? reachable[0];
}

/** Routes more networks in the way that a file of `clientConfig` does. */
export function withGatewayRoutes(plan: PeerPlan, routes: readonly Prefix[]): PeerPlan {
  const tunnels = tunnelsOf(plan);
  const gateway = defaultGateway(tunnels, plan.topology)?.peer.publicKey;
  const added = gatewayRoutes(tunnels, { routes });
  const peers = plan.peers.map((peer) =>
    peer.publicKey === gateway ? { ...peer, allowedIPs: [...peer.allowedIPs, ...added] } : peer,
  );
  return { ...plan, peers };
}

/** A network that a location already announces stays with that location. */
function gatewayRoutes(
  tunnels: readonly Tunnel[],
  { routes = [], dns, allTraffic }: Omit<ClientOptions, "mtu">,
): Prefix[] {
  if (allTraffic) return DEFAULT_ROUTES;
  const announced = tunnels.flatMap(({ peer }) => peer.allowedIPs);
  const wanted = mergePrefixes([...routes, ...(dns?.servers ?? []).map(hostPrefix)]);
  return wanted.filter((prefix) => !announced.some((outer) => containsPrefix(outer, prefix)));
}

/** The longest prefix wins, so one that overlaps another tunnel's must keep its length. */
function mergeAllowedIPs(tunnels: readonly Tunnel[]): Tunnel[] {
  const index = createPrefixIndex(
    tunnels.flatMap((tunnel) => tunnel.peer.allowedIPs.map((prefix) => [prefix, tunnel] as const)),
  );
  return tunnels.map((tunnel) => {
    const isFixed = (own: Prefix) =>
      own.length === 0 ||
      [...index.covering(own), ...index.within(own)].some(
        ([{ length }, other]) => length > 0 && other !== tunnel,
      );
    const { allowedIPs } = tunnel.peer;
    const merged = mergePrefixes(allowedIPs.filter((own) => !isFixed(own)));
    return withAllowedIPs(tunnel, [...merged, ...allowedIPs.filter(isFixed)]);
  });
}

function withAllowedIPs(tunnel: Tunnel, prefixes: readonly Prefix[]): Tunnel {
  return { ...tunnel, peer: { ...tunnel.peer, allowedIPs: uniquePrefixes(prefixes) } };
}
