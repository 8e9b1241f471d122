/** A reflector that also shows the results of our own writes, until its watch delivers them. */
import { sameValue } from "../json.ts";
import { isOlderVersion, type KubeObject, type RawObject } from "../objects.ts";
import { createReflector } from "./reflector.ts";
import type { Reflector, ReflectorOptions } from "./reflector-options.ts";
import type { Change } from "./store.ts";

export interface WriteThroughOptions<T, Raw extends KubeObject>
  extends Omit<ReflectorOptions<T, Raw>, "onChange"> {
  /**
   * Called when `get` starts to return something else.
   * @param isOwn whether this is our write, or arrives during our write of that object
   * @param event the watch's event, if one caused the call
   */
  readonly onChange: (before: T | undefined, after: T | undefined, isOwn: boolean, event?: Change<T>) => void;
}

/** The result of a write that the watch has not delivered yet. */
interface Written<T> {
  /** Undefined after a deletion. */
  readonly entry: T | undefined;
  /** The version that was written or deleted. */
  readonly version: string;
}

/**
 * Without the results of writes, a plan that is made right after a write would repeat it.
 *
 * A result is shown until an event supersedes it, or until the next complete list. If entries have a field
 * `resourceVersion`, older events are ignored. If not, any event counts as newer. That lets equal entries of
 * several clusters be shared, and may cost a repeated write.
 */
export class WriteThroughCache<T extends object, Raw extends KubeObject = RawObject> {
  readonly reflector: Reflector<T>;
  readonly #options: WriteThroughOptions<T, Raw>;
  readonly #written = new Map<string, Written<T>>();
  /** The objects that are being written, each with its last event since the write began. */
  readonly #inFlight = new Map<string, Change<T> | undefined>();

  constructor(options: WriteThroughOptions<T, Raw>) {
    this.#options = options;
    this.reflector = createReflector({
      ...options,
      onChange: (event) => this.#onEvent(event),
      onSynced: () => {
        this.#dropWritten();
        options.onSynced?.();
      },
    });
  }

  /** @param name `name` or `namespace/name` */
  get(name: string): T | undefined {
    const written = this.#written.get(name);
    return written === undefined ? this.reflector.items().get(name) : written.entry;
  }

  *values(): Iterable<T> {
    for (const [name, entry] of this.reflector.items()) if (!this.#written.has(name)) yield entry;
    for (const { entry } of this.#written.values()) if (entry !== undefined) yield entry;
  }

  /**
   * Runs a write and caches its result, unless the watch was faster.
   * @param send resolves to the stored object, or to undefined if it deleted the cached one
   */
  async write(name: string, send: () => Promise<Raw | undefined>): Promise<Raw | undefined> {
    const previous = this.get(name);
    this.#inFlight.set(name, undefined);
    try {
      const stored = await send();
      const entry = stored && this.#options.project(stored);
      this.#record(name, { entry, version: versionOf(entry ?? previous) });
      return stored;
    } finally {
      this.#inFlight.delete(name);
    }
  }

  #record(name: string, written: Written<T>): void {
    const { entry, version } = written;
    const event = this.#inFlight.get(name);
    if (event !== undefined && supersedes(event, written)) return;
    // A list, or a write that changed nothing, can put the watch past the version without an event.
    const watched = this.reflector.resourceVersion ?? "";
    if (entry !== undefined && (watched === version ? version !== "" : isOlderVersion(version, watched)))
      return;
    const before = this.get(name);
    // No event would end a result that equals the watched entry.
    if (version === "" && sameValue(entry, this.reflector.items().get(name))) this.#written.delete(name);
    else this.#written.set(name, written);
    if (this.get(name) !== before) this.#options.onChange(before, this.get(name), true);
  }

  #onEvent(event: Change<T>): void {
    const { name } = event;
    const after = event.kind === "removed" ? undefined : event.object;
    const isOwn = this.#inFlight.has(name);
    if (isOwn) this.#inFlight.set(name, event);
    const written = this.#written.get(name);
    if (written === undefined) {
      this.#options.onChange(event.kind === "added" ? undefined : event.previous, after, isOwn, event);
    } else if (supersedes(event, written)) {
      this.#written.delete(name);
      this.#options.onChange(
        written.entry,
        after,
        isOwn || versionOf(written.entry) === versionOf(after),
        event,
      );
    }
  }

  /**
   * A list has no event for an object that we created and another client deleted while the watch was down. After
   * an etcd restore, its versions can also be lower than those that we wrote.
   */
  #dropWritten(): void {
    for (const [name, { entry }] of this.#written) {
      this.#written.delete(name);
      this.#options.onChange(entry, this.get(name), false);
    }
  }
}

/** Empty for an absent entry, and for one that stores no version. */
export function versionOf(entry: object | undefined): string {
  return (entry as { readonly resourceVersion?: string | undefined } | undefined)?.resourceVersion ?? "";
}

function supersedes<T extends object>(event: Change<T>, { entry, version }: Written<T>): boolean {
  const isRemoval = event.kind === "removed";
  const seen = versionOf(isRemoval ? event.previous : event.object);
  const isDeletedSince = entry === undefined && !isRemoval && seen === version && version !== "";
  return !isDeletedSince && !isOlderVersion(seen, version);
}
