/** Parses a ClusterMesh, together with the earlier decisions that its status records. */
import { type Prefix, parseInterfaceAddress, parsePrefix } from "../../../ip/index.ts";
import { compareBytes } from "../../../mesh/index.ts";
import { CONFIRM_REMOVAL } from "../../api/names.ts";
import { type ClusterEntry, type ClusterMeshObject, DEFAULT_TOPOLOGY_LABEL } from "../../api/types.ts";
import { isEqual, reuseIfEqual } from "../memoize.ts";
import type { Blocked, ClusterId, MeshId, NodeRoles, Problem } from "../model.ts";
import { clusterIdOf, meshIdOf, namespaceOf } from "./identity.ts";
import { hasKubeconfigOrIsLocal, validateMesh } from "./validate.ts";

const DEFAULT_PORT = 51820;

/** Settings that apply to all members of a mesh. */
export interface MeshSettings {
  readonly id: MeshId;
  readonly name: string;
  readonly uid?: string | undefined;
  /** RFC 3339, so string order is time order. Empty for an object that has not been stored yet. */
  readonly createdAt: string;
  readonly strictNetworks: boolean;
  /** The highest value of all entries, in seconds. */
  readonly keepalive: number;
}

/** A parsed entry of `spec.clusters`. */
export interface Member {
  readonly mesh: MeshSettings;
  readonly name: string;
  readonly cluster: ClusterId;
  /** `allowedNetworks`, with host bits cleared. */
  readonly networks: readonly Prefix[];
  /** `wireguardCIDR`. */
  readonly tunnelPool?: Prefix | undefined;
  readonly port: number;
  readonly topologyLabel: string;
  readonly warnings: readonly Problem[];
}

export interface ParsedMesh {
  readonly spec: ClusterMeshObject["spec"];
  readonly settings: MeshSettings;
  /**
   * Set if validation failed. The members then have the networks recorded in the status: their Peers still
   * exist, so no other mesh may claim those networks.
   */
  readonly invalid: Blocked | undefined;
  /** In the order of the spec. */
  readonly members: readonly Member[];
  /** From the status, by member name. */
  readonly recordedNetworks: ReadonlyMap<string, readonly string[]>;
  readonly recordedRoles: ReadonlyMap<string, NodeRoles>;
  /** Names of the members whose Peers may be removed all at once. */
  readonly confirmed: readonly string[];
}

/**
 * @param previous Every status update yields a new object. Unchanged parts are reused from `previous`,
 * because the caches are keyed by them.
 */
export function parseMesh(object: ClusterMeshObject, previous?: ParsedMesh): ParsedMesh {
  const { metadata, spec, status } = object;
  const entries = spec?.clusters ?? [];
  const recorded = status?.clusters ?? [];
  const recordedNetworks = new Map(recorded.map(({ name, networks }) => [name, networks ?? []]));
  const settings = reuseIfEqual<MeshSettings>(
    {
      id: meshIdOf(object),
      name: metadata.name,
      uid: metadata.uid,
      createdAt: metadata.creationTimestamp ?? "",
      strictNetworks: spec?.strictNetworks === true,
      keepalive: Math.max(0, ...entries.map(({ persistentKeepalive }) => persistentKeepalive ?? 0)),
    },
    previous?.settings,
  );
  const hasSameSpec =
    previous?.settings === settings && previous.invalid === undefined && isEqual(spec, previous.spec);
  const errors = hasSameSpec ? [] : validateMesh(object).map(({ message }) => message);
  const withRecordedNetworks = (entry: ClusterEntry): ClusterEntry => ({
    ...entry,
    allowedNetworks: [...new Set(recordedNetworks.get(entry.name))],
    wireguardCIDR: undefined,
  });
  const usable =
    errors.length === 0 ? entries : entries.filter(hasKubeconfigOrIsLocal).map(withRecordedNetworks);
  const parseMember = (entry: ClusterEntry) => {
    const last = previous?.members.find(({ name }) => name === entry.name);
    return reuseIfEqual(parseEntry(entry, settings, namespaceOf(metadata)), last);
  };
  const parsed: ParsedMesh = {
    spec: hasSameSpec ? previous.spec : spec,
    settings,
    invalid: errors.length === 0 ? undefined : { reason: "SpecInvalid", message: errors.join("; ") },
    members: hasSameSpec ? previous.members : usable.map(parseMember),
    recordedNetworks,
    recordedRoles: new Map(
      recorded.map(({ name, anchor, leaders }) => [name, { anchor, leaders: leaders ?? [] }]),
    ),
    confirmed: confirmedRemovals(object),
  };
  return reuseIfEqual(parsed, previous);
}

/** The entry names in the `CONFIRM_REMOVAL` annotation. */
export function confirmedRemovals({ metadata }: ClusterMeshObject): string[] {
  const names = (metadata.annotations?.[CONFIRM_REMOVAL] ?? "").split(",").map((name) => name.trim());
  return names.filter((name) => name !== "");
}

/** Sorts older meshes first, then by namespace and name. */
export function compareByAge(a: MeshSettings, b: MeshSettings): number {
  return compareBytes(a.createdAt, b.createdAt) || compareBytes(a.id, b.id);
}

function parseEntry(entry: ClusterEntry, mesh: MeshSettings, namespace: string): Member {
  return {
    mesh,
    name: entry.name,
    cluster: clusterIdOf(namespace, entry),
    networks: entry.allowedNetworks.flatMap((text) => parsePrefix(text) ?? []),
    tunnelPool: entry.wireguardCIDR === undefined ? undefined : parsePrefix(entry.wireguardCIDR),
    port: entry.wireguardPort ?? DEFAULT_PORT,
    topologyLabel: entry.topologyLabel ?? DEFAULT_TOPOLOGY_LABEL,
    warnings: entry.allowedNetworks.flatMap(hostBitsWarning),
  };
}

function hostBitsWarning(text: string): Problem[] {
  const written = parseInterfaceAddress(text);
  const network = parsePrefix(text);
  if (written === undefined || network === undefined || written.text === network.text) return [];
  return [{ reason: "HostBitsMasked", message: `allowed network ${text} is read as ${network.text}` }];
}
