/** Sends the sections to every open page, as lines of `Update`. */
import type { Writable } from "node:stream";
import { type Clock, every } from "../../runtime/index.ts";
import { type DashboardSource, HEARTBEAT_MS } from "../api/index.ts";

/**
 * Subscribes to the source only while a page is open. A section can be megabytes long, so it is serialized
 * once for all pages. A page that reads slowly skips versions, and holds at most one line in memory.
 */
export class UpdateStream {
  readonly #source: Pick<DashboardSource, "subscribe">;
  readonly #clock: Clock;
  /** The latest version of each section, as `,"name":value`. */
  readonly #sections = new Map<string, Buffer>();
  /** The names of the sections that each reader has yet to receive. */
  readonly #readers = new Map<Writable, Set<string>>();
  #unsubscribe: (() => void) | undefined;

  constructor(source: Pick<DashboardSource, "subscribe">, clock: Clock) {
    this.#source = source;
    this.#clock = clock;
  }

  /** Writes to `reader` until it closes. */
  add(reader: Writable): void {
    this.#unsubscribe ??= this.#source.subscribe((sections) => this.#publish(sections));
    const pending = new Set(this.#sections.keys());
    this.#readers.set(reader, pending);
    const stopHeartbeat = every(this.#clock, HEARTBEAT_MS, () => this.#send(reader, pending));
    reader.on("drain", () => pending.size > 0 && this.#send(reader, pending));
    reader.once("close", () => {
      stopHeartbeat();
      this.#remove(reader);
    });
    this.#send(reader, pending);
  }

  #remove(reader: Writable): void {
    this.#readers.delete(reader);
    if (this.#readers.size > 0) return;
    this.#unsubscribe?.();
    this.#unsubscribe = undefined;
    this.#sections.clear();
  }

  #publish(sections: object): void {
    for (const [name, value] of Object.entries(sections)) {
      if (value === undefined) continue;
      this.#sections.set(name, Buffer.from(`,"${name}":${JSON.stringify(value)}`));
      for (const pending of this.#readers.values()) pending.add(name);
    }
    for (const [reader, pending] of this.#readers) this.#send(reader, pending);
  }

  #send(reader: Writable, pending: Set<string>): void {
    if (reader.writableNeedDrain) return;
    reader.write(`{"now":${this.#clock.now()}`);
    for (const [name, json] of this.#sections) if (pending.delete(name)) reader.write(json);
    reader.write("}\n");
  }
}
