/** Chooses the endpoint of each WireGuard peer from the announced and the discovered ones. */
import {
  type Address,
  containsAddress,
  type Family,
  type InterfaceAddress,
  isLocal,
  isPublic,
  type Prefix,
} from "../../ip/index.ts";
import {
  type Endpoint,
  isSessionAlive,
  type PublicKey,
  type SocketEndpoint,
  socketEndpoint,
} from "../../wireguard/index.ts";
import {
  type DiscoveredEndpoint,
  isEndpointCurrent,
  type LearnedEndpoint,
} from "../facts/discovered-endpoints.ts";
import type { ReadyNode } from "../facts/readiness.ts";
import type { Resolve } from "../options.ts";

export interface EndpointSources {
  /** Endpoints that this host's device has learned, including those of expired sessions. */
  readonly learned: readonly LearnedEndpoint[];
  /** The `discovered-endpoints` annotations, by segment and then by node name. Earlier ones win ties. */
  readonly published: readonly (readonly DiscoveredEndpoint[])[];
  /** This host's key. Its published endpoints show which NAT router this host is behind. */
  readonly ownKey?: PublicKey | undefined;
  /** See `OwnHost`. */
  readonly connected?: readonly Prefix[] | undefined;
  readonly resolve: Resolve;
  /** See `OwnHost`. */
  readonly family?: Family | undefined;
  /** Unix seconds. */
  readonly now: number;
}

/** A node or Peer, as it describes itself. */
export interface EndpointOwner {
  readonly publicKey: PublicKey;
  readonly announced: Endpoint | undefined;
  /** A value above 0 means that the endpoint may change. */
  readonly persistentKeepalive: number;
  /** Empty for a Peer. */
  readonly internalIPs: readonly InterfaceAddress[];
}

export function endpointOwner(
  { publicKey, persistentKeepalive, internalIPs }: ReadyNode,
  announced: Endpoint | undefined,
): EndpointOwner {
  return { publicKey, announced, persistentKeepalive, internalIPs };
}

export class EndpointSelector {
  /** Learned endpoints with a live session. */
  readonly #live: ReadonlyMap<PublicKey, LearnedEndpoint>;
  /** Endpoints that other nodes have discovered. */
  readonly published: ReadonlyMap<PublicKey, SocketEndpoint>;
  /** Learned endpoints that completed a handshake at any time. */
  readonly #remembered: ReadonlyMap<PublicKey, SocketEndpoint>;
  readonly #reports: ReadonlyMap<PublicKey, readonly SocketEndpoint[]>;
  /** The public addresses at which other nodes see this host. */
  readonly #routers: ReadonlySet<string>;
  readonly #resolve: Resolve;
  readonly #family: Family;
  readonly #now: number;

  constructor(sources: EndpointSources) {
    const { learned, resolve, family = 4, now, ownKey, connected = [] } = sources;
    const live = learned.filter(({ latestHandshake }) => isSessionAlive(latestHandshake, now));
    this.#now = now;
    this.#live = new Map(live.map((entry) => [entry.publicKey, entry]));
    this.#reports = groupByKey(sources.published);
    this.#routers = new Set(ownKey === undefined ? [] : this.#publicAddresses(ownKey));
    this.published = this.#bestPublished(connected);
    this.#remembered = firstOfEach([learned.filter(({ latestHandshake }) => latestHandshake > 0)]);
    this.#resolve = resolve;
    this.#family = family;
  }

  /**
   * Returns the endpoint to configure, or undefined to wait for the peer's handshake. Loopback and link-local
   * addresses are never used. A peer without a keepalive does not roam, so its announced endpoint comes
   * first. For a peer with a keepalive, the order is:
   * 1. The endpoint that this host receives from now, then one that another node has discovered, then that of
   *    a session that is silent but still alive.
   * 2. The announced endpoint, so that a change takes effect as soon as the session expires.
   * 3. The last learned endpoint, so that a recreated device can reconnect. It takes precedence over an
   *    announced private address, which only the peer's own network can reach.
   */
  select(owner: EndpointOwner): SocketEndpoint | undefined {
    const announced = this.resolved(owner.announced);
    const current = this.#current(owner);
    const remembered = this.#remembered.get(owner.publicKey);
    const known = isBehindNat(owner) ? (remembered ?? announced) : (announced ?? remembered);
    const endpoint =
      owner.persistentKeepalive > 0 ? (current ?? known) : (announced ?? current ?? remembered);
    return endpoint === undefined || isLocal(endpoint.address) ? undefined : endpoint;
  }

