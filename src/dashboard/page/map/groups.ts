/**
 * Decides what the map draws for each location, node and Peer, so that their number is bounded at any scale.
 * Locations are boxes while they fit, then one row each, and then ranges of rows.
 */
import { countText, locationText, numberText, printable } from "../format.ts";
import type { Selection } from "../selection.ts";
import {
  compareNames,
  type Icon,
  idOf,
  isFault,
  type MapInput,
  type Mark,
  type Member,
  marksOf,
  membersOf,
  nodeId,
  PEERS,
  summarize,
  TONES,
  type Tone,
  tracedPath,
} from "./members.ts";

/** What the user has expanded (true) or collapsed (false), by id. */
export type Expansions = ReadonlyMap<string, boolean>;

/** One node or Peer, or a group of them. */
export interface Item {
  readonly id: string;
  readonly name: string;
  /** Most important first. The map shows as many as fit. */
  readonly captions: readonly string[];
  readonly icon: Icon;
  readonly tone: Tone;
  readonly marks: readonly Mark[];
  readonly members: readonly Member[];
  readonly selects?: Selection | undefined;
  /** What expanding or collapsing it sets in `Expansions`. */
  readonly toggle?: readonly [id: string, isExpanded: boolean] | undefined;
}

/** A group whose contents are drawn. */
export interface Box extends Item {
  /** The items that have tunnels. They face the middle of the map. */
  readonly front: readonly Item[];
  readonly back: readonly Item[];
}

export interface Groups {
  readonly locations: readonly (Item | Box)[];
  /** Peers and joined clusters. */
  readonly outside: readonly (Item | Box)[];
  readonly members: ReadonlyMap<string, Member>;
  /** The item that stands for each member, by the member's id. */
  readonly itemOf: ReadonlyMap<string, Item>;
}

const MAX_LOCATION_BOXES = 14;
const MAX_LOCATION_ROWS = 52;
const LOCATION_RANGES = 32;
/** How many lines of nodes and box titles fit below each other. */
const LINES = 13;
/** How many Peers and joined clusters fit beside each other. */
const SLOTS = 8;
/** An expanded group of nodes or Peers shows at most this many items or ranges. */
const MAX_EXPANDED = 10;
/** Of faults and of matches, this many each are taken out of their groups. The groups count the rest. */
const MAX_PINNED = 6;

export const isBox = (item: Item): item is Box => "front" in item;

interface Context {
  readonly expansions: Expansions;
  readonly marks: ReadonlyMap<string, readonly Mark[]>;
  /** The members and groups that the user asked about. */
  readonly requested: ReadonlySet<string>;
  /** Those, and the worst faults. */
  readonly pinned: ReadonlySet<string>;
  readonly tunnelEnds: ReadonlySet<string>;
}

/** A location, a joined cluster, or the other Peers. */
interface Parent {
  readonly id: string;
  readonly name: string;
  readonly selects?: Selection;
  readonly members: readonly Member[];
}

export function groupMesh(input: MapInput, expansions: Expansions): Groups {
  const { locations, peers } = input.status;
  const members = new Map(membersOf(input.status).map((member) => [member.id, member]));
  const children = new Map<string, Member[]>();
  for (const each of members.values())
    children.get(each.parent)?.push(each) ?? children.set(each.parent, [each]);
  const parentOf = (kind: "Location" | "Cluster", name: string): Parent => {
    const id = idOf({ kind, name });
    return { id, name: locationText(name), selects: { kind, name }, members: children.get(id) ?? [] };
  };
  const context = contextOf(input, members, expansions);
  const clusters = [...new Set(peers.flatMap(({ cluster }) => cluster ?? []))].sort(compareNames);
  const groups = {
    locations: groupLocations(
      locations
        .map(({ name }) => name)
        .sort(compareNames)
        .map((name) => parentOf("Location", name)),
      context,
    ),
    outside: groupOutside(
      { id: PEERS, name: "Peers", members: children.get(PEERS) ?? [] },
      clusters.map((name) => parentOf("Cluster", name)),
      context,
    ),
  };
  const itemOf = new Map<string, Item>();
  for (const top of [...groups.locations, ...groups.outside])
    for (const item of isBox(top) ? [...top.front, ...top.back] : [top])
      for (const { id } of item.members) itemOf.set(id, item);
  return { ...groups, members, itemOf };
}

