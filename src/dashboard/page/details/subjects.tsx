/** The fields of the mesh, a node, a Peer, a location and a joined cluster, and the lists of their members. */
import type { NodeSummary, PeerSummary, Traffic } from "../../../status/cluster/index.ts";
import { AgentCounts, AgentState, Counts, PeerState, Role, State } from "../badges.tsx";
import { bytesText, handshakeText, numberText, rateText, UNKNOWN } from "../format.ts";
import { type MeshIndex, nodeEnd } from "../mesh-index.ts";
import type { Selection } from "../selection.ts";
import { nodeUrgency, roleOf, tunnelVerdicts } from "../states.ts";
import {
  Addresses,
  Ago,
  CappedList,
  Fields,
  Figure,
  Link,
  Message,
  Muted,
  NodeLinks,
  Notice,
  Section,
} from "../widgets.tsx";

const MAX_ADDRESSES = 50;

export function MeshFields({ index }: { index: MeshIndex }) {
  const { mesh, failoverBlockedBy } = index.status;
  return (
    <Fields
      fields={{
        Granularity: mesh.granularity,
        Subnet: <Addresses items={[mesh.subnet]} />,
        Mode: mesh.mode === "kilo" && "with Kilo agents",
        Failover: failoverBlockedBy && (
          <>
            off, because of the agents on <NodeLinks names={failoverBlockedBy} />
          </>
        ),
      }}
    />
  );
}

export function SubjectFields({
  index,
  selection,
}: {
  index: MeshIndex;
  selection: Exclude<Selection, { kind: "Tunnel" }>;
}) {
  const { kind, name } = selection;
  const node = kind === "Node" && index.nodes.get(name);
  if (node) return <NodeFields node={node} />;
  const peer = kind === "Peer" && index.peers.get(name);
  if (peer) return <PeerFields peer={peer} />;
  const location = kind === "Location" && index.locations.get(name);
  if (location) {
    return (
      <Fields
        fields={{
          [location.leaders.length > 1 ? "Leaders" : "Leader"]: <NodeLinks names={location.leaders} />,
          Standbys: <NodeLinks names={location.standbys ?? []} />,
          Agents: <AgentCounts index={index} location={location} />,
        }}
      />
    );
  }
  const ranges = index.clusters.get(name)?.flatMap(({ allowedIPs }) => allowedIPs) ?? [];
  return <Fields fields={{ "Allowed IPs": <Addresses items={ranges} limit={6} /> }} />;
}

function NodeFields({ node }: { node: NodeSummary }) {
  const { name, agent, leader, standby, tookOver, tunnels } = node;
  return (
    <>
      <Exclusion reason={node.excludedBecause} />
      {node.failoverProblems?.map(({ message }) => (
        <Notice tone="warning">
          <Message text={message} />
        </Notice>
      ))}
      <Fields
        fields={{
          Role: (
            <>
              {roleOf(node)}
              {node.role === "leader" && <Muted> (active gateway)</Muted>}
            </>
          ),
          Location: <Link to={{ kind: "Location", name: node.location }} />,
          Leader: leader !== undefined && leader !== name && <Link to={nodeEnd(leader)} />,
          Agent: (
            <>
              <AgentState node={node} />
              {agent.state !== "ready" && <Remark text={agent.message} />}
              {node.staleSeconds !== undefined && <Remark text="The agent's next answer is overdue." />}
            </>
          ),
          Standby: standby && (
            <>
              <State state={standby.state} of={node} />
              {standby.message && <Remark text={standby.message} />}
            </>
          ),
          "Took over": tookOver && (
            <>
              from <Link to={nodeEnd(tookOver.from)} /> <Ago time={tookOver.at} />
              {tookOver.reason && <Remark text={tookOver.reason} />}
            </>
          ),
          Version: agent.state !== "unknown" && agent.version,
          Endpoint: <Addresses items={[node.endpoint]} />,
          "Tunnel IP": node.tunnelIP && <Addresses items={[node.tunnelIP]} />,
          "Pod CIDRs": <Addresses items={node.podCIDRs} limit={MAX_ADDRESSES} />,
          Tunnels: tunnels && <Counts counts={tunnelVerdicts(node)} />,
          ...(tunnels && trafficFields(node.traffic, "Received", "Sent")),
        }}
      />
    </>
  );
}

