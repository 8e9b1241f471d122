/** Reads a cluster's mesh, once or continuously, as input for the planner. */
import { lookup } from "node:dns/promises";
import { setTimeout as delay } from "node:timers/promises";
import { projectNode, projectPeer } from "../api/index.ts";
import { ClusterLivenessTracker, isTimestamp, type Liveness, STALE_AFTER_SECONDS } from "../health/index.ts";
import {
  type Address,
  compareAddresses,
  networkOf,
  parseAddress,
  parseInterfaceAddress,
} from "../ip/index.ts";
import {
  createReflector,
  fieldsOf,
  isExpired,
  isNotFound,
  itemsOf,
  type KubeClient,
  NODES,
  PEERS,
  type RawObject,
  sameValue,
} from "../kube/index.ts";
import {
  ANNOTATIONS,
  annotationsOf,
  lastSeenOf,
  type MeshOptions,
  memoizeByIdentity,
  meshLevel,
  meshMode,
  type NodeObject,
  type PeerObject,
  type PlanInput,
  parseNode,
  peerFacts,
  readGranularity,
  withoutCheckIn,
} from "../mesh/index.ts";
import { systemClock as clock, exponentialBackoff, InputError, WorkQueue } from "../runtime/index.ts";
import { type Installation, type InstallationSelection, readInstallation } from "./installation.ts";

/** Which installation to read, and the settings that take precedence over what the cluster reveals. */
export interface MeshSelection extends InstallationSelection {
  readonly overrides: {
    readonly [Name in "granularity" | "subnet" | "topologyLabel"]?: MeshOptions[Name] | undefined;
  };
}

export interface MeshSnapshot extends Pick<Installation, "daemonSet" | "settings"> {
  /** `input` has their projections. They are whole, except that `watchMesh` trims the Nodes. */
  readonly nodes: readonly RawObject[];
  readonly peers: readonly RawObject[];
  /** For no host: set `hostname` to plan one. Its `now` is the API server's time. */
  readonly input: PlanInput;
}

/** The agent uses the same value when it cannot determine the underlay's MTU. */
const FALLBACK_MTU = 1420;

/** kgctl has no memory limit, and large pages save round trips. */
const PAGE_SIZE = 500;

/** @throws KubeError, NoPeerCrdError */
export async function readMesh(client: KubeClient, selection: MeshSelection): Promise<MeshSnapshot> {
  const [installation, nodes, peers] = await Promise.all([
    readInstallation(client, selection),
    client.list(NODES, { limit: PAGE_SIZE }),
    client.list(PEERS, { limit: PAGE_SIZE }).catch(explainMissingCrd),
  ]);
  return new MeshReader(client, selection, installation).snapshot(nodes.items, peers.items);
}

export interface MeshHandlers {
  /**
   * Called with the first snapshot, after changes, and every `resyncMs`. Calls never overlap.
   * @param changes counts the changes of Nodes and Peers so far, apart from routine check-ins
   */
  readonly onSnapshot: (snapshot: MeshSnapshot, changes: number) => Promise<void> | void;
  /** A watch or `onSnapshot` failed. Both are retried, and the last known objects stay in use. */
  readonly onError: (error: unknown) => void;
  /** Both watches work, for the first time or again. */
  readonly onConnected?: () => void;
  /** @default 10 s, which bounds the delay until a silent node is dropped */
  readonly resyncMs?: number;
}

/**
 * Watches until the returned function is called. No node becomes stale while the API server is away. Call
 * `readMesh` first if an unusable cluster should be an error instead of being retried.
 */
export async function watchMesh(
  client: KubeClient,
  selection: MeshSelection,
  handlers: MeshHandlers,
): Promise<() => Promise<void>> {
  const reader = new MeshReader(client, selection, await readInstallation(client, selection));
  let changes = 0;
  const queue: WorkQueue = new WorkQueue({
    clock,
    debounce: { quietMs: 50, maxMs: 500 },
    retryPolicy: () => exponentialBackoff({ initialMs: 1_000, maxMs: 30_000, random: Math.random }),
    onFailure: (error) => handlers.onError(error),
    async reconcile() {
      if (!nodes.synced || !peers.synced) return;
      const included = changes;
      const snapshot = await reader.snapshot([...nodes.items().values()], [...peers.items().values()]);
      await handlers.onSnapshot(snapshot, included);
      queue.addAfter(handlers.resyncMs ?? 10_000);
    },
  });
  const watch = (resource: typeof NODES) =>
    createReflector<RawObject>({
      client,
      resource,
      pageSize: PAGE_SIZE,
      project: (object) => (resource === NODES ? trimNode(object) : object),
      onChange(change) {
        // At 5,000 nodes, there are 170 check-ins a second. They can wait for the next resync.
        const isUpdate = resource === NODES && change.kind === "changed";
        if (isUpdate && reader.recordIfRoutine(change.previous, change.object)) return;
        changes += 1;
        queue.add();
      },
      // Skips the debounce, which a large cluster's check-ins would extend to its maximum.
      onSynced: () => queue.addAfter(0),
      onStatus(status) {
        if (status.kind === "failed" && !isExpired(status.error)) handlers.onError(status.error);
        if (status.kind === "live" && nodes.live && peers.live) handlers.onConnected?.();
      },
    });
  const nodes = watch(NODES);
  const peers = watch(PEERS);
  for (const part of [queue, nodes, peers]) part.start();
  return async () => void (await Promise.all([nodes.stop(), peers.stop(), queue.stop()]));
}

