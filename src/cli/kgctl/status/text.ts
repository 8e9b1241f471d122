/** Renders a ClusterStatus for people. */
import type {
  AgentCounts,
  ClusterStatus,
  NodeSummary,
  PeerSummary,
  Traffic,
  Tunnel,
  TunnelCounts,
  TunnelVerdict,
} from "../../../status/cluster/index.ts";
import { groupBy } from "../../../status/doctor/index.ts";
import { relayGroupKey, relayMessage } from "../../../status/index.ts";
import type { Palette } from "../../output/terminal.ts";
import { count, paragraphs, table, wrap } from "../../output/text.ts";

export interface TextOptions {
  readonly colors: Palette;
  /** Do not shorten long tables. */
  readonly all: boolean;
}

const MAX_ROWS = 20;
const MAX_NAMES = 3;

type State = keyof AgentCounts | TunnelVerdict;

/** A shortened table keeps the rows with the highest `urgency`. */
const STATES: Readonly<Record<State, { readonly color?: keyof Palette; readonly urgency: number }>> = {
  ready: { color: "green", urgency: 0 },
  active: { color: "green", urgency: 0 },
  idle: { urgency: 0 },
  offline: { urgency: 0 },
  unknown: { color: "yellow", urgency: 1 },
  "no-handshake": { color: "yellow", urgency: 2 },
  stale: { color: "red", urgency: 3 },
  broken: { color: "red", urgency: 4 },
  missing: { color: "red", urgency: 4 },
  "not-ready": { color: "red", urgency: 5 },
};

export function statusText(status: ClusterStatus, options: TextOptions): string[] {
  const blocks = [
    overview(status, options),
    locationTable(status, options),
    nodeTable(status.nodes, options),
    peerTable(status.peers, options),
    tunnelTable(status, options),
    brokenPathNotes(status, options),
    relayNotes(status, options),
    notes(status, options),
  ];
  return paragraphs(blocks);
}

function overview(status: ClusterStatus, options: TextOptions): string[] {
  const { mesh, nodes, locations, peers, summary, brokenPaths = [], failoverBlockedBy } = status;
  const size = `${count(nodes.length, "node")} in ${count(locations.length, "location")}, ${count(peers.length, "Peer")}`;
  const mode = mesh.mode === "kilo" ? ", with Kilo agents" : "";
  return [
    `Mesh:     ${size} (granularity ${mesh.granularity}, subnet ${mesh.subnet}${mode})`,
    `Agents:   ${countsText(summary.agents, options)}`,
    `Tunnels:  ${countsText(summary.tunnelVerdicts ?? summary.tunnels, options)}`,
    ...(brokenPaths.length > 0 ? [`Paths:    ${brokenPaths.length} ${stateText("broken", options)}`] : []),
    ...(status.relaysBlockedBy
      ? [`Relays:   off, because of the agents on ${names(status.relaysBlockedBy)}`]
      : []),
    ...(failoverBlockedBy ? [`Failover: off, because of the agents on ${names(failoverBlockedBy)}`] : []),
    ...(status.checkInsNeededBy ? [`Liveness: ${checkInsText(status.checkInsNeededBy)}`] : []),
  ];
}

function checkInsText({ nodes, meshes }: NonNullable<ClusterStatus["checkInsNeededBy"]>): string {
  if (nodes.length > 0) return `check-ins continue, because of the agents on ${names(nodes)}`;
  if (meshes.length > 0)
    return `check-ins continue, because of the controller of ClusterMesh ${names(meshes)}`;
  return "from the kubelets' heartbeats, without check-ins";
}

function locationTable({ locations }: ClusterStatus, options: TextOptions): string[] {
  return rows(locations, options, {
    header: ["LOCATION", "LEADERS", "AGENTS"],
    urgency: ({ agents }) => urgencyOf(agents),
    cells: ({ name, leaders, agents }) => [locationText(name), names(leaders), countsText(agents, options)],
  });
}

