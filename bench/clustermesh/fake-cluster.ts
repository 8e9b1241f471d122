/**
 * The part of a member cluster's API server that the controller uses: listing and watching Nodes and Peers,
 * and applying Peers. Objects are kept as shared strings, because the embedded API server would need minutes
 * and gigabytes for half a million Peers.
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import https from "node:https";
import type { AddressInfo } from "node:net";

export class FakeCluster {
  readonly #collections = new Map<string, Collection>();
  readonly #server: https.Server;
  /** The number of apply requests received. */
  applies = 0;
  /** While set, apply requests get no response. */
  stalled = false;

  constructor(tls: { readonly cert: string; readonly key: string }) {
    this.#server = https.createServer(tls, (request, response) => this.#answer(request, response));
  }

  /** Returns the server's URL. */
  async listen(): Promise<string> {
    await new Promise<void>((resolve) => this.#server.listen(0, "127.0.0.1", resolve));
    return `https://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  close(): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }

  /** @param resource plural, e.g. `peers` @param text the object as JSON, with `metadata` */
  put(resource: string, name: string, text: string): void {
    this.#collection(resource).put(name, text);
  }

  #answer(request: IncomingMessage, response: ServerResponse): void {
    const { pathname, searchParams } = new URL(request.url ?? "", "https://cluster");
    const [, resource = "", name] = /\/(nodes|peers|configmaps)(?:\/([^/]+))?$/.exec(pathname) ?? [];
    response.setHeader("content-type", "application/json");
    if (request.method === "PATCH" && resource === "peers" && name !== undefined) {
      this.#apply(name, request, response);
    } else if (request.method === "GET" && resource !== "" && name === undefined) {
      const collection = this.#collection(resource);
      if (searchParams.get("watch") === null) response.end(collection.page(searchParams));
      else collection.watch(response, searchParams.get("sendInitialEvents") === "true");
    } else {
      response.statusCode = 501;
      response.end(
        JSON.stringify({ kind: "Status", code: 501, message: `not served: ${request.method} ${pathname}` }),
      );
    }
  }

  #apply(name: string, request: IncomingMessage, response: ServerResponse): void {
    this.applies += 1;
    if (this.stalled) return;
    let text = "";
    request.setEncoding("utf8");
    request.on("data", (part: string) => {
      text += part;
    });
    request.on("end", () => {
      response.end(this.#collection("peers").put(name, text));
    });
  }

  #collection(resource: string): Collection {
    const present = this.#collections.get(resource) ?? new Collection();
    this.#collections.set(resource, present);
    return present;
  }
}

/** Matches kube-apiserver. A client that has seen one bookmark considers a silent watch dead. */
const BOOKMARK_MS = 60_000;

/** Initial events are written in chunks of this many bytes. */
const CHUNK = 100_000;

class Collection {
  readonly #texts = new Map<string, string>();
  readonly #watches = new Set<ServerResponse>();
  #version = 1;

  /** Returns the object as stored. */
  put(name: string, text: string): string {
    const type = this.#texts.has(name) ? "MODIFIED" : "ADDED";
    this.#texts.set(name, text);
    this.#version += 1;
    const object = versioned(text, this.#version);
    for (const watch of this.#watches) watch.write(event(type, object));
    return object;
  }

  /** On a busy machine the client may fall back from WatchList to a paginated list. */
  page(query: URLSearchParams): string {
    const from = Number(query.get("continue") ?? 0);
    const to = from + Number(query.get("limit") ?? this.#texts.size);
    const texts = [...this.#texts.values()].slice(from, to);
    const next = to < this.#texts.size ? `,"continue":"${to}"` : "";
    const items = texts.map((text) => versioned(text, this.#version));
    return `{"kind":"List","metadata":{"resourceVersion":"${this.#version}"${next}},"items":[${items.join()}]}`;
  }

  watch(response: ServerResponse, fromBeginning: boolean): void {
    const bookmarks = setInterval(() => response.write(this.#bookmark({})), BOOKMARK_MS);
    response.on("close", () => {
      clearInterval(bookmarks);
      this.#watches.delete(response);
    });
    this.#watches.add(response);
    response.flushHeaders();
    if (!fromBeginning) return;
    let chunk = "";
    for (const text of this.#texts.values()) {
      chunk += event("ADDED", versioned(text, this.#version));
      if (chunk.length < CHUNK) continue;
      response.write(chunk);
      chunk = "";
    }
    response.write(chunk + this.#bookmark({ "k8s.io/initial-events-end": "true" }));
  }

  #bookmark(annotations: Readonly<Record<string, string>>): string {
    const metadata = { resourceVersion: String(this.#version), annotations };
    return event("BOOKMARK", JSON.stringify({ metadata }));
  }
}

function event(type: string, object: string): string {
  return `{"type":"${type}","object":${object}}\n`;
}

function versioned(text: string, version: number): string {
  return text.replace('"metadata":{', `"metadata":{"resourceVersion":"${version}",`);
}
