/** Combines the planned topology with the replies of the agents. */
import {
  CLUSTERMESH_LABELS,
  compareBytes,
  FAILOVER_LEVEL,
  isStandbyPeer,
  lacksRelays,
  type NodeFacts,
  type NodeObject,
  offersPause,
  type PeerObject,
  type PlanInput,
  type ProblemReason,
  parseNode,
  pauseObstacles,
  peerFacts,
  resolveMesh,
  runsKilomesh,
  servingGateway,
  sortProblems,
  type Topology,
  whyPeerNotReady,
} from "../../mesh/index.ts";
import { formatEndpoint } from "../../wireguard/index.ts";
import type { ReportedPath } from "../broken-paths.ts";
import type { FailoverStatus } from "../failover-status.ts";
import type { AgentReport, TunnelOwner } from "../live-status.ts";
import type { ProbeReport } from "../probe-report.ts";
import { type RelayedTunnel, relayedTunnelsOf, uniqueRelayed } from "../relayed-tunnels.ts";
import { type AgentReply, noAnswer } from "./agent-reply.ts";
import {
  type AgentCounts,
  type AgentState,
  CLUSTER_STATUS_VERSION,
  type ClusterStatus,
  type LocationSummary,
  MAX_LISTED_TUNNELS,
  type NodeSummary,
  type PeerSummary,
  type Selection,
  type StandbyState,
  type Tunnel,
} from "./model.ts";
import { type EndSummary, type PlannedEnd, TunnelTable } from "./tunnel-table.ts";

type Segment = Topology["segments"][number];

interface MeshNode {
  readonly object: NodeObject;
  readonly facts: NodeFacts;
  readonly segment: Segment | undefined;
}

interface AgentSummary {
  readonly state: AgentState;
  readonly failover?: FailoverStatus | undefined;
  readonly brokenPaths?: readonly ReportedPath[] | undefined;
  readonly relayed?: readonly RelayedTunnel[] | undefined;
  /** Unix milliseconds. Absent without an answer. */
  readonly receivedAt?: number | undefined;
  readonly isStale?: boolean | undefined;
}

const NOT_ASKED: AgentSummary = {
  state: { state: "unknown", reason: "not-asked", message: "waiting for the agent's first answer" },
};

/** An older answer is shown with its age. */
const FRESH_ANSWER_SECONDS = 10;

type TunnelSummary = ReturnType<TunnelTable["summarize"]>;

const EXCLUSION_REASONS: ReadonlySet<ProblemReason> = new Set([
  "node-without-key",
  "node-without-pod-cidr",
  "node-without-endpoint",
  "node-stale",
  "granularity-left-out",
]);

/** Takes the replies one at a time and keeps little of each, because together they can be gigabytes. */
export class ClusterStatusBuilder {
  /** The nodes whose replies matter: the selected ones, and the nodes at the ends of their tunnels. */
  readonly nodesToAsk: readonly string[];
  /** What a selection can name. */
  readonly choices: Readonly<Record<keyof Selection, readonly string[]>>;
  readonly #input: PlanInput;
  readonly #topology: Topology;
  /** Why a node is excluded, by its name. */
  readonly #exclusions: ReadonlyMap<string, string>;
  readonly #selection: Selection | undefined;
  readonly #nodes: readonly MeshNode[];
  readonly #failoverBlockedBy: readonly string[];
  readonly #relaysBlockedBy: readonly string[];
  readonly #tunnels: TunnelTable;
  readonly #agents = new Map<string, AgentSummary>();

