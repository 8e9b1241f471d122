/** HTTP to one API server: one keep-alive agent, every wait bounded, every failure told. Knows nothing of Kubernetes' objects. */
import http from "node:http";
import https from "node:https";
import { isIP } from "node:net";
import { checkServerIdentity, createSecureContext, type SecureContext } from "node:tls";
import type { Clock } from "../runtime/index.ts";
import type { ClusterConfig, Credentials } from "./cluster-config.ts";
import { connectionError } from "./connection-error.ts";
import { ConfigError, ProtocolError } from "./errors.ts";
import { readBody } from "./read-body.ts";
import { parseRetryAfter } from "./status.ts";
import { usualRoots } from "./usual-roots.ts";
import { readWarnings } from "./warnings.ts";

/**
 * TCP keep-alive: first probe after 10 s without traffic; Node then probes every second and gives up after ten. A server that vanished
 * is noticed after 20 s, before the 60 s after which nodes would be called stale on the word of a dead watch.
 */
const TCP_PROBE_AFTER_MS = 10_000;

/** DNS, TCP and TLS together. An emulated machine needs more than a second for TLS; three SYNs go out within this. */
const CONNECT_TIMEOUT_MS = 10_000;

/**
 * For each address of a server but the last, which has what is left of that. Node.js gives up after 250 ms and does not come back to an address: one farther
 * away than that would never be reached where it has IPv6 too, and this host has not.
 */
const ADDRESS_TIMEOUT_MS = 3_000;

/** From sending a request until its answer begins. API servers give up by themselves after 60 s, usually far earlier. */
const ANSWER_TIMEOUT_MS = 30_000;

/** Idle connections kept: the agent's own requests come one after the other, watches keep theirs in use. */
const IDLE_CONNECTIONS = 2;

/** Go's servers close idle connections after minutes; ours go first, so that a request seldom meets a closed one. */
const IDLE_TIMEOUT_MS = 60_000;

export interface Call {
  readonly method: "GET" | "POST" | "PUT" | "PATCH" | "DELETE";
  /** Path with query, below the server's address. */
  readonly path: string;
  /** For messages: `list nodes`. */
  readonly what: string;
  readonly body?: string | undefined;
  readonly contentType?: string | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** The head of an answer, whatever its status, and its body, not yet read. */
export interface Answer {
  readonly status: number;
  readonly retryAfterMs: number | undefined;
  readonly body: http.IncomingMessage;
}

/** A whole answer. */
export interface WholeAnswer {
  readonly status: number;
  readonly retryAfterMs: number | undefined;
  readonly body: Buffer;
}

export interface Transport {
  readonly server: string;
  readonly source: string;
  /**
   * Sends a call and waits for the head of the answer. Rejects with UnreachableError, TlsError, ConfigError or the signal's reason.
   * A call that meets a connection which the server closed meanwhile is sent once more, except POST.
   */
  open(call: Call): Promise<Answer>;
  /** Sends a call and reads its answer, up to `maxBytes`. Rejects as `open` does, and with ProtocolError. */
  exchange(call: Call, maxBytes: number): Promise<WholeAnswer>;
  /** Closes the connections that were made from these addresses of this host; what waits on one fails as if the server had closed it. */
  abandon(localAddresses: readonly string[]): void;
  /** Closes every connection. */
  close(): void;
}

export interface TransportOptions {
  readonly userAgent: string;
  readonly clock: Clock;
  /** Called for each warning of an answer. */
  readonly onWarning?: ((what: string, text: string) => void) | undefined;
}

/** Makes the transport to a server; nothing is opened before the first call. */
export function createTransport(config: ClusterConfig, options: TransportOptions): Transport {
  return new NodeTransport(config, options);
}

class NodeTransport implements Transport {
  readonly server: string;
  readonly source: string;
  readonly #config: ClusterConfig;
  readonly #options: TransportOptions;
  readonly #url: URL;
  readonly #agent: http.Agent;
  #trust: Trust | undefined;

  constructor(config: ClusterConfig, options: TransportOptions) {
    this.server = config.server;
    this.source = config.source;
    this.#config = config;
    this.#options = options;
    this.#url = new URL(config.server);
    const connections = {
      keepAlive: true,
      keepAliveMsecs: TCP_PROBE_AFTER_MS,
      maxFreeSockets: IDLE_CONNECTIONS,
      timeout: IDLE_TIMEOUT_MS,
      autoSelectFamilyAttemptTimeout: ADDRESS_TIMEOUT_MS,
    };
    this.#agent = this.#isTls
      ? new https.Agent({ ...connections, ...serverIdentity(config.serverName) })
      : new http.Agent(connections);
  }

  async open(call: Call): Promise<Answer> {
    const first = await this.#attempt(call);
    if (first !== "connection was closed") return first;
    const second = await this.#attempt(call);
    if (second !== "connection was closed") return second;
    throw connectionError(this.#attemptOf(call), { code: "ECONNRESET" });
  }

  async exchange(call: Call, maxBytes: number): Promise<WholeAnswer> {
    const answer = await this.open(call);
    const body = await readBody(answer.body, {
      what: call.what,
      maxBytes,
      signal: call.signal,
      clock: this.#options.clock,
    });
    return { status: answer.status, retryAfterMs: answer.retryAfterMs, body };
  }

  abandon(localAddresses: readonly string[]): void {
    const { sockets, freeSockets } = this.#agent;
    for (const socket of [...Object.values(sockets), ...Object.values(freeSockets)].flat()) {
      if (socket?.localAddress !== undefined && localAddresses.includes(socket.localAddress))
        socket.destroy();
    }
  }

  close(): void {
    this.#agent.destroy();
  }

  get #isTls(): boolean {
    return this.#url.protocol === "https:";
  }

