/** Changes the planner's input in the way that the agents, the controller and kgctl react to a failed node. */
import { evaluateLiveness, MAX_RECORDED_EPOCH } from "../../health/index.ts";
import {
  AGENT_ANNOTATION,
  agentAnnotation,
  agentInfoOf,
  formatAgentInfo,
  lastSeenOf,
  type NodeObject,
  PEER_ANNOTATIONS,
  type PeerFacts,
  type PlanInput,
  type Segment,
  type Topology,
  vouchTag,
  wantedGateways,
} from "../../mesh/index.ts";
import { TracedMesh } from "../../mesh/trace/index.ts";

export interface Failure {
  readonly node: string;
  readonly before: TracedMesh;
  /** The mesh once the node's check-in is stale. */
  readonly after: TracedMesh;
  /** The node's segment. Undefined if the node is excluded already. */
  readonly segment: Segment | undefined;
  /** The same segment afterwards. Undefined if no member is left. */
  readonly survivor: Segment | undefined;
  /** The standby that claims the segment. */
  readonly claimant: string | undefined;
}

export function failNode(input: PlanInput, node: string): Failure {
  const before = new TracedMesh(input);
  const segment = before.topology.segments.find(({ members }) => members.some(({ name }) => name === node));
  const survivorIn = ({ topology }: TracedMesh) =>
    topology.segments.find(({ name }) => name === segment?.name);
  // Standbys claim in the order of `gateways`, each with an epoch above all earlier ones.
  const standbys = segment?.leader.name === node ? segment.gateways : [];
  const claimant = standbys.find((gateway) => gateway.node.name !== node)?.node.name;
  const claims = new Map(claimant === undefined ? [] : [[claimant, MAX_RECORDED_EPOCH + 1]]);
  const failed = { ...withStaleNode(input, node), claims };

  let after = new TracedMesh(failed);
  const elected = survivorIn(after);
  // A Peer that names no gateway of a segment is served by the elected node, which usually leads.
  if (elected !== undefined && elected.leader !== elected.elected)
    after = new TracedMesh(withFollowingPeers(failed, after.topology, elected));
  return { node, before, after, segment, survivor: survivorIn(after), claimant };
}

/** Only the ClusterMesh controller and `kgctl connect` name gateways. The latter names none before a failover. */
export function followsFailover({ isFromClusterMesh, gateways }: PeerFacts): boolean {
  return isFromClusterMesh || gateways.length > 0;
}

function withStaleNode(input: PlanInput, name: string): PlanInput {
  const liveness = input.liveness ?? evaluateLiveness({ now: input.now });
  const object = input.nodes.find(({ metadata }) => metadata.name === name);
  const tag = object && vouchTag(object);
  return {
    ...input,
    nodes: tag === undefined ? input.nodes : input.nodes.map((node) => withoutVouch(node, tag)),
    liveness: {
      isAlive: (node, timing) => node.name !== name && liveness.isAlive(node, timing),
      clockOffset: (node) => liveness.clockOffset(node),
    },
  };
}

/** A neighbour vouches for a late node only while that answers probes. */
function withoutVouch(node: NodeObject, tag: string): NodeObject {
  const agent = agentInfoOf(node);
  if (agent.level === 0 || !agent.vouches.includes(tag)) return node;
  const version = formatAgentInfo({ ...agent, vouches: agent.vouches.filter((each) => each !== tag) });
  return annotated(node, AGENT_ANNOTATION, agentAnnotation(version, lastSeenOf(node)));
}

function withFollowingPeers(input: PlanInput, topology: Topology, segment: Segment): PlanInput {
  const wanted = wantedGateways({ ...topology, segments: [segment] }, [], input.resolve);
  const members = new Set(segment.members.map(({ name }) => name));
  const named = new Map(
    topology.peers
      .filter(({ facts }) => followsFailover(facts))
      .map(({ name, facts }) => [name, [...wanted, ...facts.gateways.filter((each) => !members.has(each))]]),
  );
  const peers = input.peers.map((peer) => {
    const gateways = named.get(peer.metadata.name);
    return gateways === undefined ? peer : annotated(peer, PEER_ANNOTATIONS.gateways, gateways.join());
  });
  return { ...input, peers };
}

function annotated<T extends Pick<NodeObject, "metadata">>(object: T, key: string, value: string): T {
  const { metadata } = object;
  return { ...object, metadata: { ...metadata, annotations: { ...metadata.annotations, [key]: value } } };
}
