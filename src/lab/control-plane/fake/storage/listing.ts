/** Lists objects with selectors and pagination, at a consistent revision. */
import type { ApiObject } from "../json.ts";
import { type Resource, storeName } from "../resources.ts";
import { badRequest, expired } from "../status.ts";
import { both, parseFieldSelector, parseLabelSelector, type Selector } from "./selectors.ts";
import type { Store } from "./store.ts";

export interface Page {
  readonly items: readonly ApiObject[];
  /** The list's resourceVersion, which is the same on all pages. */
  readonly revision: number;
  /** The continue token. Absent on the last page. */
  readonly next?: string;
  /** The number of items after this page. Absent on the last page, and if a selector is used. */
  readonly remaining?: number;
}

/** The selector of a list or watch request. An undefined namespace selects all namespaces. */
export function querySelector(
  resource: Resource,
  namespace: string | undefined,
  query: URLSearchParams,
): Selector {
  const labels = parseLabelSelector(query.get("labelSelector") ?? "");
  const fields = parseFieldSelector(query.get("fieldSelector") ?? "", resource.selectableFields);
  const selected = both(labels, fields);
  if (namespace === undefined) return selected;
  return both((object) => object.metadata.namespace === namespace, selected);
}

/**
 * Supports `limit`, `continue`, `resourceVersion` and `resourceVersionMatch`. Throws 400, 410 for an expired
 * revision, or 504 for a future one.
 */
export function listPage(
  store: Store,
  resource: Resource,
  namespace: string | undefined,
  query: URLSearchParams,
): Page {
  const token = query.get("continue");
  const from = token ? parseToken(token) : undefined;
  const revision = from?.revision ?? listRevision(store, query);
  const selector = querySelector(resource, namespace, query);
  const all = entriesAt(store, resource, revision, from !== undefined);
  const selected = all.filter(
    ([key, object]) => (from === undefined || key > from.after) && selector(object),
  );
  const limit = Number(query.get("limit") ?? "0");
  const page = limit > 0 ? selected.slice(0, limit) : selected;
  const items = page.map(([, object]) => object);
  const last = page.at(-1);
  if (last === undefined || page.length === selected.length) return { items, revision };
  const next = makeToken(revision, last[0]);
  const filtered = query.get("labelSelector") || query.get("fieldSelector");
  return { items, revision, next, ...(!filtered && { remaining: selected.length - page.length }) };
}

/** Parses a resourceVersion parameter. Throws 400 if it is not a number. */
export function parseRevision(text: string | null): number | undefined {
  if (text === null || text === "") return undefined;
  if (/^\d+$/.test(text)) return Number(text);
  throw badRequest(
    `resourceVersion: Invalid value: "${text}": strconv.ParseUint: parsing "${text}": invalid syntax`,
  );
}

function listRevision(store: Store, query: URLSearchParams): number {
  const requested = parseRevision(query.get("resourceVersion"));
  const exact = query.get("resourceVersionMatch") === "Exact" && requested !== undefined;
  // For NotOlderThan, return a future revision unchanged, so that the store rejects it with 504.
  return exact || (requested ?? 0) > store.revision ? (requested ?? 0) : store.revision;
}

function entriesAt(
  store: Store,
  resource: Resource,
  revision: number,
  continued: boolean,
): [string, ApiObject][] {
  try {
    return store.list(storeName(resource), revision);
  } catch (error) {
    if (!continued) throw error;
    const detail = "The provided continue parameter is too old to display a consistent list result";
    throw expired(`${detail}; start a new list without the continue parameter`);
  }
}

function makeToken(revision: number, after: string): string {
  return Buffer.from(JSON.stringify({ revision, after })).toString("base64url");
}

function parseToken(token: string): { revision: number; after: string } {
  try {
    const { revision, after } = JSON.parse(Buffer.from(token, "base64url").toString());
    if (Number.isInteger(revision) && typeof after === "string") return { revision, after };
  } catch {
    // Reported below, like a token with the wrong fields.
  }
  throw badRequest("continue key is not valid: it was not made by this server");
}
