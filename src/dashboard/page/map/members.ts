/** How each node and Peer looks on the map, before any of them are grouped. */
import type { Trace } from "../../../mesh/trace/index.ts";
import type {
  ClusterStatus,
  NodeSummary,
  PeerSummary,
  StandbyState,
  Tunnel,
  TunnelCounts,
} from "../../../status/cluster/index.ts";
import type { End, FailureForecast } from "../../api/index.ts";
import { countText, numberText } from "../format.ts";
import type { Selection } from "../selection.ts";
import { roleOf } from "../states.ts";

export interface MapInput {
  /** The name of this cluster. */
  readonly cluster: string;
  readonly status: ClusterStatus;
  /** The result of the `tunnels` query for the selection, if the status lists no tunnels. */
  readonly tunnels?: readonly Tunnel[] | undefined;
  readonly selection?: Selection | undefined;
  readonly pathEnds?: readonly [End, End] | undefined;
  readonly trace?: Trace | undefined;
  readonly forecast?: FailureForecast | undefined;
  /** What the search found. Undefined without a search. */
  readonly matches?: readonly Selection[] | undefined;
}

/** A group has the first tone that one of its members has. `pending` lasts minutes in a large cluster. */
export const TONES = ["fault", "warning", "excluded", "unknown", "stale", "ok", "pending"] as const;
export type Tone = (typeof TONES)[number];

export type Icon = "gateway" | "standby" | "node" | "peer" | "cluster" | "location" | "group";

/** What the user's selection, search, trace or forecast says about something. */
export type Mark = "selected" | "match" | "path" | "dropped" | "failed" | "promoted" | "lost";

export interface Member extends End {
  readonly id: string;
  /** The id of its location or joined cluster, or `PEERS`. */
  readonly parent: string;
  /** The id of a node's leader. */
  readonly leader: string | undefined;
  readonly icon: Icon;
  readonly tone: Tone;
  readonly caption: string;
  readonly tunnels: TunnelCounts | undefined;
  readonly standby?: StandbyState["state"] | undefined;
}

/** The id of the group of Peers that belong to no joined cluster. */
export const PEERS = "Peers";

export function idOf({ kind, name }: { readonly kind: string; readonly name: string }): string {
  return `${kind}/${name}`;
}

export const nodeId = (name: string) => idOf({ kind: "Node", name });

/** Puts `node-2` before `node-10`, so that the name of a range tells what is in it. */
export const compareNames = new Intl.Collator("en", { numeric: true }).compare;

export function isFault({ tone }: { readonly tone: Tone }): boolean {
  return tone === "fault" || tone === "warning" || tone === "excluded";
}

export function membersOf({ nodes, peers, brokenPaths = [] }: ClusterStatus): Member[] {
  // All leaders report a dead one, so marking the reporters too would turn the whole map red. A forwarded
  // path is the exception: its far end answers to others.
  const broken = new Set(
    brokenPaths.map(({ kind, from, to }) => (kind === "forwarded" ? nodeId(from) : idOf(to))),
  );
  return [
    ...nodes.map((node) => nodeMember(node, broken.has(nodeId(node.name)))),
    ...peers.map((peer) => peerMember(peer, broken.has(idOf({ kind: "Peer", name: peer.name })))),
  ].sort((a, b) => compareNames(a.name, b.name));
}

function nodeMember(node: NodeSummary, isBroken: boolean): Member {
  const { name, location, role, leader, standby, tunnels } = node;
  const icon = role === "leader" ? "gateway" : standby ? "standby" : "node";
  const [tone, condition] = conditionOf(node, isBroken);
  return {
    kind: "Node",
    name,
    id: nodeId(name),
    parent: idOf({ kind: "Location", name: location }),
    leader: leader === undefined ? undefined : nodeId(leader),
    icon,
    tone,
    caption: condition ?? roleOf(node),
    tunnels,
    standby: standby?.state,
  };
}

function conditionOf(node: NodeSummary, isBroken: boolean): [Tone, string?] {
  if (node.role === "excluded") return ["excluded", "excluded"];
  if (isBroken) return ["fault", "broken path"];
  const isStale = node.staleSeconds !== undefined;
  if (node.agent.state === "not-ready") return ["fault", isStale ? "not ready, stale" : "not ready"];
  if (isStale) return ["stale", "stale data"];
  if (node.agent.state === "unknown")
    return node.agent.reason === "not-asked" ? ["pending", "not asked yet"] : ["unknown", "agent unknown"];
  if (node.standby?.state === "not-ready") return ["warning", "standby not ready"];
  return node.failoverProblems === undefined ? ["ok"] : ["warning", "failover problem"];
}

