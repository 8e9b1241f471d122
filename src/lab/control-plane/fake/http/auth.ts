/** Authentication and authorization. */
import type { IncomingMessage } from "node:http";
import { type PeerCertificate, TLSSocket } from "node:tls";
import { ApiError, qualified } from "../status.ts";

export interface User {
  readonly name: string;
  readonly groups: readonly string[];
}

/** The attributes of a request. For non-resource paths, only `user`, `verb` and `path` are set. */
export interface Access {
  readonly user: User;
  /** A Kubernetes verb: get, list, watch, create, update, patch, delete or deletecollection. */
  readonly verb: string;
  readonly path: string;
  readonly group?: string;
  readonly resource?: string;
  readonly subresource?: string;
  readonly namespace?: string;
  readonly name?: string;
}

/** Returns true to allow a request, and false or a reason to deny it. */
export type Authorizer = (access: Access) => boolean | string;

const ANONYMOUS: User = { name: "system:anonymous", groups: ["system:unauthenticated"] };

// Kubernetes serves these paths without authentication (system:public-info-viewer).
const PUBLIC = new Set(["/healthz", "/livez", "/readyz", "/version"]);

/**
 * Identifies the user by bearer token, or else by client certificate, whose CN is the name and whose O values
 * are the groups. Anonymous requests are allowed if `tokens` is undefined, or the path is public.
 * @throws ApiError 401
 */
export function authenticate(
  request: IncomingMessage,
  path: string,
  tokens: Readonly<Record<string, User>> | undefined,
): User {
  const bearer = /^Bearer (.+)$/.exec(request.headers.authorization ?? "")?.[1]?.trim();
  if (tokens !== undefined && bearer !== undefined) {
    if (Object.hasOwn(tokens, bearer)) return tokens[bearer] ?? ANONYMOUS;
    throw unauthorized();
  }
  const certificateIdentity = certificateUser(request);
  if (certificateIdentity !== undefined) return certificateIdentity;
  if (tokens === undefined || PUBLIC.has(path)) return ANONYMOUS;
  throw unauthorized();
}

/** The name used in statistics: the user, or the first word of the User-Agent (`kg/0.1`) if anonymous. */
export function clientName(request: IncomingMessage, user: User | undefined): string {
  if (user !== undefined && user !== ANONYMOUS) return user.name;
  const agent = request.headers["user-agent"]?.split(" ")[0];
  return (agent ?? "unknown").slice(0, 100);
}

/** Throws 403 unless the authorizer allows the request. */
export function authorize(authorizer: Authorizer | undefined, access: Access): void {
  const verdict = authorizer?.(access) ?? true;
  if (verdict === true || PUBLIC.has(access.path)) return;
  const detail = typeof verdict === "string" ? `: ${verdict}` : "";
  const { user, verb, path, group = "", resource, subresource, namespace, name = "" } = access;
  if (resource === undefined) {
    throw new ApiError(
      403,
      "Forbidden",
      `forbidden: User "${user.name}" cannot ${verb} path "${path}"${detail}`,
    );
  }
  const target = subresource === undefined ? resource : `${resource}/${subresource}`;
  const scope = namespace === undefined ? "at the cluster scope" : `in the namespace "${namespace}"`;
  const denial = `User "${user.name}" cannot ${verb} resource "${target}" in API group "${group}" ${scope}`;
  const message = `${qualified(group, resource)} "${name}" is forbidden: ${denial}${detail}`;
  throw new ApiError(403, "Forbidden", message, { name, group, kind: resource });
}

function certificateUser(request: IncomingMessage): User | undefined {
  const { socket } = request;
  if (!(socket instanceof TLSSocket) || !socket.authorized) return undefined;
  // Despite its declared type, this returns null after the client has disconnected.
  const certificate: PeerCertificate | null = socket.getPeerCertificate();
  const subject = certificate?.subject;
  if (subject === undefined) return undefined;
  const organisations = [subject.O ?? []].flat();
  return { name: [subject.CN].flat()[0] ?? "", groups: organisations };
}

function unauthorized(): ApiError {
  return new ApiError(401, "Unauthorized", "Unauthorized");
}
