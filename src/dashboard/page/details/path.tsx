/** The planned path between two ends. */
import { useMemo, useState } from "preact/hooks";
import type { Hop, Trace, Path as TracedPath, Transport } from "../../../mesh/trace/index.ts";
import type { End } from "../../api/index.ts";
import type { Answer } from "../client.ts";
import { Combobox } from "../combobox.tsx";
import { usePage } from "../hooks.ts";
import { type MeshIndex, nodeEnd } from "../mesh-index.ts";
import { searchAll } from "../search.ts";
import { isEnd, isSameSelection } from "../selection.ts";
import { select } from "../view-state.ts";
import { AnswerNotice, Badge, IconButton, Link, Message, Muted, Notice, Section } from "../widgets.tsx";
import { BrokenPathList } from "./problems.tsx";

const TRANSPORTS: Readonly<Record<Transport, string>> = {
  local: "Local",
  direct: "Direct",
  ipip: "IPIP",
  vxlan: "VXLAN",
  overlay: "CNI overlay",
  wireguard: "WireGuard",
  uplink: "Uplink",
};

export function PathPicker({ index, from }: { index: MeshIndex; from: End }) {
  const { navigate } = usePage();
  const [text, setText] = useState("");
  const results = useMemo(
    () =>
      searchAll({ index }, text).filter(
        ({ target }) => typeof target !== "string" && isEnd(target) && !isSameSelection(target, from),
      ),
    [index, text, from],
  );
  return (
    <Combobox
      label="Path to"
      placeholder="Path to…"
      value={text}
      results={results}
      onInput={setText}
      onPick={({ target }) => {
        setText("");
        if (typeof target !== "string") navigate((before) => select(before, target, true));
      }}
    />
  );
}

export function Path({
  index,
  ends: [from, to],
  answer,
}: {
  index: MeshIndex;
  ends: readonly [End, End];
  answer: Answer<Trace>;
}) {
  const { state, navigate } = usePage();
  const trace = answer.value;
  const broken = trace ? index.brokenPathsOn(trace) : [];
  return (
    <Section
      title="Path"
      aside={<IconButton icon="close" label="Clear the path" onClick={() => navigate({ to: undefined })} />}
    >
      <p class="muted" aria-live="polite">
        The planned path from <Link to={from} /> to <Link to={to} />
        {state.without && (
          <strong>
            {" "}
            after <Link to={nodeEnd(state.without)} /> has failed
          </strong>
        )}
        . No packet was sent.
      </p>
      <AnswerNotice answer={answer} pending="Tracing…" />
      {broken.length > 0 && (
        <Notice tone="error">
          <strong>Agents report that a part of this path is broken now.</strong>
        </Notice>
      )}
      {trace && <Hops path={trace.request} failure="No path" />}
      {trace?.reply &&
        (trace.symmetric && trace.reachable ? (
          <p class="muted">Replies take the same path.</p>
        ) : (
          <>
            <h4>Replies</h4>
            <Hops path={trace.reply} failure="No path for replies" />
          </>
        ))}
      <BrokenPathList paths={broken} />
    </Section>
  );
}

function Hops({ path: { hops, outcome, reason }, failure }: { path: TracedPath; failure: string }) {
  const last = hops.at(-1);
  return (
    <>
      {last && (
        <ol class="hops">
          {hops.map((hop) => (
            <li class={hop.encrypted ? "encrypted" : undefined}>
              <Host host={hop.from} />
              <div class="row">
                <span>{TRANSPORTS[hop.transport]}</span>
                {hop.encrypted ? (
                  <Badge tone="ok" icon="locked">
                    encrypted
                  </Badge>
                ) : (
                  hop.transport !== "local" && (
                    <Badge tone="neutral" icon="unlocked">
                      not encrypted
                    </Badge>
                  )
                )}
              </div>
              {hop.route && <p class="address muted">{hop.route}</p>}
              {hop.masqueraded && <Muted>masqueraded as {hop.source}</Muted>}
            </li>
          ))}
          <li>
            <Host host={last.to} />
          </li>
        </ol>
      )}
      {outcome === "external" && <p class="muted">The packet leaves the mesh.</p>}
      {outcome === "failed" && (
        <Notice tone="error">
          <strong>{failure}:</strong> <Message text={reason ?? ""} />
        </Notice>
      )}
    </>
  );
}

function Host({ host: { kind, name } }: { host: Hop["from"] }) {
  if (kind === "node" || kind === "peer")
    return <Link to={{ kind: kind === "node" ? "Node" : "Peer", name }} />;
  return <bdi>{`${kind} ${name}`}</bdi>;
}
