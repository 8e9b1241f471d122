/** Keeps the last plan, and derives the next one from it where that gives the same result as planning afresh. */
import type { Address } from "../../ip/index.ts";
import { isSessionAlive, type PublicKey } from "../../wireguard/index.ts";
import { isEndpointCurrent } from "../facts/discovered-endpoints.ts";
import { parseNode } from "../facts/mesh.ts";
import { meshLevel } from "../facts/mode.ts";
import { keepaliveOf } from "../facts/nat.ts";
import { peerFacts } from "../facts/peer.ts";
import type { ReadyNode } from "../facts/readiness.ts";
import type { NodeObject, PeerObject } from "../objects.ts";
import type { EndpointProgress, LearnedEndpoint, PathMtu, PlanInput } from "../options.ts";
import { type MemberPlan, planMember } from "../plan/clone.ts";
import type { Plan } from "../plan/plan.ts";
import { gatewaysOf, type Tunnels } from "./excerpt.ts";
import { hostFingerprint, nodeText, peerText } from "./fingerprint.ts";
import { MeshIndex } from "./mesh-index.ts";
import { changedReports, type ObjectChange, readNodeChange, readPeerChange } from "./object-changes.ts";
import { findByName } from "./patch.ts";
import { isSame } from "./same.ts";
import { type EndpointChange, NO_CHANGES, type PlanBasis, type PlanUpdate, updatePlan } from "./update.ts";

/** A plan that was updated for a changed object is replaced after this time, so that no mistake can last. */
const MAX_AGE_SECONDS = 600;

/** With more changed tunnels than this, planning the whole mesh is about as fast. */
const MAX_REPLANNED_TUNNELS = 32;

export type MeshChange =
  | ({ readonly kind: "node" } & ObjectChange<NodeObject>)
  | ({ readonly kind: "peer" } & ObjectChange<PeerObject>)
  /** The tunnel's `EndpointProgress` changed. */
  | { readonly kind: "tunnel"; readonly publicKey: PublicKey };

type Progress = Tunnels["progress"];
type Digest = (text: string) => string;

export class IncrementalPlanner {
  readonly #digest: Digest;
  #last: LastPlan | undefined;

  /** @param digest shortens the text of each object, which is kept to recognize changes */
  constructor(digest: Digest = (text) => text) {
    this.#digest = digest;
  }

  /** Plans like `planMember`, but returns the last plan, or an update of it, if the input is about the same. */
  plan(input: PlanInput): MemberPlan {
    const last = this.#last;
    // Lets the old indexes be collected while the new plan is built.
    this.#last = undefined;
    if (last?.catchUp(input)) {
      this.#last = last;
      return { plan: last.plan };
    }
    const lookups = new Lookups();
    const result = planMember(lookups.recording(input));
    const { ready, topology } = result.plan;
    if (ready && topology.unnumbered.length === 0)
      this.#last = new LastPlan(result.plan, input, lookups, this.#digest);
    return result;
  }

  /**
   * Applies one change to the last plan, as if it had happened just before the host was last observed.
   * @returns undefined if the change needs `plan`
   */
  update(change: MeshChange, progress: Progress): PlanUpdate | undefined {
    return this.#last?.update(change, progress);
  }
}

class LastPlan implements PlanBasis {
  plan: Plan;
  tunnels: ReturnType<typeof copyTunnels>;
  readonly index: MeshIndex;
  readonly input: PlanBasis["input"];
  readonly pathMtus: PlanBasis["pathMtus"];
  readonly #lookups: Lookups;
  readonly #digest: Digest;
  readonly #host: unknown;
  /** The keys of the nodes outside the topology. No excerpt has them, but a stale leader keeps its tunnel. */
  readonly #absentKeys: ReadonlySet<PublicKey>;
  #firstUpdatedAt: number | undefined;
  readonly #hashes: Readonly<Record<"node" | "peer", Map<string, string>>>;

