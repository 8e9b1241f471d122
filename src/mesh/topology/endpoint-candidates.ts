/**
 * Lists the endpoints at which a remote gateway may answer, best first, and picks the first that has not failed.
 * The agent reports which one answered and which ones failed (`EndpointProgress`).
 */
import { type Address, containsAddress, isLocal, isPublic, type Prefix } from "../../ip/index.ts";
import {
  type Endpoint,
  formatEndpoint,
  type PublicKey,
  type SocketEndpoint,
  sameEndpoint,
  socketEndpoint,
} from "../../wireguard/index.ts";
import { keepaliveOf, mayBeBehindNat } from "../facts/nat.ts";
import type { ReadyNode } from "../facts/readiness.ts";
import type { EndpointProgress, OwnHost } from "../options.ts";
import { announcesInternalIP, type EndpointSelector, endpointOwner } from "./endpoints.ts";
import type { Gateway } from "./gateways.ts";
import type { RelayPath, relayLookup } from "./relays.ts";

export interface EndpointCandidate {
  readonly endpoint: SocketEndpoint;
  /**
   * - `annotation`: `force-endpoint`, or the public endpoint that the node's agent announces.
   * - `internal-ip`: the node's address on its own network.
   * - `node-address`: an ExternalIP, or a public InternalIP, in the Node's status.
   * - `discovered`: where this host or another node received the node's packets from.
   */
  readonly source: "annotation" | "internal-ip" | "node-address" | "discovered";
}

export interface EndpointChoice {
  /** The leader's discovered or announced endpoint. If undefined, wait for its handshake. */
  readonly endpoint?: SocketEndpoint | undefined;
  /** In the order in which they are tried. Empty on a follower, which does not choose. */
  readonly candidates: readonly EndpointCandidate[];
  /** The last resort, after all candidates. While a tunnel uses it, `endpoint` is undefined. */
  readonly relay?: RelayPath | undefined;
  /** See `EndpointProgress`. */
  readonly announced?: SocketEndpoint | undefined;
  /**
   * How the tunnel uses the leader's private internal IP. Undefined if it does not, or outside an agent.
   * - `confirmed`: as its endpoint, so other traffic reaches that address outside the mesh too.
   * - `lost`: it was confirmed, and has stopped answering.
   * - `new`: as a candidate of a tunnel that has never worked. The address may belong to a stranger.
   * - `fallback`: as the candidate that is being tried, although it is otherwise routed through the tunnel.
   */
  readonly internalEndpoint?: "confirmed" | "lost" | "new" | "fallback" | undefined;
}

/** A NAT mapping that gets no reply lasts 30 s on Linux. One round over all candidates must be shorter. */
const MAX_CANDIDATES = 5;

interface CandidateContext extends Pick<OwnHost, "addresses" | "connected" | "family" | "prefersPrivate"> {
  readonly selector: EndpointSelector;
  /** The leaders and standbys of all segments. */
  readonly gateways: readonly ReadyNode[];
  /** The elected node of each segment. */
  readonly elected: ReadonlySet<ReadyNode>;
  /** The nodes that this host reaches without WireGuard. */
  readonly neighbours: readonly ReadyNode[];
  /** Undefined outside the mesh, as for an external Peer. */
  readonly ownNode: ReadyNode | undefined;
  /** Undefined outside an agent. */
  readonly progress: ReadonlyMap<PublicKey, EndpointProgress> | undefined;
  readonly relays: Host["relays"];
}

/** A remote node to which this host has a tunnel. Nothing in it depends on which end of the tunnel leads. */
export interface TunnelEnd extends EndpointChoice {
  readonly node: ReadyNode;
  /** Undefined if the node's segment has no standby. */
  readonly probeAddress?: Address | undefined;
}

/** Its `EndpointChoice` is the leader's, and decides the routes. A standby sees it as a follower does. */
export interface SegmentEndpoints extends EndpointChoice {
  /** One for each gateway, or for the only leader. Empty for the own segment, and on a host without tunnels. */
  readonly ends: readonly TunnelEnd[];
}

interface SegmentNodes {
  readonly neighbourhood: string;
  readonly members: readonly ReadyNode[];
  readonly leader: ReadyNode;
  readonly elected: ReadyNode;
  readonly gateways: readonly Gateway[];
}

