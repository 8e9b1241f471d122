/** Detects overlapping networks, and decides which mesh they block. */
import { containsPrefix, createPrefixIndex, type Prefix, type PrefixIndex } from "../../../ip/index.ts";
import { compareBytes } from "../../../mesh/index.ts";
import type { Blocked, MeshId } from "../model.ts";
import type { Member, MeshSettings, ParsedMesh } from "./parse.ts";

interface NetworkClaim {
  readonly member: Member;
  readonly prefix: Prefix;
  /** The mesh's status already lists this network. */
  readonly isRecorded: boolean;
}

/**
 * Finds the meshes that are invalid or have overlapping networks.
 *
 * Networks of two meshes conflict only if the meshes share a cluster, which would get routes for both. A
 * claim recorded in the status beats a new one; otherwise the older mesh wins. A blocked mesh keeps its
 * recorded claims, because its Peers still exist, but its new claims block no other mesh.
 * @param meshes Sorted by `compareByAge`.
 */
export function findBlockedMeshes(meshes: readonly ParsedMesh[]): ReadonlyMap<MeshId, Blocked> {
  const blocked = new Map<MeshId, Blocked>();
  const ranked = new Map(
    meshes.map((mesh, rank) => {
      const clusters = new Set(mesh.members.map(({ cluster }) => cluster));
      return [mesh.settings.id, { mesh, rank, clusters, claims: networkClaims(mesh) }];
    }),
  );
  const index = createPrefixIndex(
    [...ranked.values()].flatMap(({ claims }) => claims.map((claim) => [claim.prefix, claim] as const)),
  );
  for (const [id, { mesh, rank, clusters, claims }] of ranked) {
    const losesTo = (claim: NetworkClaim, other: NetworkClaim) => {
      const otherId = other.member.mesh.id;
      if (otherId === id) return other !== claim;
      const otherMesh = ranked.get(otherId);
      if (otherMesh === undefined || other.member.cluster === claim.member.cluster) return false;
      if (![...clusters].some((cluster) => otherMesh.clusters.has(cluster))) return false;
      if (claim.isRecorded !== other.isRecorded) return other.isRecorded;
      return otherMesh.rank < rank && (other.isRecorded || !blocked.has(otherId));
    };
    const reason = mesh.invalid ?? firstOverlap(claims, index, losesTo);
    if (reason !== undefined) blocked.set(id, reason);
  }
  return blocked;
}

/** The tunnel pool is a claim of its own, unless an allowed network contains it. */
function networkClaims({ members, recordedNetworks }: ParsedMesh): NetworkClaim[] {
  return members.flatMap((member) => {
    const { networks, tunnelPool } = member;
    const recorded = recordedNetworks.get(member.name) ?? [];
    const isSeparate = tunnelPool !== undefined && !networks.some((each) => containsPrefix(each, tunnelPool));
    const prefixes = isSeparate ? [...networks, tunnelPool] : networks;
    return prefixes.map((prefix) => ({ member, prefix, isRecorded: recorded.includes(prefix.text) }));
  });
}

function firstOverlap(
  claims: readonly NetworkClaim[],
  index: PrefixIndex<NetworkClaim>,
  losesTo: (claim: NetworkClaim, other: NetworkClaim) => boolean,
): Blocked | undefined {
  for (const claim of claims) {
    const others = [...index.covering(claim.prefix), ...index.within(claim.prefix)].map(([, other]) => other);
    const [winner] = others.filter((other) => losesTo(claim, other)).sort(compareClaims);
    if (winner !== undefined) return { reason: "CIDROverlap", message: overlapMessage(claim, winner) };
  }
  return undefined;
}

/** Makes the message independent of the order of the input. */
function compareClaims(a: NetworkClaim, b: NetworkClaim): number {
  return (
    compareBytes(a.member.mesh.id, b.member.mesh.id) ||
    compareBytes(a.member.name, b.member.name) ||
    compareBytes(a.prefix.text, b.prefix.text)
  );
}

/** Keeps the wording of kilo-clustermesh-operator, which alerts and runbooks may match. */
function overlapMessage(claim: NetworkClaim, winner: NetworkClaim): string {
  const [own, other] = [claim.member, winner.member];
  const [ownCIDR, otherCIDR] = [claim.prefix.text, winner.prefix.text];
  if (own.mesh.id === other.mesh.id) {
    return `mesh "${own.mesh.name}": CIDR overlap between cluster "${own.name}" (${ownCIDR}) and cluster "${other.name}" (${otherCIDR})`;
  }
  const label = haveSameNamespace(own.mesh, other.mesh) ? "name" : "id";
  return `CIDR overlap between mesh "${own.mesh[label]}" (cluster "${own.name}", ${ownCIDR}) and mesh "${other.mesh[label]}" (cluster "${other.name}", ${otherCIDR})`;
}

function haveSameNamespace(a: MeshSettings, b: MeshSettings): boolean {
  return a.id.split("/")[0] === b.id.split("/")[0];
}
