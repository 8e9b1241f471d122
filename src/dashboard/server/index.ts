/** The dashboard's HTTP server. It is read-only, listens on loopback, and serves data only with its token. */
import { createHash, randomBytes, timingSafeEqual } from "node:crypto";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { errorMessage, fileErrorReason, systemClock } from "../../runtime/index.ts";
import type { DashboardSource, Queries } from "../api/index.ts";
import { UpdateStream } from "./stream.ts";

export interface DashboardOptions {
  readonly source: DashboardSource;
  /** 0 chooses a free port. */
  readonly port: number;
  /** The folder with the bundled page. */
  readonly pageFolder: string;
  /** Whether a query failed by the user's mistake. Only then does the page get the error's message. */
  readonly isUserError: (error: unknown) => boolean;
  readonly onInternalError: (error: unknown) => void;
}

export interface DashboardServer {
  /** The token is in the fragment, which browsers do not send. */
  readonly url: string;
  close(): Promise<void>;
}

class DashboardError extends Error {
  readonly code = "dashboard";
}

interface Reply {
  readonly status: number;
  readonly type: string;
  readonly body: string | Buffer;
  readonly headers?: Readonly<Record<string, string>>;
}

const FILES = {
  "index.html": "text/html; charset=utf-8",
  "page.js": "text/javascript; charset=utf-8",
  "page.css": "text/css; charset=utf-8",
  "icon.svg": "image/svg+xml",
};

/** Whether each parameter is required. */
const PARAMETERS: { [Name in keyof Queries]: Record<keyof Parameters<Queries[Name]>[0], boolean> } = {
  tunnels: { of: true },
  trace: { from: true, to: true, without: false },
  forecast: { node: true },
};

const HEADERS = new Map([
  [
    "Content-Security-Policy",
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; " +
      "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'",
  ],
  ["Cache-Control", "no-store"],
  ["Cross-Origin-Opener-Policy", "same-origin"],
  ["Cross-Origin-Resource-Policy", "same-origin"],
  ["Referrer-Policy", "no-referrer"],
  ["X-Content-Type-Options", "nosniff"],
]);

/** Stops DNS rebinding. Any port is allowed, because `ssh -L` may forward from another one. */
const LOOPBACK_HOST = /^(127\.0\.0\.1|localhost)(:\d{1,5})?$/i;

/** Resolves once the server is listening. Rejects if the page is missing or the port cannot be used. */
export async function serveDashboard(options: DashboardOptions): Promise<DashboardServer> {
  const files = await readPage(options.pageFolder);
  const token = randomBytes(24).toString("base64url");
  const updates = new UpdateStream(options.source, systemClock);

  /** Resolves to undefined if it has started the stream. */
  async function route(request: IncomingMessage, response: ServerResponse): Promise<Reply | undefined> {
    const { method, headers, url = "" } = request;
    if (!LOOPBACK_HOST.test(headers.host ?? "")) return text(403, "Use 127.0.0.1 or localhost as the host.");
    if (method !== "GET" && method !== "HEAD")
      return { ...text(405, "The dashboard is read-only."), headers: { Allow: "GET, HEAD" } };
    const [path = "", ...query] = url.split("?");
    if (!path.startsWith("/api/")) return files.get(path === "/" ? "/index.html" : path) ?? NOT_FOUND;
    if (!isSameSecret(headers.authorization ?? "", `Bearer ${token}`)) return UNAUTHORIZED;
    if (path !== "/api/events")
      return runQuery(path.slice("/api/".length), new URLSearchParams(query.join("?")), options);
    const type = "application/x-ndjson";
    if (method === "HEAD") return { status: 200, type, body: "" };
    updates.add(response.setHeader("Content-Type", type));
    return undefined;
  }

  const server = createServer(async (request, response) => {
    response.setHeaders(HEADERS);
    const reply = await route(request, response).catch((error: unknown): Reply => {
      if (options.isUserError(error)) return text(400, errorMessage(error));
      options.onInternalError(error);
      return text(500, "Internal error. The output of kgctl has the details.");
    });
    if (reply === undefined) return;
    response.writeHead(reply.status, { "Content-Type": reply.type, ...reply.headers }).end(reply.body);
  });
  await once(server.listen(options.port, "127.0.0.1"), "listening").catch((cause: NodeJS.ErrnoException) => {
    const reason = cause.code === "EADDRINUSE" ? "the port is in use" : fileErrorReason(cause);
    throw new DashboardError(
      `cannot listen on 127.0.0.1:${options.port}: ${reason}; choose another --listen-port, or omit it`,
      { cause },
    );
  });
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/#token=${token}`,
    async close() {
      server.close().closeAllConnections();
      await once(server, "close");
    },
  };
}

/** Reads the files once, so that no request names a file, and an upgrade cannot mix two versions. */
async function readPage(folder: string): Promise<Map<string, Reply>> {
  const files = new Map<string, Reply>();
  for (const [name, type] of Object.entries(FILES)) {
    const path = join(folder, name);
    const body = await readFile(path).catch((cause: unknown) => {
      throw new DashboardError(`cannot read ${path}: ${fileErrorReason(cause)}; install kgctl again`, {
        cause,
      });
    });
    files.set(`/${name}`, { status: 200, type, body });
  }
  return files;
}

async function runQuery(name: string, query: URLSearchParams, { source }: DashboardOptions): Promise<Reply> {
  if (!Object.hasOwn(PARAMETERS, name)) return NOT_FOUND;
  const known = PARAMETERS[name as keyof Queries];
  for (const [key, value] of query) {
    if (!Object.hasOwn(known, key)) return text(400, `The parameters are: ${Object.keys(known).join(", ")}.`);
    if (value === "" || query.getAll(key).length > 1) return text(400, `"${key}" needs exactly one value.`);
  }
  for (const [key, isRequired] of Object.entries(known))
    if (isRequired && !query.has(key)) return text(400, `"${key}" is missing.`);
  const result = await source[name as keyof Queries](Object.fromEntries(query) as never);
  return { status: 200, type: "application/json", body: JSON.stringify(result) };
}

/** Takes constant time. The hashes give both sides the same length. */
function isSameSecret(a: string, b: string): boolean {
  const hash = (secret: string) => createHash("sha256").update(secret).digest();
  return timingSafeEqual(hash(a), hash(b));
}

function text(status: number, body: string): Reply {
  return { status, type: "text/plain; charset=utf-8", body };
}

const NOT_FOUND = text(404, "Not found.");

const UNAUTHORIZED: Reply = {
  ...text(401, "The token is missing or out of date. Open the address that kgctl dashboard printed."),
  headers: { "WWW-Authenticate": "Bearer" },
};
