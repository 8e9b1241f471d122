/** Decides which lines the map draws. Tunnels between the same two items share one line. */
import type { Tunnel, TunnelState } from "../../../status/cluster/index.ts";
import type { End, FailureForecast, PathGroup } from "../../api/index.ts";
import { countText, numberText, rateText, rttText } from "../format.ts";
import type { Selection } from "../selection.ts";
import type { Groups, Item } from "./groups.ts";
import { idOf, type MapInput, nodeId, tracedPath } from "./members.ts";

/** Worst first. A shared line shows the first state that one of its tunnels has. */
const STATES = ["broken", "missing", "stale", "active", "idle", "no-handshake", "unknown"] as const;
export type LinkState = TunnelState | "broken";

export type LinkMark =
  | "selected"
  | "encrypted"
  | "unencrypted"
  | "reverse"
  | "forward"
  | "lost"
  | "at-risk"
  | "planned";

export interface Link {
  readonly id: string;
  /** `local` stays within a location. `bundle` joins an item to the point where undrawn tunnels meet. */
  readonly kind: "tunnel" | "local" | "bundle";
  /** The ids of items. */
  readonly source: string;
  readonly target: string;
  /** Whether it leads to a Peer. */
  readonly isExternal: boolean;
  state: LinkState | undefined;
  readonly marks: Set<LinkMark>;
  readonly tunnels: Tunnel[];
}

export interface Links {
  readonly links: readonly Link[];
  /** Says what is left out. */
  readonly note: string | undefined;
}

export const BUNDLE = "Bundle";

/** With more lines for tunnels, the healthy ones are bundled. */
const MAX_LINES = 130;
/** The limit for bundled maps, which draw the faulty tunnels and those of the selection. */
const MAX_BUNDLED_LINES = 200;

export const isFaulty = (state: LinkState | undefined) =>
  state === "broken" || state === "missing" || state === "stale";

const worse = (a: LinkState | undefined, b: LinkState | undefined) =>
  STATES.find((state) => state === a || state === b);

const isOutside = ({ members }: Item) => members[0]?.kind === "Peer";

class LinkTable {
  readonly links = new Map<string, Link>();
  /** The worst state of the tunnels that have both ends in one item. */
  readonly inner = new Map<Item, LinkState | undefined>();
  readonly #itemOf: Groups["itemOf"];

  constructor({ itemOf }: Groups) {
    this.#itemOf = itemOf;
  }

