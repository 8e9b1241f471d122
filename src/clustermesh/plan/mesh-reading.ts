/** What a ClusterMesh says, checked: the rules of its CRD hold here too, as an older CRD or another server may not know them (W24). */
import { isLocal, type Prefix, parseInterfaceAddress, parsePrefix } from "../../ip/index.ts";
import { quoted } from "../../mesh/index.ts";
import {
  type ClusterEntry,
  type ClusterMeshObject,
  type ClusterStatus,
  DEFAULT_TOPOLOGY_LABEL,
  MOST_CLUSTERS,
  MOST_NETWORKS,
} from "../api/mesh-object.ts";
import { clusterIdOf, meshIdOf, namespaceOf } from "./identity.ts";
import type { ClusterId, MeshId, Problem } from "./model.ts";

/** Longest value of a label, and so of the names that stand in labels. */
const LONGEST_LABEL = 63;

const ENTRY_NAME = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/;

const CLUSTERS_FIELD = "spec.clusters";

/** Kilo's default port. */
const DEFAULT_PORT = 51820;

/** What all members of a mesh share. */
export interface MeshWords {
  readonly id: MeshId;
  readonly name: string;
  readonly uid?: string | undefined;
  /** RFC 3339, so that texts sort by time; empty for an object that no server has seen. */
  readonly createdAt: string;
  readonly strictNetworks: boolean;
  /** The highest of all entries, in seconds. */
  readonly keepalive: number;
}

/** One entry. */
export interface MemberWords {
  readonly mesh: MeshWords;
  /** The entry as JSON: equal texts, equal members. */
  readonly text: string;
  readonly name: string;
  readonly cluster: ClusterId;
  /** Host bits cleared, in the order of the object. */
  readonly networks: readonly Prefix[];
  /** Where its tunnel addresses come from, where the entry says it. */
  readonly tunnelPool?: Prefix | undefined;
  readonly port: number;
  readonly topologyLabel: string;
  readonly warnings: readonly Problem[];
}

/** What status remembers of earlier decisions. */
export interface Remembered {
  /** Networks that are this mesh's. */
  readonly networks: ReadonlySet<string>;
  readonly anchor?: string | undefined;
  readonly leaders: ReadonlyMap<string, string>;
}

/** A mesh whose object is right. */
export interface ReadMesh {
  readonly words: MeshWords;
  /** In the order of the object. */
  readonly members: readonly MemberWords[];
  /** By name of the member. */
  readonly remembered: ReadonlyMap<string, Remembered>;
  /** Names of members whose Peers may go at once. */
  readonly confirmed: readonly string[];
}

/** One thing that is wrong with the object. */
export interface MeshFault {
  /** As Kubernetes names it: `spec.clusters[1].allowedNetworks[0]`. */
  readonly field: string;
  /** One sentence, which names the cluster. */
  readonly message: string;
}

/** All that is wrong with the object by itself; an empty list: it can be planned. */
export function faultsOf(mesh: ClusterMeshObject): MeshFault[] {
  const entries = mesh.spec?.clusters ?? [];
  const faults: MeshFault[] = [];
  const add = (field: string, message: string) => faults.push({ field, message });
  if (mesh.metadata.name.length > LONGEST_LABEL) {
    const message = `the name of the mesh has more than ${LONGEST_LABEL} characters, which no label can hold`;
    add("metadata.name", message);
  }
  if (entries.length < 2) add(CLUSTERS_FIELD, `a mesh needs at least 2 clusters (${entries.length})`);
  if (entries.length > MOST_CLUSTERS) {
    add(CLUSTERS_FIELD, `a mesh has at most ${MOST_CLUSTERS} clusters (${entries.length})`);
    return faults;
  }
  for (const message of [...twiceNamed(entries), ...twiceMeant(mesh, entries)]) add(CLUSTERS_FIELD, message);
  return [...faults, ...entries.flatMap(entryFaults)];
}

/** The words of the mesh itself. */
export function meshWords(mesh: ClusterMeshObject): MeshWords {
  const entries = mesh.spec?.clusters ?? [];
  return {
    id: meshIdOf(mesh),
    name: mesh.metadata.name,
    uid: mesh.metadata.uid,
    createdAt: mesh.metadata.creationTimestamp ?? "",
    strictNetworks: mesh.spec?.strictNetworks === true,
    keepalive: Math.max(0, ...entries.map(({ persistentKeepalive }) => persistentKeepalive ?? 0)),
  };
}

/** One entry of a mesh without faults. */
export function memberWords(mesh: MeshWords, namespace: string, entry: ClusterEntry): MemberWords {
  const tunnelPool = entry.wireguardCIDR === undefined ? undefined : parsePrefix(entry.wireguardCIDR);
  const networks = entry.allowedNetworks.flatMap((text) => parsePrefix(text) ?? []);
  return {
    mesh,
    text: JSON.stringify(entry),
    name: entry.name,
    cluster: clusterIdOf(namespace, entry),
    networks,
    tunnelPool,
    port: entry.wireguardPort ?? DEFAULT_PORT,
    topologyLabel: entry.topologyLabel ?? DEFAULT_TOPOLOGY_LABEL,
    warnings: hostBits(entry),
  };
}

