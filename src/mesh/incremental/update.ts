/**
 * Updates a plan for a change that affects only the endpoints and keepalives of a few tunnels, or declines.
 *
 * An excerpt of the mesh is planned before and after the change. The update is accepted if the first result
 * agrees with the whole plan, and the second differs from it in nothing but those tunnels. `MeshIndex` rules out
 * effects on the objects outside the excerpt. The only work that grows with the mesh is copying flat arrays.
 */
import type { Address } from "../../ip/index.ts";
import {
  type Endpoint,
  type PeerConfig,
  type PeerSetting,
  type PublicKey,
  sameEndpoint,
} from "../../wireguard/index.ts";
import type { ReadyNode, ReadyPeer } from "../facts/readiness.ts";
import type { HostChanges } from "../host-changes.ts";
import type { OwnHost } from "../options.ts";
import { autoMtu, expectedPathMtu } from "../plan/mtu.ts";
import type { Plan } from "../plan/plan.ts";
import { possibleAddresses } from "../plan/underlay-routes.ts";
import type { EndpointChoice } from "../topology/endpoint-candidates.ts";
import type { Segment } from "../topology/topology.ts";
import {
  decisiveReports,
  type Excerpt,
  gatewaysOf,
  type HostInput,
  planExcerpt,
  representativeMembers,
  type Tunnels,
} from "./excerpt.ts";
import type { MeshIndex, Report } from "./mesh-index.ts";
import {
  type ChangedFacts,
  devicePeer,
  patchPlan,
  type Subjects,
  tunnelsOf,
  withoutTunnels,
} from "./patch.ts";
import { isSame } from "./same.ts";

/** Beyond these sizes an excerpt is no longer cheap. */
const MAX_SUBJECTS = 16;
const MAX_REPORTING_NODES = 32;

/** A plan and what it was computed from. */
export interface PlanBasis {
  readonly plan: Plan;
  readonly index: MeshIndex;
  readonly input: HostInput;
  readonly tunnels: Tunnels;
  readonly pathMtus: OwnHost["pathMtus"];
}

export interface EndpointChange extends ChangedFacts {
  /** The complete new reports of the keys for which `node` changed its entry. */
  readonly reports?: ReadonlyMap<PublicKey, Report[]> | undefined;
  /** The keys whose tunnels may change, apart from those in `reports`. */
  readonly keys: readonly PublicKey[];
  /** Only the entries of the replanned tunnels are read. */
  readonly tunnels: Tunnels;
}

export interface ReplannedTunnel {
  readonly peer: PeerConfig;
  /** Undefined for a Peer. */
  readonly choice: EndpointChoice | undefined;
  readonly isInboundOnly: boolean;
  /** Whether the configured endpoint changed. */
  readonly hasMoved: boolean;
}

export interface PlanUpdate {
  readonly plan: Plan;
  readonly changes: HostChanges;
  readonly tunnels: readonly ReplannedTunnel[];
  /** The keys that were planned with the new observations. */
  readonly keys: readonly PublicKey[];
  /** The addresses whose routes the update relies on. */
  readonly addresses: readonly Address[];
}

export const NO_CHANGES: HostChanges = { setRoutes: [], removeRoutes: [], addRules: [], removeRules: [] };