  /** Finds or adds the line between two members. There is none if one item stands for both. */
  add(kind: Link["kind"], from: string, to: string, state?: LinkState): Link | undefined {
    const [a, b] = [this.#itemOf.get(from), this.#itemOf.get(to)];
    if (a === undefined || b === undefined) return undefined;
    if (a === b) {
      if (kind === "tunnel" && state !== undefined) this.inner.set(a, worse(this.inner.get(a), state));
      return undefined;
    }
    const [source, target] = a.id < b.id ? [a.id, b.id] : [b.id, a.id];
    const id = `${source} ${target}`;
    const isExternal = isOutside(a) || isOutside(b);
    const link = this.links.get(id) ?? {
      id,
      kind,
      source,
      target,
      isExternal,
      state,
      marks: new Set(),
      tunnels: [],
    };
    link.state = worse(link.state, state);
    this.links.set(id, link);
    return link;
  }
}

export function linkMesh(input: MapInput, groups: Groups): Links {
  const { status, selection, forecast } = input;
  const table = new LinkTable(groups);
  const tunnels = status.tunnels ?? input.tunnels ?? [];
  // A path or a forecast is easier to follow without the selection's other tunnels.
  const isSelected = selector(input.pathEnds || forecast ? undefined : selection, groups);
  const ownEnd = selection?.kind === "Node" ? groups.members.get(idOf(selection))?.leader : undefined;
  for (const tunnel of tunnels) {
    const [a, b] = [idOf(tunnel.ends[0]), idOf(tunnel.ends[1])];
    const link = table.add("tunnel", a, b, tunnel.state);
    // The label shows the view of the first end, which should be the one that the details show.
    link?.tunnels.push(b === ownEnd ? { ...tunnel, ends: [tunnel.ends[1], tunnel.ends[0]] } : tunnel);
    if (isSelected(a, b)) link?.marks.add("selected");
  }
  const isBundled = status.tunnels === undefined || table.links.size > MAX_LINES || table.inner.size > 0;

  for (const { kind, from, to, via } of status.brokenPaths ?? []) {
    const target = via === undefined ? idOf(to) : nodeId(via);
    table.add(kind === "tunnel" ? kind : "local", nodeId(from), target, "broken");
  }
  for (const { id, leader } of groups.members.values())
    if (leader !== undefined) table.add("local", id, leader);
  if (forecast !== undefined) addForecast(table, forecast, tunnels, groups);
  addTrace(table, input, groups);

  const all = [...table.links.values()];
  if (!isBundled) return { links: all, note: undefined };
  const notable = all
    .filter(({ kind, state, marks }) => kind === "tunnel" && (marks.size > 0 || isFaulty(state)))
    .sort((a, b) => b.marks.size - a.marks.size);
  const drawn = notable.slice(0, MAX_BUNDLED_LINES);
  const total = Object.values(status.summary.tunnels).reduce((a, b) => a + b);
  const which = status.tunnels === undefined ? "broken" : "faulty";
  const omitted = notable.length - drawn.length;
  return {
    links: [...all.filter(({ kind }) => kind === "local"), ...bundles(input, groups, table), ...drawn],
    note:
      `${countText(total, "tunnel")}, bundled. Only ${which} ones and those of the selection have their own line.` +
      (omitted > 0 ? ` ${numberText(omitted)} of these lines are left out.` : ""),
  };
}

/** Tests whether the tunnel between two members belongs to the selection. */
function selector(selection: Selection | undefined, { members }: Groups): (a: string, b: string) => boolean {
  if (selection === undefined) return () => false;
  if (selection.kind === "Tunnel") {
    const ends = selection.ends.map(idOf);
    return (a, b) => ends.includes(a) && ends.includes(b);
  }
  const id = idOf(selection);
  const leader = members.get(id)?.leader;
  const isEnd = (end: string) => end === id || end === leader || members.get(end)?.parent === id;
  return (a, b) => isEnd(a) || isEnd(b);
}

function bundles({ status }: MapInput, { itemOf }: Groups, table: LinkTable): Link[] {
  return [...new Set(itemOf.values())].flatMap((item) => {
    const count = (state: LinkState) =>
      state === "broken" ? 0 : item.members.reduce((sum, { tunnels }) => sum + (tunnels?.[state] ?? 0), 0);
    const total = STATES.reduce((sum, state) => sum + count(state), 0);
    if (total === 0) return [];
    // The first agent to answer reports a tunnel to every location, which says little about the others.
    const isMostlyUnknown = count("unknown") > total / 2;
    const shows = (state: LinkState) =>
      isFaulty(state) ? status.tunnels === undefined : !isMostlyUnknown || state === "unknown";
    // A faulty tunnel that has its own line does not colour the bundle.
    const inner = table.inner.get(item);
    const state = worse(
      isFaulty(inner) ? inner : undefined,
      STATES.find((each) => count(each) > 0 && shows(each)),
    );
    const id = `${item.id} ${BUNDLE}`;
    return {
      id,
      kind: "bundle",
      source: item.id,
      target: BUNDLE,
      isExternal: isOutside(item),
      state,
      marks: new Set(),
      tunnels: [],
    };
  });
}

function addTrace(table: LinkTable, { trace }: MapInput, { members, itemOf }: Groups): void {
  for (const { from, to, encrypted } of tracedPath(trace).hops) {
    const isLocal = !encrypted && members.get(from)?.parent === members.get(to)?.parent;
    const link = table.add(isLocal ? "local" : "tunnel", from, to);
    link?.marks.add(encrypted ? "encrypted" : "unencrypted");
    link?.marks.add(link.source === itemOf.get(from)?.id ? "forward" : "reverse");
  }
}

function addForecast(
  table: LinkTable,
  forecast: FailureForecast,
  tunnels: readonly Tunnel[],
  groups: Groups,
) {
  const { node, newLeader, movedPeers, lostPaths } = forecast;
  const failed = nodeId(node);
  const successor = newLeader && nodeId(newLeader.name);
  const moved = new Map(movedPeers.map((peer) => [peer.name, peer]));
  for (const { ends } of tunnels) {
    const other = ends.find((end) => idOf(end) !== failed);
    if (other === undefined || !ends.some((end) => idOf(end) === failed)) continue;
    const peer = other.kind === "Peer" ? moved.get(other.name) : undefined;
    const gateway = other.kind === "Node" ? successor : peer?.follows ? nodeId(peer.gateway) : undefined;
    const mark = gateway !== undefined ? "planned" : peer === undefined ? "lost" : "at-risk";
    table.add("tunnel", gateway ?? failed, idOf(other))?.marks.add(mark);
  }

  // A lost path is drawn between the gateways of its ends.
  const leaders = new Map(
    [...groups.members.values()].flatMap(({ parent, leader }) => (leader ? [[parent, leader]] : [])),
  );
  const gatewayOf = (group: PathGroup) => {
    const id = idOf(group);
    const gateway = leaders.get(id) ?? groups.members.get(id)?.leader ?? id;
    return gateway === failed ? (successor ?? gateway) : gateway;
  };
  for (const { from, to } of lostPaths)
    for (const group of to) {
      const link = table.add("tunnel", gatewayOf(from), gatewayOf(group));
      link?.marks.delete("planned");
      link?.marks.add("lost");
    }
}

/** What a click on the line selects. */
export function selectionOf({ tunnels: [tunnel, ...others] }: Link): Selection | undefined {
  if (tunnel === undefined || others.length > 0) return undefined;
  const end = (index: 0 | 1): End => ({ kind: tunnel.ends[index].kind, name: tunnel.ends[index].name });
  return { kind: "Tunnel", ends: [end(0), end(1)] };
}

/** Bytes per second in both directions. Undefined unless it is known for every tunnel of the line. */
export function rateOf({ tunnels }: Link): number | undefined {
  let sum: number | undefined;
  for (const { ends } of tunnels) {
    const traffic = ends.find((end) => end.traffic?.sentBytesPerSecond !== undefined)?.traffic;
    if (traffic?.sentBytesPerSecond === undefined || traffic.receivedBytesPerSecond === undefined)
      return undefined;
    sum = (sum ?? 0) + traffic.sentBytesPerSecond + traffic.receivedBytesPerSecond;
  }
  return sum;
}

/** At most two lines of text. */
export function labelOf(link: Link): string {
  const { kind, state, tunnels, marks } = link;
  if (kind !== "tunnel" || marks.has("planned")) return "";
  if (marks.has("lost")) return "lost";
  if (marks.has("at-risk")) return "at risk";
  if (state !== "active") return state === undefined ? "" : state.replace("-", " ");
  // One active tunnel makes a shared line look active.
  const active = tunnels.filter((tunnel) => tunnel.state === "active").length;
  const count =
    active < tunnels.length
      ? `${numberText(active)}/${numberText(tunnels.length)} active`
      : countText(active, "tunnel");
  // There is no room to say that a round-trip time is old.
  const rtt = tunnels[0]?.ends.find(
    (end) => end.rttMs !== undefined && end.rttAgeSeconds === undefined,
  )?.rttMs;
  const rate = rateOf(link);
  const first = tunnels.length > 1 ? count : rtt === undefined ? undefined : rttText(rtt);
  return [first ?? [], rate === undefined ? [] : rateText(rate)].flat().join("\n");
}