function nodeTable(nodes: readonly NodeSummary[], options: TextOptions): string[] {
  return rows(nodes, options, {
    header: ["NODE", "LOCATION", "ROLE", "AGENT", "TUNNEL IP", "TUNNELS", "RECEIVED", "SENT"],
    urgency: ({ role, agent, tunnels, tunnelVerdicts = tunnels }) =>
      Math.max(
        STATES[role === "excluded" ? "not-ready" : agent.state].urgency,
        // Otherwise one failed node would be hidden among the others, which all have a tunnel to it.
        Math.min(0.5, urgencyOf(tunnelVerdicts ?? {})),
        role === "leader" ? 0.25 : 0,
      ),
    cells: ({ name, location, role, standby, agent, tunnelIP, tunnels, tunnelVerdicts, traffic }) => [
      name,
      locationText(location),
      role === "excluded" ? options.colors.red(role) : standby ? "standby" : role,
      stateText(agent.state, options),
      ...(tunnels === undefined
        ? []
        : [tunnelIP ?? "", countsText(tunnelVerdicts ?? tunnels, options), ...trafficCells(traffic)]),
    ],
  });
}

function peerTable(peers: readonly PeerSummary[], options: TextOptions): string[] {
  return rows(peers, options, {
    header: ["PEER", "ALLOWED IPS", "TUNNELS", "HANDSHAKE", "FROM PEER", "TO PEER"],
    urgency: ({ excludedBecause, tunnels, tunnelVerdicts }) =>
      excludedBecause === undefined ? urgencyOf(tunnelVerdicts ?? tunnels) : STATES["not-ready"].urgency,
    cells: ({ name, allowedIPs, excludedBecause, tunnels, tunnelVerdicts, handshakeAgeSeconds, traffic }) => [
      name,
      names(allowedIPs),
      ...(excludedBecause === undefined
        ? [
            countsText(tunnelVerdicts ?? tunnels, options),
            ageText(handshakeAgeSeconds, tunnels.unknown),
            ...trafficCells(traffic),
          ]
        : [options.colors.red("excluded")]),
    ],
  });
}

function tunnelTable({ tunnels }: ClusterStatus, options: TextOptions): string[] {
  if (tunnels === undefined)
    return ["There are too many tunnels to list. Select some with --node or --location."];
  const stateOf = ({ state, verdict }: Tunnel) => verdict ?? state;
  return rows(tunnels, options, {
    header: ["FROM", "TO", "ENDPOINT", "TUNNEL", "HANDSHAKE", "RECEIVED", "SENT"],
    urgency: (tunnel) => STATES[stateOf(tunnel)].urgency,
    cells(tunnel) {
      const {
        handshakeAgeSeconds,
        ends: [a, b],
      } = tunnel;
      // The row shows the view of its first end, so that should be one that answered.
      const [from, to] = a.state === "unknown" && b.state !== "unknown" ? [b, a] : [a, b];
      const isUnknown = from.state === "unknown";
      return [
        from.name,
        to.kind === "Peer" ? `peer/${to.name}` : to.name,
        from.relay ? `via ${from.relay}` : (from.remoteEndpoint ?? (isUnknown ? "?" : "none")),
        stateText(stateOf(tunnel), options),
        ageText(handshakeAgeSeconds, Number(isUnknown)),
        ...trafficCells(from.traffic),
      ];
    },
  });
}

/** Agents that report the same thing about one node share an entry. */
function brokenPathNotes({ brokenPaths = [] }: ClusterStatus, { all }: TextOptions): string[] {
  const groups = groupBy(brokenPaths, ({ message, fix }) => message + fix);
  const shown = groups.slice(0, all ? undefined : MAX_ROWS);
  const lines = shown.flatMap((group) => {
    const [{ kind, message, fix }] = group;
    return [
      ...indented(`${names(group.map(({ from }) => from))}: broken path (${kind}): ${message}`, ""),
      ...indented(`Fix: ${fix}`, "  "),
    ];
  });
  return [...lines, ...moreLine(groups.length - shown.length)];
}

function relayNotes({ relayedTunnels = [] }: ClusterStatus, { all }: TextOptions): string[] {
  const groups = groupBy(relayedTunnels, relayGroupKey);
  const shown = groups.slice(0, all ? undefined : MAX_ROWS);
  const lines = shown.flatMap((group) => [
    ...indented(`Relayed: ${relayMessage(group)}`, ""),
    ...(group[0].isStandby ? [] : indented(`For a direct path: ${group[0].fix}`, "  ")),
  ]);
  return [...lines, ...moreLine(groups.length - shown.length)];
}

function indented(text: string, first: string): string[] {
  return wrap(text, 98).map((line, index) => `${index === 0 ? first : "  "}${line}`);
}