/** The Peer CRD is missing, so no agent can be running. */
export class NoPeerCrdError extends InputError {}

function explainMissingCrd(error: unknown): never {
  if (!isNotFound(error)) throw error;
  throw new NoPeerCrdError(
    "cannot list Peers: this cluster has no peers.kilo.squat.ai CRD; install Kilomesh, or choose another --context",
  );
}

/** Keeps what outlasts one snapshot: the installation's settings, check-in times and DNS answers. */
class MeshReader {
  readonly #client: KubeClient;
  readonly #overrides: MeshSelection["overrides"];
  readonly #installation: Installation;
  readonly #liveness = new ClusterLivenessTracker();
  readonly #answers = new Map<string, { addresses: readonly Address[]; at: number }>();
  readonly #topologyLabel: string;
  readonly #project: (raw: RawObject) => NodeObject;
  #known: readonly string[] = [];
  #alive: ReadonlySet<string> = new Set();

  constructor(client: KubeClient, { overrides }: MeshSelection, installation: Installation) {
    this.#client = client;
    this.#overrides = overrides;
    this.#installation = installation;
    this.#topologyLabel = overrides.topologyLabel ?? installation.settings.options.topologyLabel;
    this.#project = memoizeByIdentity(projectNode(this.#topologyLabel));
  }