/** Returns undefined if the whole mesh has to be planned. */
export function updatePlan(basis: PlanBasis, change: EndpointChange): PlanUpdate | undefined {
  const { plan, input } = basis;
  const subjects = subjectsOf(basis, change);
  const excerpt = subjects && excerptOf(basis, change, subjects);
  if (subjects === undefined || excerpt === undefined) return undefined;
  if (subjects.keys.length === 0) {
    const patched = patchPlan(plan, plan, subjects, change);
    return { plan: patched, changes: NO_CHANGES, tunnels: [], keys: [], addresses: [] };
  }

  const { node, peer } = change;
  const changed = {
    ...excerpt,
    nodes: excerpt.nodes.map((each) => (each.name === node?.name ? node : each)),
    peers: excerpt.peers.map((each) => (each.name === peer?.name ? peer : each)),
  };
  const before = planExcerpt(excerpt, input, basis.tunnels);
  const after = planExcerpt(changed, input, change.tunnels);
  const [planned, old, next] = [plan, before, after].map((each) => tunnelsOf(each, subjects));
  if (old === undefined || next === undefined || !isSame(planned, old)) return undefined;
  if (!isSame(old.fixed, next.fixed)) return undefined;
  if (!isSame(withoutTunnels(before, subjects), withoutTunnels(after, subjects))) return undefined;

  // The excerpt lacks most ranges, so it cannot tell which of these addresses need an underlay route.
  const [was, is] = [
    reachableAt(before, subjects, input.own, basis.tunnels),
    reachableAt(after, subjects, input.own, change.tunnels),
  ];
  const differing = [...was, ...is].filter(([id]) => was.has(id) !== is.has(id));
  if (!differing.every(([, address]) => basis.index.isOrdinary(address))) return undefined;

  const learned = ({ learned }: Tunnels) => subjects.keys.map((key) => learned.get(key)?.endpoint);
  const addresses = [
    ...movedAddresses(old.endpoints, next.endpoints),
    ...movedAddresses(learned(basis.tunnels), learned(change.tunnels)),
    ...movedAddresses(announcedBy(excerpt), announcedBy(changed), true),
  ];
  if (!areHarmless(addresses, basis)) return undefined;
  const patched = patchPlan(plan, after, subjects, change);
  return { plan: patched, ...deviceChanges(plan, patched, subjects), keys: subjects.keys, addresses };
}

function subjectsOf({ plan, index }: PlanBasis, change: EndpointChange): Subjects | undefined {
  const { topology } = plan;
  const decisive = (reports: readonly Report[]) => decisiveReports(reports, topology, index);
  const reported = [...(change.reports ?? [])].flatMap(([key, reports]) =>
    isSame(decisive(index.reportsOf(key)), decisive(reports)) ? [] : key,
  );
  // Where others see this location decides the candidates and keepalives of all its tunnels.
  if (ownKeys(plan).some((key) => reported.includes(key))) return undefined;
  const keys = new Set([...change.keys, ...reported]);
  if (keys.size > MAX_SUBJECTS) return undefined;
  const segments = new Map<number, Segment>();
  const peers = new Map<number, ReadyPeer>();
  for (const key of [...keys]) {
    const [segmentAt = -1, peerAt = -1] = [index.segmentOf(key), index.peerOf(key)];
    const [segment, peer] = [topology.segments[segmentAt], topology.peers[peerAt]];
    if (peer !== undefined) peers.set(peerAt, peer.facts);
    if (segment === undefined) continue;
    segments.set(segmentAt, segment);
    for (const { publicKey } of gatewaysOf(segment)) keys.add(publicKey);
  }
  return [...keys].some((key) => index.hasConflict(key)) ? undefined : { keys: [...keys], segments, peers };
}

function excerptOf(
  { plan, index }: PlanBasis,
  change: EndpointChange,
  subjects: Subjects,
): Excerpt | undefined {
  const { topology } = plan;
  const keys = new Set([...subjects.keys, ...ownKeys(plan)]);
  const reports = [...keys]
    .flatMap((key) => [index.reportsOf(key), change.reports?.get(key) ?? []])
    .flatMap((all) => decisiveReports(all, topology, index));
  const names = new Set(reports.map(({ reporter }) => reporter));
  if (names.size > MAX_REPORTING_NODES) return undefined;
  const isWanted = ({ name, publicKey }: ReadyNode) => names.has(name) || keys.has(publicKey);
  const segments = new Set([
    topology.own,
    ...subjects.segments.values(),
    ...reports.map(({ segment }) => topology.segments[segment]),
  ]);
  const nodes = [...segments].flatMap((segment) => (segment ? representativeMembers(segment, isWanted) : []));
  return { nodes, peers: [...subjects.peers.values()], keys };
}

