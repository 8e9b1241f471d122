/** One ClusterMesh object: its ledger and finalizer, its status, and its end. */
import {
  isConflict,
  isNotFound,
  isOlderVersion,
  type KubeClient,
  Retries,
  sameValue,
} from "../../kube/index.ts";
import { CLUSTER_MESHES } from "../api/crd.ts";
import type { ClusterMeshObject, ClusterMeshStatus } from "../api/mesh-object.ts";
import { CLUSTER_MESH_GROUP, CLUSTER_MESH_VERSION, FIELD_MANAGER } from "../api/names.ts";
import type { ClusterId } from "../plan/index.ts";
import { withdrawalPatch } from "./confirmation.ts";
import { Departures, type Remains } from "./departures.ts";
import { hasFinalizer, ledgerOf, ledgerPatch } from "./ledger.ts";
import type { Surroundings } from "./surroundings.ts";

export interface MeshKeeperOptions {
  readonly client: Pick<KubeClient, "patch" | "patchStatus">;
  readonly surroundings: Pick<Surroundings, "clock" | "random" | "log">;
  readonly mayWrite: () => boolean;
  /** What is left of the mesh in a cluster that it leaves; undefined while it may be a member, under another kubeconfig. */
  readonly remainsIn: (mesh: ClusterMeshObject, id: ClusterId) => Remains | undefined;
  /** Names in its confirmation of removals that have had their effect. */
  readonly confirmedBefore: (mesh: ClusterMeshObject) => readonly string[];
  /** Undefined: nothing can be said yet. */
  readonly statusOf: (mesh: ClusterMeshObject) => ClusterMeshStatus | undefined;
  /** This status was written in place of the object's. */
  readonly onStatus: (mesh: ClusterMeshObject, status: ClusterMeshStatus) => void;
  /** The mesh has left a cluster, and Peers stay there. */
  readonly onLeftBehind: (mesh: ClusterMeshObject, id: ClusterId, remains: Remains) => void;
}

/** How often time alone is given a chance to make a difference to a status: silence counts from a minute on. */
const STATUS_MS = 10_000;

/** Does one thing after the other, and tries again by itself. */
export class MeshKeeper {
  readonly #options: MeshKeeperOptions;
  readonly #departures: Departures;
  /** Clusters that a mesh which is being deleted has left: its entries still name them, and they are not waited for twice. */
  readonly #left = new Set<ClusterId>();
  readonly #retries: Retries;
  readonly #abort = new AbortController();
  #mesh: ClusterMeshObject;
  /** Version of our last write, until the watch has brought it. */
  #written: string | undefined;
  /** By `elapsed`. */
  #restsUntil = 0;
  #run: Promise<void> | undefined;
  /** Of what the status was made last. */
  #told: { readonly mesh: ClusterMeshObject; readonly state: number; readonly at: number } | undefined;
  /** A status of which the server kept only this: a definition that is older than we are drops fields that it does not know. */
  #cut: { readonly status: ClusterMeshStatus; readonly kept: ClusterMeshStatus | undefined } | undefined;

  constructor(mesh: ClusterMeshObject, options: MeshKeeperOptions) {
    this.#mesh = mesh;
    this.#options = options;
    this.#departures = new Departures(options.surroundings.clock);
    this.#retries = new Retries(options.surroundings.random);
  }

