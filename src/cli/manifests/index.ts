/** Loads Kubernetes objects from the files that `kubectl apply -f` takes, with the same meaning. */

import {
  CLUSTER_MESH_GROUP,
  CLUSTERMESH_ANNOTATIONS,
  type ClusterMeshObject,
  namespaceOf,
} from "../../clustermesh/index.ts";
import { fieldsOf, isMapping } from "../../kube/index.ts";
import { decodeText } from "../../kube/yaml/index.ts";
import { nearestWord } from "../../mesh/facts/near-misses/index.ts";
import {
  ACCEPT_CONFIG_MAP,
  type Acceptance,
  kubeletTagOf,
  type NodeObject,
  type PeerObject,
  quoted,
  readAcceptance,
} from "../../mesh/index.ts";
import { InputError } from "../../runtime/index.ts";
import type { Io } from "../framework/io.ts";
import { decode } from "./decode.ts";
import { type Document, readDocuments, type Warn } from "./documents.ts";
import { expandPaths, sourceName } from "./files.ts";
import { checkName, qualifiedKind, withGeneratedName } from "./identity.ts";
import { ClusterMeshManifest, ConfigMapManifest, NodeManifest, PeerManifest } from "./schemas.ts";

export { checkStdinOnce, RECURSIVE_FLAG, sourceName } from "./files.ts";

export interface Objects {
  readonly nodes: readonly NodeObject[];
  readonly peers: readonly PeerObject[];
  /** The networks that the cluster accepts from others, if the files contain that ConfigMap. */
  readonly accepts?: Acceptance | undefined;
  /** The number of objects of each other kind. */
  readonly ignored: ReadonlyMap<string, number>;
}

type ManifestIo = Pick<Io, "readBytes" | "printError">;

/** 5,000 Node objects are about 100 MB as kubectl prints them in JSON. */
const MAX_BYTES = 256 * 1024 * 1024;

const MAX_WARNINGS = 10;

/** Prints warnings to stderr. @throws InputError naming the file, document and field */
export async function loadObjects(
  paths: readonly string[],
  io: ManifestIo,
  recursive = false,
): Promise<Objects> {
  const warn = warningsTo(io);
  const documents = await loadDocuments(paths, recursive, io, warn);
  if (documents.length === 0)
    throw new InputError(`cannot use ${paths.map(sourceName).join(", ")}: no objects found`);
  const nodes = new Applied<NodeObject>(warn);
  const peers = new Applied<PeerObject>(warn);
  const accepts = new Applied<Acceptance>(warn);
  const ignored = new Map<string, number>();
  for (const document of documents) {
    const { origin, value, kind, name, where } = identify(document);
    if (kind === "Node" || kind === "Peer") {
      const kubelet = kubeletTagOf(fieldsOf(value).status);
      if (kind === "Node")
        nodes.apply(`Node ${name}`, origin, { ...decode(NodeManifest, value, where, warn), ...kubelet });
      else peers.apply(`Peer ${name}`, origin, decode(PeerManifest, value, where, warn));
      checkName("name", name, origin);
    } else if (kind === "ConfigMap" && name === ACCEPT_CONFIG_MAP) {
      const { data = {} } = decode(ConfigMapManifest, value, where, warn);
      accepts.apply(`ConfigMap ${name}`, origin, readAcceptance(data).acceptance);
    } else {
      if (kind === "ConfigMap" && nearestWord(name ?? "", [ACCEPT_CONFIG_MAP]) !== undefined)
        warn(`${where}: it is ignored (did you mean ${ACCEPT_CONFIG_MAP}?)`);
      ignored.set(kind, (ignored.get(kind) ?? 0) + 1);
    }
  }
  if (nodes.all().length === 0 && ignored.size > 0)
    warn(
      `no Node in ${paths.map(sourceName).join(", ")}; ignored kinds: ${quoted([...ignored.keys()].join(", "))}`,
    );
  return { nodes: nodes.all(), peers: peers.all(), accepts: accepts.all()[0], ignored };
}

/** Skips other kinds, and prints warnings to stderr. @throws InputError, also if there is no ClusterMesh */
export async function loadMeshes(
  paths: readonly string[],
  io: ManifestIo,
  recursive = false,
): Promise<readonly ClusterMeshObject[]> {
  const warn = warningsTo(io);
  const meshes = new Applied<ClusterMeshObject>(warn);
  for (const document of await loadDocuments(paths, recursive, io, warn)) {
    const { origin, value, kind, name } = identify(document);
    if (kind !== "ClusterMesh") continue;
    const mesh = decode(ClusterMeshManifest, value, origin, warn);
    checkName("name", name, origin);
    checkName("namespace", mesh.metadata.namespace, origin);
    for (const key of Object.keys(mesh.metadata.annotations ?? {})) {
      const meant = nearestWord(key.replace(/^kilo[^/]*/, "kilomesh.io"), MESH_ANNOTATIONS);
      if (meant !== undefined && meant !== key)
        warn(`${origin}: unknown annotation ${quoted(key)} is ignored (did you mean ${meant}?)`);
    }
    meshes.apply(`ClusterMesh ${namespaceOf(mesh.metadata)}/${name}`, origin, mesh);
  }
  if (meshes.all().length > 0) return meshes.all();
  throw new InputError(
    `cannot use ${paths.map(sourceName).join(", ")}: no ClusterMesh found (apiVersion ${CLUSTER_MESH_GROUP}/v1alpha1)`,
  );
}

const MESH_ANNOTATIONS = CLUSTERMESH_ANNOTATIONS.filter(({ on }) => on === "ClusterMesh").map(
  ({ annotation }) => annotation,
);

/** Returns a function that prints the first few warnings. */
export function warningsTo(io: ManifestIo): Warn {
  let count = 0;
  return (message) => {
    count++;
    if (count <= MAX_WARNINGS) io.printError(`kg: warning: ${message}`);
    else if (count === MAX_WARNINGS + 1) io.printError("kg: warning: further warnings are not shown");
  };
}

async function loadDocuments(paths: readonly string[], recursive: boolean, io: ManifestIo, warn: Warn) {
  const files: Document[][] = [];
  for (const file of expandPaths(paths, recursive))
    files.push(readDocuments(sourceName(file), decodeText(await io.readBytes(file, MAX_BYTES)), warn));
  return files.flat().map(withGeneratedName);
}

function identify(document: Document) {
  const { origin, value } = document;
  const kind = qualifiedKind(document);
  const name =
    isMapping(value.metadata) && typeof value.metadata.name === "string" ? value.metadata.name : undefined;
  const where = `${origin} (${kind} ${name?.slice(0, 253) || "without name"})`;
  return { origin, value, kind, name, where };
}

/** As with `kubectl apply`, a later object replaces an earlier one of the same name. */
class Applied<Value> {
  readonly #byId = new Map<string, { readonly origin: string; readonly value: Value }>();
  readonly #warn: Warn;

  constructor(warn: Warn) {
    this.#warn = warn;
  }

  apply(id: string, origin: string, value: Value): void {
    const earlier = this.#byId.get(id);
    if (earlier !== undefined) this.#warn(`${origin}: ${id} replaces the one in ${earlier.origin}`);
    this.#byId.set(id, { origin, value });
  }

  all(): Value[] {
    return [...this.#byId.values()].map(({ value }) => value);
  }
}
