/** Builds each cluster's entry in the ClusterMesh, and checks that the controller would accept the result. */
import { overlaps, type Prefix, parsePrefix } from "../../ip/index.ts";
import type { ClusterEntry, ClusterMeshObject } from "../api/types.ts";
import { meshIdOf, planClusters } from "../plan/index.ts";
import { assertHasNetworksOf, hasNetworksOf } from "./context-checks.ts";
import { type ClusterContext, isMesh, JoinError, type MeshRef } from "./members.ts";
import {
  type DiscoveredNetwork,
  discoverNetworks,
  type GivenNetworks,
  type NetworkKind,
  networksOfKind,
} from "./networks.ts";
import { describeOverlaps, withoutServices } from "./overlaps.ts";
import { secretName } from "./secrets.ts";

/** The data key of the kubeconfig in a Secret. */
export const KUBECONFIG_KEY = "kubeconfig";

export interface MemberWithNetworks extends ClusterContext {
  readonly networks: GivenNetworks;
}

export interface MemberEntry {
  readonly name: string;
  /** `kept` if the networks of the existing entry are unchanged. */
  readonly networks: readonly DiscoveredNetwork[] | "kept";
  readonly entry: ClusterEntry;
  /** The networks that the cluster reports, even if they are not exported. */
  readonly pods: readonly Prefix[];
  readonly services: readonly Prefix[];
  readonly tunnels: readonly Prefix[];
}

/** Fields of an existing entry are kept unless a flag overrides them, because a user may have edited them. */
export async function buildEntry(
  member: MemberWithNetworks,
  input: MeshRef & { readonly persistentKeepalive?: number | undefined },
  current: ClusterMeshObject | undefined,
  signal?: AbortSignal,
): Promise<MemberEntry> {
  const { name } = member;
  const existing = current?.spec?.clusters.find((entry) => entry.name === name);
  const discovered = await discoverNetworks(member.client, {}, signal);
  const found = await resolveNetworks(member, existing, discovered, signal);
  if (existing !== undefined && found === "kept") await assertHasNetworksOf(member, existing, signal);
  const allowedNetworks =
    found === "kept"
      ? (existing?.allowedNetworks ?? [])
      : found.flatMap(({ prefixes }) => prefixes.map(({ text }) => text));
  const ref = { name: secretName(input, member, current), key: KUBECONFIG_KEY };
  const access = name === input.hub.name ? { local: true } : { kubeconfigSecretRef: ref };
  const keepalive =
    input.persistentKeepalive === undefined ? {} : { persistentKeepalive: input.persistentKeepalive };
  const entry: ClusterEntry = { ...existing, name, ...access, allowedNetworks, ...keepalive };
  const [pods, services] = [networksOfKind(discovered, "pods"), networksOfKind(discovered, "services")];
  return { name, networks: found, entry, pods, services, tunnels: networksOfKind(discovered, "tunnels") };
}

/** Names the ranges of a dual-stack cluster that its entry shares in only one family. */
export function omittedFamilyWarnings(member: MemberEntry): string[] {
  const { name, entry } = member;
  return (["pods", "services"] as const).flatMap((kind) => {
    const isShared = (prefix: Prefix) => overlapping(entry.allowedNetworks, [prefix]).length > 0;
    const [shared, ...others] = new Set(member[kind].filter(isShared).map(({ family }) => family));
    const omitted = member[kind].filter(({ family }) => family !== shared);
    if (shared === undefined || others.length > 0 || omitted.length === 0) return [];
    const texts = (prefixes: readonly Prefix[]) => prefixes.map(({ text }) => text).join(",");
    const all = [...overlapping(entry.allowedNetworks, member[kind]), texts(omitted)].join(",");
    return `${name} shares its ${kind} only over IPv${shared}, and leaves out ${texts(omitted)}; to share both families, give ${FLAG_OF[kind]} ${name}=${all}`;
  });
}

/**
 * For an existing entry, a given network replaces only the networks of the same kind. All networks are
 * discovered again if the old ones of that kind are unknown, or if the cluster was rebuilt with new ones.
 */
async function resolveNetworks(
  member: MemberWithNetworks,
  existing: ClusterEntry | undefined,
  discovered: readonly DiscoveredNetwork[],
  signal?: AbortSignal,
): Promise<MemberEntry["networks"]> {
  const { networks } = member;
  if (existing === undefined) return requireAllNetworks(member, signal);
  if (Object.values(networks).every((prefixes) => prefixes === undefined)) return "kept";
  const areKindsKnown = (["pods", "tunnels", "services"] as const).every((kind) => {
    return networks[kind] === undefined || discovered.some((network) => network.kind === kind);
  });
  if (!areKindsKnown || !(await hasNetworksOf(member, existing, signal)))
    return requireAllNetworks(member, signal);
  const replaced = discovered.flatMap(({ kind, prefixes }) => (networks[kind] === undefined ? [] : prefixes));
  const kept = existing.allowedNetworks.flatMap((text) => parsePrefix(text) ?? []);
  const given = (["pods", "tunnels", "services", "more"] as const).flatMap((kind) => {
    const prefixes = networks[kind];
    return prefixes === undefined ? [] : { kind, prefixes, from: "given" };
  });
  const taken = [...replaced, ...given.flatMap(({ prefixes }) => prefixes)];
  const rest = kept.filter((prefix) => !taken.some((each) => overlaps(prefix, each)));
  return [{ kind: "more", prefixes: rest, from: "the ClusterMesh" }, ...given];
}

