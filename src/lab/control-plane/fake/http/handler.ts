/** Authenticates, authorizes and dispatches a request, and sends the response or an error Status. */
import type { IncomingMessage, ServerResponse } from "node:http";
import { asMap } from "../json.ts";
import { ApiError } from "../status.ts";
import { type Authorizer, authenticate, authorize, clientName, type User } from "./auth.ts";
import { type ApiResponse, serveNonResource } from "./non-resource-requests.ts";
import { type ResourceContext, serveResource } from "./resource-requests.ts";
import { type ResourceRoute, routeResource } from "./route.ts";
import type { ClientCounter, StatsCollector } from "./stats.ts";

export interface HandlerContext extends ResourceContext {
  readonly stats: StatsCollector;
  readonly tokens: Readonly<Record<string, User>> | undefined;
  readonly authorizer: Authorizer | undefined;
}

/** Reports failures to the client as a Status. */
export async function handle(
  context: HandlerContext,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  // Concatenate instead of resolving against a base URL, which would treat `//x` as a host.
  const url = new URL(`http://lab${request.url?.startsWith("/") ? request.url : "/"}`);
  const user = identify(context, request, url.pathname);
  const known = user instanceof ApiError ? undefined : user;
  const counter = context.stats.client(clientName(request, known));
  try {
    if (user instanceof ApiError) throw user;
    const result = await dispatch(context, request, response, url, user, counter);
    if (result !== undefined) send(response, counter, result);
  } catch (error) {
    fail(request, response, counter, error);
  }
}

function identify(context: HandlerContext, request: IncomingMessage, path: string): User | ApiError {
  try {
    return authenticate(request, path, context.tokens);
  } catch (error) {
    if (error instanceof ApiError) return error;
    throw error;
  }
}

/** Returns undefined if the request started a watch. */
async function dispatch(
  context: HandlerContext,
  request: IncomingMessage,
  response: ServerResponse,
  url: URL,
  user: User,
  counter: ClientCounter,
): Promise<ApiResponse | undefined> {
  const method = request.method ?? "GET";
  const path = url.pathname;
  const verb = method.toLowerCase();
  if (!/^\/(api\/v1|apis\/[^/]+\/[^/]+)\/./.test(path)) {
    counter.request(verb, path);
    authorize(context.authorizer, { user, verb, path });
    return serveNonResource(context.registry, context.stats, method, path, request.headers.accept ?? "");
  }
  const route = routeOrCount(context, method, url, counter);
  const { resource, ...attributes } = route.target;
  authorize(context.authorizer, {
    user,
    verb: route.verb,
    path,
    group: resource.group,
    resource: resource.plural,
    ...attributes,
  });
  return serveResource(context, { request, response, url, counter }, route);
}

function routeOrCount(
  context: HandlerContext,
  method: string,
  url: URL,
  counter: ClientCounter,
): ResourceRoute {
  try {
    const route = routeResource(context.registry, method, url);
    const { resource, subresource } = route.target;
    counter.request(
      route.verb,
      subresource === undefined ? resource.plural : `${resource.plural}/${subresource}`,
    );
    return route;
  } catch (error) {
    counter.request(method.toLowerCase(), "what is not served");
    throw error;
  }
}

function send(response: ServerResponse, counter: ClientCounter, result: ApiResponse): void {
  const { status, body, type = "application/json", warnings = [] } = result;
  const bytes = typeof body === "string" ? Buffer.from(body) : body;
  counter.sent(bytes.length);
  for (const warning of warnings) {
    response.appendHeader("Warning", `299 - "${warning.replaceAll(/["\\]/g, "\\$&")}"`);
  }
  const cache = { "Cache-Control": "no-cache, private" };
  response.writeHead(status, { "Content-Type": type, "Content-Length": bytes.length, ...cache });
  response.end(bytes);
}

function fail(
  request: IncomingMessage,
  response: ServerResponse,
  counter: ClientCounter,
  error: unknown,
): void {
  counter.failed();
  if (response.headersSent || response.destroyed) {
    response.destroy();
    return;
  }
  const known = error instanceof ApiError;
  const status = known ? error : new ApiError(500, "InternalError", `Internal error: ${String(error)}`);
  const { retryAfterSeconds } = asMap(status.details);
  if (typeof retryAfterSeconds === "number") response.setHeader("Retry-After", String(retryAfterSeconds));
  // A partly read body makes the connection unusable.
  if (!request.complete) response.setHeader("Connection", "close");
  send(response, counter, { status: status.httpStatus, body: JSON.stringify(status.toStatus()) });
}
