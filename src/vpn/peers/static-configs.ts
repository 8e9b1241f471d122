/** What `kgctl showconf` prints: the planner's results in Kilo's order, with DNS names kept. Pure. */
import { type InterfaceAddress, type Prefix, uniquePrefixes } from "../../ip/index.ts";
import {
  awaitsDiscovery,
  type PlanInput,
  type Problem,
  planHost,
  planPeer,
  type ReadyPeer,
  requestedLocationIPs,
  resolveAsServed,
  resolveMesh,
  type Segment,
  sortProblems,
} from "../../mesh/index.ts";
import { didYouMean, InputError } from "../../runtime/index.ts";
import {
  type ConfigFilePeer,
  type Endpoint,
  formatEndpoint,
  type PeerConfig,
  type PublicKey,
  type SocketEndpoint,
  sameEndpoint,
} from "../../wireguard/index.ts";

export const NO_NODES = "no node is in the mesh; kgctl doctor shows why";

/** The configuration of a node's or a Peer's own interface. */
export interface InterfaceConfig {
  /** Undefined for a Peer, whose file has no `[Interface]` section. */
  readonly listenPort?: number | undefined;
  readonly peers: readonly ConfigFilePeer[];
  readonly problems: readonly Problem[];
}

/** A node or a Peer as others see it. */
export interface ExportedPeer extends ConfigFilePeer {
  readonly name: string;
  /** As a Peer object has them. Host bits give the Peer's own address, but `ip route` rejects them. */
  readonly writtenAllowedIPs: readonly (Prefix | InterfaceAddress)[];
  readonly problems: readonly Problem[];
}

type Mesh = ReturnType<typeof resolveMesh> & Pick<PlanInput, "resolve">;

/** @throws InputError unless the node is a leader */
export function nodeConfig(input: PlanInput, name: string): InterfaceConfig {
  const mesh = meshFromOutside(input);
  findLeader(mesh, name);
  const { state, problems } = planHost({ ...input, hostname: name });
  const device = state.mesh?.device;
  return { listenPort: device?.listenPort, peers: inKiloOrder(device?.peers ?? [], mesh), problems };
}

/** @throws InputError unless the Peer is in the mesh */
export function peerConfig(input: PlanInput, name: string): InterfaceConfig {
  const { gateways } = findPeer(meshFromOutside(input), name);
  const mesh = meshAsServed(input, gateways);
  if (mesh.topology.segments.length === 0) throw new InputError(NO_NODES);
  const plan = planPeer(input, name);
  if (plan === undefined) throw new TypeError(`no plan for Peer ${name}`);
  return { peers: inKiloOrder(plan.peers, mesh), problems: plan.problems };
}

/**
 * Like Kilo, omits allowed-location-ips: a site's network is exported only on request. Unlike
 * Kilo, includes the node's keepalive, which tells another cluster's agents that the endpoint may change.
 * @throws InputError unless the node is a leader
 */
export function exportNode(input: PlanInput, name: string): ExportedPeer {
  const mesh = meshAsServed(input, []);
  const segment = findLeader(mesh, name);
  const { publicKey, persistentKeepalive, endpoints } = segment.leader;
  const allowedIPs = uniquePrefixes(segment.allowedIPs).filter(
    (prefix) => mesh.ownership.claimOf(prefix)?.holder === segment,
  );
  const members = new Set(segment.members.map((node) => node.name));
  return {
    name,
    publicKey,
    persistentKeepalive,
    allowedIPs,
    writtenAllowedIPs: allowedIPs,
    endpoint: preferName(publicKey, endpoints[0], segment.endpoint, mesh),
    problems: sortProblems([
      ...mesh.problems.filter(({ object }) => object.kind === "Node" && members.has(object.name)),
      ...privateEndpointProblems(segment),
    ]),
  };
}

/** @throws InputError unless the Peer is in the mesh */
export function exportPeer(input: PlanInput, name: string): ExportedPeer {
  const mesh = meshFromOutside(input);
  return { ...findPeer(mesh, name), problems: problemsOf(mesh, "Peer", name) };
}

/** No Node has an empty name, so every segment counts as remote. */
function meshFromOutside(input: PlanInput): Mesh {
  return { ...resolveMesh({ ...input, hostname: "" }), resolve: input.resolve };
}

/** A file cannot follow a failover, so it uses the gateways that keep serving it. */
function meshAsServed(input: PlanInput, gateways: readonly string[]): Mesh {
  return { ...resolveAsServed(input, gateways), resolve: input.resolve };
}

