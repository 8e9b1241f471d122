/** The nodes and Peers that a trace can pass: their plans, their addresses, and who owns an address. */
import {
  type Address,
  addressAt,
  containsAddress,
  familyBits,
  networkOf,
  type Prefix,
} from "../../ip/index.ts";
import type { PeerConfig, PublicKey } from "../../wireguard/index.ts";
import type { NodeFacts } from "../facts/node.ts";
import type { ReadyNode } from "../facts/readiness.ts";
import type { HostState } from "../host-state.ts";
import type { MeshOptions, PlanInput } from "../options.ts";
import { internalIPOf, nextHop, overlayOf } from "../overlay/index.ts";
import { linkLocalOf } from "../overlay/next-hops.ts";
import { awaitsDiscovery } from "../plan/device.ts";
import { planPeer } from "../plan/external-peer.ts";
import { withoutShadowingPrefixes } from "../plan/nesting.ts";
import { isSegment } from "../plan/ownership.ts";
import { planHost, resolveMesh } from "../plan/plan.ts";
import type { ProblemReason } from "../problems.ts";
import type { Segment, Topology } from "../topology/topology.ts";
import type { Place } from "./types.ts";

/** One end of a trace. */
export interface Terminal extends Place {
  /** In order of preference. */
  readonly addresses: readonly Address[];
  /** The node that runs a pod, or through which a host reaches the mesh. */
  readonly node?: string | undefined;
  /** A node that is given by name sends from whichever address its route selects. */
  readonly choosesSource?: boolean | undefined;
}

export interface TracedNode {
  readonly facts: NodeFacts;
  readonly state: HostState;
  /** Why the node is not in the mesh. */
  readonly exclusion: string | undefined;
}

/** These problems never cost an object its routes. */
const IGNORED_REASONS: ReadonlySet<ProblemReason> = new Set(["host-bits-masked", "clock-ahead"]);

/** Plans a host only when a packet reaches it. */
export class TracedMesh {
  readonly options: MeshOptions;
  /** As a host outside the mesh sees it. */
  readonly topology: Topology;
  readonly #input: PlanInput;
  readonly #mesh: ReturnType<typeof resolveMesh>;
  /** By the name of the leader. */
  readonly #tunnelAddresses: ReadonlyMap<string, Address>;
  /** By the name of the gateway. */
  readonly #probeAddresses: ReadonlyMap<string, Address>;
  readonly #nodes = new Map<string, TracedNode>();
  readonly #peerTunnels = new Map<string, readonly PeerConfig[]>();