  /** Whether this host or another node has discovered an endpoint for the key. */
  isDiscovered(publicKey: PublicKey): boolean {
    return this.published.has(publicKey) || this.#remembered.has(publicKey);
  }

  /** The endpoints that other nodes publish for the key, public ones first. */
  allPublished(publicKey: PublicKey): readonly SocketEndpoint[] {
    const rank = ({ address }: SocketEndpoint) => (isPublic(address) ? 0 : 1);
    return this.#reports.get(publicKey)?.toSorted((a, b) => rank(a) - rank(b)) ?? [];
  }

  /** Whether others see the peer at the same public address as this host. Undefined until they see both. */
  sharesRouter(publicKey: PublicKey): boolean | undefined {
    const addresses = this.#routers.size === 0 ? [] : this.#publicAddresses(publicKey);
    return addresses.length === 0 ? undefined : addresses.some((text) => this.#routers.has(text));
  }

  /** The published endpoint, if the peer has a session but has probably moved. See `isEndpointCurrent`. */
  replacementOf(publicKey: PublicKey, keepalive: number): SocketEndpoint | undefined {
    const own = this.#live.get(publicKey);
    if (own === undefined || isEndpointCurrent(own, keepalive, this.#now)) return undefined;
    return this.published.get(publicKey);
  }

  #publicAddresses(publicKey: PublicKey): string[] {
    return (this.#reports.get(publicKey) ?? []).flatMap(({ address }) =>
      isPublic(address) ? address.text : [],
    );
  }

  /**
   * Picks one published endpoint per key. For a peer behind the same NAT router as this host, its address on a
   * shared network is best. For any other peer a public address is best.
   */
  #bestPublished(connected: readonly Prefix[]): Map<PublicKey, SocketEndpoint> {
    const isOnLocalNetwork = ({ address }: SocketEndpoint) =>
      !isPublic(address) && connected.some((prefix) => containsAddress(prefix, address));
    const chosen = new Map<PublicKey, SocketEndpoint>();
    for (const [publicKey, all] of this.#reports) {
      const best =
        (this.sharesRouter(publicKey) ? all.find(isOnLocalNetwork) : undefined) ??
        all.find(({ address }) => isPublic(address)) ??
        all[0];
      if (best !== undefined) chosen.set(publicKey, best);
    }
    return chosen;
  }

  #current({ publicKey, persistentKeepalive }: EndpointOwner): SocketEndpoint | undefined {
    const own = this.#live.get(publicKey);
    if (own !== undefined && isEndpointCurrent(own, persistentKeepalive, this.#now)) return own.endpoint;
    return this.published.get(publicKey) ?? own?.endpoint;
  }

  /** Resolves a DNS endpoint, preferring this host's address family. */
  resolved(announced: Endpoint | undefined): SocketEndpoint | undefined {
    if (announced === undefined || announced.kind === "address") return announced;
    const addresses = this.#resolve(announced.name) ?? [];
    const address = addresses.find(({ family }) => family === this.#family) ?? addresses[0];
    return address && socketEndpoint(address, announced.port);
  }
}

/**
 * Whether the owner has a keepalive and announces its private internal IP. An agent behind NAT does that when
 * it finds no better address.
 */
export function isBehindNat(owner: Omit<EndpointOwner, "publicKey">): boolean {
  return owner.persistentKeepalive > 0 && announcesInternalIP(owner);
}

/** Whether the announced endpoint is the owner's internal IP and is not public. */
export function announcesInternalIP({
  announced,
  internalIPs,
}: Pick<EndpointOwner, "announced" | "internalIPs">): boolean {
  return (
    announced?.kind === "address" && !isPublic(announced.address) && isOneOf(internalIPs, announced.address)
  );
}

function isOneOf(internalIPs: readonly InterfaceAddress[], target: Address): boolean {
  return internalIPs.some(({ address }) => address.text === target.text);
}

function groupByKey(published: EndpointSources["published"]): Map<PublicKey, SocketEndpoint[]> {
  const byKey = new Map<PublicKey, SocketEndpoint[]>();
  for (const { publicKey, endpoint } of published.flat()) {
    const others = byKey.get(publicKey);
    if (others === undefined) byKey.set(publicKey, [endpoint]);
    else others.push(endpoint);
  }
  return byKey;
}

function firstOfEach(lists: readonly (readonly DiscoveredEndpoint[])[]): Map<PublicKey, SocketEndpoint> {
  const first = new Map<PublicKey, SocketEndpoint>();
  for (const { publicKey, endpoint } of lists.flat()) {
    if (!first.has(publicKey)) first.set(publicKey, endpoint);
  }
  return first;
}
