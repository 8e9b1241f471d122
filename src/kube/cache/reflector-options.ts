/** The reflector's options and public interface. */

import type { Clock } from "../../runtime/index.ts";
import type { ListWatch } from "../client/client.ts";
import type { KubeObject, RawObject } from "../objects.ts";
import type { Resource } from "../resources.ts";
import type { Change } from "./store.ts";

export interface ReflectorOptions<T, Raw extends KubeObject = RawObject> {
  readonly client: ListWatch;
  readonly resource: Resource<Raw>;
  /** Extracts the part of an object that is stored. Returning undefined or throwing skips the object. */
  readonly project: (object: Raw) => T | undefined;
  /**
   * Returns the name held by a projection of a cluster-scoped object, for use as its key. Reflectors that
   * share equal projections then share the key strings too, which saves megabytes.
   */
  readonly keyOf?: ((projection: T) => string) | undefined;
  /** Called for each change in the store, even before the first `onSynced`. Must not throw. */
  readonly onChange?: ((change: Change<T>) => void) | undefined;
  /** Called after each complete list, once its changes have been reported. */
  readonly onSynced?: (() => void) | undefined;
  readonly onStatus?: ((status: ReflectorStatus) => void) | undefined;
  /** @default all namespaces */
  readonly namespace?: string | undefined;
  readonly labelSelector?: string | undefined;
  readonly fieldSelector?: string | undefined;
  /** @default 50 */
  readonly pageSize?: number | undefined;
  /**
   * Requests a WatchList, which needs less memory for thousands of objects. Falls back to a paged list if the
   * server does not support it.
   * @default false
   */
  readonly watchList?: boolean | undefined;
  /** How long each watch lasts. @default 5 to 10 minutes */
  readonly watchSeconds?: number | undefined;
  /**
   * A restarted server makes all its clients list again. Returns the period over which they should spread that, given
   * the number of objects.
   */
  readonly relistSpreadMs?: ((objects: number) => number) | undefined;
  /**
   * The caller works without the resource, so a permission that stays missing is retried only every 5 to 10
   * minutes.
   * @default false
   */
  readonly optional?: boolean | undefined;
  readonly clock?: Clock | undefined;
  /** Uniform in [0, 1). @default Math.random */
  readonly random?: (() => number) | undefined;
}

/** Progress, for logs and metrics. `left-out` reports one object whose projection threw. */
export type ReflectorStatus =
  | { readonly kind: "listing" }
  | { readonly kind: "synced"; readonly items: number }
  | { readonly kind: "live" }
  | { readonly kind: "ended" }
  | { readonly kind: "no-watch-list"; readonly error: unknown }
  | { readonly kind: "left-out"; readonly name: string; readonly error: unknown }
  | { readonly kind: "failed"; readonly error: unknown; readonly retryInMs: number };

export interface Reflector<T> {
  /** A live view, keyed by `name` or `namespace/name`. A connection failure never removes an entry. */
  items(): ReadonlyMap<string, T>;
  /** Whether the first list has completed. */
  readonly synced: boolean;
  /** Whether a watch is connected. */
  readonly live: boolean;
  /** The version up to which the store has all changes. Undefined while a list is needed. */
  readonly resourceVersion: string | undefined;
  /** The monotonic time of the last complete list. */
  readonly listedAt: number | undefined;
  /** When a list or watch last received data, in Unix milliseconds. */
  readonly lastContactAt: number | undefined;
  /** The last error. A successful list or watch clears it. */
  readonly lastError: unknown;
  /** Idempotent. After `stop`, it resumes from the last resource version. */
  start(): void;
  /** Aborts the watch and lists again, for example after the projection changed. Keeps the store. */
  relist(): void;
  /** Replaces the current request, because its connection may be dead. A watch resumes where it was. */
  reconnect(): void;
  /** Idempotent. No callback runs after it resolves. */
  stop(): Promise<void>;
}
