/** Reads and replaces the parts of a plan that describe the endpoints of some tunnels. */
import type { PeerConfig, PublicKey } from "../../wireguard/index.ts";
import type { ReadyNode, ReadyPeer } from "../facts/readiness.ts";
import type { Plan } from "../plan/plan.ts";
import type { EndpointChoice } from "../topology/endpoint-candidates.ts";
import { compareBytes } from "../topology/order.ts";
import { segmentName } from "../topology/segments.ts";
import type { Segment, Topology } from "../topology/topology.ts";
import { gatewaysOf } from "./excerpt.ts";
import { isSame } from "./same.ts";

/** The segments and Peers that are replanned, by their position in the whole topology. */
export interface Subjects {
  readonly segments: ReadonlyMap<number, Segment>;
  readonly peers: ReadonlyMap<number, ReadyPeer>;
  /** Of their gateways and Peers, and of whatever else changed. */
  readonly keys: readonly PublicKey[];
}

/** Describes the subjects in a form that is equal for a whole plan and for an excerpt of it. */
export function tunnelsOf(plan: Plan, subjects: Subjects) {
  const { topology, published, inboundOnlyPeers } = plan;
  const segments = [...subjects.segments.values()].map(({ name }) => findByName(topology.segments, name));
  const peers = [...subjects.peers.values()].map(({ name }) => findByName(topology.peers, name));
  if (!segments.every((each) => each !== undefined) || peers.includes(undefined)) return undefined;
  const choices = segments.flatMap((segment) => [segment, ...segment.ends]).map(choiceOf);
  const devicePeers = subjects.keys.map((key) => devicePeer(plan, key));
  const own = published.discoveredEndpoints;
  return {
    /** Other parts of the whole plan depend on these. */
    fixed: [
      segments.map((each) => [each.leader, each.elected, ...gatewaysOf(each)].map(({ name }) => name)),
      segments.map(({ isUndiscovered }) => isUndiscovered),
      choices.map(({ internalEndpoint }) => internalEndpoint),
      devicePeers.map((peer) => peer !== undefined),
      subjects.keys.map((key) => own[search(own, ({ publicKey }) => compareBytes(publicKey, key))]),
    ],
    endpoints: [...choices, ...peers, ...devicePeers].map((each) => each?.endpoint),
    choices,
    keepalives: devicePeers.map((peer) => peer?.persistentKeepalive),
    reported: subjects.keys.map((key) => topology.publishedEndpoints.get(key)),
    inboundOnly: subjects.keys.map((key) => inboundOnlyPeers.has(key)),
  };
}

/** Everything that an update must leave as it is. */
export function withoutTunnels(plan: Plan, { keys }: Subjects): unknown {
  const { topology: _, inboundOnlyPeers: __, handover: ___, state, ...rest } = plan;
  const peers = state.mesh?.device.peers.map((peer) =>
    keys.includes(peer.publicKey) ? { ...peer, endpoint: undefined, persistentKeepalive: 0 } : peer,
  );
  return [rest, { ...state, mesh: { ...state.mesh, device: { ...state.mesh?.device, peers } } }];
}

export interface ChangedFacts {
  /** A ready node other than this host's. */
  readonly node?: ReadyNode | undefined;
  readonly peer?: ReadyPeer | undefined;
}

