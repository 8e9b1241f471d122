/** An in-memory API server with resource versions, conflicts and merge patches, shared by several clients. */

import type { Clock } from "../runtime/index.ts";
import type { KubeClient } from "./client/client.ts";
import { StatusError, UnreachableError } from "./errors.ts";
import type { KubeObject } from "./objects.ts";
import type { Resource } from "./resources.ts";

export const UNREACHABLE = new UnreachableError("ECONNREFUSED", "connection refused");
export const FORBIDDEN = new StatusError(403, "Forbidden", "cannot do this: 403");

export type Verb = "get" | "list" | "create" | "patch";

export type MemoryClient = Pick<KubeClient, Verb>;

export interface MemoryServer {
  /** Every object by `plural/name`. */
  readonly objects: Map<string, KubeObject>;
  /** Every request as `verb name`, including failed ones. */
  readonly requests: string[];
  /** Injected faults by client name. With `hang`, requests wait until they are aborted. */
  readonly faults: Map<string, Error | "hang" | ((verb: Verb) => Error | undefined)>;
  client(name?: string): MemoryClient;
  /** Reads an object without recording a request. */
  object<T extends KubeObject>(resource: Resource<T>, name: string): T | undefined;
  /** Removes an object without recording a request. */
  remove(resource: Resource<KubeObject>, name: string): void;
}

/** @param latencyMs the delay of each response on `clock` */
export function createMemoryServer(clock: Clock, latencyMs = 0): MemoryServer {
  const objects = new Map<string, KubeObject>();
  const requests: string[] = [];
  const faults: MemoryServer["faults"] = new Map();
  let version = 0;

  const keyOf = (resource: Resource<KubeObject>, name: string) => `${resource.plural}/${name}`;
  const store = (key: string, object: KubeObject): KubeObject => {
    version += 1;
    const stored = { ...object, metadata: { ...object.metadata, resourceVersion: String(version) } };
    objects.set(key, stored);
    return stored;
  };

  async function receive(client: string, verb: Verb, name: string, signal: AbortSignal | undefined) {
    requests.push(`${verb} ${name}`);
    const fault = faults.get(client);
    await new Promise<void>((resolve, reject) => {
      signal?.addEventListener("abort", () => reject(signal.reason), { once: true });
      if (signal?.aborted) reject(signal.reason);
      if (fault === "hang") return;
      if (latencyMs === 0) resolve();
      else clock.after(latencyMs, resolve);
    });
    const error = typeof fault === "function" ? fault(verb) : fault;
    if (error instanceof Error) throw error;
  }

  function client(clientName = "client"): MemoryClient {
    return {
      async get<T extends KubeObject>(
        resource: Resource<T>,
        name: string,
        options: { signal?: AbortSignal | undefined } = {},
      ) {
        await receive(clientName, "get", name, options.signal);
        const found = objects.get(keyOf(resource, name));
        if (found === undefined) throw notFound(name);
        return found as T;
      },
      async list<T extends KubeObject>(
        resource: Resource<T>,
        options: { signal?: AbortSignal | undefined } = {},
      ) {
        await receive(clientName, "list", resource.plural, options.signal);
        const items = [...objects].filter(([key]) => key.startsWith(`${resource.plural}/`));
        return { items: items.map(([, object]) => object as T), resourceVersion: String(version) };
      },
      async create<T extends KubeObject>(
        resource: Resource<T>,
        object: T,
        options: { signal?: AbortSignal | undefined } = {},
      ) {
        const { name } = object.metadata;
        await receive(clientName, "create", name, options.signal);
        const key = keyOf(resource, name);
        if (objects.has(key)) throw new StatusError(409, "AlreadyExists", `cannot create ${name}: it exists`);
        return store(key, mergePatch({}, object) as unknown as KubeObject) as T;
      },
      async patch<T extends KubeObject>(
        resource: Resource<T>,
        name: string,
        body: unknown,
        options: { signal?: AbortSignal | undefined },
      ) {
        await receive(clientName, "patch", name, options.signal);
        const key = keyOf(resource, name);
        const found = objects.get(key);
        if (found === undefined) throw notFound(name);
        const precondition = (body as { metadata?: { resourceVersion?: string } }).metadata?.resourceVersion;
        if (precondition !== undefined && precondition !== found.metadata.resourceVersion)
          throw new StatusError(409, "Conflict", `cannot patch ${name}: it was changed`);
        return store(key, mergePatch(found, body) as unknown as KubeObject) as T;
      },
    };
  }

  return {
    objects,
    requests,
    faults,
    client,
    object: <T extends KubeObject>(resource: Resource<T>, name: string) =>
      objects.get(keyOf(resource, name)) as T | undefined,
    remove: (resource, name) => {
      objects.delete(keyOf(resource, name));
    },
  };
}

function notFound(name: string): StatusError {
  return new StatusError(404, "NotFound", `there is no ${name}`);
}

/** JSON merge patch (RFC 7396). */
function mergePatch(target: unknown, patch: unknown): Record<string, unknown> {
  const result: Record<string, unknown> = { ...(target as Record<string, unknown>) };
  for (const [field, value] of Object.entries(patch as Record<string, unknown>)) {
    if (value === null || value === undefined) delete result[field];
    else if (typeof value === "object" && !Array.isArray(value))
      result[field] = mergePatch(result[field] ?? {}, value);
    else result[field] = value;
  }
  return result;
}