  #attemptOf(call: Call): { what: string; server: string; source: string } {
    return { what: call.what, server: this.server, source: this.source };
  }

  #attempt(call: Call): Promise<Answer | "connection was closed"> {
    return new Promise((resolve, reject) => {
      call.signal?.throwIfAborted();
      const request = this.#begin(call);
      const timers = watchTimes(request, this.#isTls, this.#options.clock);
      request.on("response", (body) => {
        timers.clear();
        for (const text of readWarnings(body.headers.warning)) this.#options.onWarning?.(call.what, text);
        resolve({
          status: body.statusCode ?? 0,
          retryAfterMs: parseRetryAfter(body.headers["retry-after"], this.#options.clock.now()),
          body,
        });
      });
      request.on("error", (error: NodeJS.ErrnoException) => {
        timers.clear();
        if (call.signal?.aborted) reject(call.signal.reason);
        else if (request.reusedSocket && wasClosed(error) && call.method !== "POST") {
          resolve("connection was closed");
        } else if (error.code?.startsWith("HPE_")) reject(notHttp(call, error));
        else reject(connectionError(this.#attemptOf(call), error));
      });
      request.end(call.body);
    });
  }

  /** Throws ConfigError for a token or certificate that cannot be sent: it may have been rotated to nonsense since the start. */
  #begin(call: Call): http.ClientRequest {
    // Why there are none is said best by who was asked for them.
    const credentials = this.#config.credentials();
    try {
      return (this.#isTls ? https : http).request(this.#requestOf(call, credentials));
    } catch (error) {
      const code = error instanceof Error && "code" in error ? String(error.code) : "";
      const what =
        code === "ERR_INVALID_CHAR" ? "token: it has characters that no header takes" : "credentials";
      throw new ConfigError(
        "Malformed",
        `cannot ${call.what}: cannot use ${what} (${this.source}, ${code})`,
        {
          cause: error,
        },
      );
    }
  }

  /** Reading them takes OpenSSL a millisecond or more, which each new connection would cost. */
  #trustOf({ ca, cert, key }: Omit<Trust, "secureContext">): Trust {
    const last = this.#trust;
    if (last !== undefined && last.ca === ca && last.cert === cert && last.key === key) return last;
    // Like kubectl, trust a cluster CA that is an intermediate certificate without asking for its root.
    const secureContext = createSecureContext({ ca, cert, key, allowPartialTrustChain: ca !== undefined });
    this.#trust = { ca, cert, key, secureContext };
    return this.#trust;
  }

  #requestOf(call: Call, { ca, certificate, key, token }: Credentials): https.RequestOptions {
    const headers: http.OutgoingHttpHeaders = {
      accept: "application/json",
      "user-agent": this.#options.userAgent,
    };
    if (token !== undefined && token !== "") headers.authorization = `Bearer ${token}`;
    if (call.body !== undefined) {
      headers["content-type"] = call.contentType ?? "application/json";
      headers["content-length"] = Buffer.byteLength(call.body);
    }
    const common = { method: call.method, headers, agent: this.#agent, signal: call.signal };
    if (this.#url.protocol === "unix:") {
      return { ...common, socketPath: decodeURIComponent(this.#url.pathname), path: call.path };
    }
    const target = {
      ...common,
      host: this.#url.hostname.replace(/^\[(.*)\]$/, "$1"),
      port: this.#url.port === "" ? undefined : Number(this.#url.port),
      path: `${this.#url.pathname.replace(/\/$/, "")}${call.path}`,
    };
    if (!this.#isTls) return target;
    return {
      ...target,
      // Beside its context: the agent tells by their texts which connections a request may use.
      ...this.#trustOf({ ca: ca ?? usualRoots(), cert: certificate, key }),
      rejectUnauthorized: this.#config.insecureSkipTlsVerify !== true,
    };
  }
}

/** The options for a kubeconfig's `tls-server-name`. SNI cannot carry an IP address, so that is only checked against the certificate. */
function serverIdentity(name: string | undefined): https.AgentOptions {
  if (name === undefined || name === "") return {};
  if (isIP(name) === 0) return { servername: name };
  return {
    servername: "",
    checkServerIdentity: (_host, certificate) => checkServerIdentity(name, certificate),
  };
}

/** Certificates, and what OpenSSL made of them. */
interface Trust {
  readonly ca: string | undefined;
  readonly cert: string | undefined;
  readonly key: string | undefined;
  readonly secureContext: SecureContext;
}

/** Ends the request with an error when connecting or answering takes too long. */
function watchTimes(request: http.ClientRequest, isTls: boolean, clock: Clock): { clear: () => void } {
  const fail = (code: string) => () => request.destroy(Object.assign(new Error(code), { code }));
  const answered = clock.after(ANSWER_TIMEOUT_MS, fail("ANSWER_TIMEOUT"));
  const connected = clock.after(CONNECT_TIMEOUT_MS, fail("CONNECT_TIMEOUT"));
  request.on("socket", (socket) => {
    socket.setKeepAlive(true, TCP_PROBE_AFTER_MS);
    if (request.reusedSocket) connected();
    else socket.once(isTls ? "secureConnect" : "connect", connected);
  });
  return {
    clear: () => {
      connected();
      answered();
    },
  };
}

function wasClosed(error: NodeJS.ErrnoException): boolean {
  return error.code === "ECONNRESET" || error.code === "EPIPE";
}

function notHttp(call: Call, error: NodeJS.ErrnoException): ProtocolError {
  return new ProtocolError("NotHttp", `cannot ${call.what}: the answer is not HTTP (${error.code})`, {
    cause: error,
  });
}