function PeerFields({ peer }: { peer: PeerSummary }) {
  return (
    <>
      <Exclusion reason={peer.excludedBecause} />
      <Fields
        fields={{
          Cluster: peer.cluster !== undefined && <Link to={{ kind: "Cluster", name: peer.cluster }} />,
          Endpoint: <Addresses items={[peer.endpoint]} />,
          "Allowed IPs": <Addresses items={peer.allowedIPs} limit={MAX_ADDRESSES} />,
          Tunnels: <PeerState peer={peer} />,
          Handshake: <Figure text={handshakeText(peer.handshakeAgeSeconds, peer.tunnels.unknown > 0)} />,
          ...trafficFields(peer.traffic, "From the Peer", "To the Peer"),
        }}
      />
    </>
  );
}

export function trafficFields(traffic: Traffic | undefined, received: string, sent: string) {
  const field = (bytes: number | undefined, rate: number | undefined) =>
    bytes === undefined ? (
      <Muted>{UNKNOWN}</Muted>
    ) : (
      <>
        {rate === undefined ? <Muted>rate {UNKNOWN}</Muted> : rateText(rate)}{" "}
        <span class="muted total">({bytesText(bytes)} in total)</span>
      </>
    );
  return {
    [received]: field(traffic?.receivedBytes, traffic?.receivedBytesPerSecond),
    [sent]: field(traffic?.sentBytes, traffic?.sentBytesPerSecond),
  };
}

function Exclusion({ reason }: { reason: string | undefined }) {
  if (reason === undefined) return null;
  return (
    <Notice tone="error">
      <strong>Excluded from the mesh:</strong> <Message text={reason} />
    </Notice>
  );
}

function Remark({ text }: { text: string }) {
  return (
    <p class="remark">
      <Message text={text} />
    </p>
  );
}

/** The nodes of a location, or the Peers of a joined cluster. */
export function Members({ index, selection }: { index: MeshIndex; selection: Selection }) {
  if (selection.kind === "Location")
    return (
      <NodeList
        title="Nodes"
        nodes={index.status.nodes.filter(({ location }) => location === selection.name)}
      />
    );
  const peers = selection.kind === "Cluster" && index.clusters.get(selection.name);
  if (!peers) return null;
  return (
    <Section title="Peers" aside={numberText(peers.length)}>
      <CappedList class="rows" items={peers} keyOf={({ name }) => name}>
        {(peer) => (
          <div class="row">
            <Link to={{ kind: "Peer", name: peer.name }} />
            <PeerState peer={peer} />
          </div>
        )}
      </CappedList>
    </Section>
  );
}

export function Unhealthy({ index }: { index: MeshIndex }) {
  const nodes = index.status.nodes.filter((node) => nodeUrgency(node) > 0);
  return nodes.length > 0 ? <NodeList title="Nodes to check" nodes={nodes} /> : null;
}

function NodeList({ title, nodes }: { title: string; nodes: readonly NodeSummary[] }) {
  const rank = (node: NodeSummary) =>
    nodeUrgency(node) * 4 + (node.role === "leader" ? 2 : node.standby ? 1 : 0);
  return (
    <Section title={title} aside={numberText(nodes.length)}>
      <CappedList class="rows" items={nodes.toSorted((a, b) => rank(b) - rank(a))} keyOf={({ name }) => name}>
        {(node) => (
          <div class="row">
            <Link to={nodeEnd(node.name)} />
            <Role node={node} />
            <AgentState node={node} />
          </div>
        )}
      </CappedList>
    </Section>
  );
}
