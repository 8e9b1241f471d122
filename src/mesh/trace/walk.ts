/** Moves one packet from host to host, until it arrives, leaves the mesh or is dropped. */
import { type Address, addressAt, isPublic, networkOf, type Prefix } from "../../ip/index.ts";
import type { PeerConfig } from "../../wireguard/index.ts";
import type { LinkRole, Route } from "../host-state.ts";
import { MAIN_TABLE } from "../names.ts";
import { internalIPOf, isAddOn, usesIpip } from "../overlay/index.ts";
import {
  allowingEntries,
  cniMasquerades,
  isStoppedByBarrier,
  masquerades,
  peerFor,
  selectRoute,
} from "./forwarding.ts";
import { localNetworks, type Terminal, type TracedMesh, type TracedNode } from "./mesh.ts";
import type { Hop, Path, Place, Transport } from "./types.ts";

export interface Journey {
  readonly from: Terminal;
  readonly to: Terminal;
  readonly source: Address;
  readonly destination: Address;
  readonly via: string | undefined;
  /** Set for a reply. */
  readonly request?: RequestState | undefined;
}

/** What connection tracking remembers of a request. */
interface RequestState {
  /** By node name, the source that the request had before that node masqueraded it. */
  readonly translations: ReadonlyMap<string, Address>;
  /** How the request left the mesh. The reply is assumed to return the same way. */
  readonly exit: Transport | undefined;
  /** The request's hop from a private to a public address. The router that translated it gets the reply. */
  readonly throughNat: Hop | undefined;
}

/** A route that the kernel or a CNI provides. */
interface ForeignRoute {
  readonly kind: "pods" | "connected" | "overlay";
  readonly destination: Prefix;
  readonly metric: number;
  readonly link?: LinkRole | undefined;
  /** The node whose pods an overlay route leads to. */
  readonly node?: string | undefined;
}

type SelectedRoute = Route | ForeignRoute | undefined;

/** Where the packet is, and the link that it arrived on. `origin` means that this host sends it. */
interface Position {
  readonly place: Place;
  readonly input: LinkRole | "origin" | undefined;
}

/** A valid path has at most five: two between a pod and its node, and three between nodes. */
const MAX_HOPS = 12;

const LABELS = { pod: "Pod", node: "Node", peer: "Peer", host: "Host" } as const;

/** For example `Node a1`. */
export function placeText({ kind, name }: Place): string {
  return `${LABELS[kind]} ${name}`;
}

export class Walk {
  readonly #mesh: TracedMesh;
  readonly #journey: Journey;
  readonly #hops: Hop[] = [];
  readonly #translations = new Map<string, Address>();
  #throughNat: Hop | undefined;
  #source: Address;
  #destination: Address;
  /** The source that the sender uses, before any masquerading. */
  firstSource: Address;

  constructor(mesh: TracedMesh, journey: Journey) {
    this.#mesh = mesh;
    this.#journey = journey;
    this.#source = journey.source;
    this.#destination = journey.destination;
    this.firstSource = journey.source;
  }

  run(): Path {
    let step = this.#start();
    while ("place" in step) {
      if (this.#hops.length > MAX_HOPS) return this.#fail("the routes form a loop");
      step = step.place.kind === "peer" ? this.#atPeer(step) : this.#atNode(step);
    }
    return step;
  }

  /** The walk of the reply. Call it after `run`. */
  reverse(): Walk {
    const { from, to, via } = this.#journey;
    const last = this.#hops.at(-1);
    const exit = last?.to.kind === "host" ? last : undefined;
    return new Walk(this.#mesh, {
      from: exit === undefined ? to : { ...to, node: exit.from.name },
      to: from,
      source: this.#destination,
      destination: this.#source,
      via,
      request: { translations: this.#translations, exit: exit?.transport, throughNat: this.#throughNat },
    });
  }

  #start(): Position | Path {
    const { from, request } = this.#journey;
    if (from.kind === "node" || from.kind === "peer") return { place: placeOf(from), input: "origin" };
    if (from.node === undefined) return this.#fail(`${from.name} does not belong to the mesh`);
    const place: Place = { kind: "node", name: from.node };
    this.#addHop(placeOf(from), place, from.kind === "pod" ? "local" : (request?.exit ?? "direct"));
    return { place, input: from.kind === "pod" ? undefined : "private" };
  }

