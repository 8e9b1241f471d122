/**
 * Chooses the endpoints of some paths again, with the planner's own functions, and replaces their records.
 *
 * Routes, firewall sets and problems depend on an endpoint only if it lies in a range that the host routes, blocks or
 * is connected to. Such an endpoint invalidates the address table, and the whole mesh has to be planned. So does one
 * whose path has a small MTU, or that changes what this host publishes.
 */
import type { Address } from "../../ip/index.ts";
import { type Endpoint, formatEndpoint, type PeerConfig, type PublicKey } from "../../wireguard/index.ts";
import type { DiscoveredEndpoint, LearnedEndpoint } from "../facts/discovered-endpoints.ts";
import type { EndpointProgress, PlanInput } from "../options.ts";
import { inboundOnlyPeers, peerKeepalive } from "../plan/device.ts";
import { autoMtu, expectedPathMtu } from "../plan/mtu.ts";
import { endpointsToPublish, tunnelKeepalive } from "../plan/nat.ts";
import { isSegment } from "../plan/ownership.ts";
import type { Plan } from "../plan/plan.ts";
import { possibleAddresses } from "../plan/underlay-routes.ts";
import { endpointChooser } from "../topology/endpoint-candidates.ts";
import { EndpointSelector } from "../topology/endpoints.ts";
import {
  endpointOf,
  isUndiscovered,
  publishedEndpoints,
  type Segment,
  type Topology,
} from "../topology/topology.ts";
import type { Dependencies } from "./dependencies.ts";
import { isSame } from "./same.ts";
import {
  type PathChange,
  type PathOwner,
  type PathRecord,
  pathOf,
  replacePaths,
  withFields,
} from "./table.ts";

/** Replacing records cannot be interrupted, so more than this take a full plan. */
const MAX_KEYS = 128;

/** What the agent has observed of its tunnels. */
export interface Tunnels {
  /** The time of the observation, in Unix seconds. */
  readonly now: number;
  readonly learned: ReadonlyMap<PublicKey, LearnedEndpoint>;
  /** Undefined outside an agent. */
  readonly progress: ReadonlyMap<PublicKey, EndpointProgress> | undefined;
}

export interface EndpointContext {
  /** The input of the plan, without its objects and observed tunnels. */
  readonly input: PlanInput;
  readonly tunnels: Tunnels;
  readonly dependencies: Dependencies;
}

export interface EndpointChange {
  /** The keys whose announced, reported or observed endpoints changed. */
  readonly keys: readonly PublicKey[];
  /** Only the entries of the affected paths are read. */
  readonly tunnels: Tunnels;
  /** A segment or Peer with the new facts of a changed object. */
  readonly owner?: PathOwner | undefined;
}

/**
 * Returns undefined if the whole mesh has to be planned. The result also has the keys of all affected paths, which
 * were planned with the new observations.
 */
export function replaceEndpoints(
  old: Plan,
  context: EndpointContext,
  change: EndpointChange,
): (PathChange & { readonly keys: ReadonlySet<PublicKey> }) | undefined {
  const plan = change.owner ? replacePaths(old, [pathOf(old, change.owner)]).plan : old;
  const { dependencies } = context;
  const keys = new Set(change.keys);
  const owners = dependencies.ownersOf(keys, plan.topology);
  for (const key of owners.flatMap(tunnelKeys)) keys.add(key);
  if (keys.size > MAX_KEYS || [...keys].some((key) => dependencies.isEntangled(key))) return undefined;

  const { now, learned, progress } = change.tunnels;
  // A relay changes the MTU and the firewall, and which other relays may be used.
  const isRelayed = (key: PublicKey) =>
    (progress?.get(key)?.relay ?? context.tunnels.progress?.get(key)?.relay) !== undefined;
  if ([...keys].some(isRelayed)) return undefined;
  const observed = {
    learned: [...keys].flatMap((key) => learned.get(key) ?? []),
    endpointProgress: progress,
  };
  const input = { ...context.input, now, own: { ...context.input.own, ...observed } };
  // Where others see this host matters to every path.
  const read = new Set([
    ...keys,
    ...[input.own.publicKey ?? [], plan.topology.ownNode?.publicKey ?? []].flat(),
  ]);
  const selector = selectorFor(read, dependencies.reportersOf(read, plan.topology), input);
  const records = newRecords(plan, owners, selector, input);

  const before = dependencies.ownersOf(keys, old.topology);
  const after = records.map(({ owner }) => owner);
  if (!isSame(before.map(routingOf), after.map(routingOf))) return undefined;
  const [was, is] = [addressesOf(before, context.tunnels, input), addressesOf(after, change.tunnels, input)];
  const moved = [...was, ...is].flatMap(([use, address]) => (was.has(use) === is.has(use) ? [] : address));
  if (!areHarmless(moved, plan, context)) return undefined;

  const replaced = replacePaths(
    withFields(plan, { topology: withPublished(plan.topology, keys, selector) }),
    records,
  );
  const { topology, published } = replaced.plan;
  const affected = [...dependencies.ownersOf(keys, topology), ...dependencies.reportersOf(keys, topology)];
  const segments = [...new Set(affected.filter(isSegment))];
  const peers = affected.flatMap((owner) => (isSegment(owner) ? [] : owner));
  const toPublish = ofKeys(endpointsToPublish({ ...topology, segments, peers }, input), keys);
  return isSame(toPublish, ofKeys(published.discoveredEndpoints, keys)) ? { ...replaced, keys } : undefined;
}

