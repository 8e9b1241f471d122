/** Mirrors one resource into a store: it lists, watches, and relists when its resource version expires. */

import { type Clock, sleep, systemClock } from "../../runtime/index.ts";
import { DEFAULT_PAGE_SIZE } from "../client/client.ts";
import { isExpired, StatusError } from "../errors.ts";
import { isOlderVersion, type KubeObject, type RawObject, type WatchEvent } from "../objects.ts";
import { ApiRetryPolicy } from "../retry.ts";
import type { Reflector, ReflectorOptions, ReflectorStatus } from "./reflector-options.ts";
import { Store } from "./store.ts";

/** Each watch gets a random timeout in this range, so that the clients of a restarted server spread out. */
const MIN_WATCH_SECONDS = 300;
const MAX_WATCH_SECONDS = 600;

/** A shorter watch counts as a failure. Otherwise a server that closes each watch would cause a busy loop. */
const HEALTHY_WATCH_MS = 5_000;

/** A list that expires between pages is repeated with larger pages, so that it finishes sooner. */
const PAGE_GROWTH = 4;

const INITIAL_EVENTS_END = "k8s.io/initial-events-end";

/** Makes no request before `start`. */
export function createReflector<T, Raw extends KubeObject = RawObject>(
  options: ReflectorOptions<T, Raw>,
): Reflector<T> {
  return new ListWatchReflector(options);
}

class ListWatchReflector<T, Raw extends KubeObject> implements Reflector<T> {
  readonly #options: ReflectorOptions<T, Raw>;
  readonly #clock: Clock;
  readonly #random: () => number;
  readonly #store: Store<T, Raw>;
  #watchList: boolean;
  /** Where the next watch starts. Undefined if a list is needed first. */
  #resourceVersion: string | undefined;
  /** Set after a failure, because the server may have come back with older data. */
  #verifyVersion = false;
  #connected = false;
  #run: { abort: AbortController; done: Promise<void> } | undefined;
  /** Aborts the current list or watch when `reconnect`, `relist` or `stop` is called. */
  #requestAbort = new AbortController();
  #mustRelist = false;

  synced = false;
  listedAt: number | undefined;
  lastContactAt: number | undefined;
  lastError: unknown;

