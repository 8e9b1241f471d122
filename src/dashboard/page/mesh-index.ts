/** Finds what belongs to a selection in a status and a doctor report. Pure. */
import type { Trace } from "../../mesh/trace/index.ts";
import type {
  ClusterStatus,
  LocationSummary,
  NodeSummary,
  PeerSummary,
  Tunnel,
  TunnelEnd,
} from "../../status/cluster/index.ts";
import type { Finding, Unchecked } from "../../status/doctor/index.ts";
import type { ReportedPath } from "../../status/index.ts";
import type { End } from "../api/index.ts";
import { rttText } from "./format.ts";
import { isEnd, type Selection, selectionKey } from "./selection.ts";
import { roleOf } from "./states.ts";

export class MeshIndex {
  readonly status: ClusterStatus;
  readonly nodes: ReadonlyMap<string, NodeSummary>;
  readonly peers: ReadonlyMap<string, PeerSummary>;
  readonly locations: ReadonlyMap<string, LocationSummary>;
  /** The Peers of each joined cluster. */
  readonly clusters: ReadonlyMap<string, readonly PeerSummary[]>;
  readonly staleNodes: readonly NodeSummary[];

  constructor(status: ClusterStatus) {
    this.status = status;
    this.nodes = new Map(status.nodes.map((node) => [node.name, node]));
    this.peers = new Map(status.peers.map((peer) => [peer.name, peer]));
    this.locations = new Map(status.locations.map((location) => [location.name, location]));
    this.clusters = groupBy(status.peers, ({ cluster }) => cluster);
    this.staleNodes = status.nodes.filter(({ staleSeconds }) => staleSeconds !== undefined);
  }

  has(selection: Selection): boolean {
    if (selection.kind === "Tunnel") return selection.ends.every((end) => this.has(end));
    const byKind = { Node: this.nodes, Peer: this.peers, Location: this.locations, Cluster: this.clusters };
    return byKind[selection.kind].has(selection.name);
  }

  /** The nodes and Peers that a selection consists of. */
  endsOf(selection: Selection): readonly End[] {
    if (isEnd(selection)) return [selection];
    if (selection.kind === "Tunnel") return selection.ends;
    if (selection.kind === "Cluster")
      return this.clusters.get(selection.name)?.map(({ name }) => ({ kind: "Peer", name })) ?? [];
    return this.status.nodes.flatMap(({ name, location }) =>
      location === selection.name ? nodeEnd(name) : [],
    );
  }

  /** A follower gets the tunnels of its leader. */
  tunnelsOf(selection: Selection, tunnels: readonly Tunnel[]): Tunnel[] {
    const leader = selection.kind === "Node" ? this.nodes.get(selection.name)?.leader : undefined;
    const isOwn = memberOf([...this.endsOf(selection), ...(leader === undefined ? [] : [nodeEnd(leader)])]);
    return tunnels.filter(({ ends }) => (selection.kind === "Tunnel" ? ends.every(isOwn) : ends.some(isOwn)));
  }

  /** The end whose `tunnels` query covers the selection. There is none if several ends have tunnels. */
  tunnelOwner(selection: Selection): End | undefined {
    if (!this.has(selection)) return undefined;
    if (isEnd(selection)) return selection;
    const [a, b] = this.endsOf(selection).filter(
      ({ kind, name }) => kind === "Peer" || this.nodes.get(name)?.role === "leader",
    );
    return selection.kind === "Tunnel" || b === undefined ? a : undefined;
  }

  brokenPathsOf(selection: Selection): ReportedPath[] {
    const isOwn = memberOf(this.endsOf(selection));
    return (this.status.brokenPaths ?? []).filter(({ from, to, via }) =>
      selection.kind === "Tunnel"
        ? isOwn(nodeEnd(via ?? from)) && isOwn(to)
        : isOwn(nodeEnd(from)) || isOwn(to) || (via !== undefined && isOwn(nodeEnd(via))),
    );
  }

