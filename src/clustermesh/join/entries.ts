/** What each cluster gets as its entry in the ClusterMesh, and whether a controller would take the whole. */
import { overlaps, type Prefix, parsePrefix } from "../../ip/index.ts";
import { isNotFound, PEERS } from "../../kube/index.ts";
import type { ClusterEntry, ClusterMeshObject } from "../api/mesh-object.ts";
import { meshIdOf, planClusters } from "../plan/index.ts";
import { JoinError } from "./errors.ts";
import { isMesh, type Member, type MeshPlace } from "./members.ts";
import {
  type FoundNetwork,
  findNetworks,
  type GivenNetworks,
  type NetworkKind,
  ownServices,
} from "./networks.ts";
import { secretName } from "./secrets.ts";
import { hasNetworksOf, refuseOtherNetworks } from "./wrong-context.ts";

/** Key of the Secrets that hold a kubeconfig. */
export const KUBECONFIG_KEY = "kubeconfig";

export interface Described extends Member {
  readonly networks: GivenNetworks;
}

export interface MemberEntry {
  readonly name: string;
  /** `kept`: as the ClusterMesh has them already. */
  readonly networks: readonly FoundNetwork[] | "kept";
  readonly entry: ClusterEntry;
  /** Where it has services, as far as it says so, also when the others do not get them. */
  readonly services: readonly Prefix[];
}

/** What is known of a member stays unless it is said anew: somebody may have corrected it by hand. */
export async function entryOf(
  member: Described,
  input: MeshPlace & { readonly persistentKeepalive?: number | undefined },
  current: ClusterMeshObject | undefined,
  signal?: AbortSignal,
): Promise<MemberEntry> {
  await refuseWithoutPeers(member, signal);
  const { name } = member;
  const before = current?.spec?.clusters.find((entry) => entry.name === name);
  const found = await networksOf(member, before, signal);
  if (before !== undefined && found === "kept") await refuseOtherNetworks(member, before, signal);
  const allowedNetworks =
    found === "kept"
      ? (before?.allowedNetworks ?? [])
      : found.flatMap(({ prefixes }) => prefixes.map(({ text }) => text));
  const ref = { name: secretName(input, member, current), key: KUBECONFIG_KEY };
  const place = member === input.hub ? { local: true } : { kubeconfigSecretRef: ref };
  const keepalive =
    input.persistentKeepalive === undefined ? {} : { persistentKeepalive: input.persistentKeepalive };
  const entry: ClusterEntry = { ...before, name, ...place, allowedNetworks, ...keepalive };
  return { name, networks: found, entry, services: await ownServices(member.client, signal) };
}

/**
 * What the mesh knows of a member stays; what is given now takes the place of what the cluster has of these kinds. Where that cannot be told, or the cluster was
 * built anew with other networks, all are looked for.
 */
async function networksOf(
  member: Described,
  before: ClusterEntry | undefined,
  signal?: AbortSignal,
): Promise<MemberEntry["networks"]> {
  const { client, networks } = member;
  if (before === undefined) return allNetworks(member, signal);
  if (Object.values(networks).every((prefixes) => prefixes === undefined)) return "kept";
  const own = await findNetworks(client, {}, signal);
  const isTold = (["pods", "tunnels", "services"] as const).every((kind) => {
    return networks[kind] === undefined || own.some((network) => network.kind === kind);
  });
  if (!isTold || !(await hasNetworksOf(member, before, signal))) return allNetworks(member, signal);
  const replaced = own.flatMap(({ kind, prefixes }) => (networks[kind] === undefined ? [] : prefixes));
  const kept = before.allowedNetworks.flatMap((text) => parsePrefix(text) ?? []);
  const given = (["pods", "tunnels", "services", "more"] as const).flatMap((kind) => {
    const prefixes = networks[kind];
    return prefixes === undefined ? [] : { kind, prefixes, from: "given" };
  });
  const taken = [...replaced, ...given.flatMap(({ prefixes }) => prefixes)];
  const rest = kept.filter((prefix) => !taken.some((each) => overlaps(prefix, each)));
  return [{ kind: "more", prefixes: rest, from: "the ClusterMesh" }, ...given];
}

