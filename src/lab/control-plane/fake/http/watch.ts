/** Streams watch events as lines of JSON, until the timeout or until the client falls too far behind. */
import type { ServerResponse } from "node:http";
import type { ApiObject, JsonMap } from "../json.ts";
import { apiVersionOf, type Resource, storeName } from "../resources.ts";
import { ApiError } from "../status.ts";
import { parseRevision, querySelector } from "../storage/listing.ts";
import type { Selector } from "../storage/selectors.ts";
import type { Store, StoredEvent } from "../storage/store.ts";
import { checkWatchQuery } from "../validation/query.ts";
import type { ClientCounter } from "./stats.ts";

export interface WatchContext {
  readonly store: Store;
  /** In milliseconds. */
  readonly bookmarkInterval: number;
  /** How many bytes to buffer for a slow client, in addition to the initial events. */
  readonly maxBuffered: number;
  /** See `ApiServerOptions.expiredWatch`. */
  readonly expiredWatch: "event" | "status";
}

/** `render` serializes an object in the requested form, which may be a Table. */
export interface WatchRequest {
  readonly resource: Resource;
  readonly namespace?: string;
  readonly query: URLSearchParams;
  readonly render: (object: ApiObject) => string;
}

/** Without timeoutSeconds a watch ends after 30 to 60 minutes, as in Kubernetes. */
const DEFAULT_TIMEOUT_SECONDS = 1800;

/** Node.js timers overflow at about 24 days, and then fire immediately. */
const MAX_TIMEOUT_SECONDS = 86_400;

const HEADERS = { "Content-Type": "application/json", "Cache-Control": "no-cache, private" };

const INITIAL_EVENTS_END = "k8s.io/initial-events-end";

export class Watch {
  readonly #context: WatchContext;
  readonly #request: WatchRequest;
  readonly #response: ServerResponse;
  readonly #counter: ClientCounter;
  readonly #selector: Selector;
  readonly #timers: NodeJS.Timeout[] = [];
  #unsubscribe: (() => void) | undefined;
  #open = true;
  /** Unlimited while the initial events are sent, because their size does not depend on the client. */
  #bufferLimit = Number.POSITIVE_INFINITY;

  /** Throws 400 for an invalid selector. */
  constructor(
    context: WatchContext,
    request: WatchRequest,
    response: ServerResponse,
    counter: ClientCounter,
  ) {
    this.#context = context;
    this.#request = request;
    this.#response = response;
    this.#counter = counter;
    this.#selector = querySelector(request.resource, request.namespace, request.query);
  }

  /** Sends the initial events and subscribes. Throws 400 or 422, or 410 if `expiredWatch` is `status`. */
  start(): void {
    try {
      this.#begin();
    } catch (error) {
      const asEvent =
        error instanceof ApiError && error.httpStatus === 410 && this.#context.expiredWatch === "event";
      if (!asEvent) throw error;
      this.#open = false;
      const line = `${JSON.stringify({ type: "ERROR", object: error.toStatus() })}\n`;
      this.#counter.failed();
      this.#counter.sentEvent(Buffer.byteLength(line));
      this.#response.writeHead(200, HEADERS);
      this.#response.end(line);
    }
  }

  /** Ends the stream cleanly, so that the client reconnects. */
  end(): void {
    if (!this.#open) return;
    this.suspend();
    this.#response.end();
  }

  /** Stops sending but leaves the connection open, like a server that hangs. */
  suspend(): void {
    if (!this.#open) return;
    this.#open = false;
    this.#unsubscribe?.();
    for (const timer of this.#timers) clearInterval(timer);
    this.#counter.watching(-1);
  }

  #begin(): void {
    const { store } = this.#context;
    const { resource, query } = this.#request;
    const from = startOf(query, store.revision);
    const pending: StoredEvent[] = [];
    let live = false;
    this.#unsubscribe = store.subscribe(storeName(resource), from.revision, (event) => {
      if (live) this.#deliver(event);
      else pending.push(event);
    });
    this.#response.writeHead(200, HEADERS);
    this.#response.flushHeaders();
    this.#response.on("close", () => this.end());
    this.#counter.watching(1);
    this.#response.cork();
    if (from.initial) this.#sendInitial(from.markEnd);
    for (const event of pending) this.#deliver(event);
    this.#response.uncork();
    this.#bufferLimit = this.#context.maxBuffered + this.#response.writableLength;
    live = true;
    this.#startTimers(from.revision);
  }

