/** Maps a method and a path to a resource, an object name and a Kubernetes verb. */
import { apiVersionOf, type Registry, SERVED } from "../resources.ts";
import { type ApiError, badRequest, methodNotAllowed, notServed } from "../status.ts";
import type { RequestTarget } from "../storage/writer.ts";

export interface ResourceRoute {
  readonly target: RequestTarget;
  readonly verb: "get" | "list" | "watch" | "create" | "update" | "patch" | "delete" | "deletecollection";
}

const ON_OBJECT: Readonly<Record<string, ResourceRoute["verb"]>> = {
  GET: "get",
  PUT: "update",
  PATCH: "patch",
  DELETE: "delete",
};

const ON_COLLECTION: Readonly<Record<string, ResourceRoute["verb"]>> = {
  GET: "list",
  POST: "create",
  DELETE: "deletecollection",
};

/** Routes a path under /api or /apis. Throws 404 for unsupported resources, and 405 for wrong methods. */
export function routeResource(registry: Registry, method: string, url: URL): ResourceRoute {
  const target = parseTarget(registry, url.pathname);
  const { name, subresource, resource } = target;
  const verb = (name === undefined ? ON_COLLECTION : ON_OBJECT)[method];
  const allowedOnStatus = verb === "get" || verb === "update" || verb === "patch";
  if (verb === undefined || (subresource !== undefined && !allowedOnStatus))
    throw methodNotAllowed(method, url.pathname);
  if (verb === "create" && resource.namespaced && target.namespace === undefined) {
    throw methodNotAllowed(method, url.pathname);
  }
  const watches = ["true", "1"].includes(url.searchParams.get("watch") ?? "");
  return { target, verb: verb === "list" && watches ? "watch" : verb };
}

function parseTarget(registry: Registry, path: string): RequestTarget {
  const parts = path
    .split("/")
    .filter((part) => part !== "")
    .map((part) => decode(part, path));
  const core = parts[0] === "api";
  const [group, version = "", ...rest] = core ? ["", ...parts.slice(1)] : parts.slice(1);
  const inNamespace =
    rest[0] === "namespaces" && rest.length > 2 && !NAMESPACE_SUBRESOURCES.has(rest[2] ?? "");
  const namespace = inNamespace ? rest[1] : undefined;
  const [plural = "", name, subresource, ...more] = inNamespace ? rest.slice(2) : rest;
  const resource = registry.find(group ?? "", version, plural);
  if (resource === undefined) throw unknown(group ?? "", version, plural);
  if (more.length > 0 || (subresource !== undefined && !(subresource === "status" && resource.status))) {
    throw notServed(`the subresource ${plural}/${[subresource, ...more].join("/")}`, ALTERNATIVE);
  }
  if (namespace !== undefined && !resource.namespaced)
    throw unknown(group ?? "", version, `${plural} in a namespace`);
  return {
    resource,
    ...(namespace !== undefined && { namespace }),
    ...(name !== undefined && { name }),
    ...(subresource !== undefined && { subresource }),
  };
}

function decode(part: string, path: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    throw badRequest(`cannot read the path ${path}: a percent sign without two hexadecimal digits`);
  }
}

const NAMESPACE_SUBRESOURCES = new Set(["status", "finalize"]);

const ALTERNATIVE = `it serves ${SERVED} and the resources of CRDs; for anything else use a real cluster, e.g. kind or k3s`;

function unknown(group: string, version: string, plural: string): ApiError {
  return notServed(`${plural} of ${apiVersionOf({ group, version })}`, ALTERNATIVE);
}
