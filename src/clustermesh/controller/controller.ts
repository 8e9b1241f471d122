/** The controller: reads all clusters, asks the plan, and has each pair of clusters make it so. */
import { type ClusterConfig, createReflector, type KubeClient, type Reflector } from "../../kube/index.ts";
import { CLUSTER_MESHES } from "../api/crd.ts";
import type { ClusterMeshObject } from "../api/mesh-object.ts";
import { type ClusterId, type ClustersPlan, type HeldPeer, planClusters } from "../plan/index.ts";
import { Clusters } from "./clusters.ts";
import { EventWriter } from "./events.ts";
import { fillMetrics } from "./fill-metrics.ts";
import { Holders } from "./holders.ts";
import { keptMesh, saysSame } from "./kept-mesh.ts";
import type { MemberCluster } from "./member-cluster.ts";
import { Meshes } from "./meshes.ts";
import { ordersOf } from "./orders.ts";
import { type Owner, Owners } from "./owners.ts";
import { Pairs } from "./pairs.ts";
import type { Surroundings } from "./surroundings.ts";

/**
 * Changes come in crowds: a node that joins is written ten times within a second, and one plan for some of them is enough. Where planning takes longer, it is
 * waited for as long again: the writes need time, too.
 */
const GATHER_MS = 100;

/** How often is looked at what time alone changes: who is alive, what a cluster still holds, how long it has been silent. */
const LOOK_MS = 1_000;

/** Deleted meshes of which is known that they were ours: who makes more within one run of the controller makes them by a program. */
const MOST_GONE = 1_000;

export interface ControllerOptions {
  /** Of the cluster with the ClusterMeshes, which is the `local` one. */
  readonly config: ClusterConfig;
  readonly hub: KubeClient;
  readonly surroundings: Surroundings;
  /** Asked before each write. While it says no, everything is read and planned, so that a takeover finds all of it done. */
  readonly mayWrite: () => boolean;
}

export class Controller {
  readonly #options: ControllerOptions;
  readonly #objects: Reflector<ClusterMeshObject>;
  readonly #clusters: Clusters;
  readonly #pairs: Pairs;
  readonly #meshes: Meshes;
  #owners = new Owners([]);
  /** UIDs of meshes that were deleted since we run, the oldest first. */
  readonly #gone = new Set<Owner>();
  #plan: ClustersPlan = { meshes: new Map() };
  #cancelPass: (() => void) | undefined;
  #passes = 0;
  /** What the last pass took. */
  #passMs = 0;
  #cancelLook = () => {};
  #isRunning = false;
  #fault: unknown;

