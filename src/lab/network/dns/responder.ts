/** Decides how the lab's DNS server responds to a query. */
import { RCODE, readQuestion, writeAnswer } from "./message.ts";

/** Respond normally, with REFUSED, with SERVFAIL, or not at all. Scenario files use these values. */
export const /*@rename MOODS=DNS_MODES*/ MOODS = ["well", "refused", "failing", "silent"] as const;

export type /*@rename Mood=DnsMode*/ Mood = (typeof MOODS)[number];

/** The server's records and behaviour. */
export interface Zone {
  readonly /*@rename mood=mode*/ mood: Mood;
  /** The delay of every response, in milliseconds. */
  readonly /*@rename slow=delayMs*/ slow: number;
  /**
   * For each lower-case name, the address lists that successive queries cycle through. An empty list means
   * NXDOMAIN.
   */
  readonly names: Readonly<Record<string, readonly (readonly string[])[]>>;
  /** Incremented whenever `names` changes, which restarts all cycles. */
  readonly serial: number;
}

export const EMPTY_ZONE: Zone = { mood: "well", slow: 0, names: {}, serial: 0 };

export class Responder {
  /** By record type and name. */
  readonly #queryCounts = new Map<string, number>();
  #serial = 0;

  /** Returns undefined if no response should be sent. */
  respond(message: Uint8Array, zone: Zone, maxBytes: number): Uint8Array | undefined {
    const query = readQuestion(message);
    if (this.#serial !== zone.serial) this.#queryCounts.clear();
    this.#serial = zone.serial;
    if (query === undefined || zone.mood === "silent") return undefined;
    if (zone.mood === "refused") return writeAnswer(query, RCODE.refused, [], maxBytes);
    if (zone.mood === "failing") return writeAnswer(query, RCODE.serverFailure, [], maxBytes);

    const key = `${query.question.type} ${query.name}`;
    const count = this.#queryCounts.get(key) ?? 0;
    this.#queryCounts.set(key, count + 1);
    const cycle = zone.names[query.name] ?? [];
    const addresses = cycle[count % Math.max(cycle.length, 1)] ?? [];
    return writeAnswer(query, addresses.length === 0 ? RCODE.nameError : RCODE.noError, addresses, maxBytes);
  }
}
