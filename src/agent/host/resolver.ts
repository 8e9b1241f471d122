/**
 * Resolves endpoint names in the background. Callers never wait: they get the last good answer, so a dead
 * name or DNS server delays nothing else.
 */
import { type Address, compareAddresses, parseAddress } from "../../ip/index.ts";
import { backoffDelay, Semaphore } from "../../runtime/index.ts";

/** How long an answer is used. Kilo also resolves names about every 30 s. */
const REFRESH_MS = 30_000;

const RETRY = { initialMs: 5_000, maxMs: 60_000 };

/**
 * An answer that lacks the address in use is confirmed after this delay, so that round-robin DNS does not
 * move the tunnel with every answer.
 */
const CONFIRM_MS = 2_000;

/**
 * A lookup can hang for 10 s or more. Node.js runs lookups on half of its thread pool, which bin/kg sets to
 * 12, so this leaves two threads for connecting to the API server.
 */
const MAX_CONCURRENT_LOOKUPS = 4;

/** Bounds the cache. Further names stay unresolved. */
const MAX_NAMES = 10_000;

/** A name is evicted after this time without a request. */
const IDLE_MS = 10 * 60_000;

export interface ResolverOptions {
  /** Returns all addresses of a name, and rejects if there are none. */
  readonly lookup: (name: string) => Promise<readonly string[]>;
  /** An address in use changed. */
  readonly onChange: (name: string) => void;
  /** Called for the first of consecutive failures. */
  readonly onFailure: (name: string, error: unknown) => void;
  /** Monotonic milliseconds. */
  readonly now: () => number;
  /** Uniform in [0, 1). @default Math.random */
  readonly random?: (() => number) | undefined;
}

interface Entry {
  addresses: readonly Address[];
  nextLookupAt: number;
  lastRequestAt: number;
  failures: number;
  /** The last answer lacked an address in use. */
  needsConfirmation: boolean;
  isQueued: boolean;
}

export function createResolver(options: ResolverOptions): Resolver {
  return new Resolver(options);
}

class Resolver {
  readonly #options: ResolverOptions;
  readonly #entries = new Map<string, Entry>();
  readonly #lookups = new Semaphore(MAX_CONCURRENT_LOOKUPS);

  constructor(options: ResolverOptions) {
    this.#options = options;
  }

  /** The last known addresses: IPv4 first, and within each family the one in use first. */
  resolve(name: string): readonly Address[] {
    const entry = this.#entries.get(name) ?? this.#add(name);
    if (entry === undefined) return [];
    entry.lastRequestAt = this.#options.now();
    this.#lookUpIfDue(name, entry);
    return entry.addresses;
  }

  /** Starts the lookups that are due. Call it periodically. */
  refresh(): void {
    const now = this.#options.now();
    for (const [name, entry] of this.#entries) {
      if (now - entry.lastRequestAt > IDLE_MS) this.#entries.delete(name);
      else this.#lookUpIfDue(name, entry);
    }
  }

  #add(name: string): Entry | undefined {
    if (this.#entries.size >= MAX_NAMES) return undefined;
    const now = this.#options.now();
    const entry: Entry = {
      addresses: [],
      nextLookupAt: now,
      lastRequestAt: now,
      failures: 0,
      needsConfirmation: false,
      isQueued: false,
    };
    this.#entries.set(name, entry);
    return entry;
  }

  #lookUpIfDue(name: string, entry: Entry): void {
    if (entry.isQueued || this.#options.now() < entry.nextLookupAt) return;
    entry.isQueued = true;
    void this.#lookups.run(async () => {
      try {
        this.#handleAnswer(name, entry, await this.#options.lookup(name));
      } catch (error) {
        this.#handleFailure(name, entry, error);
      }
      entry.isQueued = false;
    });
  }

  #handleAnswer(name: string, entry: Entry, texts: readonly string[]): void {
    const addresses = texts.map(parseAddress).filter((address) => address !== undefined);
    if (addresses.length === 0) throw new Error("the answer contains no address");
    entry.failures = 0;
    const used = addressesInUse(entry.addresses);
    const isLost = used.some((text) => addresses.every((address) => address.text !== text));
    entry.needsConfirmation = isLost && !entry.needsConfirmation;
    entry.nextLookupAt = this.#options.now() + (entry.needsConfirmation ? CONFIRM_MS : REFRESH_MS);
    if (entry.needsConfirmation) return;
    const rank = ({ text }: Address) => (used.includes(text) ? 0 : 1);
    entry.addresses = addresses.sort(
      (a, b) => a.family - b.family || rank(a) - rank(b) || compareAddresses(a, b),
    );
    if (addressesInUse(entry.addresses).join() !== used.join()) this.#options.onChange(name);
  }

  #handleFailure(name: string, entry: Entry, error: unknown): void {
    const { now, onFailure, random = Math.random } = this.#options;
    entry.failures += 1;
    // Jitter in the upper half spreads dead names out without retrying any of them early.
    entry.nextLookupAt = now() + backoffDelay(entry.failures, { ...RETRY, random: () => (1 + random()) / 2 });
    if (entry.failures === 1) onFailure(name, error);
  }
}

/** The first address of each family. A host uses the one of its own family. */
function addressesInUse(addresses: readonly Address[]): string[] {
  return [4, 6].flatMap((family) => addresses.find((address) => address.family === family)?.text ?? []);
}
