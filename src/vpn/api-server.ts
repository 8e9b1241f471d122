/** Finds the addresses through which this machine reaches the API server. */
import { lookup } from "node:dns/promises";
import { type Address, parseAddress } from "../ip/index.ts";
import type { DirectAddress } from "./plan.ts";

/** Bounds the routes around a load balancer whose addresses keep changing. */
const MAX_ADDRESSES = 32;

export class ApiServerAddresses {
  readonly #hosts: readonly string[];
  /** Oldest first. Old answers are kept, because a watch may still be connected to them. */
  readonly #addresses = new Map<string, Address>();

  /** @param urls of the server and of any proxy */
  constructor(urls: readonly URL[]) {
    this.#hosts = urls.map(({ hostname }) => hostname.replaceAll(/[[\]]/g, "")).filter(Boolean);
  }

  /** Ignores failures: a name that only a proxy can resolve needs no route. */
  async refresh(): Promise<void> {
    const answers = await Promise.all(this.#hosts.map((host) => lookup(host, { all: true }).catch(() => [])));
    for (const address of answers.flat().flatMap((answer) => parseAddress(answer.address) ?? [])) {
      this.#addresses.delete(address.text);
      this.#addresses.set(address.text, address);
    }
    for (const text of [...this.#addresses.keys()].slice(0, -MAX_ADDRESSES)) this.#addresses.delete(text);
  }

  list(): DirectAddress[] {
    return [...this.#addresses.values()].map((address) => ({ address, description: "the API server" }));
  }
}