type Host = Pick<OwnHost, "addresses" | "connected" | "family" | "endpointProgress" | "prefersPrivate"> & {
  readonly hostname: string;
  readonly relays?: ReturnType<typeof relayLookup>;
};

/** Returns a function that chooses the endpoints of a segment for this host. */
export function endpointChooser(
  segments: readonly SegmentNodes[],
  selector: EndpointSelector,
  { hostname, addresses, connected, family, prefersPrivate, endpointProgress: progress, relays }: Host,
): (segment: SegmentNodes) => SegmentEndpoints {
  const own = segments.find(({ members }) => members.some(({ name }) => name === hostname));
  const ownNode = own?.members.find(({ name }) => name === hostname);
  const gatewaysOf = ({
    leader,
    gateways,
  }: SegmentNodes): readonly Pick<TunnelEnd, "node" | "probeAddress">[] =>
    gateways.length > 0 ? gateways : [{ node: leader }];
  const neighbours = segments.flatMap((each) =>
    each.neighbourhood === own?.neighbourhood ? each.members : [],
  );
  const candidates = new EndpointCandidates({
    selector,
    gateways: segments.flatMap(gatewaysOf).map(({ node }) => node),
    elected: new Set(segments.map(({ elected }) => elected)),
    neighbours,
    ownNode,
    progress,
    relays,
    addresses,
    connected,
    family,
    prefersPrivate,
  });
  const followed = own !== undefined && own.leader !== ownNode ? own.leader : undefined;
  const hasTunnels = followed === undefined || own?.gateways.some(({ node }) => node === ownNode);
  // A former leader's report counts until it is withdrawn, so that a failover does not move these routes twice.
  const reporters = followed ? [...(own?.gateways ?? []).map(({ node }) => node), followed] : [];
  const reported = new Map(
    reporters.flatMap((node) =>
      node.discoveredEndpoints
        .filter(({ endpoint }) => node === followed || !isPublic(endpoint.address))
        .map((each) => [each.publicKey, each.endpoint] as const),
    ),
  );
  return (segment) => {
    const { leader } = segment;
    // This is how older agents see the segment. They have no candidates.
    if (segment === own || (followed !== undefined && followed.level < 2)) {
      const endpoint = selector.select(endpointOwner(leader, leader.endpoints[0]));
      return { endpoint, candidates: [], ends: [] };
    }
    const ends = (hasTunnels ? gatewaysOf(segment) : []).map((gateway) => ({
      ...gateway,
      ...candidates.choose(gateway.node),
    }));
    const end = followed ? undefined : ends.find(({ node }) => node === leader);
    if (end === undefined) return { ...candidates.follow(leader, reported.get(leader.publicKey)), ends };
    const { endpoint, announced, internalEndpoint } = end;
    return { endpoint, candidates: end.candidates, announced, internalEndpoint, ends };
  };
}

/** The nodes that have an address, by its text. */
type Users = Map<string, ReadyNode[]>;

function addUser(users: Users, text: string, node: ReadyNode): void {
  if (users.get(text)?.push(node) === undefined) users.set(text, [node]);
}

class EndpointCandidates {
  readonly #context: CandidateContext;
  readonly #connected: readonly Prefix[];
  readonly #ownAddresses: ReadonlySet<string>;
  /** Locations may reuse addresses. These are in use on the local network, and through working tunnels. */
  readonly #neighbourIPs: Users = new Map();
  readonly #routedIPs: Users = new Map();
  /** The gateways that list each external endpoint. Several may list the router in front of them. */
  readonly #listedBy: Users = new Map();