function contextOf(input: MapInput, members: Groups["members"], expansions: Expansions): Context {
  const marks = marksOf(input);
  const marked = (...wanted: Mark[]) =>
    [...marks].flatMap(([id, each]) => (each.some((mark) => wanted.includes(mark)) ? id : []));
  const requested = new Set([
    ...marked("selected", "path", "dropped", "failed", "promoted"),
    ...marked("match").slice(0, MAX_PINNED),
  ]);
  const faults = [...members.values()]
    .filter(isFault)
    .sort((a, b) => TONES.indexOf(a.tone) - TONES.indexOf(b.tone))
    .slice(0, MAX_PINNED);

  const { tunnels = input.tunnels ?? [], brokenPaths = [] } = input.status;
  const tunnelEnds = new Set(marked("promoted"));
  for (const { id, icon } of members.values()) if (icon === "gateway") tunnelEnds.add(id);
  // A standby may serve Peers, and a report may still name the previous leader.
  for (const { ends } of tunnels) for (const end of ends) tunnelEnds.add(idOf(end));
  for (const { kind, from, to } of brokenPaths)
    if (kind === "tunnel") tunnelEnds.add(nodeId(from)).add(idOf(to));
  for (const { from, to } of tracedPath(input.trace).hops)
    if (members.get(from)?.parent !== members.get(to)?.parent) tunnelEnds.add(from).add(to);
  const pinned = new Set([...requested, ...faults.map(({ id }) => id)]);
  return { expansions, marks, requested, pinned, tunnelEnds };
}

function groupLocations(locations: readonly Parent[], context: Context): Item[] {
  const hasBoxes = locations.length <= MAX_LOCATION_BOXES;
  const lines = Math.max(1, Math.floor(LINES / Math.max(2, Math.ceil(locations.length / 2))) - 1);
  const draw = (location: Parent): Item => {
    const { id, members } = location;
    const isExpanded = context.expansions.get(id);
    if (hasBoxes || isExpanded || members.some((member) => context.requested.has(member.id)))
      return locationBox(location, isExpanded === false ? 1 : lines, context);
    const leaders = members.filter(({ icon }) => icon === "gateway");
    const row = parentItem(location, "location", context);
    const [leader] = leaders;
    const via =
      leader && leaders.length === 1 ? [`via ${withoutPrefix(printable(leader.name), location.name)}`] : [];
    const captions = row.captions.toSpliced(row.captions.indexOf(sizeText(members)) + 1, 0, ...via);
    return { ...row, captions: withStandbys(captions, members) };
  };
  const limit = locations.length <= MAX_LOCATION_ROWS ? MAX_LOCATION_ROWS : LOCATION_RANGES;
  return fold("Locations", "location", locations, limit, draw, context);
}

function locationBox(location: Parent, lines: number, context: Context): Box {
  const { id, members } = location;
  const isExpanded = context.expansions.get(id) === true;
  const isGateway = (member: Member) => context.tunnelEnds.has(member.id);
  const hasRoom = members.filter((each) => isGateway(each) || each.icon === "standby").length <= lines;
  const isFront = (member: Member) =>
    isGateway(member) ||
    (member.icon === "standby" && (hasRoom || isExpanded || context.pinned.has(member.id)));
  const column = (noun: string, all: readonly Member[], limit: number): Item[] => {
    if (isExpanded) return foldMembers(`${id}/${noun}s`, noun, all, MAX_EXPANDED, context);
    return all.length <= limit
      ? all.map((each) => memberItem(each, context))
      : collapse(id, noun, all, context);
  };
  // A failover briefly leaves two or three nodes with tunnels.
  const front = column("leader", members.filter(isFront), Math.max(lines, 3));
  const others = members.filter((each) => !isFront(each));
  const back = column("node", others, lines);
  const isComplete = isExpanded || front.length + back.length === members.length;
  const hasToggle = isExpanded || !isComplete || others.length > 1;
  return {
    ...parentItem(location, "location", context),
    front,
    back,
    toggle: hasToggle ? [id, !isComplete] : undefined,
  };
}

