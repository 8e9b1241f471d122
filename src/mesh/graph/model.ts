/** The mesh as a graph of plain values, which the DOT, Mermaid and JSON writers share. */
import { type Endpoint, formatEndpoint } from "../../wireguard/index.ts";
import type { Granularity } from "../facts/annotations.ts";
import { resolveKeyOwners } from "../plan/keys.ts";
import { compareNames } from "../topology/order.ts";
import { servingGateway } from "../topology/serving.ts";
import { remoteSegments, type Segment, type Topology } from "../topology/topology.ts";

export interface MeshGraph {
  readonly subnet: string;
  readonly granularity: Granularity;
  /** Sorted by name. */
  readonly groups: readonly GraphGroup[];
  /** Sorted by name. */
  readonly peers: readonly GraphPeer[];
  readonly links: readonly GraphLink[];
}

/** Nodes that reach each other without WireGuard: a segment, or a location with granularity `cross`. */
export interface GraphGroup {
  readonly name: string;
  /** Sorted by name. */
  readonly nodes: readonly GraphNode[];
}

export interface GraphNode {
  readonly name: string;
  readonly segment: string;
  readonly leader: boolean;
  /** Set on a gateway that can replace the leader. Its tunnels are idle, so they have no links. */
  readonly standby?: true | undefined;
  readonly podCIDRs: readonly string[];
  readonly internalIPs: readonly string[];
  /** Only on a leader. */
  readonly tunnelAddress?: string | undefined;
  /** The announced endpoint. Only on a leader. */
  readonly endpoint?: string | undefined;
}

export interface GraphPeer {
  readonly name: string;
  readonly allowedIPs: readonly string[];
  readonly endpoint?: string | undefined;
}

/** From a leader to a follower (`local`) or another leader (`tunnel`), or to a Peer from its gateway (`peer`). */
export interface GraphLink {
  readonly type: "local" | "tunnel" | "peer";
  readonly from: string;
  readonly to: string;
}

/** Every host's topology gives the same graph. See `maxLinks` for its size. */
export function meshGraph(topology: Topology): MeshGraph {
  const { segments, peers } = topology;
  const groups = new Map<string, GraphNode[]>();
  for (const segment of segments) {
    const nodes = groups.get(segment.neighbourhood) ?? [];
    groups.set(segment.neighbourhood, nodes.concat(graphNodes(segment)));
  }
  return {
    subnet: topology.subnet.text,
    granularity: topology.granularity,
    groups: [...groups].map(([name, nodes]) => ({ name, nodes })).sort(compareNames),
    peers: peers.map(({ name, facts }) => ({
      name,
      allowedIPs: facts.allowedIPs.map(({ text }) => text),
      endpoint: endpointText(facts.endpoint),
    })),
    links: links(topology),
  };
}

/** An upper bound that is cheap to compute. It grows with the square of the number of leaders. */
export function maxLinks({ segments, peers }: Topology): number {
  const followers = segments.reduce((sum, { members }) => sum + members.length - 1, 0);
  return followers + (segments.length * (segments.length - 1)) / 2 + segments.length * peers.length;
}

/**
 * Chooses a Graphviz layout that is legible and fast. Kilo's default, circo, suits only small meshes. fdp also
 * draws the boxes around locations and copes with many followers, but is slow with many tunnels.
 */
export function defaultLayout({ groups, peers, links }: MeshGraph): "circo" | "fdp" | "twopi" {
  if (groups.reduce((sum, { nodes }) => sum + nodes.length, peers.length) <= 15) return "circo";
  return links.filter(({ type }) => type !== "local").length <= 400 ? "fdp" : "twopi";
}

/** The lines of a node's label, in Kilo's order. */
export function nodeLabel(node: GraphNode): string[] {
  const { segment, name, podCIDRs, internalIPs, tunnelAddress, endpoint, standby } = node;
  return [segment, name, ...podCIDRs, ...internalIPs, tunnelAddress, endpoint, standby && "standby"].filter(
    (line) => line !== undefined,
  );
}

function graphNodes({ name, members, leader, gateways, tunnelAddress }: Segment): GraphNode[] {
  return members.map((node) => ({
    name: node.name,
    segment: name,
    leader: node === leader,
    ...(node !== leader && gateways.some((gateway) => gateway.node === node) && { standby: true }),
    podCIDRs: node.podCIDRs.map(({ text }) => text),
    internalIPs: node.internalIPs.map(({ address }) => address.text),
    tunnelAddress: node === leader ? tunnelAddress.text : undefined,
    endpoint: node === leader ? endpointText(node.endpoints[0]) : undefined,
  }));
}

function endpointText(endpoint: Endpoint | undefined): string | undefined {
  return endpoint && formatEndpoint(endpoint);
}

/** A leader or Peer with a duplicate key has no tunnels, so it is drawn without them. */
function links(topology: Topology): GraphLink[] {
  const { hasUsableKey } = resolveKeyOwners(topology);
  const segments = topology.segments.filter(hasUsableKey);
  const peers = topology.peers.filter(hasUsableKey);
  const link = (type: GraphLink["type"], { leader }: Segment, { name }: { name: string }): GraphLink => {
    return { type, from: leader.name, to: name };
  };
  return [
    ...topology.segments.flatMap((segment) =>
      segment.members.filter((node) => node !== segment.leader).map((node) => link("local", segment, node)),
    ),
    ...segments.flatMap((own, index) => {
      const view = { ...topology, own, ownNode: own.leader, segments: segments.slice(index + 1) };
      return remoteSegments(view).map(({ leader }) => link("tunnel", own, leader));
    }),
    ...segments.flatMap((segment) =>
      peers.map(
        ({ name, facts }): GraphLink => ({
          type: "peer",
          from: servingGateway(segment, facts).name,
          to: name,
        }),
      ),
    ),
  ];
}
