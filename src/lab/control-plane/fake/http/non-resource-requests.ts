/** Serves the non-resource paths: health, discovery, OpenAPI and statistics. */

import type { JsonMap } from "../json.ts";
import { discoveryDocument } from "../output/discovery.ts";
import { OPENAPI_V2, OPENAPI_V2_PROTOBUF, openApiDocument, openApiIndex } from "../output/openapi.ts";

import type { Registry } from "../resources.ts";
import { methodNotAllowed, notServed } from "../status.ts";
import type { StatsCollector } from "./stats.ts";

/** An HTTP response. The default content type is JSON. */
export interface ApiResponse {
  readonly status: number;
  readonly body: string | Buffer;
  readonly type?: string;
  readonly warnings?: readonly string[];
}

/** Throws 404 or 405. */
export function serveNonResource(
  registry: Registry,
  stats: StatsCollector,
  method: string,
  path: string,
  accept: string,
): ApiResponse {
  if (method !== "GET") throw methodNotAllowed(method, path);
  if (/^\/(healthz|readyz|livez)(\/|$)/.test(path)) return { status: 200, body: "ok", type: "text/plain" };
  if (path === "/openapi/v2" && accept.includes("proto")) {
    const type = "application/com.github.proto-openapi.spec.v2.v1.0+protobuf";
    return { status: 200, body: OPENAPI_V2_PROTOBUF, type };
  }
  const document = path === "/lab/stats" ? stats.read() : findDocument(registry, path);
  if (document !== undefined) return { status: 200, body: JSON.stringify(document) };
  throw notServed(`GET ${path}`, "see /api, /apis, /openapi/v3, /version, /readyz and /lab/stats");
}

function findDocument(registry: Registry, path: string): JsonMap | undefined {
  const v3 = "/openapi/v3";
  if (path === "/openapi/v2") return OPENAPI_V2;
  if (path === v3) return openApiIndex(registry);
  if (path.startsWith(`${v3}/`)) return openApiDocument(registry, path.slice(v3.length + 1));
  return discoveryDocument(registry, path);
}