/** A Peer's caption is the first of these that one of its tunnels has. Its lines show the others. */
const PEER_STATES = ["active", "idle", "stale", "missing", "no-handshake", "unknown"] as const;

function peerMember({ name, cluster, excludedBecause, tunnels }: PeerSummary, isBroken: boolean): Member {
  const state = PEER_STATES.find((each) => tunnels[each] > 0);
  const [tone, caption]: [Tone, string] =
    excludedBecause !== undefined
      ? ["excluded", "excluded"]
      : isBroken
        ? ["fault", "broken path"]
        : ["ok", state?.replace("-", " ") ?? "no tunnels"];
  return {
    kind: "Peer",
    name,
    id: idOf({ kind: "Peer", name }),
    parent: cluster === undefined ? PEERS : idOf({ kind: "Cluster", name: cluster }),
    leader: undefined,
    icon: cluster === undefined ? "peer" : "gateway",
    tone,
    caption,
    tunnels,
  };
}

/** The worst tone among the members, and the counts that a collapsed group must show, worst first. */
export function summarize(members: readonly Member[]): { tone: Tone; counts: string[] } {
  const count = (test: (member: Member) => boolean) => members.filter(test).length;
  const faults = count(isFault);
  const counts = (["unknown", "stale"] as const).flatMap((tone) => {
    const number = count((member) => member.tone === tone);
    return number === 0 ? [] : `${numberText(number)} ${tone}`;
  });
  const worst = TONES.find((tone) => members.some((member) => member.tone === tone)) ?? "ok";
  return {
    tone: worst === "excluded" ? "warning" : worst,
    counts: faults === 0 ? counts : [countText(faults, "fault"), ...counts],
  };
}

export interface TracedHop {
  readonly from: string;
  readonly to: string;
  readonly encrypted: boolean;
}

/** The hops between nodes and Peers, and the last of them that a failed packet reaches. */
export function tracedPath(trace: Trace | undefined): { hops: TracedHop[]; droppedAt?: string | undefined } {
  if (trace === undefined) return { hops: [] };
  const placeId = ({ kind, name }: { kind: string; name: string }) =>
    kind === "node" ? nodeId(name) : kind === "peer" ? idOf({ kind: "Peer", name }) : undefined;
  const { request, reply } = trace;
  // A symmetric reply would only draw the same hops again.
  const paths = reply === null || (trace.symmetric && trace.reachable) ? [request] : [request, reply];
  const hops = paths.flatMap((path) =>
    path.hops.flatMap((hop) => {
      const [from, to] = [placeId(hop.from), placeId(hop.to)];
      return from === undefined || to === undefined ? [] : { from, to, encrypted: hop.encrypted };
    }),
  );
  const failed = paths.find(({ outcome }) => outcome === "failed");
  const places = failed && [failed === request ? trace.from : trace.to, ...failed.hops.map(({ to }) => to)];
  return { hops, droppedAt: places?.map(placeId).findLast((id) => id !== undefined) };
}

/** The marks of nodes, Peers, locations and joined clusters, by id. */
export function marksOf({ selection, pathEnds, trace, forecast, matches }: MapInput): Map<string, Mark[]> {
  const marks = new Map<string, Mark[]>();
  const add = (mark: Mark, id: string | undefined) => {
    if (id !== undefined) marks.set(id, [...(marks.get(id) ?? []), mark]);
  };
  for (const each of [selection ?? [], pathEnds ?? []].flat())
    if (each.kind !== "Tunnel") add("selected", idOf(each));
  for (const match of matches ?? []) if (match.kind !== "Tunnel") add("match", idOf(match));
  const { hops, droppedAt } = tracedPath(trace);
  for (const id of hops.flatMap(({ from, to }) => [from, to])) add("path", id);
  add("dropped", droppedAt);
  if (forecast === undefined) return marks;
  add("failed", nodeId(forecast.node));
  for (const name of [
    forecast.newLeader?.name ?? [],
    forecast.movedPeers.map(({ gateway }) => gateway),
  ].flat())
    add("promoted", nodeId(name));
  for (const { from } of forecast.lostPaths)
    if (idOf(from) !== nodeId(forecast.node)) add("lost", idOf(from));
  return marks;
}