  constructor(plan: Plan, input: PlanInput, lookups: Lookups, digest: Digest) {
    const { nodes, peers, own, hostname, accepts, options } = input;
    const { mode } = plan;
    const context = { mode, level: meshLevel(nodes), topologyLabel: options.topologyLabel };
    const facts = {
      nodes: nodes.map((node) => parseNode(node, context).facts),
      peers: peers.map((peer) => peerFacts(peer, accepts, mode).facts),
    };
    this.plan = plan;
    this.tunnels = copyTunnels(input);
    this.index = new MeshIndex(plan, facts, input);
    const keys = facts.nodes.flatMap(({ publicKey }) => publicKey ?? []);
    this.#absentKeys = new Set(keys.filter((key) => this.index.segmentOf(key) === undefined));
    this.input = {
      ...input,
      ...context,
      nodes: nodes.filter(({ metadata }) => metadata.name === hostname),
      peers: [],
      liveness: undefined,
      own: { ...own, learned: [], endpointProgress: undefined, deviceEndpoints: [], pathMtus: undefined },
    };
    this.pathMtus = own.pathMtus;
    this.#lookups = lookups;
    this.#digest = digest;
    this.#host = hostFingerprint(input, mode, this.index);
    this.#hashes = {
      node: new Map(nodes.map((node) => [node.metadata.name, this.#digest(nodeText(node))])),
      peer: new Map(peers.map((peer) => [peer.metadata.name, this.#digest(peerText(peer))])),
    };
  }

  /** Returns whether `plan` is now the plan for this input. If not, this object must not be used again. */
  catchUp(input: PlanInput): boolean {
    const { node, peer } = this.#hashes;
    const isUnchanged =
      Math.abs(input.now - (this.#firstUpdatedAt ?? input.now)) < MAX_AGE_SECONDS &&
      input.nodes.length === node.size &&
      input.peers.length === peer.size &&
      input.nodes.every((each) => node.get(each.metadata.name) === this.#digest(nodeText(each))) &&
      input.peers.every((each) => peer.get(each.metadata.name) === this.#digest(peerText(each))) &&
      isSame(this.#host, hostFingerprint(input, this.plan.mode, this.index)) &&
      this.#lookups.areUnchanged(input);
    if (!isUnchanged) return false;

    const tunnels = copyTunnels(input);
    const known = [this.tunnels, tunnels].flatMap(({ learned, progress }) => [
      ...learned.keys(),
      ...(progress?.keys() ?? []),
    ]);
    const changed = [...new Set(known)].filter(
      (key) => !isSame(this.#tunnelState(key, this.tunnels), this.#tunnelState(key, tunnels)),
    );
    if (changed.length > MAX_REPLANNED_TUNNELS) return false;
    const done = new Set<PublicKey>();
    for (const key of changed) {
      if (done.has(key)) continue;
      const update = this.#commit({ keys: [key], tunnels });
      if (update === undefined) return false;
      for (const each of update.keys) done.add(each);
    }
    this.tunnels = tunnels;
    return true;
  }

  update(change: MeshChange, progress: Progress): PlanUpdate | undefined {
    const tunnels = { ...this.tunnels, progress };
    if (change.kind === "tunnel") return this.#commit({ keys: [change.publicKey], tunnels });
    const { name } = change.object.metadata;
    const hashes = this.#hashes[change.kind];
    const [before, after] =
      change.kind === "node"
        ? [this.#digest(nodeText(change.previous)), this.#digest(nodeText(change.object))]
        : [this.#digest(peerText(change.previous)), this.#digest(peerText(change.object))];
    // This host's Node also decides which annotations the agent writes.
    if (change.kind === "node" && name === this.input.hostname) return undefined;
    if (hashes.get(name) === after) return this.#unchanged;
    if (hashes.get(name) !== before) return undefined;
    const update =
      change.kind === "node" ? this.#updateNode(change, tunnels) : this.#updatePeer(change, tunnels);
    if (update === undefined) return undefined;
    hashes.set(name, after);
    this.#firstUpdatedAt ??= tunnels.now;
    return update;
  }

  get #unchanged(): PlanUpdate {
    return { plan: this.plan, changes: NO_CHANGES, tunnels: [], keys: [], addresses: [] };
  }

  #updateNode(change: ObjectChange<NodeObject>, tunnels: Tunnels): PlanUpdate | undefined {
    const { index } = this;
    const read = readNodeChange(change, this.input);
    if (read?.fields === undefined) return read && this.#unchanged;
    const position = (read.publicKey && index.segmentOf(read.publicKey)) ?? -1;
    const segment = this.plan.topology.segments[position];
    const old = findByName(segment?.members ?? [], change.object.metadata.name);
    if (segment === undefined || old === undefined || index.hasConflict(old.publicKey)) return undefined;
    const node = { ...old, ...read.fields };

    const hasMoved = !isSame(old.endpoints, node.endpoints);
    const isShared = () =>
      old.endpoints.some((each) => index.announcers(each) > 1) ||
      node.endpoints.some((each) => index.announcers(each) > 0);
    const hasNewCordon = old.isCordoned !== node.isCordoned;
    if ((hasMoved && isShared()) || (hasNewCordon && gatewaysOf(segment).includes(old))) return undefined;
    const entries = [...changedReports(old, node)];
    if (!entries.every(([key, endpoint]) => !endpoint || this.#isOwnOrOrdinary(key, endpoint.address)))
      return undefined;
    const from = { segment: position, reporter: node.name };
    const reports = new Map(entries.map(([key, endpoint]) => [key, index.reportsWith(key, from, endpoint)]));

    const keys = hasMoved || hasNewCordon ? [node.publicKey] : [];
    const update = this.#commit({ node, reports, keys, tunnels });
    if (update === undefined) return undefined;
    index.replaceEndpoints(old.endpoints, node.endpoints);
    for (const [key, all] of reports) index.replaceReports(key, all);
    return update;
  }

  #updatePeer(change: ObjectChange<PeerObject>, tunnels: Tunnels): PlanUpdate | undefined {
    const read = readPeerChange(change, this.input);
    if (read?.fields === undefined) return read && this.#unchanged;
    const old = findByName(this.plan.topology.peers, change.object.metadata.name)?.facts;
    return old && this.#commit({ peer: { ...old, ...read.fields }, keys: [old.publicKey], tunnels });
  }

  #commit(change: EndpointChange): PlanUpdate | undefined {
    const keys = [...change.keys, ...(change.reports?.keys() ?? [])];
    const update = keys.some((key) => this.#absentKeys.has(key)) ? undefined : updatePlan(this, change);
    if (update === undefined) return undefined;
    this.plan = update.plan;
    this.#lookups.recordPaths(update.addresses, this.pathMtus?.(update.addresses));
    for (const key of update.keys) {
      const progress = change.tunnels.progress?.get(key);
      if (progress === undefined) this.tunnels.progress?.delete(key);
      else this.tunnels.progress?.set(key, copyProgress(progress));
    }
    return update;
  }

  #nodeOf(publicKey: PublicKey): ReadyNode | undefined {
    const segment = this.plan.topology.segments[this.index.segmentOf(publicKey) ?? -1];
    return segment?.members.find((node) => node.publicKey === publicKey);
  }

  /** Another node's internal IP would be a conflict that the index does not know. */
  #isOwnOrOrdinary(publicKey: PublicKey, address: Address): boolean {
    const isOwn = () =>
      this.#nodeOf(publicKey)?.hosts.some(({ base }) => base.text === address.text) === true;
    return this.index.isOrdinary(address) || isOwn();
  }

  /** Times matter to the planner only through these predicates. */
  #tunnelState(key: PublicKey, { now, learned, progress }: Tunnels): unknown {
    const entry = learned.get(key);
    if (entry === undefined) return [progress?.get(key)];
    const owner = this.#nodeOf(key) ?? this.plan.topology.peers[this.index.peerOf(key) ?? -1]?.facts;
    const isCurrent = isEndpointCurrent(entry, keepaliveOf(owner ?? { persistentKeepalive: 0 }), now);
    const { endpoint, latestHandshake } = entry;
    return [
      progress?.get(key),
      endpoint,
      latestHandshake > 0,
      isSessionAlive(latestHandshake, now),
      isCurrent,
    ];
  }
}

/** The agent changes its `EndpointProgress` objects in place. */
function copyTunnels({ now, own: { learned, endpointProgress } }: PlanInput) {
  const progress = endpointProgress && new Map<PublicKey, EndpointProgress>();
  for (const [key, value] of endpointProgress ?? []) progress?.set(key, copyProgress(value));
  return {
    now,
    learned: new Map<PublicKey, LearnedEndpoint>(learned.map((each) => [each.publicKey, each])),
    progress,
  };
}

function copyProgress({
  announced,
  answered,
  isRecent,
  isSearching,
  skipped,
}: EndpointProgress): EndpointProgress {
  return { announced, answered, isRecent, isSearching, skipped };
}

/** The DNS answers and path MTUs that a plan used. */
class Lookups {
  readonly #names = new Map<string, readonly Address[] | undefined>();
  readonly #addresses: Address[] = [];
  readonly #paths: (PathMtu | undefined)[] = [];

  recording(input: PlanInput): PlanInput {
    const { resolve, own } = input;
    const { pathMtus } = own;
    const recordPaths = (addresses: readonly Address[]) => this.recordPaths(addresses, pathMtus?.(addresses));
    return {
      ...input,
      resolve: (name) => this.#names.set(name, resolve(name)).get(name),
      own: { ...own, pathMtus: pathMtus && recordPaths },
    };
  }

  recordPaths(addresses: readonly Address[], paths: readonly (PathMtu | undefined)[] = []) {
    for (const [i, address] of addresses.entries()) {
      this.#addresses.push(address);
      this.#paths.push(paths[i]);
    }
    return paths;
  }

  areUnchanged({ resolve, own: { pathMtus } }: PlanInput): boolean {
    return (
      [...this.#names].every(([name, addresses]) => isSame(addresses, resolve(name))) &&
      (pathMtus === undefined || isSame(this.#paths, pathMtus(this.#addresses)))
    );
  }
}
