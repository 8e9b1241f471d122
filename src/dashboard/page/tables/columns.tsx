/** The columns of each table. */
import type { LocationSummary, NodeSummary, PeerSummary, Tunnel } from "../../../status/cluster/index.ts";
import type { MemberRow, ServiceRow } from "../../api/index.ts";
import { AgentCounts, AgentState, Counts, PeerState, Role, State, TunnelState } from "../badges.tsx";
import { handshakeText, numberText, rateText, UNKNOWN } from "../format.ts";
import { type MeshIndex, nodeEnd, tunnelFigures, tunnelSelection } from "../mesh-index.ts";
import { nodeUrgency, roleOf, tunnelVerdicts, urgencyOf, verdictOf, worstUrgency } from "../states.ts";
import { Addresses, Figure, Inline, Link, Message, Muted, NodeLinks } from "../widgets.tsx";
import type { Column } from "./table.tsx";

function figure<T>(
  title: string,
  value: (row: T) => number | undefined,
  text: (value: number | undefined, row: T) => string,
): Column<T> {
  return { title, value, cell: (row) => <Figure text={text(value(row), row)} />, isFigure: true };
}

function addresses<T>(title: string, items: (row: T) => readonly (string | undefined)[]): Column<T> {
  return { title, value: (row) => items(row)[0], cell: (row) => <Addresses items={items(row)} /> };
}

/** The cell is empty if there is no state. */
function state<T>(title: string, stateOf: (row: T) => string | undefined): Column<T> {
  const ifPresent =
    <R,>(use: (state: string) => R) =>
    (row: T) => {
      const present = stateOf(row);
      return present === undefined ? undefined : use(present);
    };
  return { title, value: ifPresent(urgencyOf), cell: ifPresent((present) => <State state={present} />) };
}

export function locationColumns(index: MeshIndex): Column<LocationSummary>[] {
  return [
    {
      title: "Location",
      value: ({ name }) => name,
      cell: ({ name }) => <Link to={{ kind: "Location", name }} />,
    },
    figure(
      "Nodes",
      ({ agents }) => agents.ready + agents["not-ready"] + agents.unknown,
      (count = 0) => numberText(count),
    ),
    {
      title: "Leaders",
      value: ({ leaders }) => leaders[0],
      cell: ({ leaders }) => <NodeLinks names={leaders} />,
    },
    {
      title: "Standbys",
      value: ({ standbys }) => standbys?.[0],
      cell: ({ standbys = [] }) => <NodeLinks names={standbys} />,
    },
    {
      title: "Agents",
      value: ({ agents }) => worstUrgency(agents),
      cell: (location) => <AgentCounts index={index} location={location} />,
    },
  ];
}

export function nodeColumns(): Column<NodeSummary>[] {
  // Only a leader has tunnels, so the traffic of other nodes is not unknown.
  const rate = (value: number | undefined, { tunnels }: NodeSummary) => (tunnels ? rateText(value) : "");
  return [
    { title: "Node", value: ({ name }) => name, cell: ({ name }) => <Link to={nodeEnd(name)} /> },
    {
      title: "Location",
      value: ({ location }) => location,
      cell: ({ location }) => <Link to={{ kind: "Location", name: location }} />,
    },
    {
      title: "Role",
      value: (node) => ["follower", "standby", "leader", "excluded"].indexOf(roleOf(node)),
      cell: (node) => <Role node={node} />,
    },
    { title: "Agent", value: nodeUrgency, cell: (node) => <AgentState node={node} /> },
    addresses("Pod CIDRs", ({ podCIDRs }) => podCIDRs),
    {
      title: "Tunnels",
      value: (node) => node.tunnels && worstUrgency(tunnelVerdicts(node)),
      cell: (node) => node.tunnels && <Counts counts={tunnelVerdicts(node)} />,
    },
    figure("Received", ({ traffic }) => traffic?.receivedBytesPerSecond, rate),
    figure("Sent", ({ traffic }) => traffic?.sentBytesPerSecond, rate),
  ];
}