  #startTimers(from: number): void {
    const requested = Number(this.#request.query.get("timeoutSeconds") ?? "0");
    const timeout = requested > 0 ? requested : DEFAULT_TIMEOUT_SECONDS * (1 + Math.random());
    const seconds = Math.min(timeout, MAX_TIMEOUT_SECONDS);
    this.#timers.push(setTimeout(() => this.end(), seconds * 1000).unref());
    if (this.#request.query.get("allowWatchBookmarks") !== "true") return;
    // Kubernetes sends no bookmark for the revision that the watch started from.
    const send = (): void => {
      const { revision } = this.#context.store;
      if (revision > from) this.#sendBookmark(revision, {});
    };
    this.#timers.push(setInterval(send, this.#context.bookmarkInterval).unref());
  }

  #sendInitial(markEnd: boolean): void {
    const { store } = this.#context;
    for (const [, object] of store.list(storeName(this.#request.resource))) {
      if (this.#selector(object)) this.#send("ADDED", this.#request.render(object));
    }
    if (markEnd) this.#sendBookmark(store.revision, { [INITIAL_EVENTS_END]: "true" });
  }

  /** An object that stops matching the selector is sent as DELETED, and one that starts as ADDED. */
  #deliver({ type, object, previous }: StoredEvent): void {
    const matches = this.#selector(object) && type !== "DELETED";
    const matchedBefore = previous !== undefined && this.#selector(previous);
    if (!matches && !matchedBefore) return;
    const sent = matches && matchedBefore ? "MODIFIED" : matches ? "ADDED" : "DELETED";
    // A DELETED event carries the last matching state, with the revision of the change.
    const payload = matches || previous === undefined ? object : lastMatchingState(previous, object);
    this.#send(sent, this.#request.render(payload));
  }

  #sendBookmark(revision: number, annotations: Record<string, string>): void {
    const { resource, render } = this.#request;
    const marked = Object.keys(annotations).length > 0;
    const metadata: JsonMap = {
      resourceVersion: String(revision),
      creationTimestamp: null,
      ...(marked && { annotations }),
    };
    const bookmark: JsonMap = { kind: resource.kind, apiVersion: apiVersionOf(resource), metadata };
    this.#send("BOOKMARK", render(bookmark as ApiObject));
  }

  #send(type: string, text: string): void {
    if (!this.#open) return;
    if (this.#response.writableLength > this.#bufferLimit) {
      this.suspend();
      this.#response.destroy();
      return;
    }
    const line = `{"type":"${type}","object":${text}}\n`;
    this.#response.write(line);
    this.#counter.sentEvent(Buffer.byteLength(line));
  }
}

interface Start {
  readonly revision: number;
  /** Whether to send all existing objects first, as ADDED events. */
  readonly initial: boolean;
  /** Whether a bookmark marks the end of the initial events. */
  readonly markEnd: boolean;
}

function startOf(query: URLSearchParams, current: number): Start {
  const requested = parseRevision(query.get("resourceVersion"));
  checkWatchQuery(query);
  const sendInitial = query.get("sendInitialEvents");
  const initial =
    sendInitial === "true" || (sendInitial === null && (requested === undefined || requested === 0));
  const markEnd = sendInitial === "true" && query.get("allowWatchBookmarks") === "true";
  return { revision: initial ? current : (requested ?? current), initial, markEnd };
}

function lastMatchingState(previous: ApiObject, object: ApiObject): ApiObject {
  const { resourceVersion } = object.metadata;
  const metadata = { ...previous.metadata, ...(resourceVersion !== undefined && { resourceVersion }) };
  return { ...previous, metadata };
}
