/** Chooses the addresses that this host publishes. */
import { type Address, parseAddress } from "../../ip/index.ts";
import type { HostFacts } from "../../linux/index.ts";
import {
  ANNOTATIONS,
  annotationsOf,
  type DiscoveredAddresses,
  discoverAddresses,
  hostProblem,
  isPodAddress,
  type NodeObject,
  nodeAddresses,
  type Problem,
} from "../../mesh/index.ts";
import type { Clock } from "../../runtime/index.ts";
import { parseEndpoint } from "../../wireguard/index.ts";
import type { AgentOptions } from "../options.ts";

/**
 * The hostname is usually in /etc/hosts. It is only a hint, so a dead DNS server must not delay the start.
 */
const HOSTNAME_TIMEOUT_MS = 1_000;

interface PublishedAddresses {
  readonly endpoint?: Address | undefined;
  readonly internalIP?: Address | undefined;
}

/** Keeps the choice stable across reconciles by preferring the addresses that are already published. */
export class AddressSelector {
  readonly #options: AgentOptions;
  readonly #hostnameAddresses: readonly Address[];
  /** The internal IP chosen before the Node's was known or assigned. A cloud controller or a VPN may be late. */
  #guess: Address | undefined;
  /** Published addresses that went missing, as before a DHCP lease. They are preferred when they return. */
  #displaced: PublishedAddresses = {};
  #wasForced = false;
  /** The annotations that the previous agent left. Empty once they have changed, or if there were none. */
  #inherited: string | undefined;

  constructor(options: AgentOptions, hostnameAddresses: readonly Address[]) {
    this.#options = options;
    this.#hostnameAddresses = hostnameAddresses;
  }

  select(localNode: NodeObject, { links, defaultRoute }: HostFacts): DiscoveredAddresses {
    const published = publishedAddresses(localNode);
    this.#wasForced ||= annotationsOf(localNode)[ANNOTATIONS.forceInternalIP] !== undefined;
    const nodeInternalIPs = nodeAddresses(localNode, "InternalIP");
    const announcement = nodeInternalIPs.length > 0 ? announcementOf(localNode) : "";
    this.#inherited = (this.#inherited ?? announcement) === announcement ? announcement : "";
    const hasInternalIP = links.some(({ addresses }) =>
      addresses.some(({ address }) => nodeInternalIPs.some(({ text }) => text === address.text)),
    );
    const dropGuess = hasInternalIP && published.internalIP?.text === this.#guess?.text;
    const preferred = (kind: keyof PublishedAddresses) =>
      [this.#displaced[kind], published[kind]].filter((address) => address !== undefined);
    const discovered = discoverAddresses(
      {
        links: links.filter(({ name }) => name !== this.#options.interface),
        defaultRoute,
        hostnameAddresses: this.#hostnameAddresses,
        nodeInternalIPs,
        isPodAddress: (address) => isPodAddress(localNode, address),
        wasForced: this.#wasForced,
        isInherited: this.#inherited !== "",
        announced: { endpoint: preferred("endpoint"), internalIP: dropGuess ? [] : preferred("internalIP") },
      },
      this.#options,
    );
    const internalIP = discovered.internalIP?.address;
    this.#displaced = {
      endpoint: displaced(this.#displaced.endpoint, published.endpoint, discovered.external),
      internalIP: dropGuess
        ? undefined
        : displaced(this.#displaced.internalIP, published.internalIP, internalIP),
    };
    if (published.internalIP === undefined && !hasInternalIP) this.#guess = internalIP;
    return discovered;
  }
}

/** Empty unless the Node has an endpoint and an internal IP annotation, which itself may be empty. */
function announcementOf(node: NodeObject): string {
  const { [ANNOTATIONS.endpoint]: endpoint, [ANNOTATIONS.internalIP]: internalIP } = annotationsOf(node);
  return endpoint && internalIP !== undefined ? `${endpoint} ${internalIP}` : "";
}

/** Reports an `--internal-cidr` that leaves the node without an internal IP. */
export function discoveryProblems(
  localNode: NodeObject,
  { internalIP, external }: DiscoveredAddresses,
  { internalCIDRs = [] }: Pick<AgentOptions, "internalCIDRs">,
): Problem[] {
  const isForced = annotationsOf(localNode)[ANNOTATIONS.forceInternalIP] !== undefined;
  if (internalCIDRs.length === 0 || internalIP !== undefined || external === undefined || isForced) return [];
  const ranges = internalCIDRs.map(({ text }) => text).join(",");
  const message = `no private address of this host is in --internal-cidr=${ranges}, so the node has no internal IP`;
  return [hostProblem(localNode.metadata.name, "internal-cidr-unmatched", message)];
}

/** An address is displaced from when another is selected in its place until it is published again. */
function displaced(
  previous: Address | undefined,
  published: Address | undefined,
  selected: Address | undefined,
): Address | undefined {
  if (previous !== undefined) return previous.text === published?.text ? undefined : previous;
  return published?.text === selected?.text ? undefined : published;
}

function publishedAddresses(node: NodeObject): PublishedAddresses {
  const annotations = annotationsOf(node);
  const endpoint = parseEndpoint(annotations[ANNOTATIONS.endpoint] ?? "");
  return {
    endpoint: endpoint?.kind === "address" ? endpoint.address : undefined,
    internalIP: parseAddress(annotations[ANNOTATIONS.internalIP]?.split("/")[0] ?? ""),
  };
}

/** Empty if the lookup fails or times out. It runs only at startup: addresses in use do not follow DNS. */
export async function hostnameAddresses(
  hostname: string,
  lookup: (name: string) => Promise<readonly string[]>,
  clock: Clock,
): Promise<Address[]> {
  const texts = await new Promise<readonly string[]>((resolve) => {
    const cancel = clock.after(HOSTNAME_TIMEOUT_MS, () => resolve([]));
    void lookup(hostname)
      .then(resolve, () => resolve([]))
      .finally(cancel);
  });
  return texts.map(parseAddress).filter((address) => address !== undefined);
}
