/** The reflector's cache. It holds a projection of each object, not the object itself. */

import { sameValue } from "../json.ts";
import type { KubeObject } from "../objects.ts";

export type Change<T> =
  | { readonly kind: "added"; readonly name: string; readonly object: T }
  | { readonly kind: "changed"; readonly name: string; readonly object: T; readonly previous: T }
  | { readonly kind: "removed"; readonly name: string; readonly previous: T };

export interface StoreOptions<T, Raw extends KubeObject> {
  readonly project: (object: Raw) => T | undefined;
  /** See `ReflectorOptions`. */
  readonly keyOf?: ((projection: T) => string) | undefined;
  readonly onChange: (change: Change<T>) => void;
  /** Called for an object whose projection throws. That object is skipped. */
  readonly onSkipped: (name: string, error: unknown) => void;
}

/** Reports each change of a projection. An update that leaves the projection equal is not a change. */
export class Store<T, Raw extends KubeObject> {
  readonly #options: StoreOptions<T, Raw>;
  readonly #items = new Map<string, T>();

  constructor(options: StoreOptions<T, Raw>) {
    this.#options = options;
  }

  get items(): ReadonlyMap<string, T> {
    return this.#items;
  }

  /** Adds or updates an object and returns its key. */
  set(object: Raw): string {
    const fallbackKey = objectKey(object);
    const projected = this.#project(fallbackKey, object);
    const name = projected === undefined ? fallbackKey : (this.#options.keyOf?.(projected) ?? fallbackKey);
    const previous = this.#items.get(name);
    if (projected === undefined) {
      this.#drop(name);
      return name;
    }
    if (previous === undefined) {
      this.#items.set(name, projected);
      this.#options.onChange({ kind: "added", name, object: projected });
    } else if (!sameValue(previous, projected)) {
      this.#items.set(name, projected);
      this.#options.onChange({ kind: "changed", name, object: projected, previous });
    }
    return name;
  }

  /** Removes an object and returns its key. */
  remove(object: Raw): string {
    const name = objectKey(object);
    this.#drop(name);
    return name;
  }

  /** Called after a complete list, to remove objects that were deleted while no watch was running. */
  retainOnly(keys: ReadonlySet<string>): void {
    for (const name of [...this.#items.keys()]) {
      if (!keys.has(name)) this.#drop(name);
    }
  }

  #drop(name: string): void {
    const previous = this.#items.get(name);
    if (previous === undefined) return;
    this.#items.delete(name);
    this.#options.onChange({ kind: "removed", name, previous });
  }

  #project(name: string, object: Raw): T | undefined {
    try {
      return this.#options.project(object);
    } catch (error) {
      this.#options.onSkipped(name, error);
      return undefined;
    }
  }
}

function objectKey({ metadata }: KubeObject): string {
  return metadata.namespace === undefined ? metadata.name : `${metadata.namespace}/${metadata.name}`;
}