function groupOutside(peers: Parent, clusters: readonly Parent[], context: Context): Item[] {
  const clusterPeers = clusters.flatMap(({ members }) => members).length;
  const peerSlots = Math.min(peers.members.length, Math.max(SLOTS / 2, SLOTS - clusterPeers));
  const box = (parent: Parent, icon: Icon, front: Item[], isExpanded: boolean): Box => ({
    ...parentItem(parent, icon, context),
    front,
    back: [],
    toggle: [parent.id, !isExpanded],
  });
  const draw = (parent: Parent, icon: Icon, slots: number, isOpenByDefault: boolean): Item => {
    const { id, members } = parent;
    if (context.expansions.get(id) ?? isOpenByDefault)
      return box(parent, icon, foldMembers(id, "Peer", members, slots, context), true);
    if (!members.some((member) => context.requested.has(member.id))) return parentItem(parent, icon, context);
    return box(parent, icon, collapse(id, "Peer", members, context), false);
  };
  const clusterSlots = SLOTS - peerSlots;
  const drawCluster = (cluster: Parent) => draw(cluster, "cluster", SLOTS, clusterPeers <= clusterSlots);
  return [
    ...(peerSlots === 0 ? [] : [draw(peers, "peer", peerSlots, true)]),
    ...fold("Clusters", "cluster", clusters, clusterSlots, drawCluster, context),
  ];
}

/** The pinned members, and one item for the rest, which expands the parent. */
function collapse(parent: string, noun: string, members: readonly Member[], context: Context): Item[] {
  const rest = members.filter(({ id }) => !context.pinned.has(id));
  if (rest.length <= 1) return members.map((each) => memberItem(each, context));
  const group = groupItem(`${parent}/more-${noun}s`, countText(rest.length, noun), rest, context);
  return [
    ...members.filter(({ id }) => context.pinned.has(id)).map((each) => memberItem(each, context)),
    {
      ...group,
      captions: [
        [...withStandbys(group.captions, rest), ...pendingText(rest)].join(" · ") || "click to expand",
      ],
      toggle: [parent, true],
    },
  ];
}

function foldMembers(id: string, noun: string, members: readonly Member[], limit: number, context: Context) {
  const entries = members.map((member) => ({
    id: member.id,
    name: printable(member.name),
    members: [member],
  }));
  const draw = (entry: Parent) => entry.members.map((member) => memberItem(member, context));
  return fold(id, noun, entries, limit, draw, context);
}

/** Draws up to `limit` entries, or else as many ranges of them. An expanded range is folded again. */
function fold(
  parent: string,
  noun: string,
  entries: readonly Parent[],
  limit: number,
  draw: (entry: Parent) => Item | Item[],
  context: Context,
): Item[] {
  if (entries.length <= limit) return entries.flatMap((entry) => draw(entry));
  const size = Math.ceil(entries.length / limit);
  const isPinned = (entry: Parent) => [entry, ...entry.members].some(({ id }) => context.pinned.has(id));
  return Array.from({ length: Math.ceil(entries.length / size) }).flatMap((_, index) => {
    const id = `${parent}/range-${index}`;
    const range = entries.slice(index * size, (index + 1) * size);
    if (context.expansions.get(id))
      return fold(id, noun, range, Math.max(limit, MAX_EXPANDED), draw, context);
    const rest = range.filter((entry) => !isPinned(entry));
    if (rest.length <= 1) return range.flatMap((entry) => draw(entry));
    const members = rest.flatMap((entry) => entry.members);
    const group = groupItem(
      id,
      rangeName(rest[0]?.name ?? "", rest.at(-1)?.name ?? ""),
      members,
      context,
      rest,
    );
    const sizes = [countText(rest.length, noun), ...(noun === "location" ? [sizeText(members)] : [])];
    return [
      ...range.filter(isPinned).flatMap((entry) => draw(entry)),
      { ...group, captions: [...group.captions, ...sizes, ...pendingText(members)] },
    ];
  });
}

