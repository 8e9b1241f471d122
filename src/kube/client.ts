/** The verbs: get, list, watch, create, patch, delete. One call of ours is one request, unless the server asks to come again. */

import { type Clock, sleep, systemClock } from "../runtime/index.ts";
import type {
  CallOptions,
  DeleteOptions,
  IssuedToken,
  ListPageOptions,
  PatchKind,
  PatchOptions,
  TokenOptions,
  WatchOptions,
  WriteOptions,
} from "./call-options.ts";
import type { ClusterConfig } from "./cluster-config.ts";
import { ProtocolError } from "./errors.ts";
import { fieldsOf } from "./fields.ts";
import type { KubeObject, ListPage, WatchEvent } from "./objects.ts";
import { readBody } from "./read-body.ts";
import { readPage } from "./read-page.ts";
import {
  type Operation,
  operationPath,
  operationText,
  type Resource,
  SERVICE_ACCOUNTS,
} from "./resources.ts";
import { statusErrorOfAnswer } from "./status.ts";
import { type Call, createTransport, type Transport, type WholeAnswer } from "./transport.ts";
import { readWatch } from "./watch.ts";

/** Largest answer that is read: a page of 50 objects of etcd's largest size, 1.5 MiB. */
const MAX_BODY_BYTES = 80 * 1024 * 1024;

/** Largest body of a failure that is read for its message. */
const MAX_FAILURE_BYTES = 1024 * 1024;

/** Tries of a call that the server refuses with Retry-After before it is told to the caller. */
const TRIES = 3;

/** Longest Retry-After that is waited for inside a call; the caller's own back-off is better at more. */
const LONGEST_RETRY_AFTER_MS = 5_000;

/** Objects a page: 50 nodes are half a megabyte, and peak memory follows the page (libraries.md §1.3). */
export const DEFAULT_PAGE_SIZE = 50;

const PATCH_TYPES: Readonly<Record<PatchKind, string>> = {
  merge: "application/merge-patch+json",
  strategic: "application/strategic-merge-patch+json",
  json: "application/json-patch+json",
  apply: "application/apply-patch+yaml",
};

/** What a reflector needs of a client. */
export interface ListWatch {
  listPage<T extends KubeObject>(resource: Resource<T>, options?: ListPageOptions): Promise<ListPage<T>>;
  /** Resolves when the server ended the watch in order; rejects with KubeError (410: `isExpired`) or the signal's reason. */
  watch<T extends KubeObject>(resource: Resource<T>, options: WatchOptions<T>): Promise<void>;
}

/** Every verb rejects with a KubeError, or with the reason of its signal. */
export interface KubeClient extends ListWatch {
  get<T extends KubeObject>(resource: Resource<T>, name: string, options?: CallOptions): Promise<T>;
  /** All pages. A list that expires between pages rejects with 410. */
  list<T extends KubeObject>(resource: Resource<T>, options?: ListPageOptions): Promise<ListPage<T>>;
  create<T extends KubeObject>(resource: Resource<T>, object: T, options?: WriteOptions): Promise<T>;
  /** `body` is an object, for kind `json` the array of operations, for `apply` the whole object. Resolves to the object as it is now. */
  patch<T extends KubeObject>(
    resource: Resource<T>,
    name: string,
    body: unknown,
    options: PatchOptions,
  ): Promise<T>;
  patchStatus<T extends KubeObject>(
    resource: Resource<T>,
    name: string,
    body: unknown,
    options: PatchOptions,
  ): Promise<T>;
  delete<T extends KubeObject>(resource: Resource<T>, name: string, options?: DeleteOptions): Promise<void>;
  /** A new token of a service account, by TokenRequest. */
  requestToken(account: string, options: TokenOptions): Promise<IssuedToken>;
  /**
   * This host has lost these addresses: connections from them are closed, and running calls and watches on them reject. Nothing would come
   * on them any more, and TCP would notice after 20 s only.
   */
  abandon(localAddresses: readonly string[]): void;
  /** Closes every connection; running calls reject. */
  close(): void;
}

export interface KubeClientOptions {
  readonly config: ClusterConfig;
  /** The server's audit log shows it. @default "kilomesh" */
  readonly userAgent?: string | undefined;
  readonly clock?: Clock | undefined;
  /** What the server says beside an answer, e.g. that it dropped a field; `what` is the call, e.g. `patch Node a`. Must not throw. */
  readonly onWarning?: ((what: string, text: string) => void) | undefined;
}