  constructor(context: CandidateContext) {
    this.#context = context;
    this.#connected = (context.connected ?? []).filter(({ base }) => !isLocal(base));
    this.#ownAddresses = new Set(context.addresses?.map(({ text }) => text));
    for (const node of context.neighbours) {
      for (const { address } of node.internalIPs) addUser(this.#neighbourIPs, address.text, node);
    }
    for (const node of context.gateways) {
      for (const text of node.externalEndpoints.map(formatEndpoint)) addUser(this.#listedBy, text, node);
      const internal = internalEndpointOf(node)?.address.text;
      const progress = context.progress?.get(node.publicKey);
      const answered = (progress?.relay ?? progress?.answered)?.address.text;
      if (internal !== undefined && answered !== undefined && answered !== internal)
        addUser(this.#routedIPs, internal, node);
    }
  }

  choose(leader: ReadyNode): EndpointChoice {
    const announced = this.#context.selector.resolved(leader.endpoints[0]);
    const recorded = this.#context.progress?.get(leader.publicKey);
    const isValid = [recorded?.announced ?? announced, recorded?.answered].some((each) =>
      sameEndpoint(each, announced),
    );
    const progress = isValid ? recorded : undefined;
    const candidates = this.#list(leader, announced, progress);
    const relay = recorded?.relay && this.#relayAt(recorded.relay, leader);
    if (relay !== undefined) return { endpoint: undefined, candidates, announced, relay };
    const untried = candidates.find(({ endpoint }) => !progress?.skipped.has(formatEndpoint(endpoint)));
    const endpoint = (untried ?? candidates[0])?.endpoint;
    const choice = { endpoint, candidates, announced };
    return { ...choice, internalEndpoint: this.#internalEndpointUse(leader, choice, progress) };
  }

  /**
   * A follower has no tunnels, but must know whether its leader sends to a remote internal IP. The leader says
   * so in its `discovered-endpoints`. Otherwise the address is routed to the leader, which decides.
   * @param reported the endpoint that this host's leader publishes for the remote one
   */
  follow(leader: ReadyNode, reported: SocketEndpoint | undefined): EndpointChoice {
    const isInternal = ({ address }: SocketEndpoint) =>
      address.text === internalEndpointOf(leader)?.address.text;
    const endpoint =
      reported ?? this.choose(leader).candidates.find((each) => !isInternal(each.endpoint))?.endpoint;
    return { endpoint, candidates: [] };
  }

  /** If that relay has been withdrawn, the best other one takes its place at once. */
  #relayAt({ address }: SocketEndpoint, leader: ReadyNode): RelayPath | undefined {
    const paths = this.#context.relays?.pathsTo(leader) ?? [];
    return paths.find(({ endpoint }) => endpoint.address.text === address.text) ?? paths[0];
  }

  #list(
    leader: ReadyNode,
    announced: SocketEndpoint | undefined,
    progress: EndpointProgress | undefined,
  ): EndpointCandidate[] {
    const { selector, relays } = this.#context;
    const internal = internalEndpointOf(leader);
    const sourceOf = (endpoint: SocketEndpoint): EndpointCandidate["source"] => {
      if (sameEndpoint(endpoint, announced) && leader.hasForcedEndpoint) return "annotation";
      if (sameEndpoint(endpoint, internal)) return "internal-ip";
      if (sameEndpoint(endpoint, announced)) return "annotation";
      return leader.externalEndpoints.some((each) => sameEndpoint(each, endpoint))
        ? "node-address"
        : "discovered";
    };

    const answered = progress?.answered;
    const lastWorking: (SocketEndpoint | undefined)[] = [];
    if (answered !== undefined && sourceOf(answered) !== "discovered") lastWorking.push(answered);
    else if (answered !== undefined && progress?.isRecent)
      lastWorking.push(selector.replacementOf(leader.publicKey, keepaliveOf(leader)), answered);
    else if (answered !== undefined && mayBeBehindNat(leader))
      lastWorking.push(selector.published.get(leader.publicKey), answered);

    const others = leader.hasForcedEndpoint
      ? this.#forced(leader, announced)
      : this.#automatic(leader, announced, answered);
    const isUsable = (endpoint: SocketEndpoint) =>
      sourceOf(endpoint) === "annotation" && leader.hasForcedEndpoint
        ? true
        : this.#isUsable(endpoint, leader);
    const unique = new Map<string, SocketEndpoint>();
    for (const endpoint of [...lastWorking, ...others.filter((each) => each && isUsable(each))]) {
      // An agent without relays takes a relay address that it finds on the device for a direct endpoint, and publishes it.
      if (endpoint !== undefined && !isLocal(endpoint.address) && !relays?.hasAddress(endpoint.address))
        unique.set(formatEndpoint(endpoint), endpoint);
    }
    return [...unique.values()]
      .slice(0, MAX_CANDIDATES)
      .map((endpoint) => ({ endpoint, source: sourceOf(endpoint) }));
  }

  /**
   * `force-endpoint` excludes the other addresses, with one exception. A port that is forwarded on the router
   * in front of both nodes works from inside only with hairpin NAT, so their LAN is the fallback.
   */
  #forced(leader: ReadyNode, announced: SocketEndpoint | undefined): (SocketEndpoint | undefined)[] {
    const { selector, ownNode } = this.#context;
    const internal = internalFallbackOf(leader);
    const router = announced?.address.text;
    const ownAddresses = [
      selector.resolved(ownNode?.endpoints[0]),
      ...(ownNode ? selector.allPublished(ownNode.publicKey) : []),
    ];
    const sharesLan =
      internal !== undefined &&
      this.#isOnLink(internal.address) &&
      ownAddresses.some((own) => own !== undefined && own.address.text === router);
    return [
      selector.select(endpointOwner(leader, leader.endpoints[0])),
      announced,
      sharesLan ? internal : undefined,
    ];
  }

  /** The endpoints to try, in order, for a leader that has no `force-endpoint` annotation. */
  #automatic(
    leader: ReadyNode,
    announced: SocketEndpoint | undefined,
    answered: SocketEndpoint | undefined,
  ): (SocketEndpoint | undefined)[] {
    const { selector, family = 4, progress, ownNode } = this.#context;
    const owner = endpointOwner(leader, leader.endpoints[0]);
    const internal = internalEndpointOf(leader);
    const external = leader.externalEndpoints.toSorted(
      (a, b) => Number(b.address.family === family) - Number(a.address.family === family),
    );
    const exclusive = external.filter(
      (endpoint) => isPublic(endpoint.address) && !this.#isShared(endpoint, leader),
    );
    const published = selector.allPublished(leader.publicKey);

    if (!announcesInternalIP(owner)) {
      // Traffic to an internal IP that is the endpoint is not encrypted, so a public endpoint that has worked
      // is never exchanged for it.
      const hasWorked = answered !== undefined && isPublic(answered.address);
      const fallback = progress === undefined || hasWorked ? undefined : internalFallbackOf(leader);
      const sameRouter = selector.sharesRouter(leader.publicKey) === true ? fallback : undefined;
      return [
        selector.select(owner),
        announced,
        ...exclusive,
        sameRouter,
        published[0],
        fallback,
        ...external,
      ];
    }
    const selected = selector.select({ ...owner, persistentKeepalive: keepaliveOf(leader) });
    const discovered = sameEndpoint(selected, internal) ? undefined : selected;
    return [
      this.#isProbablyAdjacent(leader, internal, exclusive) ? internal : undefined,
      // A client's configuration takes only the first, and an ExternalIP outlives a NAT mapping.
      ownNode === undefined && leader.persistentKeepalive === 0 ? exclusive[0] : undefined,
      discovered,
      ...exclusive,
      internal,
      ...external,
      ...published,
    ];
  }