  constructor(options: ReflectorOptions<T, Raw>) {
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    this.#random = options.random ?? Math.random;
    this.#watchList = options.watchList ?? false;
    this.#store = new Store({
      project: options.project,
      keyOf: options.keyOf,
      onChange: (change) => options.onChange?.(change),
      onSkipped: (name, error) => this.#report({ kind: "left-out", name, error }),
    });
  }

  get live(): boolean {
    return this.#connected;
  }

  get resourceVersion(): string | undefined {
    return this.#resourceVersion;
  }

  items(): ReadonlyMap<string, T> {
    return this.#store.items;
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
    this.#requestAbort.abort();
    await run.done;
    if (this.#run === run) this.#run = undefined;
  }

  relist(): void {
    this.#resourceVersion = undefined;
    this.#mustRelist = true;
    this.reconnect();
  }

  reconnect(): void {
    this.#requestAbort.abort(new Error("a new request was asked for"));
  }

  async #loop(signal: AbortSignal): Promise<void> {
    const retries = new ApiRetryPolicy(this.#random, this.#options.optional);
    while (!signal.aborted) {
      if (this.#mustRelist) this.#resourceVersion = undefined;
      this.#mustRelist = false;
      this.#requestAbort = new AbortController();
      const result = await this.#listAndWatch(this.#requestAbort.signal);
      if (signal.aborted) return;
      if (this.#requestAbort.signal.aborted) continue;
      if (result.healthy) retries.succeeded();
      if (result.healthy && result.error === undefined) continue;
      const retryInMs = retries.failed(result.error, this.#clock.elapsed()) + this.#relistDelay(result.error);
      if (result.error !== undefined) this.#report({ kind: "failed", error: result.error, retryInMs });
      await sleep(this.#clock, retryInMs, signal).catch(() => {});
    }
  }

  #relistDelay(error: unknown): number {
    const spreadMs = isExpired(error) ? this.#options.relistSpreadMs?.(this.#store.items.size) : undefined;
    return spreadMs === undefined ? 0 : Math.floor(this.#random() * spreadMs);
  }

  /** Lists if necessary, then watches until the watch ends. Never rejects. */
  async #listAndWatch(signal: AbortSignal): Promise<{ healthy: boolean; error?: unknown }> {
    let openedAt: number | undefined;
    const onOpen = () => {
      openedAt = this.#clock.elapsed();
    };
    const isHealthy = () => openedAt !== undefined && this.#clock.elapsed() - openedAt >= HEALTHY_WATCH_MS;
    try {
      if (this.#verifyVersion) await this.#detectRollback(signal);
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
        this.#verifyVersion = true;
      }
      return { healthy: isHealthy(), error };
    } finally {
      if (this.#connected) {
        this.#connected = false;
        this.#report({ kind: "ended" });
      }
    }
  }

  /**
   * A server that was restored from a backup or rebuilt at the same address accepts a watch from a version
   * that it has not reached, and stays silent until it does. A list of one object reveals its current
   * version.
   */
  async #detectRollback(signal: AbortSignal): Promise<void> {
    if (this.#resourceVersion !== undefined) {
      const options = { ...this.#selection(), limit: 1, signal };
      const { resourceVersion } = await this.#options.client.listPage(this.#options.resource, options);
      if (isOlderVersion(resourceVersion, this.#resourceVersion)) this.#resourceVersion = undefined;
    }
    this.#verifyVersion = false;
  }

  async #listByPages(signal: AbortSignal): Promise<void> {
    this.#report({ kind: "listing" });
    let pageSize = this.#options.pageSize ?? DEFAULT_PAGE_SIZE;
    for (;;) {
      try {
        this.#completeList(await this.#readPages(pageSize, signal));
        return;
      } catch (error) {
        if (!(error instanceof PagesExpiredError)) throw error;
        pageSize *= PAGE_GROWTH;
      }
    }
  }

  /** Adds every listed object to the store. @throws PagesExpired for a 410 after the first page */
  async #readPages(limit: number, signal: AbortSignal): Promise<CompleteList> {
    const seen = new Set<string>();
    let resourceVersion: string | undefined;
    let token: string | undefined;
    do {
      const page = await this.#options.client
        .listPage(this.#options.resource, { ...this.#selection(), limit, continue: token, signal })
        .catch((error: unknown) => {
          throw token !== undefined && isExpired(error) ? new PagesExpiredError() : error;
        });
      signal.throwIfAborted();
      this.lastContactAt = this.#clock.now();
      for (const object of page.items) seen.add(this.#store.set(object));
      resourceVersion ??= page.resourceVersion;
      token = page.continue;
    } while (token !== undefined);
    return { seen, resourceVersion };
  }

  async #watch(signal: AbortSignal, onOpen: () => void): Promise<void> {
    await this.#options.client.watch(this.#options.resource, {
      ...this.#selection(),
      resourceVersion: this.#resourceVersion,
      timeoutSeconds: this.#options.watchSeconds ?? this.#watchSeconds(),
      signal,
      onOpen: () => {
        onOpen();
        this.#markLive();
      },
      onEvent: (event) => this.#applyEvent(event),
    });
  }

  /** Receives the existing objects and later changes on a single stream. */
  async #listByWatch(signal: AbortSignal, onOpen: () => void): Promise<void> {
    this.#report({ kind: "listing" });
    // An empty store has nothing to prune. Skipping the set matters on a ClusterMesh hub, where the names of
    // half a million objects would set the peak memory.
    const seen = this.#store.items.size === 0 ? undefined : new Set<string>();
    const stall = stallSignal(this.#clock, () => this.lastContactAt);
    let isInitial = true;
    try {
      await this.#options.client.watch(this.#options.resource, {
        ...this.#selection(),
        initialEvents: true,
        timeoutSeconds: this.#watchSeconds(),
        signal: AbortSignal.any([signal, stall.signal]),
        onOpen,
        onEvent: (event) => {
          if (!isInitial) {
            this.#applyEvent(event);
            return;
          }
          const end = this.#applyInitialEvent(event, seen);
          if (end === undefined) return;
          stall.cancel();
          isInitial = false;
          this.#completeList({ seen, resourceVersion: end });
          this.#markLive();
          // This request had the default timeout, because a short one could have cut off the list.
          if (this.#options.watchSeconds !== undefined) this.reconnect();
        },
      });
      if (isInitial) throw new WatchListUnsupportedError("the stream ended during the initial events");
    } catch (error) {
      if (isInitial && !signal.aborted && isWatchListUnsupported(error)) {
        this.#watchList = false;
        this.#report({ kind: "no-watch-list", error });
        await this.#listByPages(signal);
        await this.#watch(signal, onOpen);
        return;
      }
      throw error;
    } finally {
      stall.cancel();
    }
  }

  /** Returns the list's resource version if the event ends the initial events. */
  #applyInitialEvent(event: WatchEvent<Raw>, seen: Set<string> | undefined): string | undefined {
    this.lastContactAt = this.#clock.now();
    switch (event.type) {
      case "BOOKMARK":
        if (event.object.metadata.annotations?.[INITIAL_EVENTS_END] === "true") {
          return event.object.metadata.resourceVersion;
        }
        throw new WatchListUnsupportedError(
          "the server sent a bookmark that does not end the initial events",
        );
      case "DELETED": {
        const name = this.#store.remove(event.object);
        seen?.delete(name);
        return undefined;
      }
      default: {
        const name = this.#store.set(event.object);
        seen?.add(name);
        return undefined;
      }
    }
  }

  #applyEvent(event: WatchEvent<Raw>): void {
    this.lastContactAt = this.#clock.now();
    if (event.type === "DELETED") this.#store.remove(event.object);
    else if (event.type !== "BOOKMARK") this.#store.set(event.object);
    this.#resourceVersion = event.object.metadata.resourceVersion ?? this.#resourceVersion;
  }

  #completeList({ seen, resourceVersion }: CompleteList): void {
    if (seen !== undefined) this.#store.retainOnly(seen);
    this.#resourceVersion = resourceVersion;
    this.listedAt = this.#clock.elapsed();
    this.synced = true;
    this.lastError = undefined;
    this.#report({ kind: "synced", items: this.#store.items.size });
    this.#options.onSynced?.();
  }

  #markLive(): void {
    this.#connected = true;
    this.lastContactAt = this.#clock.now();
    this.lastError = undefined;
    this.#report({ kind: "live" });
  }

  #selection() {
    const { namespace, labelSelector, fieldSelector } = this.#options;
    return { namespace, labelSelector, fieldSelector };
  }

  #watchSeconds(): number {
    return Math.floor(MIN_WATCH_SECONDS + this.#random() * (MAX_WATCH_SECONDS - MIN_WATCH_SECONDS));
  }

  #report(status: ReflectorStatus): void {
    this.#options.onStatus?.(status);
  }
}