export function peerColumns(): Column<PeerSummary>[] {
  return [
    { title: "Peer", value: ({ name }) => name, cell: ({ name }) => <Link to={{ kind: "Peer", name }} /> },
    {
      title: "Cluster",
      value: ({ cluster }) => cluster,
      cell: ({ cluster }) => cluster && <Link to={{ kind: "Cluster", name: cluster }} />,
    },
    addresses("Allowed IPs", ({ allowedIPs }) => allowedIPs),
    {
      title: "Tunnels",
      value: (peer) => worstUrgency({ ...tunnelVerdicts(peer), excluded: peer.excludedBecause ? 1 : 0 }),
      cell: (peer) => <PeerState peer={peer} />,
    },
    figure(
      "Handshake",
      ({ handshakeAgeSeconds }) => handshakeAgeSeconds,
      (age, { tunnels }) => handshakeText(age, tunnels.unknown > 0),
    ),
    figure("From Peer", ({ traffic }) => traffic?.receivedBytesPerSecond, rateText),
    figure("To Peer", ({ traffic }) => traffic?.sentBytesPerSecond, rateText),
  ];
}

/** Traffic is as the first end sees it. */
export function tunnelColumns(): Column<Tunnel>[] {
  return [
    {
      title: "Tunnel",
      value: ({ ends: [a, b] }) => `${a.name} ${b.name}`,
      cell: (tunnel) => <Link to={tunnelSelection(tunnel)} />,
    },
    {
      title: "State",
      value: (tunnel) => urgencyOf(verdictOf(tunnel)),
      cell: (tunnel) => <TunnelState tunnel={tunnel} />,
    },
    figure(
      "Handshake",
      ({ handshakeAgeSeconds }) => handshakeAgeSeconds,
      (age, tunnel) => handshakeText(age, tunnel.state === "unknown"),
    ),
    figure(
      "RTT",
      ({ ends }) => tunnelFigures(...ends).rttMs,
      (_ms, { ends }) => tunnelFigures(...ends).rtt,
    ),
    figure("Received", ({ ends }) => tunnelFigures(...ends).received, rateText),
    figure("Sent", ({ ends }) => tunnelFigures(...ends).sent, rateText),
  ];
}

function flag(title: string, flagOf: (row: ServiceRow) => boolean | null): Column<ServiceRow> {
  const value = (row: ServiceRow) => (flagOf(row) === null ? undefined : flagOf(row) ? "yes" : "no");
  return { title, value, cell: (row) => <Figure text={value(row) ?? UNKNOWN} /> };
}

export const SERVICE_COLUMNS: readonly Column<ServiceRow>[] = [
  {
    title: "Service",
    value: ({ namespace, name }) => `${namespace}/${name}`,
    cell: ({ namespace, name, dnsName }) => (
      <div class="wrapped">
        {namespace}/{name}
        <p class="remark">{dnsName}</p>
      </div>
    ),
  },
  flag("Exported", ({ exported }) => exported),
  flag("Imported", ({ imported }) => imported),
  addresses("IPs", ({ ips }) => ips),
  {
    title: "Ready endpoints",
    value: ({ clusters }) => clusters.reduce((sum, { readyEndpoints }) => sum + (readyEndpoints ?? 0), 0),
    cell: ({ clusters }) => (
      <div class="wrapped">
        <Inline items={clusters} limit={10}>
          {({ name, readyEndpoints }) => `${name}: ${readyEndpoints ?? UNKNOWN}`}
        </Inline>
      </div>
    ),
  },
  {
    title: "State",
    value: (service) => urgencyOf(service.state),
    cell: (service) => (
      <div class="wrapped">
        <State state={service.state} />
        {service.problems.map(({ reason, message }) => (
          <p class="remark">
            <Message text={`${reason}: ${message}`} />
          </p>
        ))}
      </div>
    ),
  },
];

export const MEMBER_COLUMNS: readonly Column<MemberRow>[] = [
  {
    title: "Member",
    value: ({ name, isLocal }) => (isLocal ? "" : name),
    cell: ({ name, isLocal }) => (
      <div class="wrapped">
        <bdi>{name}</bdi> {isLocal && <Muted>(this cluster)</Muted>}
      </div>
    ),
  },
  { title: "ID", value: ({ id }) => id, isFigure: true },
  state("Admission", ({ admission }) => admission),
  state("Gossip", ({ reachable }) =>
    reachable === undefined ? undefined : reachable ? "reachable" : "unreachable",
  ),
  addresses("Endpoint", ({ endpoint }) => [endpoint]),
  state("Entry", ({ entry }) => entry),
  state("Link", ({ link }) => link),
];
