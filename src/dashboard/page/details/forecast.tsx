/** The answer to "What if this node fails?" */
import type { FailureForecast, PathGroup } from "../../api/index.ts";
import type { Answer } from "../client.ts";
import { usePage } from "../hooks.ts";
import { groupBy, nodeEnd } from "../mesh-index.ts";
import {
  Addresses,
  AnswerNotice,
  Badge,
  CappedList,
  IconButton,
  Inline,
  Link,
  Message,
  Section,
} from "../widgets.tsx";

const TAKEOVERS = {
  failover: "It takes over as a standby, without an election.",
  election: "It is elected only after the failed node's check-in has become stale.",
} as const;

export function Forecast({ node, answer }: { node: string; answer: Answer<FailureForecast> }) {
  const { navigate } = usePage();
  const end = (
    <IconButton icon="close" label="End the forecast" onClick={() => navigate({ without: undefined })} />
  );
  return (
    <div class="forecast">
      <Section title="Forecast" aside={end}>
        <p class="muted" aria-live="polite">
          What the planner does if <Link to={nodeEnd(node)} /> fails. Nothing is changed in the cluster.
        </p>
        <AnswerNotice answer={answer} pending="Planning…" />
        {answer.value && <Outcome forecast={answer.value} />}
      </Section>
    </div>
  );
}

function Outcome({ forecast: { newLeader, movedPeers, lostPaths, notes } }: { forecast: FailureForecast }) {
  return (
    <>
      <h4>New leader</h4>
      {newLeader ? (
        <p>
          <Link to={nodeEnd(newLeader.name)} /> leads{" "}
          <Link to={{ kind: "Location", name: newLeader.location }} />. {TAKEOVERS[newLeader.by]}
        </p>
      ) : (
        <p>None.</p>
      )}
      <h4>Lost paths</h4>
      {lostPaths.length === 0 && <p>None.</p>}
      <CappedList
        class="rows"
        items={lostPaths}
        keyOf={({ from, reason }) => `${from.kind} ${from.name} ${reason}`}
      >
        {({ from, to, reason }) => (
          <>
            <Group group={from} /> ↔{" "}
            {to.length === 0 ? (
              "everything"
            ) : (
              <Inline items={to} limit={10}>
                {(group) => <Group group={group} />}
              </Inline>
            )}
            <p class="remark">
              <Message text={reason} />
            </p>
          </>
        )}
      </CappedList>
      {movedPeers.length > 0 && <h4>Peers that move</h4>}
      {[...groupBy(movedPeers, ({ gateway, follows }) => `${gateway} ${follows}`)].map(([key, group]) => (
        <div key={key}>
          <Inline items={group} limit={5}>
            {({ name }) => <Link to={{ kind: "Peer", name }} />}
          </Inline>{" "}
          to <Link to={nodeEnd(group[0].gateway)} />{" "}
          {!group[0].follows && <Badge tone="warning">at risk</Badge>}
        </div>
      ))}
      {notes.length > 0 && <h4>Notes</h4>}
      {notes.map((note) => (
        <p class="remark">
          <Message text={note} />
        </p>
      ))}
    </>
  );
}

function Group({ group: { kind, name } }: { group: PathGroup }) {
  if (kind === "Range") return <Addresses items={[name]} />;
  return (
    <>
      {kind !== "Node" && `${kind === "Peer" ? kind : "location"} `}
      <Link to={{ kind, name }} />
    </>
  );
}