/** Explains unknown and unready agents, excluded objects and failovers, with one entry for each distinct reason. */
function notes({ nodes, peers, generatedAt }: ClusterStatus, { all }: TextOptions): string[] {
  const groups = new Map<string, { state: string; message: string; subjects: string[] }>();
  const add = (name: string, state: string, message: string | undefined) => {
    if (message === undefined) return;
    const group = groups.get(state + message) ?? { state, message, subjects: [] };
    groups.set(state + message, group);
    group.subjects.push(name);
  };
  for (const { name, agent, excludedBecause, standby, failoverProblems = [], tookOver } of nodes) {
    if (agent.state === "not-ready") add(name, "not ready", agent.message);
    if (agent.state === "unknown") add(name, `unknown (${agent.reason})`, agent.message);
    add(name, "excluded", excludedBecause);
    for (const { reason, message } of failoverProblems) add(name, reason, message);
    if (failoverProblems.length === 0) add(name, "standby not ready", standby?.message);
    if (tookOver !== undefined) {
      const age = ageText(Math.max(0, Date.parse(generatedAt) - tookOver.at) / 1000, 0);
      add(name, `took over from ${tookOver.from} ${age}`, tookOver.reason ?? "reason unknown");
    }
  }
  for (const { name, excludedBecause } of peers) add(`peer/${name}`, "excluded", excludedBecause);
  const shown = [...groups.values()].slice(0, all ? undefined : MAX_ROWS);
  const lines = shown.flatMap(({ state, message, subjects }) =>
    indented(`${names(subjects)}: ${state}: ${message}`, ""),
  );
  return [...lines, ...moreLine(groups.size - shown.length)];
}

interface Columns<T> {
  readonly header: readonly string[];
  readonly urgency: (item: T) => number;
  readonly cells: (item: T) => readonly string[];
}

function rows<T>(items: readonly T[], { all, colors }: TextOptions, { header, urgency, cells }: Columns<T>) {
  if (items.length === 0) return [];
  const isShortened = !all && items.length > MAX_ROWS;
  const shown = isShortened ? items.toSorted((a, b) => urgency(b) - urgency(a)).slice(0, MAX_ROWS) : items;
  return [...table([header.map(colors.bold), ...shown.map(cells)]), ...moreLine(items.length - shown.length)];
}

function moreLine(omitted: number): string[] {
  return omitted === 0 ? [] : [`... and ${omitted} more (see --all, --node and --location)`];
}

function presentStates(counts: Partial<Record<State, number>>): [State, number][] {
  return (Object.entries(counts) as [State, number][]).filter(([, number]) => number > 0);
}

function urgencyOf(counts: Partial<Record<State, number>>): number {
  return Math.max(0, ...presentStates(counts).map(([state]) => STATES[state].urgency));
}

function countsText(counts: AgentCounts | TunnelCounts, options: TextOptions): string {
  const parts = presentStates(counts).map(([state, number]) => `${number} ${stateText(state, options)}`);
  return parts.join(", ") || "none";
}

function stateText(state: State, { colors }: TextOptions): string {
  const { color } = STATES[state];
  return color === undefined ? state : colors[color](state);
}

function locationText(name: string): string {
  return name === "" ? "(default)" : name;
}

function names(all: readonly string[]): string {
  const more = all.length > MAX_NAMES ? ` and ${all.length - MAX_NAMES} more` : "";
  return all.slice(0, MAX_NAMES).join(", ") + more || "none";
}

const AGE_UNITS = [
  ["d", 86_400],
  ["h", 3_600],
  ["m", 60],
] as const;

/** @param unknown the number of ends that did not report, and so may have had a handshake */
function ageText(seconds: number | undefined, unknown: number): string {
  if (seconds === undefined) return unknown > 0 ? "?" : "never";
  const [unit, length] = AGE_UNITS.find(([, each]) => seconds >= 2 * each) ?? ["s", 1];
  return `${Math.floor(seconds / length)}${unit} ago`;
}

function trafficCells(traffic: Traffic | undefined): string[] {
  return traffic === undefined
    ? ["?", "?"]
    : [bytesText(traffic.receivedBytes), bytesText(traffic.sentBytes)];
}

const BYTE_UNITS = ["KiB", "MiB", "GiB", "TiB", "PiB"];

/** Binary units, as in `wg show`. */
function bytesText(bytes: number): string {
  const index = BYTE_UNITS.findLastIndex((_unit, each) => bytes >= 1024 ** (each + 1));
  return index < 0 ? `${bytes} B` : `${(bytes / 1024 ** (index + 1)).toFixed(1)} ${BYTE_UNITS[index]}`;
}