  /**
   * The object as the watch has it. What we wrote since is newer; once that has come back, whatever the watch says counts: a server that was restored from
   * a backup has lower versions.
   */
  see(mesh: ClusterMeshObject): void {
    if (this.#written !== undefined && isOlderVersion(versionOf(mesh), this.#written)) return;
    this.#written = undefined;
    this.#mesh = mesh;
  }

  /** The object as it was after a write of ours; the watch may have brought a newer one meanwhile. */
  #wrote(mesh: ClusterMeshObject): void {
    const isNewest = !isOlderVersion(versionOf(mesh), versionOf(this.#mesh));
    this.#written = isNewest ? versionOf(mesh) : undefined;
    if (isNewest) this.#mesh = mesh;
  }

  /**
   * Looks what there is to write. Called again and again; does nothing while it is at it.
   * @param state another number whenever something was planned or compared: a large status costs something to make
   */
  look(state: number): void {
    const { mayWrite, surroundings } = this.#options;
    if (this.#run !== undefined || !mayWrite() || surroundings.clock.elapsed() < this.#restsUntil) return;
    this.#run = this.#work(state).finally(() => {
      this.#run = undefined;
    });
  }

  async close(): Promise<void> {
    this.#abort.abort(new Error("the mesh is not kept any more"));
    await this.#run;
  }

  async #work(state: number): Promise<void> {
    const { log, clock } = this.#options.surroundings;
    try {
      if (!(await this.#keepLedger()) && !(await this.#withdraw())) await this.#keepStatus(state);
      this.#retries.succeeded();
    } catch (error) {
      // Somebody changed or deleted the object: the watch brings it, and the next look sees it.
      if (isConflict(error)) this.#written = undefined;
      if (this.#abort.signal.aborted || isConflict(error) || isNotFound(error)) return;
      const retryInMs = this.#retries.failed(error, clock.elapsed());
      this.#restsUntil = clock.elapsed() + retryInMs;
      log.warn("cannot write a ClusterMesh", { mesh: this.#mesh.metadata, error, retryInMs });
    }
  }

  /** Whether it wrote. */
  async #keepLedger(): Promise<boolean> {
    const mesh = this.#mesh;
    const isLeaving = mesh.metadata.deletionTimestamp !== undefined;
    if (isLeaving && !hasFinalizer(mesh)) return false;
    const { entries, holders, isRegistered } = ledgerOf(mesh);
    const members = isLeaving ? new Set<ClusterId>() : new Set(entries.keys());
    for (const id of members) this.#departures.forget(id);
    const known = new Set(holders);
    for (const id of this.#left) known.delete(id);
    const leaving = [...known].filter((id) => !members.has(id)).flatMap((id) => this.#lookAt(mesh, id));
    const gone = leaving.filter(({ state }) => state !== "leaving");
    if (gone.length === 0 && (isLeaving || isRegistered)) return false;

    const { namespace, name } = mesh.metadata;
    for (const { id } of gone) known.delete(id);
    // Told first: with its last finalizer the object is gone, and who keeps it as well.
    for (const { id, remains, state } of gone) {
      if (state === "given up") this.#options.onLeftBehind(mesh, id, remains);
    }
    const options = { kind: "merge", namespace, signal: this.#abort.signal } as const;
    this.#wrote(await this.#options.client.patch(CLUSTER_MESHES, name, ledgerPatch(mesh, known), options));
    for (const { id } of gone) {
      this.#departures.forget(id);
      if (isLeaving) this.#left.add(id);
    }
    return true;
  }

  #lookAt(mesh: ClusterMeshObject, id: ClusterId) {
    const remains = this.#options.remainsIn(mesh, id);
    if (remains !== undefined) return { id, remains, state: this.#departures.look(id, remains) };
    this.#departures.forget(id);
    return [];
  }

  /** Takes confirmations back that have had their effect. Whether it wrote. */
  async #withdraw(): Promise<boolean> {
    const mesh = this.#mesh;
    const names = this.#options.confirmedBefore(mesh);
    if (names.length === 0) return false;
    const { namespace, name } = mesh.metadata;
    const options = { kind: "merge", namespace, signal: this.#abort.signal } as const;
    this.#wrote(
      await this.#options.client.patch(CLUSTER_MESHES, name, withdrawalPatch(mesh, names), options),
    );
    return true;
  }

  async #keepStatus(state: number): Promise<void> {
    const mesh = this.#mesh;
    const at = this.#options.surroundings.clock.elapsed();
    const told = this.#told;
    if (told?.mesh === mesh && told.state === state && at - told.at < STATUS_MS) return;
    const known = this.#asWritten(mesh);
    const status = this.#options.statusOf(known);
    if (status === undefined || sameValue(status, known.status)) {
      this.#told = { mesh, state, at };
      return;
    }
    const { namespace, name } = mesh.metadata;
    const body = {
      apiVersion: `${CLUSTER_MESH_GROUP}/${CLUSTER_MESH_VERSION}`,
      kind: CLUSTER_MESHES.kind,
      metadata: { name, namespace },
      status,
    };
    const owner = { kind: "apply", force: true, fieldManager: FIELD_MANAGER } as const;
    const options = { ...owner, namespace, signal: this.#abort.signal };
    const answer: ClusterMeshObject = await this.#options.client.patchStatus(
      CLUSTER_MESHES,
      name,
      body,
      options,
    );
    this.#wrote(answer);
    this.#cut = sameValue(answer.status, status) ? undefined : { status, kept: answer.status };
    this.#options.onStatus(known, status);
  }

  /** With the status that we wrote, as long as what the server kept of it stands: else it would be written again and again, and told each time. */
  #asWritten(mesh: ClusterMeshObject): ClusterMeshObject {
    if (this.#cut === undefined || !sameValue(mesh.status, this.#cut.kept)) return mesh;
    return { ...mesh, status: this.#cut.status };
  }
}

function versionOf({ metadata }: ClusterMeshObject): string {
  return metadata.resourceVersion ?? "";
}