/** Makes a client; nothing is opened before the first call. */
export function createKubeClient(options: KubeClientOptions): KubeClient {
  const clock = options.clock ?? systemClock;
  const { config, userAgent = "kilomesh", onWarning } = options;
  return new Client(createTransport(config, { userAgent, clock, onWarning }), clock);
}

class Client implements KubeClient {
  readonly #transport: Transport;
  readonly #clock: Clock;

  constructor(transport: Transport, clock: Clock) {
    this.#transport = transport;
    this.#clock = clock;
  }

  async get<T extends KubeObject>(
    resource: Resource<T>,
    name: string,
    options: CallOptions = {},
  ): Promise<T> {
    const operation = { verb: "get", resource, name, namespace: options.namespace } as const;
    return (await this.#json(operation, { method: "GET" }, {}, options)) as T;
  }

  async list<T extends KubeObject>(
    resource: Resource<T>,
    options: ListPageOptions = {},
  ): Promise<ListPage<T>> {
    const first = await this.listPage(resource, options);
    const items = [...first.items];
    let token = first.continue;
    while (token !== undefined) {
      const page = await this.listPage(resource, { ...options, continue: token });
      items.push(...page.items);
      token = page.continue;
    }
    return { items, resourceVersion: first.resourceVersion };
  }

  async listPage<T extends KubeObject>(
    resource: Resource<T>,
    options: ListPageOptions = {},
  ): Promise<ListPage<T>> {
    const operation = { verb: "list", resource, namespace: options.namespace } as const;
    const limit = options.limit ?? DEFAULT_PAGE_SIZE;
    const query = {
      limit: limit > 0 ? String(limit) : undefined,
      continue: options.continue,
      labelSelector: options.labelSelector,
      fieldSelector: options.fieldSelector,
    };
    const list = await this.#json(operation, { method: "GET" }, query, options);
    return readPage<T>(list, operation);
  }

  async watch<T extends KubeObject>(resource: Resource<T>, options: WatchOptions<T>): Promise<void> {
    const operation = { verb: "watch", resource, namespace: options.namespace } as const;
    const query = {
      watch: "true",
      allowWatchBookmarks: "true",
      timeoutSeconds: String(options.timeoutSeconds),
      resourceVersion: options.resourceVersion,
      sendInitialEvents: options.initialEvents ? "true" : undefined,
      resourceVersionMatch: options.initialEvents ? "NotOlderThan" : undefined,
      labelSelector: options.labelSelector,
      fieldSelector: options.fieldSelector,
    };
    const answer = await this.#transport.open(callOf(operation, { method: "GET" }, query, options.signal));
    if (answer.status !== 200) {
      const what = operationText(operation);
      const limits = { maxBytes: MAX_FAILURE_BYTES, signal: options.signal, clock: this.#clock };
      const body = await readBody(answer.body, { what, ...limits });
      throw statusErrorOfAnswer(operation, { ...answer, body, source: this.#transport.source });
    }
    options.onOpen?.();
    await readWatch(answer.body, {
      operation,
      source: this.#transport.source,
      timeoutSeconds: options.timeoutSeconds,
      clock: this.#clock,
      signal: options.signal,
      onEvent: (event) => options.onEvent(event as unknown as WatchEvent<T>),
    });
  }

  async create<T extends KubeObject>(
    resource: Resource<T>,
    object: T,
    options: WriteOptions = {},
  ): Promise<T> {
    const operation = {
      verb: "create",
      resource,
      name: object.metadata.name,
      namespace: options.namespace ?? object.metadata.namespace,
    } as const;
    const request = { method: "POST", body: JSON.stringify(withType(resource, object)) } as const;
    return (await this.#json(operation, request, managerOf(options), options)) as T;
  }

  patch<T extends KubeObject>(
    resource: Resource<T>,
    name: string,
    body: unknown,
    options: PatchOptions,
  ): Promise<T> {
    return this.#patch({ verb: "patch", resource, name, namespace: options.namespace }, body, options);
  }

  patchStatus<T extends KubeObject>(
    resource: Resource<T>,
    name: string,
    body: unknown,
    options: PatchOptions,
  ): Promise<T> {
    const operation = {
      verb: "patch",
      resource,
      name,
      namespace: options.namespace,
      subresource: "status",
    } as const;
    return this.#patch(operation, body, options);
  }

  async delete<T extends KubeObject>(
    resource: Resource<T>,
    name: string,
    options: DeleteOptions = {},
  ): Promise<void> {
    const operation = { verb: "delete", resource, name, namespace: options.namespace } as const;
    const preconditions = { uid: options.uid, resourceVersion: options.resourceVersion };
    const isConditional = options.uid !== undefined || options.resourceVersion !== undefined;
    const body = JSON.stringify({ apiVersion: "v1", kind: "DeleteOptions", preconditions });
    await this.#json(operation, { method: "DELETE", body: isConditional ? body : undefined }, {}, options);
  }

  async requestToken(account: string, { namespace, seconds, signal }: TokenOptions): Promise<IssuedToken> {
    const operation = {
      verb: "create",
      resource: SERVICE_ACCOUNTS,
      name: account,
      namespace,
      subresource: "token",
    } as const;
    const spec = { expirationSeconds: seconds };
    const body = JSON.stringify({ apiVersion: "authentication.k8s.io/v1", kind: "TokenRequest", spec });
    const answer = await this.#json(operation, { method: "POST", body }, {}, { signal });
    const { token, expirationTimestamp } = fieldsOf(fieldsOf(answer).status);
    const endsAt = Date.parse(String(expirationTimestamp)) / 1_000;
    if (typeof token === "string" && token !== "" && !Number.isNaN(endsAt)) return { token, endsAt };
    throw new ProtocolError(
      "NoToken",
      `cannot ${operationText(operation)}: the answer has no token with an end`,
    );
  }

  abandon(localAddresses: readonly string[]): void {
    this.#transport.abandon(localAddresses);
  }

  close(): void {
    this.#transport.close();
  }

  async #patch<T>(operation: Operation, body: unknown, options: PatchOptions): Promise<T> {
    const request = {
      method: "PATCH",
      body: JSON.stringify(body),
      contentType: PATCH_TYPES[options.kind],
    } as const;
    const query = {
      ...managerOf(options),
      force: options.kind === "apply" && options.force ? "true" : undefined,
    };
    return (await this.#json(operation, request, query, options)) as T;
  }

  async #json(operation: Operation, request: Request, query: Query, options: CallOptions): Promise<unknown> {
    const call = callOf(operation, request, query, options.signal);
    for (let tries = 1; ; tries++) {
      const answer = await this.#transport.exchange(call, MAX_BODY_BYTES);
      if (answer.status >= 200 && answer.status < 300) return parseBody(answer.body, operation);
      const wait = waitAskedFor(answer);
      if (wait === undefined || tries === TRIES) {
        throw statusErrorOfAnswer(operation, { ...answer, source: this.#transport.source });
      }
      await sleep(this.#clock, wait, options.signal);
    }
  }
}

type Query = Readonly<Record<string, string | undefined>>;
type Request = Pick<Call, "method" | "body" | "contentType">;

function callOf(operation: Operation, request: Request, query: Query, signal: AbortSignal | undefined): Call {
  const parameters = new URLSearchParams();
  for (const [name, value] of Object.entries(query)) {
    if (value !== undefined) parameters.set(name, value);
  }
  const text = parameters.toString();
  const path = operationPath(operation);
  return { ...request, path: text === "" ? path : `${path}?${text}`, what: operationText(operation), signal };
}

function managerOf(options: WriteOptions): Query {
  return { fieldManager: options.fieldManager ?? "kilomesh" };
}

/** A request that was refused for overload was not carried out, so it may be sent again whatever its verb. */
function waitAskedFor(answer: WholeAnswer): number | undefined {
  const isRefused = answer.status === 429 || answer.status === 503;
  if (!isRefused || answer.retryAfterMs === undefined) return undefined;
  return answer.retryAfterMs <= LONGEST_RETRY_AFTER_MS ? answer.retryAfterMs : undefined;
}

function withType<T extends KubeObject>(resource: Resource<T>, object: T): T {
  const apiVersion = resource.group === "" ? resource.version : `${resource.group}/${resource.version}`;
  return { ...object, apiVersion, kind: resource.kind };
}

function parseBody(body: Buffer, operation: Operation): unknown {
  try {
    return JSON.parse(body.toString("utf8"));
  } catch {
    throw new ProtocolError(
      "NotJson",
      `cannot ${operationText(operation)}: the answer is not JSON; check that the address is an API server's`,
    );
  }
}