function findLeader(mesh: Mesh, name: string): Segment {
  requireKnown("Node", name, mesh.facts.nodes, mesh.facts.peers);
  const segment = mesh.topology.segments.find(({ members }) => members.some((node) => node.name === name));
  if (segment !== undefined && segment.leader.name !== name && segment.elected.name !== name) {
    const location = segment.name;
    throw new InputError(
      segment.gateways.length > 0
        ? `Node ${name} is not a leader for static files; the elected leader of ${location} is ${segment.elected.name}`
        : `Node ${name} is not a leader, so it has no tunnels; the leader of ${location} is ${segment.leader.name}`,
    );
  }
  if (segment === undefined || !mesh.ownership.hasUsableKey(segment)) throw excluded(mesh, "Node", name);
  return segment;
}

function findPeer(mesh: Mesh, name: string): ReadyPeer {
  requireKnown("Peer", name, mesh.facts.peers, mesh.facts.nodes);
  const peer = mesh.topology.peers.find((each) => each.name === name);
  if (peer === undefined || !mesh.ownership.hasUsableKey(peer)) throw excluded(mesh, "Peer", name);
  return peer.facts;
}

type Kind = "Node" | "Peer";
type Named = readonly { readonly name: string }[];

function requireKnown(kind: Kind, name: string, known: Named, otherKind: Named): void {
  const names = known.map((each) => each.name).sort();
  if (names.includes(name)) return;
  const hint = otherKind.some((each) => each.name === name)
    ? ` (did you mean showconf ${kind === "Node" ? "peer" : "node"} ${name}?)`
    : didYouMean(name, names);
  throw new InputError(`the cluster has no ${kind} named ${JSON.stringify(name)}${hint}`);
}

function excluded(mesh: Mesh, kind: Kind, name: string): InputError {
  const reasons = problemsOf(mesh, kind, name).map(({ message }) => message);
  const isNamed = (node: Named[number]) => kind === "Node" && node.name === name;
  const { segments, subnet } = mesh.topology;
  if (mesh.facts.readyNodes.some(isNamed) && !segments.some(({ members }) => members.some(isNamed)))
    reasons.push(`subnet ${subnet.text} has no tunnel address left`);
  return new InputError(`${kind} ${name} is not in the mesh: ${reasons.join("; ")}`);
}

function problemsOf({ problems }: Mesh, kind: Kind, name: string): Problem[] {
  return sortProblems(problems.filter(({ object }) => object.kind === kind && object.name === name));
}

function privateEndpointProblems(segment: Segment): Problem[] {
  if (segment.endpoint === undefined || !awaitsDiscovery(segment)) return [];
  const message = `no public endpoint has been discovered yet, and only its own network can reach ${formatEndpoint(segment.endpoint)}`;
  return [{ object: { kind: "Node", name: segment.leader.name }, reason: "endpoint-hidden", message }];
}

/** Segments by name and then Peers by name, each with its prefixes in the order of the objects. */
function inKiloOrder(peers: readonly PeerConfig[], mesh: Mesh): ConfigFilePeer[] {
  const { topology, ownership } = mesh;
  const byKey = new Map(peers.map((peer) => [peer.publicKey, peer]));
  const owners = [
    ...topology.segments.filter(ownership.hasUsableKey).map(({ leader, allowedIPs, members }) => ({
      publicKey: leader.publicKey,
      endpoint: leader.endpoints[0],
      allowedIPs: [...allowedIPs, ...requestedLocationIPs(members)],
    })),
    ...topology.peers.filter(ownership.hasUsableKey).map(({ facts }) => facts),
  ];
  return owners.flatMap(({ publicKey, endpoint, allowedIPs }) => {
    const peer = byKey.get(publicKey);
    if (peer === undefined) return [];
    const planned = new Set(peer.allowedIPs.map(({ text }) => text));
    return {
      ...peer,
      allowedIPs: uniquePrefixes(allowedIPs).filter(({ text }) => planned.has(text)),
      endpoint: preferName(publicKey, endpoint, peer.endpoint, mesh),
    };
  });
}

/**
 * Keeps a DNS name, which outlasts its addresses and gives the same output on every machine. The exception is
 * an endpoint that was discovered at another address or port.
 */
function preferName(
  key: PublicKey,
  announced: Endpoint | undefined,
  planned: SocketEndpoint | undefined,
  { topology, resolve }: Mesh,
): Endpoint | undefined {
  if (announced?.kind !== "name") return planned;
  if (planned === undefined || !sameEndpoint(planned, topology.publishedEndpoints.get(key))) return announced;
  const isNamed = resolve(announced.name)?.some(({ text }) => text === planned.address.text);
  return isNamed && planned.port === announced.port ? announced : planned;
}