function ownKeys({ topology: { own, ownNode } }: Plan): PublicKey[] {
  return [own?.leader, ownNode].flatMap((node) => node?.publicKey ?? []);
}

/** The addresses that the subjects' tunnels may use, by key and address. */
function reachableAt(
  { topology }: Plan,
  { keys }: Subjects,
  own: OwnHost,
  { progress }: Tunnels,
): Map<string, Address> {
  const ends = topology.segments
    .flatMap(({ ends }) => ends)
    .filter(({ node }) => keys.includes(node.publicKey));
  return new Map(
    ends.flatMap((end) =>
      possibleAddresses(end, { ...own, endpointProgress: progress }).map(
        (address) => [`${end.node.publicKey} ${address.text}`, address] as const,
      ),
    ),
  );
}

function announcedBy({ nodes, peers }: Excerpt): (Endpoint | undefined)[] {
  return [...nodes.map(({ endpoints }) => endpoints[0]), ...peers.map(({ endpoint }) => endpoint)];
}

/** The old and new addresses of the endpoints that differ between two lists of the same length. */
function movedAddresses(
  before: readonly (Endpoint | undefined)[],
  after: readonly (Endpoint | undefined)[],
  ignoresPort = false,
): Address[] {
  const addressOf = (endpoint: Endpoint | undefined) =>
    endpoint?.kind === "address" ? endpoint.address : [];
  return before.flatMap((old, i) => {
    const addresses = [old, after[i]].flatMap(addressOf);
    const isUnchanged = ignoresPort ? isSame(addresses[0], addresses[1]) : sameEndpoint(old, after[i]);
    return isUnchanged ? [] : addresses;
  });
}

/** Whether no route, firewall entry or MTU depends on these addresses being endpoints. */
function areHarmless(addresses: readonly Address[], { plan, index, input, pathMtus }: PlanBasis): boolean {
  if (!addresses.every((address) => index.isOrdinary(address))) return false;
  if (addresses.length === 0 || pathMtus === undefined) return true;
  const { mtu } = input.own;
  // `autoMtu` never goes below a minimum, which hides a path that is too small for that minimum.
  const fits = (pathMtu: number) => autoMtu(pathMtu) >= mtu && autoMtu(pathMtu) > autoMtu(0);
  if (plan.state.mesh?.mtu !== mtu) return false;
  const paths = pathMtus(addresses);
  return addresses.every((address, at) => fits(expectedPathMtu(paths[at], address)));
}

function deviceChanges(
  before: Plan,
  after: Plan,
  subjects: Subjects,
): Pick<PlanUpdate, "changes" | "tunnels"> {
  const ends = [...subjects.segments.keys()].flatMap((at) => after.topology.segments[at]?.ends ?? []);
  const tunnels: ReplannedTunnel[] = [];
  const settings: PeerSetting[] = [];
  for (const publicKey of subjects.keys) {
    const [old, peer] = [devicePeer(before, publicKey), devicePeer(after, publicKey)];
    if (old === undefined || peer === undefined) continue;
    const { endpoint, persistentKeepalive } = peer;
    // WireGuard cannot forget an endpoint.
    const hasMoved = endpoint !== undefined && !sameEndpoint(old.endpoint, endpoint);
    const hasNewKeepalive = persistentKeepalive !== old.persistentKeepalive;
    if (hasMoved || hasNewKeepalive) {
      settings.push({
        kind: "update",
        publicKey,
        ...(hasMoved && { endpoint }),
        ...(hasNewKeepalive && { persistentKeepalive }),
      });
    }
    const choice = ends.find(({ node }) => node.publicKey === publicKey);
    tunnels.push({ peer, choice, isInboundOnly: after.inboundOnlyPeers.has(publicKey), hasMoved });
  }
  return {
    changes: settings.length === 0 ? NO_CHANGES : { ...NO_CHANGES, device: { peers: settings } },
    tunnels,
  };
}