/**
 * Decisions that status holds, so that the next hub decides the same.
 * @param last what it said before: the same objects where it says so again, as most often
 */
export function rememberedOf(status: ClusterStatus | undefined, last?: Remembered): Remembered {
  const anchor = status?.anchor;
  const networks = new Set(status?.networks);
  const leaders = new Map(status?.leaders?.map(({ location, node }) => [location, node]));
  const hasNetworks =
    last?.networks.size === networks.size && [...networks].every((text) => last.networks.has(text));
  const hasLeaders =
    last?.leaders.size === leaders.size &&
    [...leaders].every(([location, node]) => last.leaders.get(location) === node);
  if (hasNetworks && hasLeaders && last.anchor === anchor) return last;
  return {
    networks: hasNetworks ? last.networks : networks,
    anchor,
    leaders: hasLeaders ? last.leaders : leaders,
  };
}

function twiceNamed(entries: readonly ClusterEntry[]): string[] {
  const names = entries.map(({ name }) => name);
  const twice = new Set(names.filter((name, i) => names.indexOf(name) !== i));
  return [...twice].map((name) => `two clusters have the name ${quoted(name)}`);
}

/** Two entries for one cluster would make it a peer of itself. */
function twiceMeant(mesh: ClusterMeshObject, entries: readonly ClusterEntry[]): string[] {
  const known = new Map<ClusterId, string>();
  const faults: string[] = [];
  for (const entry of entries) {
    if (entry.local !== true && entry.kubeconfigSecretRef === undefined) continue;
    const id = clusterIdOf(namespaceOf(mesh.metadata), entry);
    const first = known.get(id);
    if (first === undefined) known.set(id, entry.name);
    else if (id === "local") faults.push(`both ${quoted(first)} and ${quoted(entry.name)} are local`);
    else faults.push(`${quoted(first)} and ${quoted(entry.name)} have the same kubeconfig`);
  }
  return faults;
}

function entryFaults(entry: ClusterEntry, index: number): MeshFault[] {
  const faults: MeshFault[] = [];
  const add = (field: string, fault: string) =>
    faults.push({
      field: `${CLUSTERS_FIELD}[${index}]${field}`,
      message: `cluster ${quoted(entry.name)}: ${fault}`,
    });
  const { allowedNetworks = [], wireguardPort, persistentKeepalive, wireguardCIDR } = entry;
  if (!ENTRY_NAME.test(entry.name)) add(".name", "its name has other characters than a-z, 0-9 and -");
  if (entry.local !== true && entry.kubeconfigSecretRef === undefined) {
    add("", "it is not local but has no kubeconfigSecretRef");
  }
  if (allowedNetworks.length === 0) add(".allowedNetworks", "it has no allowedNetworks");
  if (allowedNetworks.length > MOST_NETWORKS) {
    add(".allowedNetworks", `it has more than ${MOST_NETWORKS} allowedNetworks (${allowedNetworks.length})`);
  }
  for (const [at, text] of allowedNetworks.slice(0, MOST_NETWORKS).entries()) {
    for (const fault of networkFault(text)) add(`.allowedNetworks[${at}]`, fault);
  }
  for (const fault of wireguardCIDR === undefined ? [] : networkFault(wireguardCIDR)) {
    add(".wireguardCIDR", fault);
  }
  if (!isWithin(wireguardPort, 1, 65_535)) add(".wireguardPort", `invalid wireguardPort (${wireguardPort})`);
  if (!isWithin(persistentKeepalive, 0, 65_535)) {
    add(".persistentKeepalive", `invalid persistentKeepalive (${persistentKeepalive})`);
  }
  return faults;
}

function networkFault(text: string): string[] {
  const prefix = parsePrefix(text);
  if (prefix === undefined) return [`invalid CIDR ${quoted(text)}`];
  // It would swallow every way out of every other cluster, that to its own API server first.
  if (prefix.length === 0) return [`${text} is everything: name the networks`];
  return isLocal(prefix.base) ? [`${text} is no network that others can reach`] : [];
}

function isWithin(value: number | undefined, least: number, most: number): boolean {
  return value === undefined || (Number.isInteger(value) && value >= least && value <= most);
}

function hostBits(entry: ClusterEntry): Problem[] {
  return entry.allowedNetworks.flatMap((text) => {
    const written = parseInterfaceAddress(text);
    const network = parsePrefix(text);
    if (written === undefined || network === undefined || written.text === network.text) return [];
    return [{ reason: "HostBitsMasked", message: `allowed network ${text} is read as ${network.text}` }];
  });
}
