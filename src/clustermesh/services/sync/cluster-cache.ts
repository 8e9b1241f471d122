import {
  createReflector,
  ignoreNotFound,
  isExpired,
  isNotFound,
  type KubeClient,
  type KubeObject,
  NAMESPACES,
  type RawObject,
  type Reflector,
  type ReflectorStatus,
  type Resource,
  sameValue,
  versionOf,
  WriteThroughCache,
  type WriteThroughOptions,
} from "../../../kube/index.ts";
import type { Clock } from "../../../runtime/index.ts";
import { FIELD_MANAGER } from "../../api/names.ts";
import { ENDPOINT_SLICES, SERVICE_EXPORTS, SERVICE_IMPORTS, SERVICES } from "../api/names.ts";
import {
  type ExportEntry,
  type ImportEntry,
  type Observed,
  projectExport,
  projectImport,
  projectService,
  projectSlice,
  type ServiceEntry,
  type ServiceWrite,
  type SliceEntry,
} from "../plan/index.ts";

/** A watch opens before it delivers the changes that it has missed, or the error that its version has expired. */
const CATCH_UP_MS = 1_000;

/** For servers without WatchList. These objects are small, and a cluster can have tens of thousands. */
const PAGE_SIZE = 500;

/** A `key` is the `namespace/name` of a multi-cluster Service. */
export interface CacheListener {
  /** An export, or a Service or slice that is exported, has changed. That concerns every cluster. */
  onSourceChange(key: string, isEndpoints: boolean): void;
  /** Another client has changed a derived object, or the status of an export. */
  onDrift(key: string): void;
  onNamespaceChange(namespace: string): void;
  onStatus(resource: string, status: ReflectorStatus): void;
}

export interface ClusterCacheOptions extends CacheListener {
  readonly client: KubeClient;
  readonly clock: Clock;
  readonly random: () => number;
}

/** The objects of one cluster that multi-cluster Services depend on, indexed by Service. */
export class ClusterCache {
  readonly watches: readonly Reflector<unknown>[];
  readonly #options: ClusterCacheOptions;
  readonly #exports: WriteThroughCache<ExportEntry>;
  readonly #imports: WriteThroughCache<ImportEntry>;
  readonly #services: WriteThroughCache<ServiceEntry>;
  readonly #slices: WriteThroughCache<SliceEntry>;
  /** Without those that are terminating. */
  readonly #namespaces: Reflector<true>;
  readonly #slicesByKey = new Map<string, readonly SliceEntry[]>();
  /** When a watch last opened. Monotonic. */
  #openedAt = 0;

