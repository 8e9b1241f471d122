/** Probes the neighbours whose agents are late, and vouches for those whose kernels answer. */
import { LateAgents } from "../../health/index.ts";
import type { PathProber } from "../../linux/index.ts";
import {
  ANNOTATIONS,
  agentInfoOf,
  annotationsOf,
  lastSeenOf,
  MAX_VOUCHES,
  memoizeByIdentity,
  type NodeObject,
  ownGateway,
  type ReadyNode,
  type Segment,
  servingGateway,
  type Topology,
  vouchTag,
} from "../../mesh/index.ts";
import { type Clock, every } from "../../runtime/index.ts";
import type { ObjectCache } from "../dependencies.ts";
import { directProbe, echoRequest, type Probe } from "../probe/addressing.ts";

const POLL_MS = 2_000;
const PROBE_TIMEOUT_MS = 1_500;

/** If this agent's own check-in is older, those of its neighbours probably cannot arrive either. */
const OWN_CHECK_IN_MS = 38_000;

export interface VoucherOptions {
  readonly hostname: string;
  /** A TCP port that answers with a reset, for hosts that forbid ICMP sockets. */
  readonly port: number;
  readonly nodes: Pick<ObjectCache<NodeObject>, "items">;
  readonly prober: Pick<PathProber, "echo" | "connect" | "whyUnavailable">;
  readonly clock: Clock;
  readonly topology: () => Topology | undefined;
  /** The link with the internal IP. */
  readonly privateLink: () => string | undefined;
  /** Whether this node is a standby whose probes through the leader are answered. */
  readonly leaderForwards: () => boolean;
  /** Receives the tags to announce, whenever they change. */
  readonly onChange: (tags: readonly string[]) => void;
}

interface Predecessor {
  readonly node: ReadyNode;
  /**
   * What must be answered. `lan` is a probe of the node's internal IP, `forwarding` uses the standby's probes, and
   * undefined rules out a vouch.
   */
  readonly target: Probe | "lan" | "forwarding" | undefined;
}

/** @returns a function that stops it */
export function startVoucher(options: VoucherOptions): () => void {
  const { hostname, nodes, prober, clock, port } = options;
  const agents = new LateAgents();
  let announced: string | undefined;

  const probe = async ({ ownNode }: Topology, { node, target }: Predecessor) => {
    if (target === "forwarding") return options.leaderForwards();
    const address = node.internalIPs[0]?.address;
    const chosen =
      target === "lan" ? ownNode && address && directProbe(ownNode, options.privateLink(), address) : target;
    if (chosen === undefined) return false;
    const request = echoRequest(chosen, PROBE_TIMEOUT_MS);
    if (prober.whyUnavailable() !== undefined) return prober.connect({ ...request, port });
    return (await prober.echo(request)).kind === "reply";
  };

  return every(clock, POLL_MS, () => {
    const topology = options.topology();
    const own = nodes.items().get(hostname);
    if (topology === undefined || own === undefined) return;
    if (clock.now() - lastSeenOf(own) * 1000 > OWN_CHECK_IN_MS) return agents.recordOutage(clock.elapsed());

    const rings = predecessorsOf(topology).map((ring) =>
      ring.flatMap((each) => {
        const object = nodes.items().get(each.node.name);
        return object
          ? { ...each, object, name: each.node.name, lastSeen: lastSeenOf(object), tag: vouchTag(object) }
          : [];
      }),
    );
    const wasVouched = ({ tag }: { tag: string }) => agentInfoOf(own).vouches.includes(tag);
    const found = agents.update(rings, clock.elapsed(), clock.now(), wasVouched);
    const late = found.filter(({ name }, index) => found.findIndex((each) => each.name === name) === index);
    for (const each of late)
      void probe(topology, each).then((isAnswered) => agents.recordProbe(each.name, isAnswered));

    // A machine that has joined again under another name answers for its old Node, which must make way.
    const tags = late
      .filter(
        ({ name, object }) => agents.answers(name) && !isSuperseded(object, [...nodes.items().values()]),
      )
      .slice(0, MAX_VOUCHES)
      .map(({ tag }) => tag);
    if (tags.join() !== (announced ?? agentInfoOf(own).vouches.join())) options.onChange(tags);
    announced = tags.join();
  });
}

/**
 * Two rings: the members of the own segment, and the leaders of all segments. The second covers segments in which
 * no agent is punctual, such as single nodes. A standby also watches its leader.
 *
 * A leader that has standbys must be seen to forward. One with a cut uplink or LAN link still answers on the other
 * link, and if no standby can take over, only its going stale ends the outage.
 */
const predecessorsOf = memoizeByIdentity((topology: Topology): Predecessor[][] => {
  const { own, ownNode, segments, hasFailover, leader } = topology;
  if (!hasFailover || own === undefined || ownNode === undefined) return [];
  const onLan = (node: ReadyNode): Predecessor => ({ node, target: "lan" });
  const hasOutside = segments.length > 1 || topology.peers.length > 0;
  const member = (node: ReadyNode): Predecessor => {
    if (own.gateways.length === 0 || !hasOutside) return onLan(node);
    if (node === own.leader) return { node, target: "forwarding" };
    // The lead may have moved because its uplink is cut. Peers that follow only the election wait for it to go.
    const isAwaited = ({ facts }: Topology["peers"][number]) =>
      facts.segment === undefined && servingGateway(own, facts) === node;
    return node === own.elected && topology.peers.some(isAwaited) ? { node, target: undefined } : onLan(node);
  };
  const leaders = (leader ? before(segments, own) : []).map((segment) =>
    segment.neighbourhood === own.neighbourhood ? onLan(segment.leader) : remoteLeader(segment),
  );
  const ownLeader = !leader && ownGateway(topology) ? [member(own.leader)] : [];
  return [before(own.members, ownNode).map(member), leaders, ownLeader];
});

function remoteLeader({ gateways, leader, tunnelAddress }: Segment): Predecessor {
  const standby = gateways.find(({ node }) => node !== leader)?.node;
  const address = standby ? standby.internalIPs[0]?.address : tunnelAddress;
  return {
    node: leader,
    target: address && { path: standby ? "forwarded" : "tunnel", address, through: "mesh" },
  };
}

/** The items before one in a ring, nearest first. */
function before<Item>(ring: readonly Item[], item: Item): Item[] {
  const position = ring.indexOf(item);
  const length = Math.min(MAX_VOUCHES, ring.length - 1);
  return Array.from({ length }, (_, step) => ring.at(position - step - 1) ?? item);
}

function isSuperseded(object: NodeObject, all: readonly NodeObject[]): boolean {
  const { key, endpoint, internalIP } = ANNOTATIONS;
  const addressesOf = (each: NodeObject) =>
    `${annotationsOf(each)[endpoint]} ${annotationsOf(each)[internalIP]}`;
  const [ownKey, addresses, lastSeen] = [annotationsOf(object)[key], addressesOf(object), lastSeenOf(object)];
  return all.some(
    (other) =>
      lastSeenOf(other) > lastSeen &&
      (annotationsOf(other)[key] === ownKey || addressesOf(other) === addresses),
  );
}
