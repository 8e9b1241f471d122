/** Keeps a complete picture of one resource: list, then watch, and again whenever the server forgets where we were. */

import { type Clock, sleep, systemClock } from "../runtime/index.ts";
import { DEFAULT_PAGE_SIZE } from "./client.ts";
import { isExpired, StatusError } from "./errors.ts";
import { NoWatchList, watchSilence } from "./initial-silence.ts";
import { Kept } from "./kept.ts";
import type { KubeObject, RawObject, WatchEvent } from "./objects.ts";
import type { Reflector, ReflectorOptions, ReflectorStatus } from "./reflector-options.ts";
import { Retries } from "./retries.ts";
import { isOlderVersion } from "./version-order.ts";

/** Watches are ended by the server after a random time in here, so that a restarted server gets its clients spread again. */
const SHORTEST_WATCH_SECONDS = 300;
const LONGEST_WATCH_SECONDS = 600;

/** A watch that ends sooner than this counts as a failure, else a server that accepts and closes would be asked without pause. */
const HEALTHY_WATCH_MS = 5_000;

/** A list that expires between two pages is asked for again in larger pages: fewer of them, so it ends sooner. */
const PAGE_GROWTH = 4;

const INITIAL_EVENTS_END = "k8s.io/initial-events-end";

/** Makes a reflector; nothing runs before `start`. */
export function createReflector<T, Raw extends KubeObject = RawObject>(
  options: ReflectorOptions<T, Raw>,
): Reflector<T> {
  return new ListWatchReflector(options);
}

class ListWatchReflector<T, Raw extends KubeObject> implements Reflector<T> {
  readonly #options: ReflectorOptions<T, Raw>;
  readonly #clock: Clock;
  readonly #random: () => number;
  readonly #kept: Kept<T, Raw>;
  #watchList: boolean;
  /** Where the watch goes on; undefined: a list is needed. */
  #resourceVersion: string | undefined;
  /** Whether the last pass failed: the server may have come back as an older one. */
  #doubtful = false;
  #connected = false;
  #run: { abort: AbortController; done: Promise<void> } | undefined;
  /** Ends the pass that runs, for a new list. */
  #anew = new AbortController();

  synced = false;
  listedAt: number | undefined;
  heardAt: number | undefined;
  lastError: unknown;