async function refuseWithoutPeers({ name, client }: Member, signal?: AbortSignal): Promise<void> {
  try {
    await client.listPage(PEERS, { limit: 1, signal });
  } catch (error) {
    if (!isNotFound(error)) throw error;
    throw new JoinError(
      "NotInstalled",
      `cannot join ${name}: it has no Peer definition; install kg or Kilo there first`,
    );
  }
}

/** Many clusters have the default range of services and cannot change it: their pods are joined without it. */
const withoutServices = (names: readonly string[]) =>
  `${names.map((name) => `--services ${name}=none`).join(" ")} leaves services out`;

/** How each kind is given where it cannot be found. */
const FLAG_OF: Readonly<Record<NetworkKind, string>> = {
  pods: "--pods",
  tunnels: "--tunnels",
  services: "--services",
};

async function allNetworks(member: Described, signal?: AbortSignal): Promise<readonly FoundNetwork[]> {
  const found = await findNetworks(member.client, member.networks, signal);
  const missing = Object.entries(FLAG_OF).filter(([kind]) => !found.some((network) => network.kind === kind));
  if (missing.length === 0) return found;
  const kinds = missing.map(([kind]) => kind).join(" and ");
  const flags = missing.map(([, flag]) => `${flag} ${member.name}=CIDR`).join(" ");
  const none = missing.some(([kind]) => kind === "services") ? `; ${withoutServices([member.name])}` : "";
  throw new JoinError(
    "NetworksUnknown",
    `cannot join ${member.name}: it does not say which networks its ${kinds} have; give ${flags}${none}`,
  );
}

export function withEntries(
  current: ClusterMeshObject | undefined,
  { name, namespace }: MeshPlace,
  entries: readonly ClusterEntry[],
): ClusterMeshObject {
  const before = current?.spec?.clusters ?? [];
  const named = new Map([...before, ...entries].map((entry) => [entry.name, entry]));
  return {
    ...current,
    metadata: current?.metadata ?? { name, namespace, creationTimestamp: "9999-12-31T00:00:00Z" },
    spec: { ...current?.spec, clusters: [...named.values()] },
  };
}

/** What the controller would refuse is said before anything is made. */
export function refuseBlocked(
  meshes: readonly ClusterMeshObject[],
  wanted: ClusterMeshObject,
  place: MeshPlace,
  members: readonly MemberEntry[],
): void {
  const others = meshes.filter((mesh) => !isMesh(mesh, place));
  const input = { meshes: [...others, wanted], clusters: new Map(), holderOf: () => undefined };
  const blocked = planClusters(input).meshes.get(meshIdOf(wanted))?.blocked;
  if (blocked === undefined) {
    refuseHiddenServices(wanted, members);
    return;
  }
  const names = members.filter((member) => claimsOn(member, wanted).length > 0).map(({ name }) => name);
  const services = names.length === 0 ? "" : `; ${withoutServices(names)}`;
  const advice =
    blocked.reason === "CIDROverlap"
      ? `; clusters of one mesh need networks of their own (kg's --subnet is one of them)${services}`
      : "";
  throw new JoinError("Blocked", `cannot join: ${blocked.message}${advice}`);
}

/** Services that a cluster keeps to itself stand in no ClusterMesh, and no controller sees that another's would take their place there. */
function refuseHiddenServices(wanted: ClusterMeshObject, members: readonly MemberEntry[]): void {
  for (const member of members) {
    const [claim] = claimsOn(member, wanted);
    if (claim === undefined || meeting(member.entry.allowedNetworks, member.services).length > 0) continue;
    const { claimant, network } = claim;
    throw new JoinError(
      "Blocked",
      `cannot join: ${claimant} announces ${network}, where ${member.name} has services of its own; ${withoutServices([claimant])}`,
    );
  }
}

/** Networks of the others in which a cluster has services itself. */
function claimsOn({ name, services }: MemberEntry, { spec }: ClusterMeshObject): readonly Claim[] {
  const others = (spec?.clusters ?? []).filter((entry) => entry.name !== name);
  return others.flatMap(({ name: claimant, allowedNetworks }) =>
    meeting(allowedNetworks, services).map((network) => ({ claimant, network })),
  );
}

interface Claim {
  readonly claimant: string;
  readonly network: string;
}

function meeting(texts: readonly string[], prefixes: readonly Prefix[]): string[] {
  return texts.filter((text) => {
    const network = parsePrefix(text);
    return network !== undefined && prefixes.some((prefix) => overlaps(prefix, network));
  });
}