/** Copies the subjects' tunnels from `source`, and replaces the facts of the changed object. */
export function patchPlan(plan: Plan, source: Plan, subjects: Subjects, changed: ChangedFacts): Plan {
  const { mesh } = plan.state;
  let { inboundOnlyPeers } = plan;
  let peers = mesh?.device.peers ?? [];
  for (const key of subjects.keys) {
    if (source.inboundOnlyPeers.has(key) !== inboundOnlyPeers.has(key)) {
      const copy = new Set(inboundOnlyPeers);
      if (!copy.delete(key)) copy.add(key);
      inboundOnlyPeers = copy;
    }
    const at = search(peers, ({ publicKey }) => compareBytes(publicKey, key));
    const [old, next] = [peers[at], devicePeer(source, key)];
    if (old === undefined || next === undefined) continue;
    const peer = { ...old, endpoint: next.endpoint, persistentKeepalive: next.persistentKeepalive };
    if (!isSame(old, peer)) peers = peers.with(at, peer);
  }
  // Spreading the plan would run its getters, which pass over the whole mesh.
  const copy: Plan = Object.defineProperties({} as Plan, Object.getOwnPropertyDescriptors(plan));
  return Object.assign(copy, {
    topology: patchTopology(plan.topology, source.topology, subjects, changed),
    state: { ...plan.state, mesh: mesh && { ...mesh, device: { ...mesh.device, peers } } },
    inboundOnlyPeers,
  });
}

function patchTopology(
  topology: Topology,
  source: Topology,
  subjects: Subjects,
  changed: ChangedFacts,
): Topology {
  let { segments, peers, publishedEndpoints } = topology;
  for (const [at, segment] of subjects.segments)
    segments = segments.with(at, withChoices(segment, findByName(source.segments, segment.name)));
  if (changed.node !== undefined) {
    const name = segmentName(changed.node, topology.granularity);
    const at = search(segments, (segment) => compareBytes(segment.name, name));
    segments = segments.with(at, withNode(segments[at] as Segment, changed.node));
  }
  for (const [at, old] of subjects.peers) {
    const facts = old.name === changed.peer?.name ? changed.peer : old;
    const endpoint = findByName(source.peers, old.name)?.endpoint;
    peers = peers.with(at, { ...(peers[at] as Topology["peers"][number]), facts, endpoint });
  }
  for (const key of subjects.keys) {
    const reported = source.publishedEndpoints.get(key);
    if (isSame(reported, publishedEndpoints.get(key))) continue;
    const copy = new Map(publishedEndpoints);
    if (reported === undefined) copy.delete(key);
    else copy.set(key, reported);
    publishedEndpoints = copy;
  }
  const own = topology.own && findByName(segments, topology.own.name);
  return { ...topology, segments, peers, own, publishedEndpoints };
}

export function devicePeer({ state }: Plan, key: PublicKey): PeerConfig | undefined {
  const peers = state.mesh?.device.peers ?? [];
  return peers[search(peers, ({ publicKey }) => compareBytes(publicKey, key))];
}

/** @param items sorted by name */
export function findByName<Item extends { readonly name: string }>(
  items: readonly Item[],
  name: string,
): Item | undefined {
  return items[search(items, (item) => compareBytes(item.name, name))];
}

function choiceOf({ endpoint, candidates, announced, internalEndpoint }: EndpointChoice): EndpointChoice {
  return { endpoint, candidates, announced, internalEndpoint };
}

function withChoices(segment: Segment, source = segment): Segment {
  const ends = segment.ends.map((end, i) => ({ ...end, ...choiceOf(source.ends[i] ?? end) }));
  return { ...segment, ...choiceOf(source), ends };
}

function withNode(segment: Segment, node: ReadyNode): Segment {
  const replace = (each: ReadyNode) => (each.name === node.name ? node : each);
  return {
    ...segment,
    members: segment.members.map(replace),
    leader: replace(segment.leader),
    elected: replace(segment.elected),
    gateways: segment.gateways.map((gateway) => ({ ...gateway, node: replace(gateway.node) })),
    ends: segment.ends.map((end) => ({ ...end, node: replace(end.node) })),
  };
}

/** Binary search. Returns -1 if no item compares as equal. */
function search<Item>(items: readonly Item[], compare: (item: Item) => number): number {
  let [low, high] = [0, items.length - 1];
  while (low <= high) {
    const middle = (low + high) >>> 1;
    const order = compare(items[middle] as Item);
    if (order === 0) return middle;
    if (order < 0) low = middle + 1;
    else high = middle - 1;
  }
  return -1;
}