/** Drops the name of its location or cluster from a member's name, with all that precedes it. */
export function withoutPrefix(name: string, parent: string): string {
  const index = parent === "" ? -1 : name.indexOf(`${parent}-`);
  return index < 0 ? name : name.slice(index + parent.length).replace(/^-+/, "…");
}

/** Leaves out the words that both start with, as in `eu-west-1 – 20`. */
function rangeName(first: string, last: string): string {
  const words = last.split("-");
  const common = first.split("-").findIndex((word, index) => word !== words[index]);
  return `${first} – ${words.slice(Math.max(0, common)).join("-")}`;
}

/** These replace a member's role or condition. The first that applies is shown. */
const MARK_CAPTIONS: readonly (readonly [Mark, string])[] = [
  ["failed", "assumed failed"],
  ["dropped", "path ends here"],
  ["promoted", "takes over"],
  ["lost", "loses paths"],
];

function memberItem(member: Member, context: Context): Item {
  const { id, kind, name, icon, tone } = member;
  const marks = context.marks.get(id) ?? [];
  const caption = MARK_CAPTIONS.find(([mark]) => marks.includes(mark))?.[1] ?? member.caption;

  return {
    id,
    name: printable(name),
    captions: [caption],
    icon,
    tone,
    marks,
    members: [member],
    selects: { kind, name },
  };
}

function parentItem({ id, name, members, selects }: Parent, icon: Icon, context: Context): Item {
  const group = groupItem(id, name, members, context);
  const own = context.marks.get(id) ?? [];
  const captions = [
    ...(own.includes("lost") ? ["loses paths"] : []),
    ...group.captions,
    sizeText(members),
    ...pendingText(members),
  ];
  return { ...group, icon, selects, captions, marks: [...group.marks, ...own] };
}

/** Counts the faults, matches and lost paths that it contains. */
function groupItem(
  id: string,
  name: string,
  members: readonly Member[],
  context: Context,
  parents: readonly Parent[] = [],
): Item {
  const { tone, counts } = summarize(members);
  const ids = [...new Set([...members, ...parents].map((each) => each.id))];
  const counted = (
    [
      ["match", "found"],
      ["lost", "cut off"],
    ] as const
  ).flatMap(([mark, text]) => {
    const count = ids.filter((each) => context.marks.get(each)?.includes(mark)).length;
    return count === 0 ? [] : { mark, caption: `${numberText(count)} ${text}` };
  });
  const captions = [...counts.slice(0, 1), ...counted.map(({ caption }) => caption), ...counts.slice(1)];
  const marks = counted.map(({ mark }) => mark);
  return { id, name, captions, icon: "group", tone, marks, members, toggle: [id, true] };
}

/** Adds the number of standbys. It comes first if one is not ready, because the last captions may not fit. */
function withStandbys(captions: readonly string[], members: readonly Member[]): readonly string[] {
  const states = members.flatMap(({ standby }) => standby ?? []);
  if (states.length === 0) return captions;
  const total = countText(states.length, "standby");
  if (!states.includes("not-ready")) return [...captions, total];
  return [`${states.filter((state) => state === "ready").length}/${total} ready`, ...captions];
}

function pendingText(members: readonly Member[]): string[] {
  const count = members.filter(({ tone }) => tone === "pending").length;
  return count === 0 ? [] : [`${numberText(count)} not asked`];
}

function sizeText(members: readonly Member[]): string {
  return countText(members.length, members[0]?.kind === "Peer" ? "Peer" : "node");
}
