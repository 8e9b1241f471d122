/** The tunnels of a selection, and the two ends of a selected tunnel. */
import { useMemo } from "preact/hooks";
import type { Tunnel, TunnelEnd } from "../../../status/cluster/index.ts";
import { State, TunnelState } from "../badges.tsx";
import type { Answer } from "../client.ts";
import { handshakeText, numberText, rateText, rttText } from "../format.ts";
import { type MeshIndex, memberOf, nodeEnd, tunnelFigures, tunnelSelection } from "../mesh-index.ts";
import { type Selection, selectionKey } from "../selection.ts";
import { urgencyOf, verdictOf } from "../states.ts";
import { Addresses, AnswerNotice, CappedList, Fields, Figure, Link, Notice, Section } from "../widgets.tsx";
import { trafficFields } from "./subjects.tsx";

interface Props {
  readonly index: MeshIndex;
  readonly selection: Selection;
  /** Undefined if the status lists no tunnels, and no single query covers the selection. */
  readonly answer: Answer<readonly Tunnel[]> | undefined;
}

export function TunnelList({ index, selection, answer }: Props) {
  const all = answer?.value;
  const leader = selection.kind === "Node" ? index.nodes.get(selection.name)?.leader : undefined;
  const rows = useMemo(() => {
    const isNear = memberOf([...index.endsOf(selection), ...(leader === undefined ? [] : [nodeEnd(leader)])]);
    return index
      .tunnelsOf(selection, all ?? [])
      .map((tunnel) => {
        const [a, b] = tunnel.ends;
        const [near, far] = isNear(a) ? [a, b] : [b, a];
        return { tunnel, near, far, urgency: urgencyOf(verdictOf(tunnel)) };
      })
      .sort((a, b) => b.urgency - a.urgency);
  }, [index, selection, leader, all]);
  const hasOneNearEnd = rows.every(({ near }) => near.name === rows[0]?.near.name);
  return (
    <Section title="Tunnels" aside={all && numberText(rows.length)}>
      {answer === undefined ? (
        <p class="muted">There are too many to list. Select one node or Peer.</p>
      ) : (
        <AnswerNotice answer={answer} pending="Reading the tunnels…" />
      )}
      {selection.kind === "Node" && leader !== undefined && leader !== selection.name && (
        <p class="muted">
          Its leader, <Link to={nodeEnd(leader)} />, carries its traffic to other locations.
        </p>
      )}
      <CappedList class="rows" items={rows} keyOf={({ tunnel }) => selectionKey(tunnelSelection(tunnel))}>
        {({ tunnel, near, far }) => {
          const { rtt, received, sent } = tunnelFigures(near, far);
          return (
            <>
              <div class="row">
                <Link to={tunnelSelection(tunnel)}>
                  {hasOneNearEnd ? "" : `${near.name} `}↔ {far.kind === "Peer" && "Peer "}
                  {far.name}
                </Link>
                <TunnelState tunnel={tunnel} />
              </div>
              <Fields
                fields={{
                  Handshake: (
                    <Figure text={handshakeText(tunnel.handshakeAgeSeconds, tunnel.state === "unknown")} />
                  ),
                  RTT: <Figure text={rtt} />,
                  Received: <Figure text={rateText(received)} />,
                  Sent: <Figure text={rateText(sent)} />,
                }}
              />
            </>
          );
        }}
      </CappedList>
    </Section>
  );
}

export function TunnelDetails({ index, selection, answer = { value: [] } }: Props) {
  if (answer.value === undefined) return <AnswerNotice answer={answer} pending="Reading the tunnel…" />;
  const [tunnel] = index.tunnelsOf(selection, answer.value);
  if (tunnel === undefined)
    return (
      <Notice tone="unknown">No tunnel is planned between these ends. A leader may have changed.</Notice>
    );
  const [a, b] = tunnel.ends;
  return (
    <>
      <Fields
        fields={{
          State: <TunnelState tunnel={tunnel} />,
          Ends: (
            <>
              <Link to={{ kind: a.kind, name: a.name }} />, <Link to={{ kind: b.kind, name: b.name }} />
            </>
          ),
        }}
      />
      {tunnel.ends.map((end) => end.kind === "Node" && <EndFields key={end.name} end={end} />)}
    </>
  );
}

function EndFields({ end }: { end: TunnelEnd }) {
  const isUnknown = end.state === "unknown";
  return (
    <Section title={`As ${end.name} reports it`}>
      <Fields
        fields={{
          Session: <State state={end.state} />,
          Handshake: <Figure text={handshakeText(end.handshakeAgeSeconds, isUnknown)} />,
          RTT: <Figure text={rttText(end.rttMs, end.rttAgeSeconds)} />,
          "Sends to": !isUnknown && <Addresses items={[end.remoteEndpoint]} />,
          Relay: end.relay !== undefined && <Link to={nodeEnd(end.relay)} />,
          ...trafficFields(end.traffic, "Received", "Sent"),
        }}
      />
    </Section>
  );
}