  /** The reported paths whose hops the request or the reply takes, in either direction. */
  brokenPathsOn({ request, reply }: Trace): ReportedPath[] {
    const hops = new Set([...request.hops, ...(reply?.hops ?? [])].map(({ from, to }) => pairKey(from, to)));
    return (this.status.brokenPaths ?? []).filter(
      ({ from, to, via }) =>
        hops.has(pairKey(nodeEnd(via ?? from), to)) &&
        (via === undefined || hops.has(pairKey(nodeEnd(from), nodeEnd(via)))),
    );
  }

  findingsOf(selection: Selection, findings: readonly Finding<string>[]): Finding<string>[] {
    const isOwn = memberOf(this.endsOf(selection));
    return findings.filter(({ objects, details }) => {
      // A finding about paths has the suspect as its object, and the other ends in its details.
      const others = typeof details?.nodes === "object" ? details.nodes.map(nodeEnd) : [];
      return [...objects.flatMap((object) => objectEnd(object) ?? []), ...others].some(isOwn);
    });
  }

  /** Includes what concerns the whole cluster. */
  uncheckedOf(selection: Selection, unchecked: readonly Unchecked[]): Unchecked[] {
    const isOwn = memberOf(this.endsOf(selection));
    return unchecked.filter(({ nodes }) => nodes.length === 0 || nodes.map(nodeEnd).some(isOwn));
  }

  /** Changes with the topology, but not with handshakes or traffic. */
  topologyKey(): string {
    const { mesh, nodes, peers, failoverBlockedBy } = this.status;
    return JSON.stringify([
      mesh,
      failoverBlockedBy,
      nodes.map((node) => [node.name, node.location, node.leader, node.podCIDRs, roleOf(node)]),
      peers.map((peer) => [peer.name, peer.allowedIPs, peer.excludedBecause]),
    ]);
  }
}

export function nodeEnd(name: string): End {
  return { kind: "Node", name };
}

/** The node or Peer that an object of a finding refers to. */
export function objectEnd({ kind, name }: Finding["objects"][number]): End | undefined {
  if (kind === "Node" || kind === "Host") return nodeEnd(name);
  return kind === "Peer" ? { kind, name } : undefined;
}

export function tunnelSelection({ ends: [a, b] }: Tunnel): Selection {
  const end = ({ kind, name }: TunnelEnd) => ({ kind, name });
  return { kind: "Tunnel", ends: [end(a), end(b)] };
}

/** A tunnel's figures as `near` sees them. What that end did not report is taken from the other. */
export function tunnelFigures(near: TunnelEnd, far: TunnelEnd) {
  const { rttMs, rttAgeSeconds } = near.rttMs === undefined ? far : near;
  return {
    rttMs,
    rtt: rttText(rttMs, rttAgeSeconds),
    received: near.traffic?.receivedBytesPerSecond ?? far.traffic?.sentBytesPerSecond,
    sent: near.traffic?.sentBytesPerSecond ?? far.traffic?.receivedBytesPerSecond,
  };
}

/** Leaves out the items whose key is undefined. */
export function groupBy<T>(items: readonly T[], keyOf: (item: T) => string | undefined) {
  const groups = new Map<string, [T, ...T[]]>();
  for (const item of items) {
    const key = keyOf(item);
    if (key !== undefined) groups.get(key)?.push(item) ?? groups.set(key, [item]);
  }
  return groups;
}

export function memberOf(ends: readonly End[]): (end: End) => boolean {
  const keys = new Set(ends.map(selectionKey));
  return (end) => keys.has(selectionKey(end));
}

/** A trace writes kinds in lower case. */
function pairKey(...ends: { readonly kind: string; readonly name: string }[]): string {
  return ends
    .map(({ kind, name }) => `${kind.toLowerCase()}/${name}`)
    .sort()
    .join(" ");
}