  constructor(options: ClusterCacheOptions) {
    const { client, clock, random } = options;
    this.#options = options;
    const watchOf = (resource: Resource) => ({
      client,
      clock,
      random,
      resource,
      onStatus: (status: ReflectorStatus) => {
        if (status.kind === "live") this.#openedAt = clock.elapsed();
        options.onStatus(resource.plural, status);
      },
    });
    const cacheOf = <T extends object>(
      resource: Resource,
      project: (raw: never) => T | undefined,
      onChange: WriteThroughOptions<T, RawObject>["onChange"],
    ) =>
      new WriteThroughCache<T>({
        ...watchOf(resource),
        watchList: true,
        pageSize: PAGE_SIZE,
        project: (raw) => project(raw as never),
        onChange,
      });

    this.#exports = cacheOf(SERVICE_EXPORTS, projectExport, (before, after, isOwn) => {
      const key = (after ?? before)?.key;
      if (key === undefined) return;
      if (!sameValue(withoutStatus(before), withoutStatus(after))) options.onSourceChange(key, false);
      else if (!isOwn) options.onDrift(key);
    });
    this.#imports = cacheOf(SERVICE_IMPORTS, projectImport, (before, after, isOwn) => {
      const key = (after ?? before)?.key;
      if (key !== undefined && !isOwn) options.onDrift(key);
    });
    this.#services = cacheOf(SERVICES, projectService, (before, after, isOwn) => {
      if (!isOwn) this.#report(before, after, false);
    });
    this.#slices = cacheOf(ENDPOINT_SLICES, projectSlice, (before, after, isOwn) => {
      this.#reindex(before, after);
      if (!isOwn) this.#report(before, after, true);
    });
    this.#namespaces = createReflector({
      ...watchOf(NAMESPACES),
      watchList: true,
      project: ({ metadata }) => (metadata.deletionTimestamp === undefined ? true : undefined),
      onChange: ({ name }) => options.onNamespaceChange(name),
    });
    const caches = [this.#exports, this.#imports, this.#services, this.#slices];
    this.watches = [...caches.map(({ reflector }) => reflector), this.#namespaces];
  }

  /** Whether every resource has been listed. Before that, a missing object proves nothing. */
  get isSynced(): boolean {
    return this.watches.every(({ synced }) => synced);
  }

  /** Whether the cache may still show the state from before an interruption. */
  get isCatchingUp(): boolean {
    if (this.#options.clock.elapsed() - this.#openedAt < CATCH_UP_MS) return true;
    return this.watches.some(({ resourceVersion }) => resourceVersion === undefined);
  }

  /** Why the cache is not being updated. An expired resource version is routine, and only causes a list. */
  get error(): unknown {
    return this.watches.find(({ lastError }) => lastError !== undefined && !isExpired(lastError))?.lastError;
  }

  /** Whether the cache shows all that there is to remove. A cluster without the CRDs has no such objects. */
  get isCompleteForRemoval(): boolean {
    return this.watches.every(({ synced, lastError }) =>
      lastError === undefined ? synced : isNotFound(lastError),
    );
  }

  /** @param derivedKey the `namespace/name` of the derived Service */
  observed(key: string, derivedKey: string): Observed {
    return {
      serviceExport: this.#exports.get(key),
      serviceImport: this.#imports.get(key),
      service: this.#services.get(key),
      derivedService: this.#services.get(derivedKey),
      slices: this.#slicesByKey.get(key) ?? [],
    };
  }

  hasNamespace(name: string): boolean {
    return this.#namespaces.items().has(name);
  }

  *exportedKeys(): Iterable<string> {
    for (const { key } of this.#exports.values()) yield key;
  }

  /** The Services of which this mesh has derived objects here. Keys may repeat. */
  *derivedKeys(mesh: string): Iterable<string> {
    for (const cache of [this.#imports, this.#services, this.#slices]) {
      for (const entry of cache.values()) if ("mesh" in entry && entry.mesh === mesh) yield entry.key;
    }
  }

  /** The cached resource version of the object that a write is for. Empty if it is absent. */
  versionOf({ resource, namespace, name }: ServiceWrite): string {
    return versionOf(this.#cacheFor(resource).get(`${namespace}/${name}`));
  }

  /** Resolves to the new resource version, which is empty after a deletion. The cache then shows the result. */
  async write(write: ServiceWrite, signal: AbortSignal): Promise<string> {
    const { resource, namespace, name } = write;
    const send = () => sendWrite(this.#options.client, write, signal);
    const stored = await this.#cacheFor(resource).write(`${namespace}/${name}`, send);
    return stored?.metadata.resourceVersion ?? "";
  }

  #cacheFor({ plural }: Resource) {
    if (plural === ENDPOINT_SLICES.plural) return this.#slices;
    if (plural === SERVICES.plural) return this.#services;
    return plural === SERVICE_IMPORTS.plural ? this.#imports : this.#exports;
  }

  /** A relabelled slice moves between Services. Most Services are not exported, and cause no work. */
  #report<T extends ServiceEntry | SliceEntry>(
    before: T | undefined,
    after: T | undefined,
    isSlice: boolean,
  ) {
    for (const entry of [before, after]) {
      if (entry === undefined) continue;
      if (entry.kind === "derived") this.#options.onDrift(entry.key);
      else if (this.#exports.get(entry.key) !== undefined) this.#options.onSourceChange(entry.key, isSlice);
    }
  }

  /** `concat` and `toSpliced` allocate no spare capacity, unlike `push`, spreading and `filter`. */
  #reindex(before: SliceEntry | undefined, after: SliceEntry | undefined): void {
    const index = this.#slicesByKey;
    if (before !== undefined) {
      const slices = index.get(before.key) ?? [];
      if (slices.length <= 1) index.delete(before.key);
      else index.set(before.key, slices.toSpliced(slices.indexOf(before), 1));
    }
    if (after !== undefined) index.set(after.key, (index.get(after.key) ?? []).concat(after));
  }
}

function withoutStatus(entry: ExportEntry | undefined): unknown {
  return entry && { ...entry, conditions: undefined, resourceVersion: undefined };
}

async function sendWrite(
  client: KubeClient,
  write: ServiceWrite,
  signal: AbortSignal,
): Promise<KubeObject | undefined> {
  const { resource, namespace, name } = write;
  const options = { namespace, signal, fieldManager: FIELD_MANAGER };
  if (write.verb === "create") return client.create(resource, write.body, options);
  if (write.verb !== "delete")
    return client[write.verb](resource, name, write.body, { ...options, kind: "merge" });
  await client
    .delete(resource, name, { ...options, resourceVersion: write.resourceVersion })
    .catch(ignoreNotFound);
  return undefined;
}
