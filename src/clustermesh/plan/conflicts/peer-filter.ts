/** Decides which Peers and prefixes of a source must be withheld from one target, and records why. */
import { containsAddress, containsPrefix, type Prefix } from "../../../ip/index.ts";
import { compareBytes } from "../../../mesh/index.ts";
import type { ExportedSegment } from "../export/leaders.ts";
import type { PlanInput, Problem } from "../model.ts";
import { compareByAge, type Member } from "../spec/parse.ts";
import type { Claimants, Conflicts } from "./claims.ts";
import type { Memberships } from "./memberships.ts";
import type { TargetSummary } from "./target.ts";

export interface Target {
  /** The target's entry in the source's mesh. */
  readonly member: Member;
  readonly summary: TargetSummary;
}

/** The conflicts of a source with other clusters, and the information needed to resolve them. */
export interface Contest {
  readonly conflicts: Conflicts;
  readonly memberships: Memberships;
  readonly holderOf: PlanInput["holderOf"];
}

export class PeerFilter {
  readonly problems: Problem[] = [];
  readonly #source: Member;
  readonly #target: Target;
  readonly #contest: Contest | undefined;
  /** The source's networks overlap addresses that the target uses but does not declare. */
  readonly #overlapsTarget: boolean;
  /** The target's pod CIDRs outside its `allowedNetworks`. `findEnclosingNetworks` covers those inside. */
  readonly #undeclaredPods: readonly Prefix[];

  constructor(source: Member, target: Target, contest: Contest | undefined) {
    this.#source = source;
    this.#target = target;
    this.#contest = contest;
    this.#overlapsTarget = source.networks.some((network) => this.#isUsedByTarget(network));
    this.#undeclaredPods = target.summary.pods.filter((pod) => {
      return !target.member.networks.some((network) => containsPrefix(network, pod));
    });
  }

  /** A fast path: true only if `rejectsPeer` and `rejectsPrefix` would neither reject nor report anything. */
  acceptsUnchanged({ publicKey, undeclared }: ExportedSegment, prefixes: readonly Prefix[]): boolean {
    const { foreignKeys, sharedKeys, nodeKeys, accepts } = this.#target.summary;
    return (
      this.#contest === undefined &&
      !this.#overlapsTarget &&
      !(nodeKeys.has(publicKey) || foreignKeys.has(publicKey) || sharedKeys?.has(publicKey)) &&
      !undeclared.some((address) => this.#isTargetAddress(address) || this.#isOtherApiServer(address)) &&
      (accepts === undefined || prefixes.every((prefix) => accepts.accepts(this.#source.name, prefix)))
    );
  }

  /** A Peer is rejected as a whole if its key is already in use in the target. */
  rejectsPeer({ node, publicKey }: ExportedSegment): boolean {
    const { summary, member } = this.#target;
    const foreign = summary.foreignKeys.get(publicKey);
    if (foreign !== undefined) {
      return this.#report("Conflict", `node "${node}" has the same key as unmanaged Peer "${foreign}"`);
    }
    const shared = summary.sharedKeys?.get(publicKey);
    if (shared !== undefined) {
      this.#report(
        "Conflict",
        `node "${node}" keeps its Peer, but unmanaged Peer "${shared}" has the same key`,
      );
    }
    const owner = summary.nodeKeys.has(publicKey)
      ? member
      : this.#winner(this.#contest?.conflicts.keys, publicKey);
    if (owner === this.#source) return false;
    return this.#report(
      "DuplicateKey",
      `node "${node}" has the same key as a node of cluster "${owner.name}"`,
    );
  }

  rejectsPrefix({ node, undeclared }: ExportedSegment, prefix: Prefix): boolean {
    const { summary, member } = this.#target;
    const { text } = prefix;
    const isUndeclared = undeclared.some((address) => address.text === text);
    if (isUndeclared ? this.#isTargetAddress(prefix) : this.#overlapsTarget && this.#isUsedByTarget(prefix)) {
      return this.#report("NetworkInTarget", `node "${node}": ${text} is in use in cluster "${member.name}"`);
    }
    if (isUndeclared && this.#isOtherApiServer(prefix)) {
      const message = `node "${node}": ${text} is another cluster's API server, which "${member.name}" has to reach`;
      return this.#report("NetworkInTarget", message);
    }
    if (summary.accepts?.accepts(this.#source.name, prefix) === false) {
      const message = `cluster "${member.name}" does not accept ${text} from "${this.#source.name}"`;
      return this.#report("NotAccepted", message);
    }
    return (
      this.#contest !== undefined && this.#losesPrefix(this.#contest.conflicts, node, text, isUndeclared)
    );
  }

  #losesPrefix(conflicts: Conflicts, node: string, text: string, isUndeclared: boolean): boolean {
    const [networkOwner] = this.#competitors(conflicts.networks, text);
    if (networkOwner !== undefined) {
      const message = `node "${node}": ${text} is inside the networks of cluster "${networkOwner.name}"`;
      return this.#report("AddressNotAllowed", message);
    }
    const [endpointOwner] = this.#competitors(conflicts.endpoints, text);
    if (endpointOwner !== undefined && !(isUndeclared && this.#holds(this.#source, text))) {
      const message = `node "${node}": ${text} contains an endpoint of cluster "${endpointOwner.name}" and is not routed through the tunnel`;
      return this.#report("EndpointInNetwork", message);
    }
    const winner = this.#winner(conflicts.addresses, text);
    if (winner === this.#source) return false;
    const message = `node "${node}": ${text} is also claimed by cluster "${winner.name}", which keeps it`;
    return this.#report("DuplicateNetwork", message);
  }

  /** The other claimants that matter in this target: those whose mesh contains it. */
  #competitors(claimants: Claimants | undefined, claim: string): Member[] {
    const { cluster } = this.#target.member;
    return (
      claimants?.get(claim)?.filter(({ mesh }) => this.#contest?.memberships.has(mesh.id, cluster)) ?? []
    );
  }

  /** The current holder keeps a claim. Otherwise the older mesh wins, and then the first member by name. */
  #winner(claimants: Claimants | undefined, claim: string): Member {
    const competitors = this.#competitors(claimants, claim);
    if (competitors.length === 0) return this.#source;
    const ranked = [this.#source, ...competitors].sort(
      (a, b) => compareByAge(a.mesh, b.mesh) || compareBytes(a.name, b.name),
    );
    return ranked.find((member) => this.#holds(member, claim)) ?? ranked[0] ?? this.#source;
  }

  #holds({ mesh, name }: Member, claim: string): boolean {
    const holder = this.#contest?.holderOf(this.#target.member.cluster, claim);
    return holder?.mesh === mesh.id && holder.source === name;
  }

  #isTargetAddress(host: Prefix): boolean {
    const isHost = this.#target.summary.hosts.has(host.text);
    return isHost || this.#undeclaredPods.some((pod) => containsAddress(pod, host.base));
  }

  /** Whether the controller in the target reaches the API server of a cluster other than the source there. */
  #isOtherApiServer(host: Prefix): boolean {
    const clusters = this.#target.summary.servers?.get(host.text);
    return clusters !== undefined && !clusters.includes(this.#source.cluster);
  }

  #isUsedByTarget(prefix: Prefix): boolean {
    const { prefixes, pods } = this.#target.summary;
    return prefixes.within(prefix).length > 0 || pods.some((pod) => containsPrefix(pod, prefix));
  }

  #report(reason: Problem["reason"], message: string): true {
    this.problems.push({ reason, message });
    return true;
  }
}