  /** @param previous the builder of an earlier topology, whose replies are kept */
  constructor(input: PlanInput, selection: Selection = {}, previous?: ClusterStatusBuilder) {
    this.#input = input;
    const { facts: mesh, topology, problems } = resolveMesh({ ...input, hostname: "" });
    const exclusions = sortProblems(problems.filter(({ reason }) => EXCLUSION_REASONS.has(reason)));
    this.#topology = topology;
    this.#exclusions = new Map(exclusions.map(({ object, message }) => [object.name, message]));
    this.#selection = (selection.node ?? selection.location) === undefined ? undefined : selection;
    const context = { mode: mesh.mode, level: mesh.level, topologyLabel: input.options.topologyLabel };
    const segments = new Map(
      topology.segments.flatMap((segment) => segment.members.map(({ name }) => [name, segment] as const)),
    );
    const all = input.nodes
      .map((object) => ({
        object,
        facts: parseNode(object, context).facts,
        segment: segments.get(object.metadata.name),
      }))
      .sort((a, b) => compareBytes(a.facts.name, b.facts.name));
    const blockers = all.filter(({ facts }) => facts.publicKey !== undefined && facts.level < FAILOVER_LEVEL);
    const canHaveStandbys = topology.segments.some(({ members }) => members.length > 1);
    this.#failoverBlockedBy = canHaveStandbys ? blockers.map(({ facts }) => facts.name) : [];
    const needed = topology.segments.length > 2 ? all.map(({ facts }) => facts) : [];
    this.#relaysBlockedBy = lacksRelays(needed).map(({ name }) => name);
    this.choices = {
      node: all.map(({ facts }) => facts.name),
      location: [...new Set(all.map(({ facts }) => facts.location))],
    };
    this.#nodes = all.filter(
      ({ facts: { name, location } }) =>
        (selection.node ?? name) === name && (selection.location ?? location) === location,
    );
    const selected = new Set(this.#nodes.flatMap(({ segment }) => segment ?? []));
    const carriers = topology.peers.filter(({ facts }) => !isStandbyPeer(facts));
    const gateways = topology.segments
      .flatMap((segment) => endsOf(segment, carriers, selected.has(segment)))
      .sort((a, b) => compareBytes(a.name, b.name));
    const peers = carriers.map(({ name, facts }) => ({
      kind: "Peer" as const,
      name,
      publicKey: facts.publicKey,
      group: "",
      isSelected: false,
      mayBeOffline: facts.endpoint === undefined,
    }));
    this.#tunnels = new TunnelTable([...gateways, ...peers], previous ? previous.#tunnels : undefined);
    const asked = [...this.#nodes.map(({ facts }) => facts), ...(selected.size > 0 ? gateways : [])];
    this.nodesToAsk = [...new Set(asked.map(({ name }) => name))];
    for (const name of this.nodesToAsk)
      this.#agents.set(name, (previous ? previous.#agents.get(name) : undefined) ?? NOT_ASKED);
  }

  /**
   * Replaces the node's earlier reply. Traffic rates come from the difference between the two.
   * @param keepDetails for `tunnelsOf`, which otherwise has only states in a mesh that is too large to list
   */
  add(node: string, reply: AgentReply<AgentReport>, keepDetails = false): void {
    const checked =
      reply.ok && reply.value.node !== node
        ? noAnswer("malformed", `the agent reports itself as node ${reply.value.node}`)
        : reply;
    const live = checked.ok ? checked.value.live : undefined;
    this.#tunnels.add(node, live?.tunnelsError === undefined ? live : undefined, keepDetails);
    this.#tunnels.setBroken(
      node,
      live?.paths?.broken.flatMap(({ kind, to }) => (kind === "tunnel" ? to : [])) ?? [],
    );
    this.#agents.set(node, {
      state: agentState(checked),
      failover: live?.failover,
      brokenPaths: live?.paths?.broken.map((path) => ({ ...path, from: node })),
      relayed: relayedTunnelsOf(node, live),
      receivedAt: checked.ok ? checked.receivedAt : undefined,
    });
  }

  /** Replaces the round-trip times of the node's tunnels. */
  addProbe(node: string, reply: AgentReply<ProbeReport>): void {
    const times = (reply.ok ? reply.value.results : []).flatMap(({ path, node: to, small, full }) =>
      // The small packet comes first, so it may have waited for a handshake.
      path === "tunnel" && small.rttMs !== undefined
        ? [[to, Math.min(small.rttMs, full?.rttMs ?? small.rttMs)] as const]
        : [],
    );
    this.#tunnels.setRoundTrips(node, reply.ok ? { times: new Map(times), at: reply.receivedAt } : undefined);
  }

  /** Notes that the node's next answer is overdue. Its rates and its views of tunnels become unknown. */
  markStale(node: string): void {
    const agent = this.#agents.get(node);
    if (agent?.receivedAt === undefined) return;
    this.#agents.set(node, { ...agent, isStale: true });
    this.#tunnels.markStale(node);
  }

  /** The tunnels of a leader, a standby or a Peer, also if `build` does not list them. */
  tunnelsOf(owner: TunnelOwner, now: number): Tunnel[] {
    return this.#tunnels.listOf(owner, now);
  }

  /** @param now Unix milliseconds */
  build(now: number): ClusterStatus {
    const { mode, granularity, subnet } = this.#topology;
    const tunnels = this.#tunnels.summarize();
    const nodes = this.#nodes.map((node) => this.#node(node, tunnels, now));
    const reported = [...this.#agents.values()].flatMap(({ brokenPaths }) =>
      brokenPaths ? [brokenPaths] : [],
    );
    const peers = this.#input.peers.flatMap((peer) => this.#peer(peer, tunnels) ?? []);
    const selected = new Set(nodes.flatMap(({ name, leader = name }) => [name, leader]));
    const relayedTunnels = uniqueRelayed([...this.#agents.values()].flatMap(({ relayed = [] }) => relayed))
      .filter(({ from, to, via }) => [from, to, via].some((name) => selected.has(name)))
      .slice(0, MAX_LISTED_TUNNELS);
    const needsRelay = reported.flat().some(({ kind, to }) => kind === "tunnel" && to.kind === "Node");
    return {
      version: CLUSTER_STATUS_VERSION,
      generatedAt: new Date(now).toISOString(),
      mesh: { granularity, subnet: subnet.text, mode },
      selection: this.#selection,
      ...(this.#failoverBlockedBy.length > 0 && { failoverBlockedBy: this.#failoverBlockedBy }),
      ...checkInsOf(this.#input),
      summary: { agents: countAgents(nodes), ...tunnelCounts(tunnels.total) },
      locations: locationsOf(nodes, this.#topology.segments),
      nodes,
      peers: peers.sort((a, b) => compareBytes(a.name, b.name)),
      tunnels: this.#tunnels.list(now),
      brokenPaths: reported.length > 0 ? selectPaths(reported.flat(), selected) : undefined,
      ...(relayedTunnels.length > 0 && { relayedTunnels }),
      ...(needsRelay && this.#relaysBlockedBy.length > 0 && { relaysBlockedBy: this.#relaysBlockedBy }),
    };
  }

  #node({ object, facts, segment }: MeshNode, tunnels: TunnelSummary, now: number): NodeSummary {
    const { name, location } = facts;
    const agent = this.#agents.get(name) ?? NOT_ASKED;
    const endpoint =
      segment?.leader.name === name ? (segment.endpoint ?? facts.endpoints[0]) : facts.endpoints[0];
    // Kilo's pods belong to another DaemonSet during a migration.
    const runsKilo = facts.publicKey !== undefined && segment !== undefined && !runsKilomesh(object);
    const isKilos = runsKilo && agent.state.state === "unknown" && agent.state.reason === "no-pod";
    const { failover, isStale, receivedAt = now } = agent;
    const ageSeconds = Math.round((now - receivedAt) / 1_000);
    const common = {
      name,
      location,
      endpoint: endpoint && formatEndpoint(endpoint),
      podCIDRs: facts.podCIDRs.map(({ text }) => text),
      agent: isKilos ? agentState(noAnswer("unsupported", "the node runs Kilo's agent")) : agent.state,
      ...(isStale && { staleSeconds: Math.max(1, ageSeconds) }),
      ...(!isStale && ageSeconds > FRESH_ANSWER_SECONDS && { answerAgeSeconds: ageSeconds }),
      ...(failover !== undefined && failover.problems.length > 0 && { failoverProblems: failover.problems }),
    };
    if (segment === undefined)
      return {
        ...common,
        role: "excluded",
        excludedBecause: this.#exclusions.get(name) ?? "the subnet has no address left for it",
      };
    if (segment.leader.name !== name) {
      const follower = { ...common, role: "follower", leader: segment.leader.name } as const;
      const isStandby = segment.gateways.some(({ node }) => node.name === name);
      return isStandby ? { ...follower, standby: standbyState(failover) } : follower;
    }
    const change = failover?.lastChange;
    const own = tunnels.of({ kind: "Node", name });
    return {
      ...common,
      role: "leader",
      leader: name,
      tunnelIP: segment.tunnelAddress.text,
      ...tunnelCounts(own),
      traffic: own.traffic,
      ...(change?.to === name && { tookOver: { at: change.at, from: change.from, reason: change.reason } }),
    };
  }

  /** Undefined for a joined cluster's standby, which carries no traffic. */
  #peer(object: PeerObject, tunnels: TunnelSummary): PeerSummary | undefined {
    const { facts } = peerFacts(object, this.#input.accepts);
    if (isStandbyPeer(facts)) return undefined;
    const { endpoint, handshakeAgeSeconds, traffic, ...counts } = tunnels.of({
      kind: "Peer",
      name: facts.name,
    });
    return {
      name: facts.name,
      cluster: object.metadata.labels?.[CLUSTERMESH_LABELS.source],
      allowedIPs: facts.allowedIPs.map(({ text }) => text),
      endpoint: endpoint ?? (facts.endpoint && formatEndpoint(facts.endpoint)),
      excludedBecause: whyPeerNotReady(facts, this.#input.now)?.message,
      ...tunnelCounts(counts),
      handshakeAgeSeconds,
      traffic,
    };
  }
}

function tunnelCounts({ counts, verdicts }: EndSummary) {
  return { tunnels: counts, ...(verdicts && { tunnelVerdicts: verdicts }) };
}

/** The leader of a segment, and the standbys that serve one of the Peers. */
function endsOf(segment: Segment, peers: Topology["peers"], isSelected: boolean): PlannedEnd[] {
  const { leader, gateways, neighbourhood: group } = segment;
  const end = ({ name, publicKey }: Segment["leader"]) =>
    ({ kind: "Node", name, publicKey, group, isSelected }) as const;
  if (gateways.length === 0) return [end(leader)];
  return gateways.flatMap(({ node }) => {
    const served = peers.flatMap(({ name, facts }) => (servingGateway(segment, facts) === node ? name : []));
    const isStandby = node !== leader;
    return isStandby && served.length === 0 ? [] : { ...end(node), isStandby, served: new Set(served) };
  });
}

/** Keeps the paths of these nodes and their leaders. A broken tunnel stands for the paths forwarded into it. */
function selectPaths(paths: readonly ReportedPath[], selected: ReadonlySet<string>): ReportedPath[] {
  const tunnels = new Set(
    paths.flatMap(({ kind, from, to }) =>
      kind === "tunnel" ? [`${from} ${to.name}`, `${to.name} ${from}`] : [],
    ),
  );
  return paths
    .filter(({ from, to }) => selected.has(from) || (to.kind === "Node" && selected.has(to.name)))
    .filter(({ via, to }) => via === undefined || !tunnels.has(`${via} ${to.name}`))
    .sort((a, b) => compareBytes(a.from, b.from) || compareBytes(a.to.name, b.to.name));
}

function agentState(reply: AgentReply<AgentReport>): AgentState {
  if (!reply.ok) {
    const { reason, message } = reply;
    return reason === "starting" ? { state: "not-ready", message } : { state: "unknown", reason, message };
  }
  const { agentVersion: version, notReady, live } = reply.value;
  const reasons = live?.tunnelsError === undefined ? notReady : [...notReady, `device: ${live.tunnelsError}`];
  return reasons.length === 0
    ? { state: "ready", version }
    : { state: "not-ready", version, message: reasons.join("; ") };
}

function standbyState(failover: FailoverStatus | undefined): StandbyState {
  if (failover?.standby === undefined) return { state: "unknown" };
  const { ready, message } = failover.standby;
  return ready ? { state: "ready" } : { state: "not-ready", message };
}

function countAgents(nodes: readonly NodeSummary[]): AgentCounts {
  const counts = { ready: 0, "not-ready": 0, unknown: 0 };
  for (const { agent } of nodes) counts[agent.state] += 1;
  return counts;
}

function locationsOf(nodes: readonly NodeSummary[], segments: readonly Segment[]): LocationSummary[] {
  const standbys = new Map(
    segments.flatMap(({ leader, gateways }) => {
      const names = gateways.flatMap(({ node }) => (node === leader ? [] : node.name));
      return names.length === 0 ? [] : [[leader.location, names] as const];
    }),
  );
  const members = new Map<string, NodeSummary[]>();
  for (const node of nodes) members.get(node.location)?.push(node) ?? members.set(node.location, [node]);
  return [...members]
    .sort(([a], [b]) => compareBytes(a, b))
    .map(([name, located]) => ({
      name,
      leaders: [...new Set(located.flatMap(({ leader }) => leader ?? []))].sort(compareBytes),
      ...(standbys.has(name) && { standbys: standbys.get(name) }),
      agents: countAgents(located),
    }));
}

function checkInsOf({ nodes, peers }: PlanInput): Pick<ClusterStatus, "checkInsNeededBy"> {
  return nodes.some(offersPause) ? { checkInsNeededBy: pauseObstacles(nodes, peers) } : {};
}
