/** A minimal HTTP client for these tests, with support for watches. */
import { type IncomingMessage, request } from "node:http";
import type { ApiServer, JsonMap } from "../../../../src/lab/control-plane/fake/index.ts";

/** A response with its decoded body. */
export interface Reply {
  readonly status: number;
  readonly body: JsonMap;
  readonly headers: IncomingMessage["headers"];
}

export interface SendOptions {
  readonly headers?: Record<string, string>;
  /** Connect through this Unix socket instead of TCP. */
  readonly socketPath?: string;
}

export interface WatchedEvent {
  readonly type: string;
  readonly object: JsonMap;
}

/** Generous, because all traffic is on loopback. */
const TIMEOUT_MS = 3000;

/** A body that is not a string is sent as JSON. */
export async function send(
  server: ApiServer,
  method: string,
  path: string,
  body?: unknown,
  options: SendOptions = {},
): Promise<Reply> {
  const text = body === undefined || typeof body === "string" ? body : JSON.stringify(body);
  const response = await open(server, method, path, text, options);
  const chunks: Buffer[] = [];
  for await (const chunk of response) chunks.push(chunk);
  const received = Buffer.concat(chunks).toString();
  const json = response.headers["content-type"] === "application/json";
  return {
    status: response.statusCode ?? 0,
    body: json ? JSON.parse(received) : { text: received },
    headers: response.headers,
  };
}

/** @param kind the media subtype, such as `merge-patch+json` */
export function patch(server: ApiServer, kind: string, path: string, body: unknown): Promise<Reply> {
  return send(server, "PATCH", path, body, { headers: { "Content-Type": `application/${kind}` } });
}

export class Watcher {
  readonly #response: IncomingMessage;
  readonly #events: WatchedEvent[] = [];
  #rest = "";
  #wake: () => void = () => undefined;
  #ended = false;

  constructor(response: IncomingMessage) {
    this.#response = response;
    response.setEncoding("utf8");
    response.on("data", (text: string) => this.#take(text));
    response.on("error", () => undefined);
    response.on("close", () => {
      this.#ended = true;
      this.#wake();
    });
  }

  /** @param path includes the query */
  static async open(server: ApiServer, path: string, options: SendOptions = {}): Promise<Watcher> {
    return new Watcher(await open(server, "GET", path, undefined, options));
  }

  /** Returns the next event. Throws on timeout, or if the stream ends. */
  async next(): Promise<WatchedEvent> {
    const deadline = Date.now() + TIMEOUT_MS;
    while (this.#events.length === 0) {
      if (this.#ended) throw new Error("the watch ended");
      if (Date.now() >= deadline) throw new Error("timed out waiting for an event");
      await this.#change(deadline - Date.now());
    }
    return this.#events.shift() as WatchedEvent;
  }

  /** The next events as `TYPE name`. */
  async names(count: number): Promise<string[]> {
    const names: string[] = [];
    while (names.length < count) {
      const { type, object } = await this.next();
      names.push(`${type} ${(object.metadata as JsonMap).name ?? ""}`.trim());
    }
    return names;
  }

  /** Waits for the stream to end. Throws on timeout. */
  async ended(): Promise<void> {
    const deadline = Date.now() + TIMEOUT_MS;
    while (!this.#ended) {
      if (Date.now() >= deadline) throw new Error("the watch did not end");
      await this.#change(deadline - Date.now());
    }
  }

  /** Stops reading, like a client that hangs. */
  stall(): void {
    this.#response.pause();
  }

  resume(): void {
    this.#response.resume();
  }

  close(): void {
    this.#response.destroy();
  }

  #take(text: string): void {
    const lines = `${this.#rest}${text}`.split("\n");
    this.#rest = lines.pop() ?? "";
    this.#events.push(...lines.map((line) => JSON.parse(line) as WatchedEvent));
    this.#wake();
  }

  async #change(milliseconds: number): Promise<void> {
    let timer: NodeJS.Timeout | undefined;
    await new Promise<void>((resolve) => {
      this.#wake = resolve;
      timer = setTimeout(resolve, milliseconds);
    });
    clearTimeout(timer);
  }
}

function open(
  server: ApiServer,
  method: string,
  path: string,
  body: string | undefined,
  options: SendOptions,
): Promise<IncomingMessage> {
  // Node.js does not set Content-Length on DELETE requests.
  const length = body === undefined ? {} : { "Content-Length": Buffer.byteLength(body) };
  const headers = { "Content-Type": "application/json", ...length, ...options.headers };
  const socket = options.socketPath === undefined ? {} : { socketPath: options.socketPath };
  return new Promise((resolve, reject) => {
    const sent = request(new URL(path, server.url), { method, headers, agent: false, ...socket }, resolve);
    sent.on("error", reject);
    sent.end(body);
  });
}