  /**
   * Whether the leader's internal IP is more likely to answer than its public addresses. A wrong yes costs one
   * trial, but a wrong no can move a tunnel from a private network to the Internet for good.
   * @param exclusive the public ExternalIPs that only this leader has
   */
  #isProbablyAdjacent(
    leader: ReadyNode,
    internal: SocketEndpoint | undefined,
    exclusive: readonly SocketEndpoint[],
  ): boolean {
    const { selector, ownNode, progress, prefersPrivate } = this.#context;
    if (internal === undefined || ownNode === undefined) return false;
    // An older agent sends only to this host's internal IP. If that works, both ends should keep using it.
    const isOlderAgent = progress !== undefined && leader.level < 2 && leader.persistentKeepalive === 0;
    const sharesLocation = leader.location !== "" && leader.location === ownNode.location;
    if (prefersPrivate || isOlderAgent || sharesLocation) return true;
    const sharesRouter = selector.sharesRouter(leader.publicKey);
    // With 1:1 NAT, the nodes of one network are seen at different addresses.
    const isElsewhere = sharesRouter === false && exclusive.length === 0;
    return sharesRouter === true || (this.#isOnLink(internal.address) && !isElsewhere);
  }

  /** A router's port is forwarded to the elected node, if to any, so standbys do not take it from that node. */
  #isShared(endpoint: SocketEndpoint, node: ReadyNode): boolean {
    const { elected } = this.#context;
    const users = this.#listedBy.get(formatEndpoint(endpoint)) ?? [];
    return users.some((other) => other !== node && (elected.has(other) || !elected.has(node)));
  }

  #isUsable({ address }: SocketEndpoint, leader: ReadyNode): boolean {
    const { progress, selector } = this.#context;
    if (progress === undefined) return true;
    const isTakenBy = (users: Users) => users.get(address.text)?.some((node) => node !== leader) === true;
    if (this.#ownAddresses.has(address.text) || isTakenBy(this.#neighbourIPs)) return false;
    if (!isTakenBy(this.#routedIPs)) return this.#isOnLink(address) || this.#canSendTo(address);
    // Trying the address would interrupt its route to the other node, which only a likely neighbour is worth.
    const { publicKey } = leader;
    return (
      this.#isOnLink(address) && (selector.sharesRouter(publicKey) ?? !selector.published.has(publicKey))
    );
  }

  #canSendTo(address: Address): boolean {
    if (address.family === (this.#context.family ?? 4)) return true;
    // A host with only unique local addresses has no route to the IPv6 Internet.
    const needsPublicSource = address.family === 6 && isPublic(address);
    return this.#connected.some(
      ({ family, base }) => family === address.family && (!needsPublicSource || isPublic(base)),
    );
  }

  #isOnLink(address: Address): boolean {
    return this.#connected.some((prefix) => containsAddress(prefix, address));
  }

  #internalEndpointUse(
    leader: ReadyNode,
    { endpoint, candidates }: EndpointChoice,
    progress: EndpointProgress | undefined,
  ): EndpointChoice["internalEndpoint"] {
    const internal = internalEndpointOf(leader)?.address;
    if (internal === undefined || this.#context.progress === undefined) return undefined;
    const isInternal = (each: SocketEndpoint | undefined) => each?.address.text === internal.text;
    if (isInternal(progress?.answered)) {
      // An address on a local link stays local while its node is down.
      const works = isInternal(endpoint) && progress?.isSearching === false;
      return works || this.#isOnLink(internal) ? "confirmed" : "lost";
    }
    const isAnnounced = announcesInternalIP(endpointOwner(leader, leader.endpoints[0]));
    if (progress?.answered !== undefined || !isAnnounced)
      return isInternal(endpoint) ? "fallback" : undefined;
    // The leader's first handshake may come from this address at any moment, and the reply must not loop.
    return candidates.some((each) => isInternal(each.endpoint)) ? "new" : undefined;
  }
}

