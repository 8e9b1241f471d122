/** Loads Kubernetes objects from YAML or JSON files. The file name `-` means standard input. */
import { CLUSTER_MESH_GROUP, type ClusterMeshObject } from "../../clustermesh/index.ts";
import {
  ACCEPT_CONFIG_MAP,
  type Acceptance,
  type NodeObject,
  type PeerObject,
  readAcceptance,
} from "../../mesh/index.ts";
import { InputError, UsageError } from "../framework/errors.ts";
import type { Io } from "../framework/io.ts";
import { type Document, isMapping, readDocuments } from "./documents.ts";
import { ClusterMeshManifest, ConfigMapManifest, decode, NodeManifest, PeerManifest } from "./schemas.ts";

export interface Objects {
  readonly nodes: readonly NodeObject[];
  readonly peers: readonly PeerObject[];
  /** The networks that the cluster accepts from others, if the files contain that ConfigMap. */
  readonly accepts?: Acceptance | undefined;
  /** The number of objects of each other kind. */
  readonly ignored: ReadonlyMap<string, number>;
}

/** 5,000 Node objects are about 50 MB as JSON. */
const MAX_BYTES = 128 * 1024 * 1024;

/** @throws InputError naming the file, document and field, also for a duplicate name */
export async function loadObjects(files: readonly string[], io: Io): Promise<Objects> {
  const documents = await loadDocuments(files, io);
  if (documents.length === 0)
    throw new InputError(`cannot use ${files.map(sourceName).join(", ")}: no objects found`);
  const nodes: NodeObject[] = [];
  const peers: PeerObject[] = [];
  const ignored = new Map<string, number>();
  const origins = new Map<string, string>();
  let accepts: Acceptance | undefined;
  for (const document of documents) {
    const { origin, value } = document;
    const kind = qualifiedKind(document);
    const name = isMapping(value.metadata) ? value.metadata.name : undefined;
    const id = `${kind} ${typeof name === "string" ? name : "without name"}`;
    const where = `${origin} (${id})`;
    if (kind === "Node") nodes.push(decode(NodeManifest, value, where));
    else if (kind === "Peer") peers.push(decode(PeerManifest, value, where));
    else if (kind === "ConfigMap" && name === ACCEPT_CONFIG_MAP)
      accepts = readAcceptance(decode(ConfigMapManifest, value, where).data ?? {}).acceptance;
    else {
      ignored.set(kind, (ignored.get(kind) ?? 0) + 1);
      continue;
    }
    if (origins.has(id))
      throw new InputError(`cannot use ${origin}: ${id} is already defined in ${origins.get(id)}`);
    origins.set(id, origin);
  }
  return { nodes, peers, accepts, ignored };
}

/** Skips other kinds. @throws InputError, also if there is no ClusterMesh */
export async function loadMeshes(files: readonly string[], io: Io): Promise<readonly ClusterMeshObject[]> {
  const meshes = (await loadDocuments(files, io))
    .filter(
      ({ value }) =>
        value.kind === "ClusterMesh" && String(value.apiVersion).startsWith(`${CLUSTER_MESH_GROUP}/`),
    )
    .map(({ origin, value }) => decode(ClusterMeshManifest, value, origin));
  if (meshes.length > 0) return meshes;
  throw new InputError(
    `cannot use ${files.map(sourceName).join(", ")}: no ClusterMesh found (apiVersion ${CLUSTER_MESH_GROUP}/v1alpha1)`,
  );
}

export function sourceName(file: string): string {
  return file === "-" ? "standard input" : file;
}

/** @throws UsageError */
export function checkStdinOnce(files: readonly (string | undefined)[]): void {
  if (files.filter((file) => file === "-").length > 1)
    throw new UsageError("cannot plan: standard input can be read only once");
}

async function loadDocuments(files: readonly string[], io: Io): Promise<Document[]> {
  const documents: Document[] = [];
  for (const file of files)
    documents.push(...readDocuments(sourceName(file), await io.read(file, MAX_BYTES)));
  return documents;
}

/** A Node or Peer of another API group gets its group appended, so that it is not mistaken for ours. */
function qualifiedKind({ origin, value: { kind, apiVersion } }: Document): string {
  if (typeof kind !== "string" || kind === "") throw new InputError(`cannot use ${origin}: kind is missing`);
  if (typeof apiVersion !== "string" || apiVersion === "")
    throw new InputError(`cannot use ${origin}: apiVersion is missing`);
  const isForeign =
    (kind === "Node" && apiVersion !== "v1") || (kind === "Peer" && !apiVersion.startsWith("kilo.squat.ai/"));
  return isForeign ? `${kind}.${apiVersion}` : kind;
}
