/** Records how the agent's requests to the API server end, for `GET /status`. */
import { type KubeClient, type KubeObject, type Resource, StatusError } from "../../kube/index.ts";
import { type Clock, errorMessage } from "../../runtime/index.ts";
import type { ApiFailure, ApiStatus } from "../../status/index.ts";

/**
 * Some requests, such as creating an Event, are not repeated, so no success would ever clear their failure.
 * Watches and check-ins are retried much sooner than this.
 */
const FORGET_AFTER_MS = 10 * 60_000;

type Request = Pick<ApiFailure, "verb" | "resource">;

export class ApiMonitor {
  readonly #clock: Clock;
  /** By verb and resource, with the latest last. */
  readonly #failures = new Map<string, ApiFailure>();
  #lastContactAt: number | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  status(): ApiStatus {
    const now = this.#clock.now();
    const failures = [...this.#failures.values()].filter(({ at }) => now - at < FORGET_AFTER_MS);
    return {
      lastContactAt: this.#lastContactAt,
      lastError: failures.at(-1),
      denials: failures.filter(({ status }) => status === 403),
    };
  }

  /** Returns a client that behaves like the given one and reports to this monitor. */
  observe(client: KubeClient): KubeClient {
    const track = <T>(verb: string, { plural }: Resource<KubeObject>, call: Promise<T>, subresource = "") =>
      this.#track({ verb, resource: plural + subresource }, call);
    return {
      get: (resource, ...rest) => track("get", resource, client.get(resource, ...rest)),
      list: (resource, options) => track("list", resource, client.list(resource, options)),
      listPage: (resource, options) => track("list", resource, client.listPage(resource, options)),
      create: (resource, ...rest) => track("create", resource, client.create(resource, ...rest)),
      patch: (resource, ...rest) => track("patch", resource, client.patch(resource, ...rest)),
      patchStatus: (resource, ...rest) =>
        track("patch", resource, client.patchStatus(resource, ...rest), "/status"),
      delete: (resource, ...rest) => track("delete", resource, client.delete(resource, ...rest)),
      watch: (resource, options) => {
        const watching = client.watch(resource, {
          ...options,
          onOpen: () => {
            this.#succeeded({ verb: "watch", resource: resource.plural });
            // A WatchList takes the place of a list.
            if (options.initialEvents) this.#succeeded({ verb: "list", resource: resource.plural });
            options.onOpen?.();
          },
          onEvent: (event) => {
            this.#lastContactAt = this.#clock.now();
            options.onEvent(event);
          },
        });
        return track("watch", resource, watching);
      },
      config: client.config,
      serverTime: () => client.serverTime(),
      prepareWebSocket: (...args) => client.prepareWebSocket(...args),
      requestToken: (...args) => client.requestToken(...args),
      closeConnectionsFrom: (addresses) => client.closeConnectionsFrom(addresses),
      close: () => client.close(),
    };
  }

  async #track<T>(request: Request, call: Promise<T>): Promise<T> {
    try {
      const result = await call;
      this.#succeeded(request);
      return result;
    } catch (error) {
      if (isRoutine(request, error)) this.#succeeded(request);
      else if (!(error instanceof Error && error.name === "AbortError")) this.#failed(request, error);
      throw error;
    }
  }

  /** Any success also ends the failures of the connection, the credential and the server as a whole. */
  #succeeded(request: Request): void {
    this.#lastContactAt = this.#clock.now();
    for (const [key, { status }] of this.#failures) {
      if (key === keyOf(request) || status === undefined || status === 401 || status > 500)
        this.#failures.delete(key);
    }
  }

  #failed(request: Request, error: unknown): void {
    const at = this.#clock.now();
    const status = error instanceof StatusError ? error.status : undefined;
    if (status !== undefined) this.#lastContactAt = at;
    this.#failures.delete(keyOf(request));
    this.#failures.set(keyOf(request), { at, ...request, status, message: errorMessage(error) });
  }
}

function keyOf({ verb, resource }: Request): string {
  return `${verb} ${resource}`;
}

/** Conflicts, expired versions and missing objects are normal. A 404 for a collection is a missing CRD. */
function isRoutine({ verb }: Request, error: unknown): boolean {
  if (!(error instanceof StatusError)) return false;
  return error.status === 404
    ? verb !== "list" && verb !== "watch"
    : error.status === 409 || error.status === 410;
}
