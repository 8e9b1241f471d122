/** Requests as they are, and what of their answers has to be the same on every API server. */
import { request } from "node:https";
import { readWarnings } from "../../../../src/kube/client/transport.ts";
import type { ClusterConfig } from "../../../../src/kube/index.ts";

export interface Asked {
  readonly method: "GET" | "POST" | "PUT" | "PATCH" | "DELETE";
  readonly path: string;
  /** Text goes as it is, anything else as JSON. */
  readonly body?: unknown;
  /** The kind of a patch. */
  readonly patch?: keyof typeof PATCH_TYPES | undefined;
}

/** Texts and the order of causes and warnings are each server's own. */
export interface Told {
  readonly status: number;
  /** Why it was refused. */
  readonly reason: string;
  /** Field and reason of each thing that is wrong, sorted. */
  readonly causes: readonly string[];
  /** Sorted. */
  readonly warnings: readonly string[];
  /** What the object says now, for Peers: built-in kinds get more from a real server than anybody here reads. */
  readonly spec: unknown;
}

const PATCH_TYPES = {
  merge: "application/merge-patch+json",
  json: "application/json-patch+json",
  strategic: "application/strategic-merge-patch+json",
  apply: "application/apply-patch+yaml",
};

/** Sends one request and waits for its whole answer; a watch that is accepted never ends, and is none of these. */
export function ask(config: ClusterConfig, { method, path, body, patch }: Asked): Promise<Told> {
  const { ca, certificate, key, token } = config.credentials();
  const { hostname, port } = new URL(config.server);
  const text = typeof body === "string" || body === undefined ? body : JSON.stringify(body);
  const headers = {
    ...(token !== undefined && { authorization: `Bearer ${token}` }),
    ...(text !== undefined && {
      "content-type": patch === undefined ? "application/json" : PATCH_TYPES[patch],
      "content-length": Buffer.byteLength(text),
    }),
  };
  return new Promise((resolve, reject) => {
    const options = { host: hostname, port, method, path, headers, ca, cert: certificate, key, agent: false };
    const outgoing = request(options, (response) => {
      const parts: Buffer[] = [];
      response.on("data", (part: Buffer) => parts.push(part));
      response.on("error", reject);
      response.on("end", () => {
        const answered = decoded(Buffer.concat(parts).toString());
        resolve(told(response.statusCode ?? 0, readWarnings(response.headers.warning), answered));
      });
    });
    outgoing.on("error", reject);
    outgoing.end(text);
  });
}

interface Body {
  readonly kind?: string;
  readonly reason?: string;
  readonly spec?: unknown;
  readonly details?: { readonly causes?: readonly { readonly field?: string; readonly reason?: string }[] };
}

function told(status: number, warnings: readonly string[], body: Body): Told {
  // Why nothing is served at a path is each server's own story, and some tell one cause in several ways.
  const causes = body.kind === "Status" && status !== 404 ? (body.details?.causes ?? []) : [];
  // The embedded server has no CEL rules, and so nothing to say of those that were not tried.
  const tried = causes.filter(({ field }) => field !== "<nil>");
  const named = tried.map(({ field, reason }) => `${field ?? ""} ${reason ?? ""}`);
  return {
    status,
    reason: body.kind === "Status" ? (body.reason ?? "") : "",
    causes: [...new Set(named)].sort(),
    warnings: [...warnings].sort(),
    spec: body.kind === "Peer" ? body.spec : undefined,
  };
}

function decoded(text: string): Body {
  try {
    return JSON.parse(text);
  } catch {
    return {};
  }
}
