/**
 * The state that the planner keeps between plans, so that the cost of a plan follows the size of the change.
 * The caches never affect the value of a plan. They do preserve object identity: a `MemberPlan`, `PairPlan`
 * or Peer whose inputs are unchanged is the same object as before, which lets the controller skip it.
 */
import { meshMode, type NodeObject } from "../../mesh/index.ts";
import type { PublicKey } from "../../wireguard/index.ts";
import type { ClusterMeshObject } from "../api/types.ts";
import {
  type Claims,
  type Conflicts,
  claimsOf,
  findDuplicates,
  findEnclosedEndpoints,
  findEnclosingNetworks,
} from "./conflicts/claims.ts";
import type { Contest } from "./conflicts/peer-filter.ts";
import {
  discoveredBy,
  electDiscoveredEndpoints,
  parseTargetNode,
  summarizeTarget,
  type TargetSummary,
} from "./conflicts/target.ts";
import { buildExport, type ClusterExport } from "./export/cluster-export.ts";
import { isRoaming } from "./export/endpoint.ts";
import { parseSourceNode } from "./export/node.ts";
import { haveSameArgs, isEqual, memoize, memoizeEach, neverReuse, reuseEqualFields } from "./memoize.ts";
import type { ClusterId, ClusterView, MemberPlan, MeshId, NodeRoles, PairPlan } from "./model.ts";
import {
  type Audience,
  type Baseline,
  buildBaseline,
  type ChangedDrafts,
  changedDrafts,
} from "./peers/baseline.ts";
import { planCededPair, planPair } from "./peers/pair.ts";
import { isIdentityMismatch, meshIdOf } from "./spec/identity.ts";
import { findBlockedMeshes } from "./spec/overlap.ts";
import { type Member, type ParsedMesh, parseMesh } from "./spec/parse.ts";

/** Holds the per-cluster caches, and memoizes the stages that read all meshes at once. */
export class PlanCache {
  readonly blockedMeshes = memoize(findBlockedMeshes);
  readonly roamingKeys = memoize((exports: readonly ClusterExport[]): ReadonlySet<PublicKey> => {
    return new Set(exports.flatMap(({ roamingKeys }) => roamingKeys));
  });
  readonly #duplicateKeys = memoize(findDuplicates, neverReuse);
  readonly #duplicateAddresses = memoize(findDuplicates, neverReuse);
  readonly #enclosedEndpoints = memoize(findEnclosedEndpoints, neverReuse);
  readonly #enclosingNetworks = memoize(findEnclosingNetworks, neverReuse);
  #meshes = new Map<MeshId, { readonly object: ClusterMeshObject; readonly parsed: ParsedMesh }>();
  readonly #sources = new WeakMap<Member, SourceCache>();
  #targets = new Map<ClusterId, TargetCache>();

  parseMeshes(objects: readonly ClusterMeshObject[]): ParsedMesh[] {
    const entries = objects.map((object) => {
      const last = this.#meshes.get(meshIdOf(object));
      return last?.object === object ? last : { object, parsed: parseMesh(object, last?.parsed) };
    });
    this.#meshes = new Map(entries.map((entry) => [entry.parsed.settings.id, entry]));
    return entries.map(({ parsed }) => parsed);
  }

  /** Editing an entry creates a new `Member`, and therefore a new cache. */
  source(member: Member): SourceCache {
    const cache = this.#sources.get(member) ?? new SourceCache(member);
    this.#sources.set(member, cache);
    return cache;
  }

  /** Omits members without conflicts. Each kind of conflict is recomputed only if its claims change. */
  conflicts(claims: readonly Claims[], members: readonly Member[]): ReadonlyMap<Member, Conflicts> {
    const all = <Kind extends keyof Claims>(kind: Kind) => claims.map((each) => each[kind]);
    const sources = all("member");
    const keys = this.#duplicateKeys(sources, all("keys"));
    const addresses = this.#duplicateAddresses(sources, all("undeclared"));
    const endpoints = this.#enclosedEndpoints(sources, all("undeclared"), all("lans"), all("endpoints"));
    const networks = this.#enclosingNetworks(sources, all("undeclared"), members);
    return new Map(
      sources.flatMap((member, i) => {
        const found = {
          keys: keys[i],
          addresses: addresses[i],
          endpoints: endpoints[i],
          networks: networks[i],
        };
        return Object.values(found).some((claimants) => claimants?.size) ? [[member, found]] : [];
      }),
    );
  }