  /** Whether an update is only a live node's check-in, or changes nothing that the mesh reads. */
  recordIfRoutine(before: RawObject, after: RawObject): boolean {
    const [previous, node] = [this.#project(before), this.#project(after)];
    const checkIn = { name: after.metadata.name, lastSeen: lastSeenOf(node) };
    const advance = checkIn.lastSeen - lastSeenOf(previous);
    const isLiveCheckIn = advance > 0 && this.#alive.has(checkIn.name);
    // Dated by the next resync, check-ins could seem far enough apart for an outage, which spares dead nodes.
    if (isLiveCheckIn) this.#liveness.record(checkIn, clock.elapsed(), clock.now());
    return (advance === 0 || isLiveCheckIn) && sameValue(withoutCheckIn(previous), withoutCheckIn(node));
  }

  async snapshot(rawNodes: readonly RawObject[], rawPeers: readonly RawObject[]): Promise<MeshSnapshot> {
    const overrides = this.#overrides;
    const { settings, daemonSet, accepts } = this.#installation;
    const topologyLabel = this.#topologyLabel;
    const nodes = rawNodes.map((raw) => this.#project(raw));
    const peers = rawPeers.map(projectPeer);
    // Check-ins are compared with the API server's clock, because the local one may be wrong.
    const now = Math.floor((this.#client.serverTime() ?? clock.now()) / 1_000);
    const liveness = this.#trackLiveness(rawNodes, now);
    const alive = nodes.filter((node) =>
      liveness.isAlive({ name: node.metadata.name, lastSeen: lastSeenOf(node) }, "receipt"),
    );
    this.#alive = new Set(alive.map(({ metadata }) => metadata.name));
    const announced = (name: string) => alive.map((node) => annotationsOf(node)[name] ?? "");
    const subnets = announced(ANNOTATIONS.wireguardIP)
      .flatMap((text) => parseInterfaceAddress(text) ?? [])
      .map(networkOf);
    const granularities = announced(ANNOTATIONS.granularity).flatMap((text) => readGranularity(text) ?? []);
    const options: MeshOptions = {
      ...settings.options,
      topologyLabel,
      subnet: overrides.subnet ?? mostCommon(subnets, ({ text }) => text, settings.options.subnet),
      granularity: overrides.granularity ?? mostCommon(granularities, String, settings.options.granularity),
    };
    await Promise.all(endpointNames(nodes, peers, topologyLabel).map((name) => this.#lookUp(name)));
    const resolve = (name: string) => this.#answers.get(name)?.addresses;
    const own = { mtu: settings.mtu ?? FALLBACK_MTU, learned: [] };
    const input = { hostname: "", now, nodes, peers, accepts, options, own, liveness, resolve };
    return { nodes: rawNodes, peers: rawPeers, daemonSet, settings, input };
  }

  /** Like the agents, dates a check-in by its arrival, so that a node's clock may be wrong. */
  #trackLiveness(nodes: readonly RawObject[], now: number): Liveness {
    const elapsed = clock.elapsed();
    const names = new Set(nodes.map(({ metadata }) => metadata.name));
    for (const name of this.#known) if (!names.has(name)) this.#liveness.forget(name);
    this.#known = [...names];
    const offsets = new Map<string, number>();
    for (const node of nodes) {
      const { name } = node.metadata;
      const lastSeen = lastSeenOf(this.#project(node));
      const offset = isTimestamp(lastSeen) ? lastSeen - (checkInTime(node) ?? Math.min(lastSeen, now)) : 0;
      offsets.set(name, offset);
      this.#liveness.record({ name, lastSeen }, elapsed, (now + offset) * 1_000);
    }
    const stale = this.#liveness.staleNodes(elapsed);
    return {
      isAlive: ({ name, lastSeen }, timing) =>
        lastSeen > 0 &&
        !stale.has(name) &&
        (timing === "receipt" || (offsets.get(name) ?? 0) > -STALE_AFTER_SECONDS),
      clockOffset: ({ name, lastSeen }) => (isTimestamp(lastSeen) ? offsets.get(name) : undefined),
    };
  }

  /** A failed or slow lookup keeps the previous answer. */
  async #lookUp(name: string): Promise<void> {
    const previous = this.#answers.get(name);
    if (previous !== undefined && clock.elapsed() - previous.at < DNS_REFRESH_MS) return;
    const timeout = delay(DNS_TIMEOUT_MS, [], { ref: false });
    const found = await Promise.race([lookup(name, { all: true }).catch(() => []), timeout]);
    const addresses = found.flatMap(({ address }) => parseAddress(address) ?? []);
    // The order of a round-robin answer changes, and the output must not.
    addresses.sort((a, b) => a.family - b.family || compareAddresses(a, b));
    this.#answers.set(name, {
      addresses: addresses.length > 0 ? addresses : (previous?.addresses ?? []),
      at: clock.elapsed(),
    });
  }
}

const DNS_REFRESH_MS = 30_000;
const DNS_TIMEOUT_MS = 3_000;

function endpointNames(
  nodes: readonly NodeObject[],
  peers: readonly PeerObject[],
  topologyLabel: string,
): string[] {
  const context = { mode: meshMode(nodes), level: meshLevel(nodes), topologyLabel };
  const endpoints = [
    ...nodes.flatMap((node) => parseNode(node, context).facts.endpoints),
    ...peers.flatMap((peer) => peerFacts(peer, undefined, context.mode).facts.endpoint ?? []),
  ];
  return [...new Set(endpoints.flatMap((endpoint) => (endpoint.kind === "name" ? endpoint.name : [])))];
}

/** When the API server stored the node's last check-in, in Unix seconds, according to `managedFields`. */
function checkInTime(node: RawObject): number | undefined {
  return Date.parse(String(checkInEntry(node)?.time)) / 1_000 || undefined;
}

function checkInEntry({ metadata }: RawObject) {
  return itemsOf(fieldsOf(metadata).managedFields)
    .map(fieldsOf)
    .find(({ fieldsV1 }) => {
      const annotations = fieldsOf(fieldsOf(fieldsV1)["f:metadata"])["f:annotations"];
      return `f:${ANNOTATIONS.lastSeen}` in fieldsOf(annotations);
    });
}

const CHECK_IN_FIELDS = { "f:metadata": { "f:annotations": { [`f:${ANNOTATIONS.lastSeen}`]: {} } } };

/** Most of a Node is its list of images, its conditions and `managedFields`. */
function trimNode(node: RawObject): RawObject {
  const managedFields = [{ time: checkInEntry(node)?.time, fieldsV1: CHECK_IN_FIELDS }];
  const metadata = { ...node.metadata, managedFields };
  const { addresses, conditions, nodeInfo } = fieldsOf(node.status);
  const kept = itemsOf(conditions).filter((each) =>
    /^(Ready|NetworkUnavailable)$/.test(`${fieldsOf(each).type}`),
  );
  return {
    ...node,
    metadata,
    status: { addresses, conditions: kept, nodeInfo: { bootID: fieldsOf(nodeInfo).bootID } },
  };
}

/** Of equally common values, `fallback` wins, and then the first in the order of their keys. */
function mostCommon<T>(values: readonly T[], keyOf: (value: T) => string, fallback: T): T {
  const counts = new Map([[keyOf(fallback), { value: fallback, count: 0 }]]);
  for (const value of values.toSorted((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1)))
    counts.set(keyOf(value), { value, count: (counts.get(keyOf(value))?.count ?? 0) + 1 });
  return [...counts.values()].reduce((best, each) => (each.count > best.count ? each : best)).value;
}
