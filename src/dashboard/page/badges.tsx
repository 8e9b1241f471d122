/** The states of nodes, Peers and tunnels as badges. */
import type { LocationSummary, NodeSummary, PeerSummary, Tunnel } from "../../status/cluster/index.ts";
import { agoText, numberText } from "./format.ts";
import type { MeshIndex } from "./mesh-index.ts";
import { agentStateOf, presentStates, roleOf, toneOf, tunnelVerdicts, verdictOf } from "./states.ts";
import { Badge, Muted } from "./widgets.tsx";

/** @param of the node whose agent reported the state. The age of an old or overdue answer is shown. */
export function State({ state, of }: { state: string; of?: NodeSummary }) {
  const tone = toneOf(state);
  const { staleSeconds, answerAgeSeconds } = of ?? {};
  if (answerAgeSeconds !== undefined)
    return (
      <Badge tone={tone}>
        {state} <Muted>{agoText(answerAgeSeconds)}</Muted>
      </Badge>
    );
  if (staleSeconds === undefined) return <Badge tone={tone}>{state}</Badge>;
  return (
    <Badge tone={tone === "error" ? tone : "outdated"} icon="outdated">
      {state} {agoText(staleSeconds)}
    </Badge>
  );
}

export function Counts({ counts }: { counts: Readonly<Record<string, number>> }) {
  const present = presentStates(counts);
  if (present.length === 0) return <Muted>none</Muted>;
  return (
    <span class="badges">
      {present.map(([state, count]) => (
        <Badge key={state} tone={toneOf(state)}>
          {numberText(count)} {state}
        </Badge>
      ))}
    </span>
  );
}

/** An overdue agent is still counted under its last state. */
export function AgentCounts({ index, location }: { index: MeshIndex; location?: LocationSummary }) {
  const stale = index.staleNodes.filter((node) => node.location === (location?.name ?? node.location)).length;
  return (
    <span class="badges">
      <Counts counts={(location ?? index.status.summary).agents} />
      {stale > 0 && <Badge tone="outdated">{numberText(stale)} of them overdue</Badge>}
    </span>
  );
}

export function AgentState({ node }: { node: NodeSummary }) {
  return <State state={agentStateOf(node)} of={node} />;
}

export function PeerState({ peer }: { peer: PeerSummary }) {
  return peer.excludedBecause === undefined ? (
    <Counts counts={tunnelVerdicts(peer)} />
  ) : (
    <State state="excluded" />
  );
}

export function TunnelState({ tunnel }: { tunnel: Tunnel }) {
  const relay = tunnel.ends.find((end) => end.relay !== undefined)?.relay;
  if (relay === undefined) return <State state={verdictOf(tunnel)} />;
  return (
    <span class="badges">
      <State state={verdictOf(tunnel)} />
      <Badge tone="warning">via {relay}</Badge>
    </span>
  );
}

export function Role({ node }: { node: NodeSummary }) {
  if (node.role === "excluded") return <State state="excluded" />;
  if (node.standby?.state === "not-ready") return <Badge tone="warning">standby, not ready</Badge>;
  if (node.failoverProblems !== undefined)
    return <Badge tone="warning">{roleOf(node)}, failover problem</Badge>;
  return <span class={roleOf(node) === "follower" ? "muted" : undefined}>{roleOf(node)}</span>;
}
