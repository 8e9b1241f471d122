/**
 * Derives the next plan from the last one where that gives the same result as planning afresh: for one changed
 * object or tunnel, and for a resync whose input is the same apart from what the tunnels did.
 */
import type { Address } from "../../ip/index.ts";
import { isSessionAlive, type PublicKey } from "../../wireguard/index.ts";
import { isEndpointCurrent } from "../facts/discovered-endpoints.ts";
import { parseNode } from "../facts/mesh.ts";
import { meshLevel } from "../facts/mode.ts";
import { keepaliveOf } from "../facts/nat.ts";
import { peerFacts } from "../facts/peer.ts";
import type { NodeObject, PeerObject } from "../objects.ts";
import type { EndpointProgress, PlanInput } from "../options.ts";
import { type MemberPlan, planMember } from "../plan/clone.ts";
import type { Plan } from "../plan/plan.ts";
import { mapInSteps, type Steps } from "../steps.ts";
import { type Dependencies, findDependencies } from "./dependencies.ts";
import { replaceEndpoints, type Tunnels } from "./endpoints.ts";
import { type Digest, type Fingerprint, fingerprintOf, Lookups, nodeText, peerText } from "./fingerprint.ts";
import { type ObjectChange, type ObjectContext, readNodeChange, readPeerChange } from "./object-changes.ts";
import { isSame } from "./same.ts";
import type { PathChange } from "./table.ts";

/** A plan that was updated for a changed object is replaced after this time, so that no mistake can last. */
const MAX_AGE_SECONDS = 600;

export type MeshChange =
  | ({ readonly kind: "node" } & ObjectChange<NodeObject>)
  | ({ readonly kind: "peer" } & ObjectChange<PeerObject>)
  /** The tunnel's `EndpointProgress` changed. */
  | { readonly kind: "tunnel"; readonly publicKey: PublicKey };

export interface CurrentPlan extends MemberPlan {
  /** What the plan was computed from. Without it, every change takes a full plan. */
  readonly basis?: PlanBasis | undefined;
}

interface PlanBasis extends ObjectContext {
  readonly tunnels: ReturnType<typeof copyTunnels>;
  readonly fingerprint: Fingerprint;
  readonly lookups: Lookups;
  /** The addresses in routed ranges that the device sent to. */
  readonly deviceEndpoints: readonly Address[];
  /** When a changed object first updated the plan, in Unix seconds. */
  readonly firstUpdatedAt?: number;
}

/**
 * Plans like `planMember`, but reuses the last plan if it can.
 * @param digest shortens the text of each object, which is kept to recognize changes
 */
export function* replan(
  observed: PlanInput,
  last: CurrentPlan | undefined,
  digest: Digest,
): Steps<CurrentPlan> {
  const tunnels = copyTunnels(observed);
  const input = { ...observed, own: { ...observed.own, endpointProgress: tunnels.progress } };
  const fingerprint = yield* fingerprintOf(input, digest);
  yield;
  if (last?.basis && (yield* isUnchanged(last.basis, input, fingerprint))) {
    const keys = changedTunnels(last.plan, last.basis.tunnels, tunnels);
    yield;
    const plan =
      keys.length === 0 ? last.plan : replaceEndpoints(last.plan, last.basis, { keys, tunnels })?.plan;
    if (plan !== undefined) return { plan, basis: { ...last.basis, tunnels } };
  }
  const lookups = new Lookups();
  const recorded = lookups.recording(input);
  const result = yield* planMember(recorded);
  const { plan } = result;
  if (!plan.ready || plan.topology.unnumbered.length > 0) return result;
  yield;

  const { nodes, peers, own, accepts, options } = recorded;
  const parsing = { mode: plan.mode, level: meshLevel(nodes), topologyLabel: options.topologyLabel };
  const facts = {
    nodes: yield* mapInSteps(nodes, (node) => parseNode(node, parsing).facts),
    peers: yield* mapInSteps(peers, (peer) => peerFacts(peer, accepts, plan.mode).facts),
  };
  const dependencies = yield* findDependencies(plan, facts, recorded);
  yield;
  const deviceEndpoints = routedEndpoints(recorded, dependencies);
  const host = { ...own, learned: [], endpointProgress: undefined, deviceEndpoints: [] };
  const kept = { ...recorded, nodes: [], peers: [], liveness: undefined, own: host };
  return {
    plan,
    basis: { input: kept, parsing, tunnels, dependencies, fingerprint, lookups, deviceEndpoints },
  };
}

/**
 * Applies one change to a plan, as if it had happened just before the host was last observed. Returns undefined if
 * the change needs `replan`. Otherwise the old basis must not be used again.
 */
