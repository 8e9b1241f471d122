/** Counts requests and traffic per client, so that tests can check that an idle mesh writes nothing. */

/** The counts of one client since the server started or the last reset. */
export interface ClientStats {
  /** Requests by verb and resource or non-resource path, as in `{"list nodes": 1, "patch nodes": 3}`. */
  readonly requests: Readonly<Record<string, number>>;
  /** Create, update, patch and delete requests, including failed ones. */
  readonly writes: number;
  /** Responses with a status of 400 or above. */
  readonly failures: number;
  /** Watch events sent, including bookmarks. */
  readonly events: number;
  /** Currently open watches. */
  readonly watches: number;
  /** Body bytes, excluding headers and TLS. */
  readonly bytesSent: number;
  readonly bytesReceived: number;
}

/** By user name, or by the first word of the User-Agent for anonymous clients. */
export interface Stats {
  readonly clients: Readonly<Record<string, ClientStats>>;
}

/** Bounds memory use. Further clients are counted as `other`. */
const MAX_CLIENTS = 1000;

/** Bounds the keys of `requests`, because clients choose the paths. Further ones are counted as `other`. */
const MAX_REQUEST_KINDS = 200;

const WRITES = new Set(["create", "update", "patch", "delete", "deletecollection"]);

export class ClientCounter {
  readonly #requests = new Map<string, number>();
  #writes = 0;
  #failures = 0;
  #events = 0;
  #watches = 0;
  #bytesSent = 0;
  #bytesReceived = 0;

  /** @param target the resource with any subresource, or a non-resource path */
  request(verb: string, target: string): void {
    const kind = `${verb} ${target}`;
    const known = this.#requests.has(kind) || this.#requests.size < MAX_REQUEST_KINDS;
    const counted = known ? kind : "other";
    this.#requests.set(counted, (this.#requests.get(counted) ?? 0) + 1);
    if (WRITES.has(verb)) this.#writes += 1;
  }

  failed(): void {
    this.#failures += 1;
  }

  received(bytes: number): void {
    this.#bytesReceived += bytes;
  }

  sent(bytes: number): void {
    this.#bytesSent += bytes;
  }

  sentEvent(bytes: number): void {
    this.#events += 1;
    this.#bytesSent += bytes;
  }

  /** Counts a watch that opened (+1) or ended (-1). */
  watching(change: 1 | -1): void {
    this.#watches += change;
  }

  /** Resets all counts except the number of open watches. */
  reset(): void {
    this.#requests.clear();
    this.#writes = 0;
    this.#failures = 0;
    this.#events = 0;
    this.#bytesSent = 0;
    this.#bytesReceived = 0;
  }

  read(): ClientStats {
    return {
      requests: Object.fromEntries([...this.#requests].sort(([a], [b]) => (a < b ? -1 : 1))),
      writes: this.#writes,
      failures: this.#failures,
      events: this.#events,
      watches: this.#watches,
      bytesSent: this.#bytesSent,
      bytesReceived: this.#bytesReceived,
    };
  }
}

export class StatsCollector {
  readonly #clients = new Map<string, ClientCounter>();

  /** Returns the client's counter, creating it if necessary. */
  client(name: string): ClientCounter {
    const known = this.#clients.has(name) || this.#clients.size < MAX_CLIENTS;
    const counted = known ? name : "other";
    const counter = this.#clients.get(counted) ?? new ClientCounter();
    this.#clients.set(counted, counter);
    return counter;
  }

  reset(): void {
    for (const counter of this.#clients.values()) counter.reset();
  }

  read(): Stats {
    return {
      clients: Object.fromEntries([...this.#clients].map(([name, counter]) => [name, counter.read()])),
    };
  }
}
