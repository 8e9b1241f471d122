import { type Address, parseAddress } from "../../../ip/index.ts";
import { WorkQueue } from "../../../runtime/index.ts";
import type { ClusterDependencies } from "./dependencies.ts";

/** A changed address matters only if a cluster claims the new one, so lookups can be rare. */
const REFRESH_MS = 5 * 60_000;
const RETRY_MS = 10_000;

/** Resolves an API server's address in the background, so that no Peer is allowed to claim it. */
export class ServerAddress {
  readonly #queue: WorkQueue;
  /** Empty until the name has been resolved. The array keeps its identity while its content is unchanged. */
  current: readonly Address[] = [];

  constructor(
    server: string,
    { clock, lookUp }: Pick<ClusterDependencies, "clock" | "lookUp">,
    onChange: () => void,
  ) {
    const host = new URL(server).hostname.replace(/^\[|\]$/g, "");
    this.#queue = new WorkQueue({
      clock,
      reconcile: async (_, signal) => {
        const addresses = (await lookUp(host)).flatMap((text) => parseAddress(text) ?? []);
        if (signal.aborted) return;
        this.#queue.addAfter(REFRESH_MS);
        if (sortedText(addresses) === sortedText(this.current)) return;
        this.current = addresses;
        onChange();
      },
      retryPolicy: () => ({ failed: () => RETRY_MS, succeeded() {} }),
    });
    const literal = parseAddress(host);
    if (literal !== undefined) this.current = [literal];
    else if (host !== "") this.#queue.add();
    this.#queue.start();
  }

  /** Does not wait for a lookup in progress, which cannot be aborted. */
  close(): void {
    void this.#queue.stop();
  }
}

function sortedText(addresses: readonly Address[]): string {
  return addresses
    .map(({ text }) => text)
    .sort()
    .join();
}
