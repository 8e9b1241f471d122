/**
 * Which nodes of a scenario must be able to connect. The model reads only the scenario, and shares no code with
 * the planner. Where it is in doubt, it requires nothing. Pure.
 */

import { containsAddress, isPublic, parseAddress, parsePrefix } from "../../../src/ip/index.ts";
import { flagValue } from "../../../src/lab/hosts/command.ts";
import { type ResolvedHost, reachesInternet, resolveHosts } from "../../../src/lab/scenario/addressing.ts";
import type { RunPlan } from "../../../src/lab/scenario/file/index.ts";
import { familyOf, podCIDRsOf } from "../../../src/lab/scenario/scenario.ts";

export class NetworkModel {
  readonly #nodes: readonly ResolvedHost[];
  readonly #granularity: string;
  readonly #hasIPv6Pods: boolean;

  constructor({ scenario, kgFlags }: RunPlan) {
    this.#nodes = resolveHosts(scenario).filter(({ spec }) => spec.role?.kind === "node");
    this.#granularity = flagValue(kgFlags, "mesh-granularity") ?? "location";
    this.#hasIPv6Pods = this.#nodes.some(
      ({ spec: { role } }) =>
        role?.kind === "node" && podCIDRsOf(role).some((text) => familyOf(text) === "IPv6"),
    );
  }

  /**
   * The LAN addresses of a location that wrongly spans several sites. Traffic inside a location is not encrypted,
   * and to these addresses it follows the default route.
   */
  get exposedAddresses(): string[] {
    return this.#nodes.filter((node) => this.#isMislabelled(node)).flatMap(lanAddresses);
  }

  /** Why the pods of two nodes must reach each other, or undefined if they need not. */
  whyConnected(from: string, to: string): string | undefined {
    return this.whyDirect(from, to) ?? this.#whyRelayed(this.#node(from), this.#node(to));
  }

  /** The same without a relay. */
  whyDirect(from: string, to: string): string | undefined {
    if (from === to) return "they are on one node";
    const [a, b] = [this.#node(from), this.#node(to)];
    const sharesLan = a.site !== undefined && a.site === b.site;
    if (this.#isMislabelled(a) || this.#isMislabelled(b))
      return sharesLan && !this.#hasTwin(a) && !this.#hasTwin(b) ? "they share a LAN" : undefined;
    if (sharesLan) return "they share a LAN";
    const pairs = this.#tunnelEnds(a).flatMap((x) => this.#tunnelEnds(b).map((y) => this.#whyTunnel(x, y)));
    return pairs.find((reason) => reason !== undefined);
  }

  /** Whether a node's address also belongs to the LAN of another site, where it cannot lead to that node. */
  isAmbiguous(node: string, address: string): boolean {
    return this.#nodes.some(({ name }) => this.looksLocal(name, node, address));
  }

  /** Whether the address of a node in another site lies in the sender's own LAN. */
  looksLocal(from: string, to: string, address: string): boolean {
    const { site } = this.#node(from);
    const [lan, parsed] = [parsePrefix(site?.lan ?? ""), parseAddress(address)];
    return (
      site !== this.#node(to).site &&
      lan !== undefined &&
      parsed !== undefined &&
      containsAddress(lan, parsed)
    );
  }

  /**
   * The mesh does not carry traffic to a public address. A site admits none to its IPv6 LAN, and a node without IPv4 has
   * no way to a public IPv4 address.
   */
  isFirewalled(from: string, to: string, address: string): boolean {
    const parsed = parseAddress(address);
    if (parsed === undefined || !isPublic(parsed)) return false;
    if (parsed.family === 4 && !reachesInternet(this.#node(from), 4)) return true;
    return this.holdersOf(address).includes(to) && this.#node(from).site !== this.#node(to).site;
  }

  /** Whether a node could send to a private IPv6 address in another site only from a public one. */
  lacksSource(from: string, to: string, address: string): boolean {
    const isPrivate6 = (text: string) => /^f[cd]/.test(text);
    const sender = this.#node(from);
    if (this.#hasIPv6Pods || !isPrivate6(address) || sender.site === this.#node(to).site) return false;
    return !lanAddresses(sender).some(isPrivate6);
  }

  /** The nodes that have this address on their LAN. */
  holdersOf(address: string): string[] {
    return this.#nodes.filter((node) => lanAddresses(node).includes(address)).map(({ name }) => name);
  }

  /** Whether a packet from another site to a node's address could reach a second node with that address. */
  isShadowed(from: string, to: string, address: string): boolean {
    return this.holdersOf(address).length > 1 && this.#node(from).site !== this.#node(to).site;
  }

  /** A relay must have a tunnel to each end, so it cannot be in their location unless the mesh is full. */
  #whyRelayed(a: ResolvedHost, b: ResolvedHost): string | undefined {
    const reaches = (third: ResolvedHost, node: ResolvedHost) =>
      third.site !== undefined && third.site === node.site
        ? this.#granularity === "full" && third !== node && !this.#hasTwin(third) && !this.#hasTwin(node)
        : this.#tunnelEnds(node).some((end) => this.#whyTunnel(end, third) !== undefined);
    const relay = this.#nodes.find(
      (third) =>
        ![a, b, third].some((node) => this.#isMislabelled(node)) && reaches(third, a) && reaches(third, b),
    );
    return relay && `both reach ${relay.name}, which can relay`;
  }

  #whyTunnel(a: ResolvedHost, b: ResolvedHost): string | undefined {
    const areBoth = (family: 4 | 6) => reachesInternet(a, family) && reachesInternet(b, family);
    const open = [a, b].find(isOpen);
    if (areBoth(4) && open !== undefined) return `${open.name} has a public or forwarded port`;
    // Without translation, two stateful firewalls open as soon as both ends send.
    if (areBoth(6) && !isForwarded(a) && !isForwarded(b)) return "both have public IPv6";
    // A tunnel that may run over IPv6 reveals no IPv4 mapping.
    const sees = (third: ResolvedHost, end: ResolvedHost) =>
      third.site !== end.site && !(reachesInternet(third, 6) && reachesInternet(end, 6));
    const witness = this.#nodes.find((node) => isOpen(node) && sees(node, a) && sees(node, b));
    if (!areBoth(4) || witness === undefined) return undefined;
    return this.#canPunch(a, b) ? `${witness.name} sees both, and their NATs allow hole punching` : undefined;
  }

  #canPunch(a: ResolvedHost, b: ResolvedHost): boolean {
    const acceptsAnyPort = ({ site }: ResolvedHost) =>
      site?.nat?.kind === "full-cone" || site?.nat?.kind === "address-restricted";
    return acceptsAnyPort(a) || acceptsAnyPort(b) || (this.#keepsPort(a) && this.#keepsPort(b));
  }

  /** Linux keeps a source port only until another host behind it sends from that port to the same place. */
  #keepsPort({ site }: ResolvedHost): boolean {
    const isOnlyTunnelEnd = this.#granularity === "location" || site?.hosts.length === 1;
    return (site?.nat?.kind ?? "port-restricted") === "port-restricted" && isOnlyTunnelEnd;
  }

  /** The nodes that could carry a node's traffic. The mesh must elect one that works. */
  #tunnelEnds(node: ResolvedHost): ResolvedHost[] {
    if (this.#granularity !== "location" || node.site === undefined) return [node];
    return this.#nodes.filter(({ site }) => site === node.site);
  }

  #isMislabelled({ site }: ResolvedHost): boolean {
    if (this.#granularity === "full" || site?.location !== null) return false;
    return this.#nodes.some((other) => other.site?.location === null && other.site !== site);
  }

  #hasTwin(node: ResolvedHost): boolean {
    return lanAddresses(node).some((address) => this.holdersOf(address).length > 1);
  }

  #node(name: string): ResolvedHost {
    const node = this.#nodes.find((candidate) => candidate.name === name);
    if (node === undefined) throw new RangeError(`the scenario has no node ${name}`);
    return node;
  }
}

function lanAddresses({ privateAddress, privateAddress6 }: ResolvedHost): string[] {
  return [privateAddress, privateAddress6].flatMap((address) => address?.split("/")[0] ?? []);
}

/** Whether anyone can send to the node over IPv4. */
function isOpen(node: ResolvedHost): boolean {
  const isMapped = node.site?.nat?.oneToOne?.some(({ host }) => host === node.name) === true;
  return node.publicAddress !== undefined || isMapped || isForwarded(node);
}

function isForwarded({ name, site }: ResolvedHost): boolean {
  return site?.nat?.forwards?.some(({ host }) => host === name) === true;
}
