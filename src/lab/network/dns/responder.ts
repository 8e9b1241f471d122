/** Decides how the lab's DNS server responds to a query. */
import { decodeQuery, encodeResponse, RCODE } from "./message.ts";

/** Respond normally, with REFUSED, with SERVFAIL, or not at all. Scenario files use these values. */
export const DNS_MODES = ["well", "refused", "failing", "silent"] as const;

export type DnsMode = (typeof DNS_MODES)[number];

/** The server's records and behaviour. */
export interface Zone {
  readonly mode: DnsMode;
  /** The delay of every response, in milliseconds. */
  readonly delayMs: number;
  /**
   * For each lower-case name, the address lists that successive queries cycle through. An empty list means
   * NXDOMAIN.
   */
  readonly names: Readonly<Record<string, readonly (readonly string[])[]>>;
  /** Incremented whenever `names` changes, which restarts all cycles. */
  readonly serial: number;
}

export const EMPTY_ZONE: Zone = { mode: "well", delayMs: 0, names: {}, serial: 0 };

export class Responder {
  /** By record type and name. */
  readonly #queryCounts = new Map<string, number>();
  #serial = 0;

  /** Returns undefined if no response should be sent. */
  respond(message: Uint8Array, zone: Zone, maxBytes: number): Uint8Array | undefined {
    const query = decodeQuery(message);
    if (this.#serial !== zone.serial) this.#queryCounts.clear();
    this.#serial = zone.serial;
    if (query === undefined || zone.mode === "silent") return undefined;
    if (zone.mode === "refused") return encodeResponse(query, RCODE.refused, [], maxBytes);
    if (zone.mode === "failing") return encodeResponse(query, RCODE.serverFailure, [], maxBytes);

    const key = `${query.question.type} ${query.name}`;
    const count = this.#queryCounts.get(key) ?? 0;
    this.#queryCounts.set(key, count + 1);
    const cycle = zone.names[query.name] ?? [];
    const addresses = cycle[count % Math.max(cycle.length, 1)] ?? [];
    return encodeResponse(
      query,
      addresses.length === 0 ? RCODE.nameError : RCODE.noError,
      addresses,
      maxBytes,
    );
  }
}