  #atPeer({ place, input }: Position): Position | Path {
    const target = this.#mesh.addressTerminal(this.#destination);
    if (input !== "origin" || isSamePlace(target, place)) return this.#arrive(place);
    const tunnel = this.#tunnelFor(place, this.#destination);
    if (tunnel !== undefined) return this.#throughTunnel(place, tunnel, { route: "allowed IPs" });
    const reason =
      target.kind === "peer"
        ? "the mesh does not carry traffic between Peers"
        : `${placeText(place)} does not route ${this.#destination.text} into the mesh`;
    return this.#fail(reason, place, target);
  }

  #atNode({ place, input }: Position): Position | Path {
    const node = this.#mesh.node(place.name);
    if (node === undefined) return this.#fail(`${placeText(place)} does not exist`);
    const { to, request } = this.#journey;
    if (this.#isFor(node)) this.#destination = request?.translations.get(place.name) ?? this.#destination;
    if (this.#isFor(node)) return this.#arrive(place);

    const nat = request?.throughNat;
    if (nat !== undefined && isSamePlace(nat.to, place)) {
      this.#addHop(place, nat.from, "uplink", { route: "default" });
      return { place: nat.from, input: "private" };
    }

    const destination = this.#destination;
    const choosesSource = input === "origin" && request === undefined && this.#journey.from.choosesSource;
    const route = selectRoute(node.state, this.#foreignRoutes(node), {
      source: choosesSource ? undefined : this.#source,
      destination,
      inputLink: input === "origin" ? undefined : input,
    });
    // Its agent keeps the routes that it had, so there is no plan to follow.
    if (node.exclusion !== undefined && route?.kind !== "pods")
      return this.#fail(`${placeText(place)} is not in the mesh: ${node.exclusion}`);
    if (route?.kind === "unreachable")
      return this.#fail(`${placeText(place)} has an unreachable route for ${route.destination.text}`, to);

    // As in most clouds, a node's default route is assumed to use the link that has its internal IP.
    const link = route === undefined ? "private" : route.link;
    const { firewall } = node.state;
    const nextHop = route && ((route.kind === "unicast" && route.gateway) || destination);
    if (isStoppedByBarrier(firewall, destination, { link, nextHop }, input !== "origin"))
      return this.#fail(`the firewall of ${placeText(place)} drops packets to ${destination.text}`, to);

    const linkAddress = this.#linkAddress(node, route);
    if (choosesSource) {
      this.#source = (route?.kind === "unicast" ? route.source : undefined) ?? linkAddress;
      this.firstSource = this.#source;
    }
    const source = this.#source;
    const masqueraded =
      request === undefined &&
      source.text !== linkAddress.text &&
      (masquerades(firewall, { source, destination, link }) ||
        (isAddOn(this.#mesh.options) &&
          cniMasquerades(firewall, node.facts.podCIDRs, { source, destination, link })));
    if (masqueraded) {
      this.#translations.set(place.name, source);
      this.#source = linkAddress;
    }
    return this.#leave(node, route, { route: routeText(route), masqueraded });
  }

  /** A trace has no port, so the hop only records the entries that allow it. */
  #checkAccess(place: Place): Path | undefined {
    if (place.kind !== "node" || this.#journey.request !== undefined) return undefined;
    const firewall = this.#mesh.node(place.name)?.state.firewall;
    const [source, destination] = [this.#source, this.#destination];
    const allowedBy = allowingEntries(firewall, { source, destination })?.map(({ text }) => text);
    const last = this.#hops.at(-1);
    if (allowedBy === undefined || last === undefined) return undefined;
    this.#hops.splice(-1, 1, { ...last, allowedBy });
    if (allowedBy.length > 0) return undefined;
    const reason = `${placeText(place)} denies it: no access list allows ${source.text} to reach ${destination.text}`;
    return this.#fail(reason, last.from);
  }

  #leave(node: TracedNode, route: SelectedRoute, details: Partial<Hop>): Position | Path {
    const mesh = this.#mesh;
    const destination = this.#destination;
    const place: Place = { kind: "node", name: node.facts.name };
    const toNode = (name: string, transport: Transport, input: LinkRole): Position => {
      this.#addHop(place, { kind: "node", name }, transport, details);
      return { place: { kind: "node", name }, input };
    };

    if (route?.kind === "pods") {
      const { to } = this.#journey;
      const isTarget = to.kind === "pod" && to.node === place.name;
      const pod: Place = isTarget ? placeOf(to) : { kind: "pod", name: destination.text };
      this.#addHop(place, pod, "local", details);
      return this.#arrive(pod);
    }
    if (route?.kind === "overlay" && route.node !== undefined) return toNode(route.node, "overlay", "tunnel");
    if (route?.link === "mesh") {
      const tunnel = this.#tunnelFor(place, destination);
      if (tunnel !== undefined) return this.#throughTunnel(place, tunnel, details);
      return this.#fail(`no WireGuard peer of ${placeText(place)} has ${destination.text}`, this.#journey.to);
    }

    const gateway = route?.kind === "unicast" ? route.gateway : undefined;
    const neighbour = mesh.neighbourAt(node.facts, gateway ?? destination);
    if (neighbour !== undefined && route?.link === "tunnel")
      return toNode(neighbour.name, usesIpip(mesh.options) ? "ipip" : "overlay", "tunnel");
    if (neighbour !== undefined && route?.link === "vxlan") return toNode(neighbour.name, "vxlan", "vxlan");
    if (neighbour !== undefined) return toNode(neighbour.name, "direct", "private");
    if (gateway !== undefined) return this.#fail(`no neighbour of ${placeText(place)} has ${gateway.text}`);

    const transport = route === undefined ? "uplink" : "direct";
    const far = mesh.nodeWithEndpoint(destination);
    if (far !== undefined) {
      const position = toNode(far.name, transport, "private");
      if (isPublic(destination) && !isPublic(this.#source)) this.#throughNat = this.#hops.at(-1);
      return position;
    }
    this.#addHop(place, { kind: "host", name: destination.text }, transport, details);
    const { to } = this.#journey;
    if (to.kind === "host") return { hops: this.#hops, outcome: "external", reason: null };
    return this.#fail(
      `${placeText(place)} has no mesh route to ${destination.text}, so the packet leaves the mesh`,
      to,
    );
  }

  /** The receiver accepts a packet only from the peer whose allowed IPs contain its source. */
  #throughTunnel(place: Place, tunnel: PeerConfig, details: Partial<Hop>): Position | Path {
    const far = this.#mesh.ownerOf(tunnel.publicKey);
    const key = this.#mesh.keyOf(place);
    const back = far && this.#tunnels(far).find(({ publicKey }) => publicKey === key);
    if (far === undefined)
      return this.#fail("the tunnel leads to a node that is not in the mesh", this.#journey.to);
    if (back === undefined) return this.#fail(`the other end has no tunnel to ${placeText(place)}`, place);
    if (tunnel.endpoint === undefined && back.endpoint === undefined)
      return this.#fail(`neither ${placeText(place)} nor ${placeText(far)} has an endpoint for the other`);
    this.#addHop(place, far, "wireguard", details);
    if (this.#tunnelFor(far, this.#source)?.publicKey === key)
      return this.#checkAccess(far) ?? { place: far, input: "mesh" };
    return this.#fail(
      `${placeText(far)} drops the packet: ${this.#source.text} is not among its allowed IPs for ${placeText(place)}`,
      this.#journey.from,
    );
  }

  #tunnels({ kind, name }: Place): readonly PeerConfig[] {
    if (kind === "peer") return this.#mesh.peerTunnels(name);
    return this.#mesh.node(name)?.state.mesh?.device.peers ?? [];
  }

  #tunnelFor(place: Place, address: Address): PeerConfig | undefined {
    const tunnels = this.#tunnels(place);
    const { via } = this.#journey;
    const gateway =
      place.kind === "peer" && via !== undefined && this.#mesh.keyOf({ kind: "node", name: via });
    return peerFor(tunnels, address) ?? tunnels.find(({ publicKey }) => publicKey === gateway);
  }

  #foreignRoutes({ facts, state }: TracedNode): ForeignRoute[] {
    const connected = (link: LinkRole, networks: readonly Prefix[]) =>
      networks.map((destination): ForeignRoute => ({ kind: "connected", destination, metric: 0, link }));
    const routedByCni = this.#mesh.options.local ? [] : this.#mesh.neighbours(facts);
    return [
      ...facts.podCIDRs.map((destination): ForeignRoute => ({ kind: "pods", destination, metric: 0 })),
      ...connected("private", localNetworks(facts)),
      ...connected("mesh", (state.mesh?.addresses ?? []).map(networkOf)),
      ...routedByCni.flatMap(({ name, podCIDRs }) =>
        podCIDRs.map(
          (destination): ForeignRoute => ({ kind: "overlay", destination, metric: 1, node: name }),
        ),
      ),
    ];
  }

  /** The address of the outgoing link, which the kernel uses as the default source and for masquerading. */
  #linkAddress({ facts, state }: TracedNode, route: SelectedRoute): Address {
    const { family } = this.#destination;
    const internal = internalIPOf(facts, family);
    const isToNeighbour =
      route === undefined && this.#mesh.neighbourAt(facts, this.#destination) !== undefined;
    // Of the mesh link's addresses, only the tunnel address has the length of the subnet.
    const onMesh = state.mesh?.addresses.find(({ length }) => length === this.#mesh.options.subnet.length);
    const candidates = [
      route?.link === "mesh" ? onMesh?.address : undefined,
      route?.link === "tunnel" ? state.tunnel?.addresses[0]?.address : undefined,
      route?.kind === "pods" ? addressAt(route.destination, 1) : undefined,
      route === undefined && !isToNeighbour ? this.#mesh.publicAddress(facts) : undefined,
      internal,
      ...this.#mesh.addressesOf(facts),
    ];
    return candidates.find((address) => address?.family === family) ?? this.#source;
  }

  /** The elected node has the tunnel address even while another gateway leads. */
  #isFor({ facts, state }: TracedNode): boolean {
    const isOnLink = state.mesh?.addresses.some(({ address }) => address.text === this.#destination.text);
    return isOnLink || this.#mesh.hasAddress(facts, this.#destination);
  }

  #addHop(from: Place, to: Place, transport: Transport, details: Partial<Hop> = {}): void {
    const [source, destination] = [this.#source.text, this.#destination.text];
    const encrypted = transport === "wireguard";
    this.#hops.push({
      from,
      to,
      transport,
      encrypted,
      source,
      destination,
      masqueraded: false,
      route: null,
      ...details,
    });
  }

  #arrive(place: Place): Path {
    const { to } = this.#journey;
    const isShared = to.kind === "node" && this.#mesh.sharesTunnelAddress(place, this.#destination);
    if (isSamePlace(place, to) || isShared) return { hops: this.#hops, outcome: "delivered", reason: null };
    return this.#fail(`the packet reaches ${placeText(place)}, which also has ${this.#destination.text}`, to);
  }

  /** @param suspects objects whose problems may explain the failure */
  #fail(reason: string, ...suspects: (Place & Pick<Terminal, "node">)[]): Path {
    const problem = suspects.map((suspect) => this.#mesh.problemWith(suspect)).find(Boolean);
    return {
      hops: this.#hops,
      outcome: "failed",
      reason: problem === undefined ? reason : `${reason} (${problem})`,
    };
  }
}

function placeOf({ kind, name }: Place): Place {
  return { kind, name };
}

function isSamePlace(a: Place, b: Place): boolean {
  return a.kind === b.kind && a.name === b.name;
}

function routeText(route: SelectedRoute): string {
  if (route === undefined) return "default";
  const { text } = route.destination;
  if (route.kind !== "unicast") return text;
  const via = route.gateway === undefined ? "" : ` via ${route.gateway.text}`;
  return `${text}${via}${route.table === MAIN_TABLE ? "" : ` table ${route.table}`}`;
}