export function applyMeshChange(
  { plan, basis }: CurrentPlan,
  change: MeshChange,
  progress: Tunnels["progress"],
): (PathChange & CurrentPlan) | undefined {
  if (basis === undefined) return undefined;
  const object = change.kind === "tunnel" ? undefined : readObject(change, plan, basis);
  const read = change.kind === "tunnel" ? { keys: [change.publicKey] } : object?.change;
  const tunnels = { ...basis.tunnels, progress };
  const replaced = read && replaceEndpoints(plan, basis, { ...read, tunnels });
  if (replaced === undefined) return undefined;

  for (const key of replaced.keys) {
    const observed = progress?.get(key);
    if (observed === undefined) basis.tunnels.progress?.delete(key);
    else basis.tunnels.progress?.set(key, copyProgress(observed));
  }
  object?.digests.set(object.name, object.digest);
  return { ...replaced, basis: object ? { firstUpdatedAt: tunnels.now, ...basis } : basis };
}

/** Undefined unless the plan was computed from the previous or the new version of the object. */
function readObject(change: Exclude<MeshChange, { kind: "tunnel" }>, plan: Plan, basis: PlanBasis) {
  const { name } = change.object.metadata;
  // This host's Node also decides which annotations the agent writes.
  if (change.kind === "node" && name === basis.input.hostname) return undefined;
  const digests = basis.fingerprint[change.kind];
  const texts =
    change.kind === "node"
      ? [change.previous, change.object].map(nodeText)
      : [change.previous, change.object].map(peerText);
  const [previous, digest = ""] = texts.map(basis.fingerprint.digest);
  if (digests.get(name) === digest) return { name, digests, digest, change: { keys: [] } };
  if (digests.get(name) !== previous) return undefined;
  const read =
    change.kind === "node" ? readNodeChange(change, plan, basis) : readPeerChange(change, plan, basis);
  return { name, digests, digest, change: read };
}

function* isUnchanged(basis: PlanBasis, input: PlanInput, fingerprint: Fingerprint): Steps<boolean> {
  const { firstUpdatedAt = input.now, dependencies } = basis;
  if (Math.abs(input.now - firstUpdatedAt) >= MAX_AGE_SECONDS) return false;
  if (!isSame(basis.fingerprint, fingerprint)) return false;
  yield;
  const deviceEndpoints = routedEndpoints(input, dependencies);
  yield;
  return isSame(basis.deviceEndpoints, deviceEndpoints) && basis.lookups.areUnchanged(input);
}

function routedEndpoints({ own }: PlanInput, dependencies: Dependencies): Address[] {
  return own.deviceEndpoints?.filter((address) => dependencies.isInRoutedRange(address)) ?? [];
}

/** Times matter to the planner only through the predicates that this compares. */
function changedTunnels({ topology }: Plan, before: Tunnels, after: Tunnels): PublicKey[] {
  const owners = [
    ...topology.segments.flatMap(({ members }) => members),
    ...topology.peers.map(({ facts }) => facts),
  ];
  const keepalives = new Map(owners.map((owner) => [owner.publicKey, owner.persistentKeepalive]));
  const stateOf = (key: PublicKey, { now, learned, progress }: Tunnels) => {
    const entry = learned.get(key);
    if (entry === undefined) return [progress?.get(key)];
    const { endpoint, latestHandshake } = entry;
    const isCurrent = isEndpointCurrent(
      entry,
      keepaliveOf({ persistentKeepalive: keepalives.get(key) ?? 0 }),
      now,
    );
    return [
      progress?.get(key),
      endpoint,
      latestHandshake > 0,
      isSessionAlive(latestHandshake, now),
      isCurrent,
    ];
  };
  const keys = [before, after].flatMap(({ learned, progress }) => [
    ...learned.keys(),
    ...(progress?.keys() ?? []),
  ]);
  return [...new Set(keys)].filter((key) => !isSame(stateOf(key, before), stateOf(key, after)));
}

/** The agent changes its `EndpointProgress` objects in place, also between two steps of a plan. */
function copyTunnels({ now, own: { learned, endpointProgress } }: PlanInput) {
  const progress = endpointProgress && new Map<PublicKey, EndpointProgress>();
  for (const [key, value] of endpointProgress ?? []) progress?.set(key, copyProgress(value));
  return { now, learned: new Map(learned.map((each) => [each.publicKey, each])), progress };
}

function copyProgress({
  announced,
  answered,
  relay,
  isRecent,
  isSearching,
  skipped,
}: EndpointProgress): EndpointProgress {
  return { announced, answered, relay, isRecent, isSearching, skipped };
}