/** The node's private internal IP with its WireGuard port. Undefined if it has none or declares no endpoint. */
export function internalEndpointOf({
  internalIPs: [internal],
  endpoints: [announced],
}: ReadyNode): SocketEndpoint | undefined {
  if (internal === undefined || announced === undefined || isPublic(internal.address)) return undefined;
  return socketEndpoint(internal.address, announced.port);
}

/**
 * The same, for a node that announces another endpoint. An older agent routes this host's internal IP into the
 * tunnel, so its replies to a handshake from that address would loop.
 */
function internalFallbackOf(leader: ReadyNode): SocketEndpoint | undefined {
  return leader.level < 2 ? undefined : internalEndpointOf(leader);
}

export function sameEndpoints(a: SegmentEndpoints, b: SegmentEndpoints): boolean {
  const isSame = (end: TunnelEnd, other: TunnelEnd | undefined) =>
    end.node === other?.node && sameChoice(end, other);
  return (
    sameChoice(a, b) && a.ends.length === b.ends.length && a.ends.every((end, i) => isSame(end, b.ends[i]))
  );
}

function sameChoice(a: EndpointChoice, b: EndpointChoice): boolean {
  const same = (x: Endpoint | undefined, y: Endpoint | undefined) => x === y || sameEndpoint(x, y);
  return (
    same(a.endpoint, b.endpoint) &&
    same(a.announced, b.announced) &&
    same(a.relay?.endpoint, b.relay?.endpoint) &&
    a.relay?.via === b.relay?.via &&
    a.internalEndpoint === b.internalEndpoint &&
    a.candidates.length === b.candidates.length &&
    a.candidates.every(({ endpoint }, i) => same(endpoint, b.candidates[i]?.endpoint))
  );
}
