/**
 * Which packets of a scenario must not leave unencrypted, and which must arrive. The model reads only the scenario,
 * never a plan. Each exception is one that docs/reference/threat-model.md or docs/reference/conflicts.md describes. Pure.
 */
import {
  type Address,
  addressAt,
  containsAddress,
  networkOf,
  overlaps,
  type Prefix,
} from "../../../../src/ip/index.ts";
import { defaultGateway, podOf, type SimulatedHost } from "../generators/clusters.ts";
import type { Interference } from "../kernel/host.ts";
import { hasAgent, hasFault, hostsAfter, type NodeFault, type Scenario } from "./scenarios.ts";

/** A packet that a host hands to a router. */
export interface Departure {
  readonly host: SimulatedHost;
  readonly destination: Address;
  /** The host itself, one of its pods, or another host for which it forwards. */
  readonly sender: "host" | "pod" | "other";
  readonly interference: Interference | undefined;
}

export class LeakModel {
  readonly hosts: readonly SimulatedHost[];
  readonly #scenario: Scenario;
  readonly #isMixed: boolean;

  constructor(scenario: Scenario) {
    this.#scenario = scenario;
    this.hosts = hostsAfter(scenario);
    this.#isMixed = this.hosts.some(({ kilo }) => kilo);
  }