interface CompleteList {
  /** The keys of all listed objects. Undefined if the store was empty before. */
  readonly seen: ReadonlySet<string> | undefined;
  readonly resourceVersion: string | undefined;
}

class PagesExpiredError extends Error {}

/**
 * A server without WatchList rejects the request (400 or 422, for example), sends an ERROR event (with etcd
 * 3.4) or never ends the initial events. Errors that a paged list would also get do not count.
 */
function isWatchListUnsupported(error: unknown): boolean {
  if (error instanceof WatchListUnsupportedError) return true;
  if (!(error instanceof StatusError)) return false;
  if ([401, 403, 404, 410, 429].includes(error.status)) return false;
  return error.status < 500 || error.isWatchEvent;
}

/**
 * How long the initial events of a WatchList may stall before the reflector falls back to a paged list. A
 * server that ignores the request never ends the list, while a slow link still delivers something.
 */
const INITIAL_EVENTS_TIMEOUT_MS = 30_000;

class WatchListUnsupportedError extends Error {}

/**
 * Returns a signal that aborts when a WatchList stalls. It polls `lastContactAt` (Unix milliseconds), so that
 * thousands of events do not each reset a timer.
 */
function stallSignal(
  clock: Clock,
  lastContactAt: () => number | undefined,
): { signal: AbortSignal; cancel: () => void } {
  const abort = new AbortController();
  const startedAt = clock.now();
  let cancel = () => {};
  const checkAfter = (milliseconds: number) => {
    cancel = clock.after(milliseconds, () => {
      const silentFor = clock.now() - Math.max(startedAt, lastContactAt() ?? 0);
      if (silentFor >= INITIAL_EVENTS_TIMEOUT_MS)
        abort.abort(new WatchListUnsupportedError("the initial events stalled"));
      else checkAfter(INITIAL_EVENTS_TIMEOUT_MS - silentFor);
    });
  };
  checkAfter(INITIAL_EVENTS_TIMEOUT_MS);
  return { signal: abort.signal, cancel: () => cancel() };
}