  summarizeTargets(
    views: ReadonlyMap<ClusterId, ClusterView>,
    roamingKeys: ReadonlySet<PublicKey>,
  ): ReadonlyMap<ClusterId, TargetSummary> {
    const entries = [...views].map(([id, view]) => ({
      id,
      view,
      cache: this.#targets.get(id) ?? new TargetCache(),
    }));
    this.#targets = new Map(entries.map(({ id, cache }) => [id, cache]));
    return new Map(entries.map(({ id, view, cache }) => [id, cache.summarize(view, roamingKeys)]));
  }
}

/** Caches the summary of one cluster as a target. Most Node updates leave the summary unchanged. */
class TargetCache {
  readonly #nodes = memoizeEach(parseTargetNode);
  readonly #reports = memoizeEach(discoveredBy);
  readonly #discovered = memoize(electDiscoveredEndpoints);
  readonly #summary = memoize(summarizeTarget, neverReuse);
  readonly #restrictions = memoize((view: ClusterView) => ({
    apiServer: view.apiServer,
    servers: view.servers,
    foreignKeys: view.foreignKeys,
    sharedKeys: view.sharedKeys,
    accepts: view.accepts,
  }));

  summarize(view: ClusterView, roamingKeys: ReadonlySet<PublicKey>): TargetSummary {
    // The discovered-endpoints annotations are large, and only matter if some node has no endpoint.
    const reports = roamingKeys.size === 0 ? [] : this.#reports(view.nodes, roamingKeys);
    return this.#summary(this.#nodes(view.nodes), this.#restrictions(view), this.#discovered(reports));
  }
}

/** The members of a mesh as targets of one source. The lists are parallel. */
export interface Targets {
  readonly members: readonly Member[];
  /** Undefined for a cluster that is unlisted or mismatched, and therefore gets no Peers. */
  readonly summaries: readonly (TargetSummary | undefined)[];
  /** The mesh that manages each pair. Empty if the source is in only one mesh. */
  readonly writers: readonly (MeshId | undefined)[];
}

/** The last plan of one source in one target, with its inputs. */
interface PairCache {
  readonly baseline: Baseline;
  readonly target: TargetSummary;
  readonly writer: MeshId | undefined;
  readonly plan: PairPlan;
}

interface BaselineUpdate {
  readonly baseline: Baseline;
  readonly previous?: Baseline | undefined;
  readonly changed?: ChangedDrafts | undefined;
}

/** Caches the export of one member, and its Peers in every target. */
export class SourceCache {
  readonly claims = memoize(claimsOf, reuseEqualFields);
  readonly #member: Member;
  readonly #mode = memoize((nodes: readonly NodeObject[]) => meshMode(nodes));
  readonly #nodes = memoizeEach(parseSourceNode);
  readonly #isMismatched = memoize(isIdentityMismatch);
  readonly #uncontestedPlan = memoize(this.#plan.bind(this), neverReuse);
  #export: { inputs: readonly unknown[]; roles: NodeRoles; readonly result: ClusterExport } | undefined;
  /** By `audienceKey`. */
  #baselines = new Map<string, Baseline>();
  #pairs = new Map<Member, PairCache>();

  constructor(member: Member) {
    this.#member = member;
  }

  isMismatched({ nodes }: ClusterView): boolean {
    return this.#isMismatched(this.#member.networks, nodes);
  }