/** The flag that supplies each kind of network if it cannot be discovered. */
const FLAG_OF: Readonly<Record<NetworkKind, string>> = {
  pods: "--pods",
  tunnels: "--tunnels",
  services: "--services",
};

async function requireAllNetworks(
  member: MemberWithNetworks,
  signal?: AbortSignal,
): Promise<readonly DiscoveredNetwork[]> {
  const found = await discoverNetworks(member.client, member.networks, signal);
  const missing = Object.entries(FLAG_OF).filter(([kind]) => !found.some((network) => network.kind === kind));
  if (missing.length === 0) return found;
  const kinds = missing.map(([kind]) => kind).join(" and ");
  const flags = missing.map(([, flag]) => `${flag} ${member.name}=CIDR`).join(" ");
  const none = missing.some(([kind]) => kind === "services") ? `; ${withoutServices([member.name])}` : "";
  throw new JoinError(
    "NetworksUnknown",
    `cannot join ${member.name}: cannot discover the networks of its ${kinds}; give ${flags}${none}`,
  );
}

export function withEntries(
  current: ClusterMeshObject | undefined,
  { name, namespace }: MeshRef,
  entries: readonly ClusterEntry[],
): ClusterMeshObject {
  const existing = current?.spec?.clusters ?? [];
  const named = new Map([...existing, ...entries].map((entry) => [entry.name, entry]));
  return {
    ...current,
    metadata: current?.metadata ?? { name, namespace, creationTimestamp: "9999-12-31T00:00:00Z" },
    spec: { ...current?.spec, clusters: [...named.values()] },
  };
}

/** Reports a mesh that the controller would block, before anything is created. */
export function assertNotBlocked(
  meshes: readonly ClusterMeshObject[],
  desired: ClusterMeshObject,
  ref: MeshRef,
  members: readonly MemberEntry[],
): void {
  const others = meshes.filter((mesh) => !isMesh(mesh, ref));
  const input = { meshes: [...others, desired], clusters: new Map(), holderOf: () => undefined };
  const blocked = planClusters(input).meshes.get(meshIdOf(desired))?.blocked;
  if (blocked === undefined) {
    assertServicesNotShadowed(desired, members);
    return;
  }
  const known = members.map(({ name, networks, ...reported }) => {
    const of = (kind: NetworkKind) => [
      ...reported[kind],
      ...(networks === "kept" ? [] : networksOfKind(networks, kind)),
    ];
    return { name, pods: of("pods"), tunnels: of("tunnels"), services: of("services") };
  });
  const overlap =
    blocked.reason === "CIDROverlap" ? describeOverlaps(desired.spec?.clusters ?? [], known) : undefined;
  throw new JoinError("Blocked", `cannot join: ${overlap ?? blocked.message}`);
}

/** The joining clusters whose Service range overlaps that of another, or one of the mesh's networks. */
export function withCommonServiceRange(
  members: readonly MemberEntry[],
  current: ClusterMeshObject | undefined,
): string[] {
  const isCommon = (member: MemberEntry) =>
    (current !== undefined && serviceOverlaps(member, current).length > 0) ||
    members.some(
      (other) =>
        other !== member &&
        other.services.some((range) => member.services.some((own) => overlaps(own, range))),
    );
  return members.filter((member) => member.networks !== "kept" && isCommon(member)).map(({ name }) => name);
}

/**
 * Service networks that are not exported appear in no ClusterMesh, so the controller cannot see that another
 * cluster's networks would shadow them.
 */
function assertServicesNotShadowed(desired: ClusterMeshObject, members: readonly MemberEntry[]): void {
  for (const member of members) {
    const isExported = (prefix: Prefix) => overlapping(member.entry.allowedNetworks, [prefix]).length > 0;
    const exported = member.services.filter(isExported).map(({ family }) => family);
    const services = member.services.filter(({ family }) => !exported.includes(family));
    const [claim] = serviceOverlaps({ ...member, services }, desired);
    if (claim === undefined) continue;
    const { claimant, network } = claim;
    throw new JoinError(
      "Blocked",
      `cannot join: ${claimant} announces ${network}, where ${member.name} has services of its own; ${withoutServices([claimant])}`,
    );
  }
}

/** The networks of other entries that overlap this cluster's service networks. */
function serviceOverlaps({ name, services }: MemberEntry, { spec }: ClusterMeshObject): readonly Claim[] {
  const others = (spec?.clusters ?? []).filter((entry) => entry.name !== name);
  return others.flatMap(({ name: claimant, allowedNetworks }) =>
    overlapping(allowedNetworks, services).map((network) => ({ claimant, network })),
  );
}

interface Claim {
  readonly claimant: string;
  readonly network: string;
}

function overlapping(texts: readonly string[], prefixes: readonly Prefix[]): string[] {
  return texts.filter((text) => {
    const network = parsePrefix(text);
    return network !== undefined && prefixes.some((prefix) => overlaps(prefix, network));
  });
}
