/** Chooses the packets whose routes the agent looks up for `kgctl doctor`, and says where each should go. Pure. */
import {
  type Address,
  addressAt,
  containsAddress,
  containsPrefix,
  hostPrefix,
  indexByPrefix,
  isHostPrefix,
  type Prefix,
  uniquePrefixes,
} from "../../ip/index.ts";
import type { HostRouting, LinkFact, LinkNames } from "../../linux/index.ts";
import { MAIN_TABLE, type Plan, POD_BRIDGE } from "../../mesh/index.ts";
import { sample } from "./targets.ts";

/** A part of the mesh, and this host's planned way to it. */
export interface Destination {
  readonly kind: "pods" | "node" | "tunnel" | "peer";
  /** The name of the Node or Peer. */
  readonly owner: string;
  readonly prefix: Prefix;
  readonly link: string;
  /** Undefined if the link alone decides where a packet goes. */
  readonly gateway?: Address | undefined;
}

export interface Place extends Destination {
  readonly address: Address;
}

export interface SamplePacket {
  /** Undefined for the host's own packet. Any other arrives on the link that leads to its sender. */
  readonly from?: Place | undefined;
  readonly to: Place;
}

/** For each of the two samples. */
const MAX_PLACES = 32;

/** The first address of a pod CIDR is the gateway's. */
const FIRST_POD = 2;

/**
 * One sample is spread over the mesh. The other has the mesh's addresses that another program mentions in a route,
 * a rule or an address, so that a fault that affects a single pod is found in a mesh of any size.
 */
export function samplePackets(plan: Plan, names: LinkNames, routing: HostRouting): SamplePacket[] {
  const { hostname, ownNode, segments, own } = plan.topology;
  const bridge = podBridge(plan, routing.links)?.name;
  const ownPods = (ownNode?.podCIDRs ?? []).flatMap((prefix): Destination[] =>
    bridge === undefined ? [] : [{ kind: "pods", owner: hostname, prefix, link: bridge }],
  );
  const others = destinations(plan, names);
  const mentioned = mentionedPlaces([...ownPods, ...others], routing);
  const spread = [...ownPods, ...sample(others, MAX_PLACES, own ? segments.indexOf(own) : 0)];
  const places = [...spread.map((each) => placeIn(each, each.prefix)), ...mentioned];

  const isLocal = ({ link }: Place) => link === bridge;
  const pods = places.filter(({ kind }) => kind === "pods");
  const remote = pods.filter(({ link }) => link === names.nameOf("mesh"));
  const followers = plan.leader
    ? pods.filter((place) => !isLocal(place) && own?.members.some(({ name }) => name === place.owner))
    : [];
  return [
    ...places.map((to) => ({ to })),
    ...between(
      places.filter(isLocal),
      places.filter((place) => !isLocal(place)),
    ),
    ...between(followers, remote),
  ];
}

/** The bridge of this node's pods, if it has any. Other CNIs than flannel forward without one. */
export function podBridge({ state, topology }: Plan, links: readonly LinkFact[]): LinkFact | undefined {
  const isGateway = (address: Address) =>
    topology.ownNode?.podCIDRs.some((pods) => containsAddress(pods, address));
  return links.find(
    ({ name, kind, index, addresses }) =>
      kind === "bridge" &&
      (state.cni ? name === POD_BRIDGE : addresses.some(({ address }) => isGateway(address))) &&
      links.some(({ master }) => master === index),
  );
}

/** A wider range of a Peer or a location is left out, because the host's own routes inside it are meant to win. */
function destinations({ topology, state, leader }: Plan, names: LinkNames): Destination[] {
  const routes = new Map(
    state.routes.flatMap((route) =>
      route.kind === "unicast" && route.table === MAIN_TABLE ? [[route.destination.base.text, route]] : [],
    ),
  );
  const routed = (kind: Destination["kind"], owner: string, prefix: Prefix): Destination[] => {
    // Matched by the first address, because add-on mode routes a pod CIDR as its two halves.
    const route = routes.get(prefix.base.text);
    const link = route?.link && containsPrefix(prefix, route.destination) && names.nameOf(route.link);
    if (!route || !link) return [];
    const gateway = route.link === "mesh" || route.link === "vxlan" ? undefined : route.gateway;
    return [{ kind, owner, prefix: route.destination, link, gateway }];
  };
  return [
    ...topology.segments.flatMap((segment): Destination[] => {
      const [owner, prefix] = [segment.leader.name, hostPrefix(segment.tunnelAddress)];
      // A leader reaches tunnel addresses by the connected route of its WireGuard link.
      const isConnected = leader && segment.neighbourhood !== topology.own?.neighbourhood;
      return [
        ...segment.members.flatMap(({ name, podCIDRs, hosts }) => [
          ...podCIDRs.flatMap((pods) => routed("pods", name, pods)),
          ...hosts.flatMap((host) => routed("node", name, host)),
        ]),
        ...(isConnected
          ? [{ kind: "tunnel", owner, prefix, link: names.nameOf("mesh") ?? "" } as const]
          : routed("tunnel", owner, prefix)),
      ];
    }),
    ...topology.peers.flatMap(({ name, facts }) =>
      facts.allowedIPs.flatMap((prefix) => (isHostPrefix(prefix) ? routed("peer", name, prefix) : [])),
    ),
  ];
}

function mentionedPlaces(all: readonly Destination[], { links, routes, rules }: HostRouting): Place[] {
  const index = indexByPrefix(all);
  const prefixes = uniquePrefixes([
    ...links.flatMap(({ addresses }) => addresses.map(({ address }) => hostPrefix(address))),
    ...routes.map(({ destination }) => destination),
    ...rules.flatMap(({ from, to }) => [from ?? [], to ?? []].flat()),
  ]);
  const places = prefixes
    .sort((a, b) => b.length - a.length)
    .flatMap((prefix) => {
      const [entry] = [...index.covering(prefix), ...index.within(prefix).slice(0, 1)];
      if (entry === undefined) return [];
      const [, destination] = entry;
      const place = placeIn(
        destination,
        prefix.length > destination.prefix.length ? prefix : destination.prefix,
      );
      const offset = BigInt(place.address.value) - BigInt(destination.prefix.base.value);
      return destination.kind === "pods" && offset < FIRST_POD ? [] : place;
    });
  return places.slice(0, MAX_PLACES);
}

function placeIn(destination: Destination, prefix: Prefix): Place {
  return { ...destination, address: addressAt(prefix, FIRST_POD) ?? prefix.base };
}

/** Connects each place with the first of its family on the other side. Replies to nodes may take any way back. */
function between(near: readonly Place[], far: readonly Place[]): SamplePacket[] {
  const partner = (places: readonly Place[], { address }: Place) =>
    places.find((each) => each.address.family === address.family);
  const pairs = [
    ...near.map((place) => [place, partner(far, place)] as const),
    ...far.map((place) => [partner(near, place), place] as const),
  ];
  return pairs.flatMap(([a, b]) => {
    if (a === undefined || b === undefined) return [];
    return [{ from: a, to: b }, ...(b.kind === "pods" || b.kind === "peer" ? [{ from: b, to: a }] : [])];
  });
}