  export(view: ClusterView, roles: NodeRoles): ClusterExport {
    const mode = this.#mode(view.nodes);
    const inputs = [this.#nodes(view.nodes, this.#member, mode), mode, view.stale] as const;
    const last = this.#export;
    // The status catches up with every export. Rebuilding it with its own roles would give the same result.
    const isCurrent =
      last !== undefined &&
      haveSameArgs(inputs, last.inputs) &&
      (isEqual(roles, last.roles) || haveSameRoles(roles, last.result.summary));
    const result = isCurrent ? last.result : buildExport(this.#member, ...inputs, roles, last?.result);
    this.#export = { inputs, roles, result };
    return result;
  }

  /**
   * @param contest Set if the member has conflicts. Their outcome depends on the Peers that exist now, so
   * such a member is planned again every time.
   */
  plan(
    exported: ClusterExport | undefined,
    { isMismatched, isConfirmed }: { readonly isMismatched: boolean; readonly isConfirmed: boolean },
    { members, summaries, writers }: Targets,
    contest: Contest | undefined,
  ): MemberPlan {
    const args = [exported, isMismatched, isConfirmed, members, summaries, writers] as const;
    return contest === undefined ? this.#uncontestedPlan(...args) : this.#plan(...args, contest);
  }

  #plan(
    exported: ClusterExport | undefined,
    isMismatched: boolean,
    isConfirmed: boolean,
    members: Targets["members"],
    summaries: Targets["summaries"],
    writers: Targets["writers"],
    contest?: Contest,
  ): MemberPlan {
    const source = this.#member;
    const updates = new Map<string, BaselineUpdate>();
    const pairs = new Map<Member, PairCache>();
    for (const [i, member] of members.entries()) {
      const target = summaries[i];
      if (exported === undefined || target === undefined || member === source) continue;
      const audience = audienceOf(exported, target);
      const key = audienceKey(audience);
      const update = updates.get(key) ?? this.#updateBaseline(exported, audience);
      updates.set(key, update);
      pairs.set(member, this.#planPair(update, member, target, writers[i], contest));
    }
    this.#baselines = new Map([...updates].map(([key, { baseline }]) => [key, baseline]));
    this.#pairs = contest === undefined ? pairs : new Map();
    return {
      name: source.name,
      cluster: source.cluster,
      exported: exported?.summary,
      targets: new Map([...pairs].map(([{ name }, { plan }]) => [name, plan])),
      warnings: exported?.warnings ?? source.warnings,
      ...(exported?.gateways.length ? { gateways: exported.gateways } : {}),
      ...(isMismatched ? { mismatchedNetworks: source.networks } : {}),
      ...(isConfirmed ? { isConfirmed } : {}),
    };
  }

  #updateBaseline(exported: ClusterExport, audience: Audience): BaselineUpdate {
    const previous = this.#baselines.get(audienceKey(audience));
    if (previous?.exported === exported) return { baseline: previous };
    const baseline = buildBaseline(this.#member, exported, audience, previous);
    return { baseline, previous, changed: previous && changedDrafts(baseline, previous) };
  }

  #planPair(
    { baseline, previous, changed }: BaselineUpdate,
    member: Member,
    target: TargetSummary,
    writer: MeshId | undefined,
    contest: Contest | undefined,
  ): PairCache {
    const cached = contest === undefined ? this.#pairs.get(member) : undefined;
    const last = cached?.target === target && cached.writer === writer ? cached : undefined;
    if (last?.baseline === baseline) return last;
    if (writer !== undefined && writer !== this.#member.mesh.id) {
      return { baseline, target, writer, plan: planCededPair(baseline, member, writer) };
    }
    // An unchanged target that accepted the whole previous baseline only has to check the changed Peers.
    const acceptedAll = last !== undefined && last.plan === previous?.plan;
    const plan = planPair(baseline, { member, summary: target }, contest, acceptedAll ? changed : undefined);
    return { baseline, target, writer, plan };
  }
}

function haveSameRoles(a: NodeRoles, b: NodeRoles): boolean {
  return a.anchor === b.anchor && isEqual(a.leaders, b.leaders);
}

function audienceOf(exported: ClusterExport, target: TargetSummary): Audience {
  return {
    families: target.families,
    takesStandbys: target.hasFailover && exported.standbys.length > 0,
    // Only a source with failover gets the Peers of the target's standbys, and so can answer them.
    takesWitnesses: target.needsWitnesses && exported.hasFailover,
    offersPause: target.offersPause,
    usesInternalIPs: !target.hasEndpoint && mayShareNetwork(exported, target),
  };
}

/** Clusters that use the same address are on different networks. */
function mayShareNetwork({ segments }: ClusterExport, target: TargetSummary): boolean {
  return segments.every(
    ({ endpoints, hosts, undeclared }) =>
      isRoaming(endpoints) &&
      endpoints.announced === undefined &&
      ![...hosts, ...undeclared].some(({ text }) => target.hosts.has(text)),
  );
}

function audienceKey(audience: Audience): string {
  return Object.values(audience).join(" ");
}