  constructor(input: PlanInput) {
    this.#input = input;
    this.#mesh = resolveMesh({ ...input, hostname: "" });
    this.options = this.#mesh.options;
    this.topology = this.#mesh.topology;
    const { segments } = this.topology;
    this.#tunnelAddresses = new Map(
      segments.map(({ leader, tunnelAddress }) => [leader.name, tunnelAddress]),
    );
    this.#probeAddresses = new Map(
      segments.flatMap(({ gateways }) => gateways.map(({ node, probeAddress }) => [node.name, probeAddress])),
    );
  }

  /**
   * A mesh of only these nodes, their gateways and these Peers, which is quick to plan. It has the same leaders
   * and endpoints, but not the conflicts with other objects, and it may have other tunnel addresses.
   */
  excerpt(nodes: readonly string[], peers: readonly string[]): TracedMesh {
    const isNamed = ({ name }: NodeFacts) => nodes.includes(name);
    const kept = this.topology.segments
      .filter(({ members }) => members.some(isNamed))
      .flatMap((segment) => [...new Set([...tunnelNodes(segment), ...segment.members.filter(isNamed)])]);
    const readyPeers = this.#mesh.facts.readyPeers.filter(({ name }) => peers.includes(name));
    const discoveredEndpoints = [...kept, ...readyPeers].flatMap(({ publicKey }) => {
      const endpoint = this.topology.publishedEndpoints.get(publicKey);
      return endpoint === undefined ? [] : { publicKey, endpoint };
    });
    const readyNodes = kept.map((node) => ({ ...node, discoveredEndpoints }));
    const objects = {
      nodes: readyNodes,
      readyNodes,
      staleNodes: [],
      peers: readyPeers,
      readyPeers,
      problems: [],
    };
    return new TracedMesh({ ...this.#input, facts: { ...this.#mesh.facts, ...objects } });
  }

  /** Undefined if no Node has this name. */
  nodeTerminal(name: string): Terminal | undefined {
    const facts = this.#facts(name);
    if (facts === undefined) return undefined;
    // A node may have no other address of its pods' family.
    const addresses = [...this.addressesOf(facts), ...this.#bridgeAddresses(facts)];
    return { kind: "node", name, addresses, choosesSource: true };
  }

  /** Stands for any pod of the node. Undefined if no Node has this name. */
  podTerminal(node: string): Terminal | undefined {
    // The first address is the bridge's.
    const addresses = this.#facts(node)?.podCIDRs.flatMap((prefix) => addressAt(prefix, 2) ?? []);
    return addresses && { kind: "pod", name: `on ${node}`, addresses, node };
  }

  /** Undefined if no Peer has this name. A network behind the Peer is represented by its first host. */
  peerTerminal(name: string): Terminal | undefined {
    const peer = this.#mesh.facts.peers.find((each) => each.name === name);
    const addresses = (peer?.writtenAllowedIPs ?? [])
      .filter(({ length }) => length > 0)
      .sort((a, b) => a.address.family - b.address.family || b.length - a.length)
      .map((written) => {
        const network = networkOf(written);
        return network.text === written.text ? (addressAt(network, 1) ?? network.base) : written.address;
      });
    return peer && { kind: "peer", name, addresses };
  }

  /** The allowed-location-ips that these segments have won. */
  locationIPsOf(segments: readonly Segment[]): Prefix[] {
    const claims = segments.flatMap(this.#mesh.ownership.heldBy);
    return claims.filter(({ kind }) => kind === "allowed-location-ip").map(({ prefix }) => prefix);
  }

  /** Finds the owner of an address by the longest prefix, also among objects that are not ready. */
  addressTerminal(address: Address): Terminal {
    const { ownership } = this.#mesh;
    const facts = withoutShadowingPrefixes(this.#mesh.facts, ownership.claims);
    const addresses = [address];
    const owner = facts.nodes.find((node) => this.hasAddress(node, address));
    if (owner !== undefined) return { kind: "node", name: owner.name, addresses };

    const name = address.text;
    const pod = (node: string): Terminal => ({ kind: "pod", name, addresses, node });
    const peer = (peerName: string): Terminal => ({ kind: "peer", name: peerName, addresses });
    const candidates: (readonly [Prefix, Terminal])[] = [
      ...ownership.claims.map(({ prefix, kind, owner, holder }) => {
        if (!isSegment(holder)) return [prefix, peer(owner.name)] as const;
        const host: Terminal = { kind: "host", name, addresses, node: holder.leader.name };
        return [prefix, kind === "pod CIDR" ? pod(owner.name) : host] as const;
      }),
      ...facts.nodes.flatMap((node) => node.podCIDRs.map((prefix) => [prefix, pod(node.name)] as const)),
      ...facts.peers.flatMap((each) => each.allowedIPs.map((prefix) => [prefix, peer(each.name)] as const)),
    ];
    const [best] = candidates
      .filter(([prefix]) => prefix.length > 0 && containsAddress(prefix, address))
      .sort(([a], [b]) => b.length - a.length);
    return best?.[1] ?? { kind: "host", name, addresses };
  }

  node(name: string): TracedNode | undefined {
    const facts = this.#facts(name);
    if (facts === undefined) return undefined;
    const node = this.#nodes.get(name) ?? this.#plan(facts);
    this.#nodes.set(name, node);
    return node;
  }

  /** A Peer's tunnels to the gateways that serve it. The cluster does not know whether it has any to other Peers. */
  peerTunnels(name: string): readonly PeerConfig[] {
    const tunnels = this.#peerTunnels.get(name) ?? this.#planPeer(name);
    this.#peerTunnels.set(name, tunnels);
    return tunnels;
  }

  #planPeer(name: string): readonly PeerConfig[] {
    const plan = planPeer(this.#input, name);
    if (!plan?.ready) return [];
    const segments = new Map(
      plan.topology.segments.flatMap((segment) =>
        tunnelNodes(segment).map((node) => [node.publicKey, segment] as const),
      ),
    );
    return plan.peers.flatMap((peer) => {
      const segment = segments.get(peer.publicKey);
      if (segment === undefined) return [];
      // The cluster does not know whether the Peer is on the private network of a leader behind NAT.
      return awaitsDiscovery(segment) ? { ...peer, endpoint: undefined } : peer;
    });
  }

  keyOf({ kind, name }: Place): PublicKey | undefined {
    const { nodes, peers } = this.#mesh.facts;
    return (kind === "node" ? nodes : peers).find((each) => each.name === name)?.publicKey;
  }

  ownerOf(key: PublicKey): Place | undefined {
    const { topology, ownership } = this.#mesh;
    const gateway = topology.segments
      .filter(ownership.hasUsableKey)
      .flatMap(tunnelNodes)
      .find(({ publicKey }) => publicKey === key);
    if (gateway !== undefined) return { kind: "node", name: gateway.name };
    const peer = topology.peers.find(({ facts }) => facts.publicKey === key);
    return peer && { kind: "peer", name: peer.name };
  }

  /** The other nodes in the location, ready or not. Other locations may use the same addresses. */
  neighbours(node: NodeFacts): NodeFacts[] {
    return this.#mesh.facts.nodes.filter(
      ({ name, location }) => name !== node.name && location === node.location,
    );
  }

  /** The neighbour that has this internal IP, or this address in another CNI's overlay. */
  neighbourAt(node: NodeFacts, address: Address): NodeFacts | undefined {
    return this.neighbours(node).find((other) =>
      [
        internalIPOf(other, address.family),
        other.otherIP,
        linkLocalOf(other),
        nextHop(other, address.family, this.options),
      ].some((candidate) => candidate?.text === address.text),
    );
  }

  /** The node that other locations reach at this address without the mesh. */
  nodeWithEndpoint(address: Address): NodeFacts | undefined {
    // A follower without a public address announces its internal IP, which other locations cannot reach.
    const isReachable = ({ name, hosts }: NodeFacts) =>
      this.isLeader(name) || !hosts.some((host) => containsAddress(host, address));
    return this.#mesh.facts.nodes.find(
      (node) => this.publicAddress(node)?.text === address.text && isReachable(node),
    );
  }

  isLeader(name: string): boolean {
    return this.#tunnelAddresses.has(name);
  }

  /** Whether the node is a leader or a standby, either of which may serve a Peer. */
  hasTunnels(name: string): boolean {
    return this.isLeader(name) || this.#probeAddresses.has(name);
  }

  probeAddressOf({ name }: NodeFacts): Address | undefined {
    return this.#probeAddresses.get(name);
  }

  /** Whether this is the tunnel address of the segment whose elected node is at this place. */
  sharesTunnelAddress({ kind, name }: Place, { text }: Address): boolean {
    return this.#mesh.topology.segments.some(
      ({ elected, tunnelAddress }) => kind === "node" && elected.name === name && tunnelAddress.text === text,
    );
  }

  /** The internal IP, the tunnel address, the endpoint's address and the InternalIP of the other family. */
  addressesOf(node: NodeFacts): Address[] {
    const addresses = [
      node.internalIPs[0]?.address,
      this.#tunnelAddresses.get(node.name),
      this.publicAddress(node),
      node.otherIP,
    ];
    return addresses.filter((address) => address !== undefined);
  }

  /** Also counts the first address of a pod CIDR, which the pod bridge and the IPIP link have, and the CNI's gateway. */
  hasAddress(node: NodeFacts, { text }: Address): boolean {
    const bridges = this.#bridgeAddresses(node);
    const gateway = overlayOf(this.options).nextHop(node);
    return [...this.addressesOf(node), ...bridges, gateway, this.probeAddressOf(node)].some(
      (address) => address?.text === text,
    );
  }

  /** Undefined behind NAT. */
  publicAddress({ endpoints: [endpoint], persistentKeepalive }: NodeFacts): Address | undefined {
    if (endpoint === undefined || persistentKeepalive > 0) return undefined;
    return endpoint.kind === "address" ? endpoint.address : this.#input.resolve(endpoint.name)?.[0];
  }

  /** The planner's first complaint about the object, such as `Node a1: ...`. */
  problemWith({ kind, name, node }: Place & Pick<Terminal, "node">): string | undefined {
    const object = kind === "peer" ? { kind: "Peer", name } : { kind: "Node", name: node ?? name };
    const problem = this.#mesh.problems.find(
      (each) =>
        each.object.kind === object.kind &&
        each.object.name === object.name &&
        !IGNORED_REASONS.has(each.reason),
    );
    return problem && `${object.kind} ${object.name}: ${problem.message}`;
  }

  #bridgeAddresses({ podCIDRs }: NodeFacts): Address[] {
    return this.options.cni ? podCIDRs.flatMap((prefix) => addressAt(prefix, 1) ?? []) : [];
  }

  #facts(name: string): NodeFacts | undefined {
    return this.#mesh.facts.nodes.find((node) => node.name === name);
  }

  /** Of the node's local networks, only that of its internal IP is known. */
  #plan(facts: NodeFacts): TracedNode {
    const own = { ...this.#input.own, publicKey: facts.publicKey, connected: localNetworks(facts) };
    const { state, ready, problems } = planHost({ ...this.#input, hostname: facts.name, own });
    const reason = problems.find((problem) => problem.reason === "host-left-out")?.message;
    return { facts, state, exclusion: ready ? undefined : (reason ?? "it is not ready") };
  }
}

function tunnelNodes({ leader, gateways }: Segment): ReadyNode[] {
  return gateways.length > 0 ? gateways.map(({ node }) => node) : [leader];
}

export function localNetworks({ internalIPs }: NodeFacts): Prefix[] {
  return internalIPs.filter(({ address, length }) => length < familyBits(address.family)).map(networkOf);
}
