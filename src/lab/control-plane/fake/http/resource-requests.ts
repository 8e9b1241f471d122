/** Serves reads, writes, deletes and watches of resources. */
import type { IncomingMessage, ServerResponse } from "node:http";
import type { ApiObject, Json } from "../json.ts";
import { Presenter } from "../output/presenter.ts";
import { APPLY, type Patcher } from "../patch/patcher.ts";
import { type Registry, storeName } from "../resources.ts";
import { badRequest, notFound } from "../status.ts";
import { listPage, querySelector } from "../storage/listing.ts";
import { makeKey, type Store } from "../storage/store.ts";
import type { RequestTarget, WriteOptions, WriteResult, Writer } from "../storage/writer.ts";
import type { FieldValidation } from "../validation/admission.ts";
import { checkDeleteQuery, checkListQuery, checkPatchQuery } from "../validation/query.ts";
import { mediaType, readBody } from "./body.ts";
import type { ApiResponse } from "./non-resource-requests.ts";
import type { ResourceRoute } from "./route.ts";
import type { ClientCounter } from "./stats.ts";
import { Watch, type WatchContext } from "./watch.ts";

export interface ResourceContext {
  readonly store: Store;
  readonly registry: Registry;
  readonly writer: Writer;
  readonly patcher: Patcher;
  /** The open watches. */
  readonly watches: Set<Watch>;
  readonly watchContext: WatchContext;
  readonly now: () => number;
  readonly maxBody: number;
}

/** A request in progress. */
export interface Exchange {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly url: URL;
  readonly counter: ClientCounter;
}

/** Returns undefined if the request started a watch. @throws ApiError */
export async function serveResource(
  context: ResourceContext,
  exchange: Exchange,
  { target, verb }: ResourceRoute,
): Promise<ApiResponse | undefined> {
  const { request, url } = exchange;
  const { resource, namespace } = target;
  const presenter = new Presenter(resource, request.headers.accept ?? "", url.searchParams, context.now);
  if (verb === "list") {
    checkListQuery(url.searchParams);
    return ok(presenter.list(listPage(context.store, resource, namespace, url.searchParams)));
  }
  if (verb === "get") return ok(presenter.object(getExisting(context.store, target)));
  if (verb === "watch") {
    beginWatch(context, exchange, target, presenter);
    return undefined;
  }
  const body = await readBody(request, context.maxBody, exchange.counter);
  if (verb.startsWith("delete")) checkDeleteQuery(url.searchParams);
  if (verb === "deletecollection") return deleteSelected(context, target, url.searchParams, body, presenter);
  const options = writeOptions(url.searchParams);
  if (verb === "delete") {
    return ok(
      JSON.stringify(
        context.writer.delete(resource, getExisting(context.store, target), body, options.dryRun),
      ),
    );
  }
  if (body === undefined) throw badRequest(`cannot ${verb} ${resource.plural}: the body is empty`);
  const { object, created, warnings } = write(context, exchange, target, verb, body, options);
  return { status: created ? 201 : 200, body: presenter.object(object), warnings };
}

function ok(body: string): ApiResponse {
  return { status: 200, body };
}

function getExisting(store: Store, { resource, namespace, name = "" }: RequestTarget): ApiObject {
  const found = store.get(storeName(resource), makeKey(namespace, name));
  if (found === undefined) throw notFound(resource, name);
  return found;
}

function beginWatch(
  context: ResourceContext,
  exchange: Exchange,
  target: RequestTarget,
  presenter: Presenter,
): void {
  const { response, url, counter } = exchange;
  const { resource, namespace } = target;
  const render = (object: ApiObject): string => presenter.object(object);
  const request = {
    resource,
    query: url.searchParams,
    render,
    ...(namespace !== undefined && { namespace }),
  };
  const watch = new Watch(context.watchContext, request, response, counter);
  watch.start();
  context.watches.add(watch);
  response.on("close", () => context.watches.delete(watch));
}

function write(
  context: ResourceContext,
  { request, url }: Exchange,
  target: RequestTarget,
  verb: ResourceRoute["verb"],
  body: Json,
  options: WriteOptions,
): WriteResult {
  if (verb === "create") return context.writer.create(target, body, options);
  if (verb === "update")
    return context.writer.update(target, getExisting(context.store, target), body, options);
  const type = mediaType(request);
  checkPatchQuery(url.searchParams, type === APPLY);
  const manager = url.searchParams.get("fieldManager") ?? "";
  return context.patcher.patch(target, type, body, manager, options);
}

function writeOptions(query: URLSearchParams): WriteOptions {
  const requested = query.get("fieldValidation");
  const fieldValidation: FieldValidation =
    requested === "Strict" || requested === "Ignore" ? requested : "Warn";
  return { fieldValidation, dryRun: query.get("dryRun") === "All" };
}

function deleteSelected(
  context: ResourceContext,
  target: RequestTarget,
  query: URLSearchParams,
  body: Json | undefined,
  presenter: Presenter,
): ApiResponse {
  const selected = querySelector(target.resource, target.namespace, query);
  const all = context.store.list(storeName(target.resource)).map(([, object]) => object);
  const items = all.filter(selected);
  const { dryRun } = writeOptions(query);
  for (const object of items) context.writer.delete(target.resource, object, body, dryRun);
  return ok(presenter.list({ items, revision: context.store.revision }));
}