/** Whether no route, firewall entry or MTU depends on these addresses being endpoints. */
export function areHarmless(
  addresses: readonly Address[],
  { state }: Plan,
  { input: { own }, dependencies }: EndpointContext,
): boolean {
  if (addresses.some((address) => dependencies.isInRoutedRange(address))) return false;
  if (addresses.length === 0 || own.pathMtus === undefined) return true;
  // `autoMtu` never goes below a minimum, which hides a path that is too small for that minimum.
  const fits = (pathMtu: number) => autoMtu(pathMtu) >= own.mtu && autoMtu(pathMtu) > autoMtu(0);
  if (state.mesh?.mtu !== own.mtu) return false;
  const paths = own.pathMtus(addresses);
  return addresses.every((address, at) => fits(expectedPathMtu(paths[at], address)));
}

function tunnelKeys(owner: PathOwner): PublicKey[] {
  const holders = isSegment(owner)
    ? [owner.leader, ...owner.gateways.map(({ node }) => node)]
    : [owner.facts];
  return holders.map(({ publicKey }) => publicKey);
}

/** A selector that knows only these keys. */
function selectorFor(keys: ReadonlySet<PublicKey>, reporters: readonly Segment[], input: PlanInput) {
  const { own, hostname, resolve, now } = input;
  const groups = reporters.map(({ members }) => members);
  const published = publishedEndpoints(groups, { ...own, hostname }).map((all) => ofKeys(all, keys));
  return new EndpointSelector({ ...own, ownKey: own.publicKey, published, resolve, now });
}

function ofKeys(all: readonly DiscoveredEndpoint[], keys: ReadonlySet<PublicKey>): DiscoveredEndpoint[] {
  return all.filter(({ publicKey }) => keys.has(publicKey));
}

function newRecords(
  plan: Plan,
  owners: readonly PathOwner[],
  selector: EndpointSelector,
  { own, hostname }: PlanInput,
): PathRecord[] {
  const { topology } = plan;
  const segments = new Set([topology.own ?? [], owners.filter(isSegment)].flat());
  const choose = endpointChooser([...segments], selector, { ...own, hostname });
  const [toGateway, toPeer] = [tunnelKeepalive(topology, own), peerKeepalive(topology, own)];
  return owners.map((old): PathRecord => {
    const { peers } = pathOf(plan, old);
    if (!isSegment(old)) {
      const owner = { ...old, endpoint: endpointOf(old, selector) };
      return {
        owner,
        peers: peers.map((peer) => ({
          ...peer,
          endpoint: owner.endpoint,
          persistentKeepalive: toPeer(owner),
        })),
        inboundOnly: [...inboundOnlyPeers({ ...topology, segments: [], peers: [owner] }, own)],
      };
    }
    const owner = { ...old, ...choose(old), isUndiscovered: isUndiscovered(old.leader, selector) };
    const update = (peer: PeerConfig) => {
      const end = owner.ends.find(({ node }) => node.publicKey === peer.publicKey);
      return end ? { ...peer, endpoint: end.endpoint, persistentKeepalive: toGateway(end) } : peer;
    };
    return {
      owner,
      peers: peers.map(update),
      inboundOnly: [...inboundOnlyPeers({ ...topology, segments: [owner], peers: [] }, own)],
    };
  });
}

/** What the address table reads of a path besides its addresses. See `internal-endpoints.ts`. */
function routingOf(owner: PathOwner): unknown {
  if (!isSegment(owner)) return undefined;
  const uses = [owner, ...owner.ends].map(
    ({ internalEndpoint, candidates }) => internalEndpoint && [internalEndpoint, candidates.length > 1],
  );
  return [owner.isUndiscovered, uses];
}

/** Every address that these paths use or may use, by a text that describes the use. */
function addressesOf(owners: readonly PathOwner[], tunnels: Tunnels, input: PlanInput): Map<string, Address> {
  const own = { ...input.own, endpointProgress: tunnels.progress };
  const uses = new Map<string, Address>();
  for (const [at, owner] of owners.entries()) {
    const ends = isSegment(owner) ? owner.ends : [];
    const endpoints: (Endpoint | undefined)[] = [
      ...[owner, ...ends].map(({ endpoint }) => endpoint),
      ...tunnelKeys(owner).map((key) => tunnels.learned.get(key)?.endpoint),
      isSegment(owner) ? undefined : owner.facts.endpoint,
    ];
    for (const [role, endpoint] of endpoints.entries())
      if (endpoint?.kind === "address")
        uses.set(`${at} ${role} ${formatEndpoint(endpoint)}`, endpoint.address);
    for (const end of ends)
      for (const address of possibleAddresses(end, own))
        uses.set(`${end.node.name} ${address.text}`, address);
  }
  return uses;
}

/** Returns the same topology if nothing changes, because the map may have an entry for every node. */
function withPublished(
  topology: Topology,
  keys: ReadonlySet<PublicKey>,
  { published }: EndpointSelector,
): Topology {
  const changed = [...keys].filter(
    (key) => !isSame(published.get(key), topology.publishedEndpoints.get(key)),
  );
  if (changed.length === 0) return topology;
  const publishedEndpoints = new Map(topology.publishedEndpoints);
  for (const key of changed) {
    const endpoint = published.get(key);
    if (endpoint === undefined) publishedEndpoints.delete(key);
    else publishedEndpoints.set(key, endpoint);
  }
  return { ...topology, publishedEndpoints };
}