  constructor(options: ControllerOptions) {
    const { config, hub, surroundings, mayWrite } = options;
    this.#options = options;
    this.#objects = createReflector<ClusterMeshObject, ClusterMeshObject>({
      ...{ client: hub, clock: surroundings.clock, random: surroundings.random },
      resource: CLUSTER_MESHES,
      project: keptMesh,
      onChange: (change) => {
        if (change.kind === "removed") this.#remember(change.previous);
        if (change.kind !== "changed" || !saysSame(change.previous, change.object)) this.#changed();
        else this.#meshes.see(change.object);
      },
      onSynced: () => this.#changed(),
      onStatus: (status) => {
        surroundings.log.debug("watch", { resource: "clustermeshes", ...status });
        if (status.kind === "failed") surroundings.metrics.failed("hub", status.error);
      },
    });
    this.#clusters = new Clusters({
      ...{ local: config, hub, surroundings },
      onChange: () => this.#changed(),
      onPeers: (cluster, peers) => this.#peersChanged(cluster, peers),
    });
    this.#pairs = new Pairs({ surroundings, mayWrite });
    this.#meshes = new Meshes({
      ...{ hub, surroundings, mayWrite, pairs: this.#pairs, clusters: this.#clusters },
      events: new EventWriter(hub, surroundings),
      owners: () => this.#owners,
      plan: () => this.#plan,
    });
    surroundings.metrics.registry.beforeRender(() => {
      const known = { meshes: this.#objects.items().values(), plan: this.#plan, clusters: this.#clusters };
      const now = surroundings.clock.now() / 1000;
      fillMetrics(surroundings.metrics, { ...known, pairs: this.#pairs, now });
    });
  }

  /** Why it does not do its work; empty while it does. A cluster that is away is no reason: the others are served. */
  get notReady(): readonly string[] {
    if (this.#fault !== undefined) return [`cannot plan: ${this.#fault}`];
    if (this.#objects.synced) return [];
    const { lastError } = this.#objects;
    const why = lastError instanceof Error ? `: ${lastError.message}` : "";
    return [`waiting for the first complete list of ClusterMeshes${why}`];
  }

  start(): void {
    if (this.#isRunning) return;
    this.#isRunning = true;
    this.#objects.start();
    this.#look();
  }

  /** Writes no more from now on; everything that stands stays. */
  async stop(): Promise<void> {
    this.#isRunning = false;
    this.#cancelPass?.();
    this.#cancelLook();
    await Promise.all([this.#pairs.close(), this.#meshes.close()]);
    await Promise.all([this.#objects.stop(), this.#clusters.close()]);
  }

  /** It may write now: what was only read until here. */
  takeOver(): void {
    this.#pairs.wakeAll();
    this.#changed();
  }

  /** One that was not being deleted may be missing by mistake, as after an older backup: its Peers are left alone. */
  #remember({ metadata }: ClusterMeshObject): void {
    if (metadata.deletionTimestamp === undefined || metadata.uid === undefined) return;
    this.#gone.add(metadata.uid);
    const [oldest] = this.#gone;
    if (this.#gone.size > MOST_GONE && oldest !== undefined) this.#gone.delete(oldest);
  }

  #changed(): void {
    if (!this.#isRunning || !this.#objects.synced) return;
    this.#cancelPass ??= this.#options.surroundings.clock.after(Math.max(GATHER_MS, this.#passMs), () => {
      this.#cancelPass = undefined;
      this.#tryPass();
    });
  }

  #peersChanged(cluster: MemberCluster, peers: readonly HeldPeer[] | undefined): void {
    if (peers === undefined) this.#changed();
    this.#pairs.peersChanged(cluster, peers);
  }

  /** A fault of ours in one plan must not end what goes on without it. */
  #tryPass(): void {
    try {
      this.#pass();
      this.#fault = undefined;
    } catch (error) {
      this.#fault = error;
      this.#options.surroundings.log.error("fault of the program: cannot plan; what stands stays", { error });
    }
  }

  #pass(): void {
    const { clock, metrics } = this.#options.surroundings;
    const begun = clock.elapsed();
    const meshes = [...this.#objects.items().values()];
    if (!this.#owners.isOf(meshes)) this.#owners = new Owners(meshes, this.#gone);
    const owners = this.#owners;
    this.#clusters.follow(meshes);
    const { members } = this.#clusters;
    const { servers } = this.#clusters;
    const views = [...members].flatMap(([id, member]) => {
      const view = member.view(owners, id === "local" ? servers : undefined);
      return view === undefined ? [] : [[id, view] as const];
    });
    const holders = new Holders({ clusters: members, meshes, owners });
    const holderOf = (target: ClusterId, text: string) => holders.find(target, text);
    this.#plan = planClusters({ meshes, clusters: new Map(views), holderOf }, this.#plan);
    const { standing } = this.#clusters;
    this.#pairs.follow(ordersOf({ meshes, owners, plan: this.#plan, clusters: members, standing }));
    this.#meshes.follow(meshes);
    this.#passes += 1;
    this.#passMs = clock.elapsed() - begun;
    metrics.planned(this.#passMs / 1000);
  }

  #look(): void {
    const mayWrite = this.#options.mayWrite();
    for (const member of this.#clusters.members.values()) member.look(mayWrite);
    this.#meshes.look(this.#pairs.passes + this.#passes);
    this.#cancelLook = this.#options.surroundings.clock.after(LOOK_MS, () => this.#look());
  }
}
