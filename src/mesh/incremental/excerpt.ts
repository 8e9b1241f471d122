/**
 * Plans an excerpt of the mesh: this host's segment, the segments and Peers in question, and the few nodes that
 * report their endpoints. The ordinary planner does the work, so incremental updates have no rules of their own
 * for choosing endpoints.
 */
import { isPublic } from "../../ip/index.ts";
import { type PublicKey, sameEndpoint } from "../../wireguard/index.ts";
import type { MeshFacts } from "../facts/mesh.ts";
import type { ReadyNode, ReadyPeer } from "../facts/readiness.ts";
import type { EndpointProgress, LearnedEndpoint, PlanInput } from "../options.ts";
import { MAX_REPORTERS } from "../plan/nat.ts";
import { type Plan, planHost } from "../plan/plan.ts";
import type { Segment, Topology } from "../topology/topology.ts";
import type { MeshIndex, Report } from "./mesh-index.ts";

/** What the agent has observed of its tunnels. */
export interface Tunnels {
  /** The time of the observation, in Unix seconds. */
  readonly now: number;
  readonly learned: ReadonlyMap<PublicKey, LearnedEndpoint>;
  /** Undefined outside an agent. */
  readonly progress: ReadonlyMap<PublicKey, EndpointProgress> | undefined;
}

export interface Excerpt {
  readonly nodes: readonly ReadyNode[];
  readonly peers: readonly ReadyPeer[];
  /** Reports and observations of other keys are left out. */
  readonly keys: ReadonlySet<PublicKey>;
}

/** The input of the whole plan, with no Node object but this host's, and no observed tunnels. */
export type HostInput = PlanInput & Pick<MeshFacts, "mode" | "level">;

export function planExcerpt({ nodes, peers, keys }: Excerpt, input: HostInput, tunnels: Tunnels): Plan {
  const readyNodes = nodes.map((node) => ({
    ...node,
    discoveredEndpoints: node.discoveredEndpoints.filter(({ publicKey }) => keys.has(publicKey)),
  }));
  const pick = <Value>(values: ReadonlyMap<PublicKey, Value>) =>
    new Map([...keys].flatMap((key) => (values.has(key) ? [[key, values.get(key) as Value] as const] : [])));
  const { mode, level, own } = input;
  return planHost({
    ...input,
    now: tunnels.now,
    facts: {
      mode,
      level,
      nodes: readyNodes,
      readyNodes,
      staleNodes: [],
      peers,
      readyPeers: peers,
      problems: [],
    },
    own: {
      ...own,
      learned: [...pick(tunnels.learned).values()],
      endpointProgress: tunnels.progress && pick(tunnels.progress),
    },
  });
}

/** The nodes that have tunnels. */
export function gatewaysOf({ leader, gateways }: Segment): ReadyNode[] {
  return gateways.length > 0 ? gateways.map(({ node }) => node) : [leader];
}

/**
 * The members that stand for a segment of any size: its gateways, the wanted nodes, those that add
 * allowed-location-ips, and two more, so that a segment with followers keeps one.
 */
export function representativeMembers(segment: Segment, isWanted: (node: ReadyNode) => boolean): ReadyNode[] {
  const gateways = gatewaysOf(segment);
  return segment.members.filter(
    (node, i) => i < 2 || gateways.includes(node) || isWanted(node) || node.allowedLocationIPs.length > 0,
  );
}

/**
 * The reports of one key that decide the plan, out of possibly one from every leader: the first of each
 * endpoint, those that relieve this host from reporting, and those that the planner treats specially.
 */
export function decisiveReports(reports: readonly Report[], topology: Topology, index: MeshIndex): Report[] {
  const firsts: Report[] = [];
  let relieving = 0;
  return reports.filter((report) => {
    const { segment, reporter, endpoint } = report;
    const relieves = reporter < topology.hostname && relieving < MAX_REPORTERS && isPublic(endpoint.address);
    if (relieves) relieving += 1;
    if (topology.segments[segment] === topology.own) return true;
    if (firsts.some((first) => sameEndpoint(first.endpoint, endpoint))) return relieves;
    // A report of another address is ignored if that lies in the reporter's allowed-location-ips.
    if (index.isOrdinary(endpoint.address)) firsts.push(report);
    return true;
  });
}