  constructor(options: ReflectorOptions<T, Raw>) {
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    this.#random = options.random ?? Math.random;
    this.#watchList = options.watchList ?? false;
    this.#kept = new Kept({
      project: options.project,
      nameOf: options.nameOf,
      onChange: (change) => options.onChange?.(change),
      onLeftOut: (name, error) => this.#tell({ kind: "left-out", name, error }),
    });
  }

  get live(): boolean {
    const quietAfterMs = this.#options.quietAfterMs ?? Number.POSITIVE_INFINITY;
    return this.#connected && this.#clock.now() - (this.heardAt ?? 0) < quietAfterMs;
  }

  items(): ReadonlyMap<string, T> {
    return this.#kept.items;
  }

  start(): void {
    if (this.#run !== undefined) return;
    const abort = new AbortController();
    this.#run = { abort, done: this.#loop(abort.signal) };
  }

  async stop(): Promise<void> {
    const run = this.#run;
    if (run === undefined) return;
    run.abort.abort();
    await run.done;
    if (this.#run === run) this.#run = undefined;
  }

  relist(): void {
    this.#resourceVersion = undefined;
    this.#anew.abort(new Error("a new list was asked for"));
  }

  async #loop(signal: AbortSignal): Promise<void> {
    const retries = new Retries(this.#random, this.#options.dispensable);
    while (!signal.aborted) {
      const anew = new AbortController();
      this.#anew = anew;
      const pass = await this.#pass(AbortSignal.any([signal, anew.signal]));
      if (signal.aborted) return;
      if (anew.signal.aborted) {
        this.#resourceVersion = undefined;
        continue;
      }
      if (pass.healthy) retries.succeeded();
      if (pass.healthy && pass.error === undefined) continue;
      const retryInMs = retries.failed(pass.error, this.#clock.elapsed());
      if (pass.error !== undefined) this.#tell({ kind: "failed", error: pass.error, retryInMs });
      await sleep(this.#clock, retryInMs, signal).catch(() => {});
    }
  }

  /** One list if needed, one watch. Never rejects. */
  async #pass(signal: AbortSignal): Promise<{ healthy: boolean; error?: unknown }> {
    let openedAt: number | undefined;
    const onOpen = () => {
      openedAt = this.#clock.elapsed();
    };
    const isHealthy = () => openedAt !== undefined && this.#clock.elapsed() - openedAt >= HEALTHY_WATCH_MS;
    try {
      if (this.#doubtful) await this.#forgetFuture(signal);
      if (this.#resourceVersion === undefined && this.#watchList) await this.#listByWatch(signal, onOpen);
      else {
        if (this.#resourceVersion === undefined) await this.#listByPages(signal);
        await this.#watch(signal, onOpen);
      }
      return { healthy: isHealthy() };
    } catch (error) {
      if (isExpired(error)) this.#resourceVersion = undefined;
      if (!signal.aborted) {
        this.lastError = error;
        this.#doubtful = true;
      }
      return { healthy: isHealthy(), error };
    } finally {
      if (this.#connected) {
        this.#connected = false;
        this.#tell({ kind: "ended" });
      }
    }
  }

  /**
   * A server whose data went back (restored from a backup, made anew at the same address) accepts a watch from a version that it has not
   * reached and is silent until it does. So after a failure the shortest list is asked for, and its version compared.
   */
  async #forgetFuture(signal: AbortSignal): Promise<void> {
    if (this.#resourceVersion !== undefined) {
      const options = { ...this.#selection(), limit: 1, signal };
      const { resourceVersion } = await this.#options.client.listPage(this.#options.resource, options);
      if (isOlderVersion(resourceVersion, this.#resourceVersion)) this.#resourceVersion = undefined;
    }
    this.#doubtful = false;
  }

  async #listByPages(signal: AbortSignal): Promise<void> {
    this.#tell({ kind: "listing" });
    let pageSize = this.#options.pageSize ?? DEFAULT_PAGE_SIZE;
    for (;;) {
      try {
        this.#complete(await this.#readPages(pageSize, signal));
        return;
      } catch (error) {
        if (!(error instanceof PagesExpired)) throw error;
        pageSize *= PAGE_GROWTH;
      }
    }
  }

  /** Takes every object in; resolves to the names seen and the version of the list. Throws PagesExpired for a 410 after the first page. */
  async #readPages(limit: number, signal: AbortSignal): Promise<CompleteList> {
    const seen = new Set<string>();
    let resourceVersion: string | undefined;
    let token: string | undefined;
    do {
      const page = await this.#options.client
        .listPage(this.#options.resource, { ...this.#selection(), limit, continue: token, signal })
        .catch((error: unknown) => {
          throw token !== undefined && isExpired(error) ? new PagesExpired() : error;
        });
      signal.throwIfAborted();
      this.heardAt = this.#clock.now();
      for (const object of page.items) seen.add(this.#kept.set(object));
      resourceVersion ??= page.resourceVersion;
      token = page.continue;
    } while (token !== undefined);
    return { seen, resourceVersion };
  }

  async #watch(signal: AbortSignal, onOpen: () => void): Promise<void> {
    await this.#options.client.watch(this.#options.resource, {
      ...this.#selection(),
      resourceVersion: this.#resourceVersion,
      timeoutSeconds: this.#watchSeconds(),
      signal,
      onOpen: () => {
        onOpen();
        this.#goLive();
      },
      onEvent: (event) => this.#take(event),
    });
  }

  /** One stream that first brings what exists, then what changes. */
  async #listByWatch(signal: AbortSignal, onOpen: () => void): Promise<void> {
    this.#tell({ kind: "listing" });
    // Of nothing that is known nothing can have gone; the names of half a million objects would be the most that a hub ever holds.
    const seen = this.#kept.items.size === 0 ? undefined : new Set<string>();
    const silence = watchSilence(this.#clock, () => this.heardAt);
    let isInitial = true;
    try {
      await this.#options.client.watch(this.#options.resource, {
        ...this.#selection(),
        initialEvents: true,
        timeoutSeconds: this.#watchSeconds(),
        signal: AbortSignal.any([signal, silence.signal]),
        onOpen,
        onEvent: (event) => {
          if (!isInitial) {
            this.#take(event);
            return;
          }
          const end = this.#takeInitial(event, seen);
          if (end === undefined) return;
          silence.cancel();
          isInitial = false;
          this.#complete({ seen, resourceVersion: end });
          this.#goLive();
        },
      });
      if (isInitial) throw new NoWatchList("the stream ended before the list did");
    } catch (error) {
      if (isInitial && !signal.aborted && meansNoWatchList(error)) {
        this.#watchList = false;
        this.#tell({ kind: "no-watch-list", error });
        await this.#listByPages(signal);
        await this.#watch(signal, onOpen);
        return;
      }
      throw error;
    } finally {
      silence.cancel();
    }
  }

  /** The list's version at its end; undefined before. */
  #takeInitial(event: WatchEvent<Raw>, seen: Set<string> | undefined): string | undefined {
    this.heardAt = this.#clock.now();
    switch (event.type) {
      case "BOOKMARK":
        if (event.object.metadata.annotations?.[INITIAL_EVENTS_END] === "true") {
          return event.object.metadata.resourceVersion;
        }
        throw new NoWatchList("the server sends bookmarks but no end of the list");
      case "DELETED": {
        const name = this.#kept.remove(event.object);
        seen?.delete(name);
        return undefined;
      }
      default: {
        const name = this.#kept.set(event.object);
        seen?.add(name);
        return undefined;
      }
    }
  }

  #take(event: WatchEvent<Raw>): void {
    this.heardAt = this.#clock.now();
    if (event.type === "DELETED") this.#kept.remove(event.object);
    else if (event.type !== "BOOKMARK") this.#kept.set(event.object);
    this.#resourceVersion = event.object.metadata.resourceVersion ?? this.#resourceVersion;
  }

  #complete({ seen, resourceVersion }: CompleteList): void {
    if (seen !== undefined) this.#kept.removeAllBut(seen);
    this.#resourceVersion = resourceVersion;
    this.listedAt = this.#clock.elapsed();
    this.synced = true;
    this.lastError = undefined;
    this.#tell({ kind: "synced", items: this.#kept.items.size });
    this.#options.onSynced?.();
  }

  #goLive(): void {
    this.#connected = true;
    this.heardAt = this.#clock.now();
    this.lastError = undefined;
    this.#tell({ kind: "live" });
  }

  #selection(): {
    namespace?: string | undefined;
    labelSelector?: string | undefined;
    fieldSelector?: string | undefined;
  } {
    const { namespace, labelSelector, fieldSelector } = this.#options;
    return { namespace, labelSelector, fieldSelector };
  }

  #watchSeconds(): number {
    return Math.floor(
      SHORTEST_WATCH_SECONDS + this.#random() * (LONGEST_WATCH_SECONDS - SHORTEST_WATCH_SECONDS),
    );
  }

  #tell(status: ReflectorStatus): void {
    this.#options.onStatus?.(status);
  }
}

interface CompleteList {
  /** Names of all objects; undefined: nothing was known before. */
  readonly seen: ReadonlySet<string> | undefined;
  readonly resourceVersion: string | undefined;
}

class PagesExpired extends Error {}

/**
 * A refusal of the request as such (400, 422 …), an ERROR event inside the initial list (etcd 3.4), or a stream that never ends the list.
 * Not: bad credentials, a missing resource, an expired version, overload, which a list would meet as well.
 */
function meansNoWatchList(error: unknown): boolean {
  if (error instanceof NoWatchList) return true;
  if (!(error instanceof StatusError)) return false;
  if ([401, 403, 404, 410, 429].includes(error.status)) return false;
  return error.status < 500 || error.isWatchEvent;
}