  /** The hosts whose agents run. */
  get senders(): SimulatedHost[] {
    return this.hosts.filter((host) => hasAgent(this.#scenario, host));
  }

  /** An address in every range of the scenario. */
  get destinations(): Address[] {
    const { cluster, peers } = this.#scenario;
    const networks = [
      ...peers.flatMap(({ allowedIPs }) => allowedIPs),
      ...this.hosts.flatMap(({ locationIP, routed = [] }) => [
        ...routed,
        ...(locationIP ? [locationIP] : []),
      ]),
    ];
    const all = [
      ...[...cluster.hosts, ...this.hosts].map(podOf),
      ...this.hosts.flatMap(({ internalIP }) => internalIP?.address ?? []),
      ...[1, 2, 3, 77].flatMap((offset) => addressAt(cluster.options.subnet, offset) ?? []),
      ...networks.filter(({ length }) => length > 0).map(addressIn),
    ];
    return [...new Map(all.map((address) => [address.text, address])).values()];
  }

  /** Those that other agents can know of. */
  get announcedInternalIPs(): Address[] {
    const announced = this.hosts.filter((host) => !this.#isUnannounced(host));
    return announced.flatMap(({ internalIP }) => internalIP?.address ?? []);
  }

  /** An address in each network that the host reaches through its router, and that no remote range may take over. */
  routedBy({ routed = [] }: SimulatedHost): Address[] {
    const isPods = (address: Address) =>
      [...this.#scenario.cluster.hosts, ...this.hosts].some(({ podCIDR }) => contains(podCIDR, address));
    return routed
      .filter(isSpecific)
      .map(addressIn)
      .filter((address) => !isPods(address));
  }

  /** Agents that disagree about the objects or the granularity can send a packet to each other, and so can another CNI. */
  mayLoop(hops: readonly string[], destination: Address): boolean {
    const { isSettled, faults } = this.#scenario;
    const passed = this.hosts.filter(({ name }) => hops.slice(-4).includes(name));
    if (faults.some(({ kind }) => !isSettled || kind === "granularity")) return true;
    const isTwin = (host: SimulatedHost) =>
      contains(host.podCIDR, destination) && this.#isLeftToCni(host, destination);
    return passed.some((host) => !hasAgent(this.#scenario, host)) || passed.every(isTwin);
  }

  /** Why the packet is a leak, or undefined if it may leave unencrypted. */
  whyProtected(departure: Departure): string | undefined {
    const { host, destination, interference } = departure;
    // Without an agent, a host has an earlier configuration or none.
    if (!hasAgent(this.#scenario, host) || this.#isUnderlay(host, destination)) return undefined;
    // Without the barrier, nothing stops what another program's routes and rules divert.
    if (interference === "firewall flushed" && isDiverted(host, destination)) return undefined;
    if (this.#isLeftToCni(host, destination) || this.#isUnknownToBarrier(departure)) return undefined;
    if (this.#isProtectedPod(departure)) return "it is for a pod";
    if (this.#isProtectedNode(departure)) return "it is for a node of another site";
    if (this.#isProtectedNetwork(departure)) return "it is for a network of the mesh";
    return undefined;
  }

  /** Whether the pods of two hosts must reach each other while no other program interferes. */
  mustConnect(from: SimulatedHost, to: SimulatedHost): boolean {
    const { faults, peers, areIncumbents, endpoints } = this.#scenario;
    if (endpoints === "failed") return false;
    if (hasRouteTo(from, podOf(to))) return false;
    // Kilomesh takes only its own routes past a foreign rule, and not those of another CNI.
    if (from.foreignRule !== undefined && !this.#scenario.cluster.options.local) return false;
    if (faults.length + peers.length === 0) return true;
    const isFaulty = ({ site }: SimulatedHost) =>
      this.hosts.some((host) => host.site === site && this.#has(host));
    // An invalid object affects only itself, unless it is the incumbent or Kilo's rules apply.
    return (
      !areIncumbents &&
      !this.#isMixed &&
      !isFaulty(from) &&
      !isFaulty(to) &&
      !this.#isContestedInCni(from, to)
    );
  }

  /** Whether another node has the same internal IP. Only one of them can use it in the mesh. */
  sharesAddress(host: SimulatedHost): boolean {
    const text = host.internalIP?.address.text;
    const isForced = this.#scenario.faults.some(
      (fault) => "address" in fault && fault.address?.text === text,
    );
    return (
      text !== undefined &&
      (isForced || this.hosts.some((other) => other !== host && other.internalIP?.address.text === text))
    );
  }

  /** Another CNI routes a pod CIDR even if it has lost a conflict in the mesh. */
  #isContestedInCni(...ends: SimulatedHost[]): boolean {
    const isContested = (end: SimulatedHost) =>
      this.hosts.some((other) => other !== end && contains(other.podCIDR, podOf(end)));
    return !this.#scenario.cluster.options.local && ends.some(isContested);
  }

  /** What the host must reach outside the mesh. */
  #isUnderlay(host: SimulatedHost, destination: Address): boolean {
    const { peers, faults } = this.#scenario;
    const is = (address: Address | undefined) => address?.text === destination.text;
    if (is(defaultGateway(host)) || this.hosts.some(({ publicIP }) => is(publicIP))) return true;
    if (peers.some(({ endpoint }) => is(endpoint))) return true;
    const isForced = faults.some((fault) => "address" in fault && is(fault.address));
    return isForced && !this.#staysWithPods(destination);
  }

  /** Whether the address is in a pod CIDR that gives way to no other object of the scenario. */
  #staysWithPods(address: Address): boolean {
    if (this.#scenario.areIncumbents || this.#isMixed) return false;
    return this.hosts.some((host) => contains(host.podCIDR, address) && !this.#has(host));
  }

  /** A host that leaves the mesh keeps the firewall that it had, so only routes protect the ranges that follow. */
  #isUnknownToBarrier(departure: Departure): boolean {
    const { host, interference } = departure;
    const reliesOnBarrier = interference !== undefined || isDiverted(host, departure.destination);
    if (!reliesOnBarrier || this.#scenario.hasRebooted || !this.#mayBeExcluded(host)) return false;
    const before = new LeakModel({ ...this.#scenario, faults: [], peers: [], hasRebooted: true });
    return before.whyProtected(departure) === undefined;
  }

  /** `other-cni`: the pods of the site, and the ranges that no Node has any more. */
  #isLeftToCni({ site }: SimulatedHost, destination: Address): boolean {
    const { cluster } = this.#scenario;
    const owners = [...cluster.hosts, ...this.hosts].filter(({ podCIDR }) => contains(podCIDR, destination));
    return (
      !cluster.options.local &&
      owners.some((owner) => owner.site === site || this.#has(owner, "deleted", "pod CIDR"))
    );
  }

  /** A range that no Node has any more stays blocked, unless a location lists it. */
  #isProtectedPod({ host: sender, destination }: Departure): boolean {
    const registered = this.hosts.filter((host) => !this.#has(host, "deleted"));
    const isListed = registered.some(({ locationIP }) => contains(locationIP, destination));
    const isAllowedIP = this.#scenario.peers.some(({ allowedIPs }) =>
      allowedIPs.some((range) => contains(range, destination)),
    );
    // Unlike a pod CIDR, a network that has won the address gives way to the host's own route.
    if ((isListed || isAllowedIP) && hasRouteTo(sender, destination) && !this.#staysWithPods(destination))
      return false;
    const former = isListed ? [] : this.#scenario.cluster.hosts;
    return [...former, ...registered].some(({ podCIDR }) => contains(podCIDR, destination));
  }

  #isProtectedNode({ host, destination, sender, interference }: Departure): boolean {
    const isOwn = sender === "host";
    const { cluster, apiServer } = this.#scenario;
    const owners = this.hosts.filter(({ internalIP }) => internalIP?.address.text === destination.text);
    if (owners.length === 0 || !cluster.options.routeInternalIP || this.#isOnSiteLan(host, destination))
      return false;
    // Internal IPs have no fallback route, because WireGuard may have to send to them.
    if (interference === "firewall flushed") return false;
    // `api-server`: for the host, and for pods while the address may be on trial as an endpoint.
    const mayBeOnTrial = this.#scenario.endpoints === "failed" || owners.some(({ publicIP }) => !publicIP);
    if (apiServer.text === destination.text && (isOwn || mayBeOnTrial)) return false;
    return owners.every((owner) => {
      // `endpoint`: beside Kilo and older agents, a private endpoint counts as working without an answer.
      const isEndpoint = owner.publicIP === undefined && (this.#isMixed || cluster.level === 1);
      const isAbsent = isOwn && (this.#mayLackRoute(owner) || this.#mayLackRoute(host));
      return !this.#isUnannounced(owner) && !isEndpoint && !isAbsent;
    });
  }

  /** The subnet, the Peers' allowed IPs and the allowed-location-ips of other sites. */
  #isProtectedNetwork({ host, destination, sender, interference }: Departure): boolean {
    const { cluster, peers, apiServer } = this.#scenario;
    const listed = this.hosts.filter((other) => contains(other.locationIP, destination));
    const ranges = [
      cluster.options.subnet,
      ...peers.flatMap(({ allowedIPs }) => allowedIPs),
      ...listed.flatMap((other) => (this.#isIgnored(other) ? [] : (other.locationIP ?? []))),
    ].filter((range) => contains(range, destination));
    const nodeAddresses = [
      ...this.hosts.flatMap(({ internalIP, publicIP }) => [internalIP?.address, publicIP]),
      ...this.#scenario.faults.map((fault) => ("address" in fault ? fault.address : undefined)),
    ].filter((address) => address !== undefined);
    const needed = [
      ...nodeAddresses,
      apiServer,
      defaultGateway(host),
      ...peers.flatMap(({ endpoint }) => endpoint ?? []),
    ];
    const isOwnNetwork =
      listed.some(({ site }) => site === host.site) ||
      this.#isOnSiteLan(host, destination) ||
      (host.routed ?? []).some(
        (network) => contains(network, destination) && ranges.every(({ length }) => length <= network.length),
      );
    if (isOwnNetwork || needed.some(({ text }) => text === destination.text)) return false;
    // `needed-range`: such a range has a fallback route only for the host's pods, and none for what it forwards.
    const isBlocked = sender === "pod" || (sender === "other" && interference !== "firewall flushed");
    const site = this.hosts.filter((other) => other.site === host.site);
    const networks = [...site.flatMap(({ locationIP }) => locationIP ?? []), ...(host.routed ?? [])];
    const inside = [...needed, ...networks.map(({ base }) => base)];
    const isClosed = (range: Prefix) => isBlocked || !inside.some((address) => contains(range, address));
    // An allowed-location-ip without a route leaves its addresses to a Peer's range around it.
    const mayLackRoute = [host, ...listed].some((node) => this.#mayLackRoute(node));
    return ranges.some(isClosed) && (!mayLackRoute || ranges.every(isClosed));
  }

  /** Whether the node's allowed-location-ip may not count. Kilo drops one that overlaps any other prefix. */
  #isIgnored(node: SimulatedHost): boolean {
    const { cluster, peers } = this.#scenario;
    const others = [
      cluster.options.subnet,
      ...peers.flatMap(({ allowedIPs }) => allowedIPs),
      ...this.hosts.flatMap((host) => [
        host.podCIDR,
        host.internalIP && networkOf(host.internalIP),
        host === node ? undefined : host.locationIP,
      ]),
    ];
    const isOverlapping = others.some(
      (other) => other && node.locationIP && overlaps(other, node.locationIP),
    );
    return this.#has(node, "deleted") || (this.#isMixed && isOverlapping);
  }

  /** A node has no route in the mesh if the leader of its site has no tunnel. */
  #mayLackRoute({ site }: SimulatedHost): boolean {
    return this.hosts.some((host) => host.site === site && this.#mayBeExcluded(host));
  }

  /** Whether the node may be out of the mesh, or have lost its tunnel to another object. */
  #mayBeExcluded(host: SimulatedHost): boolean {
    const others = this.hosts.filter(({ name }) => name !== host.name);
    return (
      this.#has(host, "deleted", "stale", "granularity", "force-endpoint", "force-internal-ip") ||
      others.some(({ publicKey }) => publicKey === host.publicKey) ||
      this.#scenario.peers.some(({ keyOf }) =>
        this.#scenario.cluster.hosts.some(
          ({ name, publicKey }) => name === keyOf && publicKey === host.publicKey,
        ),
      )
    );
  }

  #isUnannounced(host: SimulatedHost): boolean {
    return this.#has(host, "deleted", "never started", "force-internal-ip");
  }

  #isOnSiteLan({ site }: SimulatedHost, address: Address): boolean {
    return this.hosts.some(
      (host) => host.site === site && host.internalIP && containsAddress(networkOf(host.internalIP), address),
    );
  }

  #has(host: SimulatedHost, ...kinds: NodeFault["kind"][]): boolean {
    return hasFault(this.#scenario, host, ...kinds);
  }
}

function addressIn(range: Prefix): Address {
  return addressAt(range, 66) ?? range.base;
}

function isDiverted(host: SimulatedHost, destination: Address): boolean {
  return host.foreignRule !== undefined || hasRouteTo(host, destination);
}

function hasRouteTo({ routed = [] }: SimulatedHost, destination: Address): boolean {
  return routed.some((network) => isSpecific(network) && contains(network, destination));
}

/** A route to all private networks is wider than any of the mesh, and must change nothing. */
function isSpecific({ family, length }: Prefix): boolean {
  return length > (family === 4 ? 8 : 16);
}

/** A default route claims nothing. */
function contains(range: Prefix | undefined, address: Address): range is Prefix {
  return range !== undefined && range.length > 0 && containsAddress(range, address);
}
