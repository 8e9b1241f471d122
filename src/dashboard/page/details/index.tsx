/** The panel beside the map and the tables. */
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import type { Trace } from "../../../mesh/trace/index.ts";
import type { Tunnel } from "../../../status/cluster/index.ts";
import type { End, FailureForecast } from "../../api/index.ts";
import type { Answer } from "../client.ts";
import { usePage } from "../hooks.ts";
import type { MeshIndex } from "../mesh-index.ts";
import { isEnd, type Selection, selectionKey } from "../selection.ts";
import { select } from "../view-state.ts";
import { IconButton, Notice, selectionText } from "../widgets.tsx";
import { Forecast } from "./forecast.tsx";
import { Path, PathPicker } from "./path.tsx";
import { BrokenPaths, Findings } from "./problems.tsx";
import { Members, MeshFields, SubjectFields, Unhealthy } from "./subjects.tsx";
import { TunnelDetails, TunnelList } from "./tunnels.tsx";

interface Props {
  readonly index: MeshIndex | undefined;
  readonly pathEnds: readonly [End, End] | undefined;
  readonly tunnels: Answer<readonly Tunnel[]> | undefined;
  readonly trace: Answer<Trace> | undefined;
  readonly forecast: Answer<FailureForecast> | undefined;
}

export function focusDetails(): void {
  document.getElementById("subject")?.focus();
}

export function Details(props: Props) {
  const { index, forecast } = props;
  const { state, navigate } = usePage();
  const selection = index && state.selection;
  const key = selection ? selectionKey(selection) : "";
  const panel = useRef<HTMLDivElement>(null);
  const isOpened = useRef(false);
  // A control in the panel often removes itself, and the keyboard would then start again at the header.
  useLayoutEffect(() => {
    if (isOpened.current && document.activeElement === document.body) focusDetails();
    isOpened.current = true;
    panel.current?.scrollTo({ top: 0 });
  }, [key, state.to, state.without]);
  const forecastSection = forecast && state.without && <Forecast node={state.without} answer={forecast} />;
  return (
    <aside aria-label="Details">
      <div class="subject">
        <div>
          {selection && (
            <p class="kind">{selection.kind === "Cluster" ? "Joined cluster" : selection.kind}</p>
          )}
          <h2 id="subject" tabIndex={-1} title={selection && selectionText(selection)}>
            {selection ? selectionText(selection) : "Overview"}
          </h2>
        </div>
        {selection && (
          <IconButton
            icon="close"
            label="Clear the selection"
            onClick={() => navigate((before) => select(before, undefined))}
          />
        )}
      </div>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: it scrolls, and may contain no control */}
      <div key={key} class="panel" ref={panel} tabIndex={0}>
        {selection ? (
          <Subject {...props} index={index} selection={selection}>
            {forecastSection}
          </Subject>
        ) : (
          <>
            {forecastSection}
            {index && <MeshFields index={index} />}
            {index && <BrokenPaths index={index} />}
            <Findings index={index} />
            {index && <Unhealthy index={index} />}
          </>
        )}
      </div>
    </aside>
  );
}

function Subject(props: Props & { index: MeshIndex; selection: Selection; children: ComponentChildren }) {
  const { index, selection, pathEnds, trace, children } = props;
  const { state, navigate } = usePage();
  if (!index.has(selection)) {
    return (
      <>
        <Notice tone="unknown">This is not in the mesh. It may have been removed.</Notice>
        {children}
      </>
    );
  }
  const tunnels = index.status.tunnels ? { value: index.status.tunnels } : props.tunnels;
  return (
    <>
      {isEnd(selection) && (
        <div class="actions">
          <PathPicker index={index} from={selection} />
          {selection.kind === "Node" && (
            <button
              type="button"
              aria-pressed={state.without === selection.name}
              onClick={() =>
                navigate({ without: state.without === selection.name ? undefined : selection.name })
              }
            >
              What if this node fails?
            </button>
          )}
        </div>
      )}
      {pathEnds && trace && <Path index={index} ends={pathEnds} answer={trace} />}
      {children}
      {selection.kind === "Tunnel" ? (
        <TunnelDetails index={index} selection={selection} answer={tunnels} />
      ) : (
        <SubjectFields index={index} selection={selection} />
      )}
      <BrokenPaths index={index} selection={selection} />
      <Findings index={index} selection={selection} />
      <Members index={index} selection={selection} />
      {selection.kind !== "Tunnel" && <TunnelList index={index} selection={selection} answer={tunnels} />}
    </>
  );
}
