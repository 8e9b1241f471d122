/** The HTTPS server that API servers call. Its certificate can be replaced while it runs. */
import type { IncomingMessage, ServerResponse } from "node:http";
import { createServer, type Server } from "node:https";
import type { KeyPair } from "../pki/index.ts";
import { type Logger, limitConnections, listenOn } from "../telemetry/index.ts";
import {
  type AdmissionResponse,
  parseReview,
  REVIEW_VERSION,
  ReviewError,
  type Reviewers,
  reviewRequest,
} from "./admission/review.ts";
import type { WebhookMetrics } from "./metrics.ts";

const PATH = "/validate";

/** A review contains up to two versions of an object, each of at most 3 MiB. */
const MAX_BODY_BYTES = 8 * 1024 * 1024;

/** The largest `timeoutSeconds` that a webhook can have. */
const REQUEST_TIMEOUT_MS = 30_000;

/** How long shutdown waits for requests in progress, as in Kilo. */
const CLOSE_TIMEOUT_MS = 5_000;

/** Enough for a few persistent connections per API server, and a bound on memory use. */
const MAX_CONNECTIONS = 64;

/** Other methods share one label value, so that a client cannot create unlimited series. */
const METHODS: ReadonlySet<string | undefined> = new Set(["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE"]);

export interface ReviewServer {
  readonly port: number;
  /** Applies to new connections. TLS handshakes fail before the first call. Throws for a mismatched pair. */
  serve(pair: KeyPair): void;
  close(): Promise<void>;
}

export interface ReviewServerOptions {
  readonly listen: string;
  readonly reviewers: Reviewers;
  readonly log: Logger;
  readonly metrics: WebhookMetrics;
}

/** Resolves once the server is listening. @throws ListenError */
export async function startReviewServer(options: ReviewServerOptions): Promise<ReviewServer> {
  const server = createServer({ minVersion: "TLSv1.2" }, (request, response) => {
    void respond(request, response, options);
  });
  server.requestTimeout = REQUEST_TIMEOUT_MS;
  limitConnections(server, MAX_CONNECTIONS);
  const port = await listenOn(server, options.listen);
  return {
    port,
    serve: ({ certificate, key }) =>
      server.setSecureContext({ cert: certificate, key, minVersion: "TLSv1.2" }),
    close: () => close(server),
  };
}

/** Lets requests in progress finish first. */
function close(server: Server): Promise<void> {
  return new Promise((resolve) => {
    const deadline = setTimeout(() => server.closeAllConnections(), CLOSE_TIMEOUT_MS);
    server.close(() => {
      clearTimeout(deadline);
      resolve();
    });
    server.closeIdleConnections();
  });
}

async function respond(
  request: IncomingMessage,
  response: ServerResponse,
  { reviewers, log, metrics }: ReviewServerOptions,
): Promise<void> {
  const { method } = request;
  metrics.requests.add(1, { handler: PATH, method: METHODS.has(method) ? String(method) : "other" });
  try {
    if (request.url?.split("?")[0] !== PATH)
      return send(response, 404, "text/plain", `only ${PATH} is served\n`);
    checkContentType(request.headers["content-type"]);
    const admission = parseReview(await readBody(request));
    const result = reviewRequest(admission, reviewers);
    countAdmission(metrics, admission.operation, result);
    if (!result.allowed)
      log.info("denied an admission request", { kind: admission.kind.kind, status: result.status });
    const review = { apiVersion: REVIEW_VERSION, kind: "AdmissionReview", response: result };
    send(response, 200, "application/json", JSON.stringify(review));
  } catch (error) {
    metrics.errors.add(1);
    const isClientError = error instanceof ReviewError;
    if (!isClientError) log.warn("cannot process an admission review", { error });
    send(
      response,
      isClientError ? 400 : 500,
      "text/plain",
      isClientError ? `${error.message}\n` : "internal error\n",
    );
  }
}

/** Parameters such as `charset` are allowed. */
function checkContentType(type = ""): void {
  if (/^application\/json\s*(;|$)/i.test(type)) return;
  throw new ReviewError(`received Content-Type=${type.slice(0, 100)}, expected application/json`);
}

async function readBody(request: IncomingMessage): Promise<string> {
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of request) {
    length += (chunk as Buffer).length;
    if (length > MAX_BODY_BYTES)
      throw new ReviewError(`invalid request: the body exceeds ${MAX_BODY_BYTES} bytes`);
    chunks.push(chunk as Buffer);
  }
  return Buffer.concat(chunks).toString("utf8");
}

/** API servers send only these four operations. Anything else shares one label value. */
function countAdmission(
  { admissions }: WebhookMetrics,
  requested: string,
  { allowed }: AdmissionResponse,
): void {
  const operation = ["CREATE", "UPDATE", "DELETE", "CONNECT"].includes(requested) ? requested : "other";
  admissions.add(1, { operation, response: allowed ? "allowed" : "denied" });
}

function send(response: ServerResponse, status: number, type: string, body: string): void {
  response.writeHead(status, { "Content-Type": type, "Content-Length": Buffer.byteLength(body) });
  response.end(body);
}
