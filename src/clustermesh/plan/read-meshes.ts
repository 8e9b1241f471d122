/** All meshes of the hub, read: which can be planned, and why the others wait. */
import type { ClusterMeshObject } from "../api/mesh-object.ts";
import { confirmedNames } from "./confirmed.ts";
import { meshIdOf, namespaceOf } from "./identity.ts";
import type { Memory } from "./memory.ts";
import { faultsOf, memberWords, meshWords, type ReadMesh, rememberedOf } from "./mesh-reading.ts";
import type { MeshId, MeshPlan } from "./model.ts";
import { byAge, overlaps } from "./overlap.ts";

export interface ReadMeshes {
  /** Meshes without faults, the oldest first; some may be blocked. */
  readonly meshes: readonly ReadMesh[];
  readonly blocked: ReadonlyMap<MeshId, Blocked>;
}

/** Reads all but those that are being deleted. */
export function readMeshes(memory: Memory, objects: readonly ClusterMeshObject[]): ReadMeshes {
  const living = objects.filter(({ metadata }) => metadata.deletionTimestamp === undefined);
  const read = living.map((object) => {
    const id = meshIdOf(object);
    return { id, result: memory.keepGroup(`mesh ${id}`, [object], (parts) => readMesh(parts, object)) };
  });
  const meshes = read.flatMap(({ result }) => ("words" in result ? result : []));
  meshes.sort((a, b) => byAge(a.words, b.words));
  const faulty = read.flatMap(({ id, result }) => ("reason" in result ? [[id, result] as const] : []));
  const wrong = living.filter((object) => faulty.some(([id]) => id === meshIdOf(object)));
  const standing = wrong.map((object) =>
    memory.keep(`standing ${meshIdOf(object)}`, [object], () => whatStands(object)),
  );
  const all = [...meshes, ...standing];
  const met = memory.keep("overlaps", all.flatMap(overlapCauses), () => overlaps(all));
  return { meshes, blocked: new Map([...met, ...faulty]) };
}

/** Of a mesh whose object is wrong now, what status records: its Peers still stand, and no other mesh may take their place meanwhile. */
function whatStands(object: ClusterMeshObject): ReadMesh {
  const words = meshWords(object);
  const remembered = new Map(object.status?.clusters?.map((each) => [each.name, rememberedOf(each)]));
  const members = (object.spec?.clusters ?? []).flatMap((entry) => {
    const { name, local, kubeconfigSecretRef, topologyLabel } = entry;
    if (local !== true && kubeconfigSecretRef === undefined) return [];
    const allowedNetworks = [...(remembered.get(name)?.networks ?? [])];
    const said = { name, local, kubeconfigSecretRef, topologyLabel, allowedNetworks };
    return memberWords(words, namespaceOf(object.metadata), said);
  });
  return { words, members, remembered, confirmed: [] };
}

type Blocked = NonNullable<MeshPlan["blocked"]>;

/** What a mesh says, apart from its status. */
type Said = Pick<ReadMesh, "words" | "members">;

/** The server gives a new object whenever status changes: all that says the same as before stays the same objects. */
function readMesh(parts: Memory, object: ClusterMeshObject): ReadMesh | Blocked {
  const { name, namespace, uid, creationTimestamp } = object.metadata;
  const causes = [name, namespace, uid, creationTimestamp, JSON.stringify(object.spec)];
  const said = parts.keep<Said | Blocked>("said", causes, (last) => whatIsSaid(object, last));
  if ("reason" in said) return said;
  const remembered = parts.keep<ReadMesh["remembered"]>("remembered", [said, object.status], (last) => {
    const status = new Map(object.status?.clusters?.map((each) => [each.name, each]));
    return new Map(said.members.map(({ name }) => [name, rememberedOf(status.get(name), last?.get(name))]));
  });
  return { ...said, remembered, confirmed: confirmedNames(object) };
}

function whatIsSaid(object: ClusterMeshObject, last: Said | Blocked | undefined): Said | Blocked {
  const faults = faultsOf(object);
  if (faults.length > 0)
    return { reason: "SpecInvalid", message: faults.map(({ message }) => message).join("; ") };
  const before = last !== undefined && "words" in last ? last : undefined;
  const entries = object.spec?.clusters ?? [];
  const said = meshWords(object);
  const words = JSON.stringify(said) === JSON.stringify(before?.words) ? (before?.words ?? said) : said;
  const known = new Map(words === before?.words ? before.members.map((each) => [each.text, each]) : []);
  const members = entries.map((entry) => {
    return known.get(JSON.stringify(entry)) ?? memberWords(words, namespaceOf(object.metadata), entry);
  });
  return { words, members };
}

/** What status has of a member's networks is one object as long as it says the same. */
function overlapCauses({ members, remembered }: ReadMesh): unknown[] {
  return members.flatMap((member) => [member, remembered.get(member.name)?.networks]);
}
