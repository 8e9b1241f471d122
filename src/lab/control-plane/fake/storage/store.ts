/**
 * Stores objects and their event history. Every write gets the next revision, across all resources, and
 * stored objects are never mutated. A subscriber receives all later events of its resource in order, or gets
 * 410 if the history no longer has them.
 */
import type { ApiObject } from "../json.ts";
import { expired, resourceVersionTooLarge } from "../status.ts";

/** One write. The resourceVersion of `object` is the event's revision, even for a deletion. */
export interface StoredEvent {
  readonly revision: number;
  readonly type: "ADDED" | "MODIFIED" | "DELETED";
  readonly object: ApiObject;
  readonly previous?: ApiObject;
}

export type Listener = (event: StoredEvent) => void;

interface Collection {
  readonly objects: Map<string, ApiObject>;
  readonly listeners: Set<Listener>;
  history: StoredEvent[];
  /** Events up to this revision have been discarded. */
  floor: number;
}

/** Objects by resource (`peers.kilo.squat.ai`) and key (`name` or `namespace/name`). */
export class Store {
  readonly #collections = new Map<string, Collection>();
  readonly #historyLength: number;
  #revision = 1;
  #compacted = 0;

  /** @param historyLength how many events to keep per resource */
  constructor(historyLength: number) {
    this.#historyLength = historyLength;
  }

  /** The revision of the latest write. */
  get revision(): number {
    return this.#revision;
  }

  get(resource: string, key: string): ApiObject | undefined {
    return this.#collection(resource).objects.get(key);
  }

  /**
   * Lists keys and objects as of a revision, sorted by key. Throws 410 if it expired, or 504 if it is future.
   */
  list(resource: string, revision = this.#revision): [string, ApiObject][] {
    if (revision > this.#revision) throw resourceVersionTooLarge(revision, this.#revision);
    this.#assertInHistory(resource, revision);
    const collection = this.#collection(resource);
    const objects = new Map(collection.objects);
    for (const event of collection.history.toReversed()) {
      if (event.revision <= revision) break;
      const key = keyOf(event.object);
      if (event.previous === undefined) objects.delete(key);
      else objects.set(key, event.previous);
    }
    return [...objects].sort(([a], [b]) => (a < b ? -1 : 1));
  }

  /** Stores an object at the next revision, notifies listeners, and returns the stored object. */
  put(resource: string, object: ApiObject): ApiObject {
    const previous = this.get(resource, keyOf(object));
    const stored = this.#withNextRevision(object);
    this.#collection(resource).objects.set(keyOf(stored), stored);
    const type = previous === undefined ? "ADDED" : "MODIFIED";
    this.#record(resource, { type, object: stored, revision: this.#revision, ...(previous && { previous }) });
    return stored;
  }

  /** Deletes an object and notifies listeners. Returns undefined if it did not exist. */
  delete(resource: string, key: string): ApiObject | undefined {
    const previous = this.get(resource, key);
    if (previous === undefined) return undefined;
    const object = this.#withNextRevision(previous);
    this.#collection(resource).objects.delete(key);
    this.#record(resource, { type: "DELETED", object, previous, revision: this.#revision });
    return object;
  }

  /**
   * Replays the resource's events after `revision`, then delivers new ones. With a future revision, events up
   * to it are skipped, as in Kubernetes. Throws 410 if the revision expired.
   * @returns a function that unsubscribes
   */
  subscribe(resource: string, revision: number, listener: Listener): () => void {
    this.#assertInHistory(resource, revision);
    const collection = this.#collection(resource);
    const notify: Listener = (event) => {
      if (event.revision > revision) listener(event);
    };
    for (const event of collection.history) notify(event);
    collection.listeners.add(notify);
    return () => collection.listeners.delete(notify);
  }

  /** Discards the history. Lists and watches from an older revision then get 410. */
  compact(): void {
    this.#compacted = this.#revision;
    for (const collection of this.#collections.values()) {
      collection.history = [];
      collection.floor = this.#revision;
    }
  }

  #assertInHistory(resource: string, revision: number): void {
    const { floor } = this.#collection(resource);
    if (revision < floor) throw expired(`too old resource version: ${revision} (${floor})`);
  }

  #withNextRevision(object: ApiObject): ApiObject {
    this.#revision += 1;
    return { ...object, metadata: { ...object.metadata, resourceVersion: String(this.#revision) } };
  }

  #record(resource: string, event: StoredEvent): void {
    const collection = this.#collection(resource);
    collection.history.push(event);
    if (collection.history.length > this.#historyLength) {
      collection.floor = collection.history.shift()?.revision ?? collection.floor;
    }
    for (const listener of [...collection.listeners]) listener(event);
  }

  #collection(resource: string): Collection {
    const existing = this.#collections.get(resource);
    if (existing !== undefined) return existing;
    const created: Collection = {
      objects: new Map(),
      listeners: new Set(),
      history: [],
      floor: this.#compacted,
    };
    this.#collections.set(resource, created);
    return created;
  }
}

/** The key of an object: `name`, or `namespace/name`. */
export function keyOf(object: ApiObject): string {
  return makeKey(object.metadata.namespace, object.metadata.name ?? "");
}

/** An undefined or empty namespace means cluster scope. */
export function makeKey(namespace: string | undefined, name: string): string {
  return namespace === undefined || namespace === "" ? name : `${namespace}/${name}`;
}
