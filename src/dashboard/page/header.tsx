/** The bar at the top: the cluster, the state of the connection, the controls and the summary. */
import { useRef } from "preact/hooks";
import { AgentCounts, Counts } from "./badges.tsx";
import type { StreamState } from "./client.ts";
import { Combobox } from "./combobox.tsx";
import { focusDetails } from "./details/index.tsx";
import { countText } from "./format.ts";
import { type Theme, useKeyDown, usePage } from "./hooks.ts";
import type { MeshIndex } from "./mesh-index.ts";
import type { Result } from "./search.ts";
import { type Tone, tunnelVerdicts } from "./states.ts";
import { select } from "./view-state.ts";
import { Ago, Badge, Icon, IconButton, Muted, Notice, ReadingNotice } from "./widgets.tsx";

interface Props {
  readonly index: MeshIndex | undefined;
  readonly view: "map" | "table";
  readonly results: readonly Result[];
  readonly theme: Theme;
  readonly onTheme: (theme: Theme) => void;
}

export function Header({ index, view, results, theme, onTheme }: Props) {
  const { stream, navigate } = usePage();
  const [tone, text] = indicator(stream);
  const other = theme === "dark" ? "light" : "dark";
  return (
    <header>
      <div class="bar">
        <span class="brand">
          <Icon name="mesh" />
          <span>Kilomesh</span>
        </span>
        <h1 title={stream.sections.cluster}>{stream.sections.cluster || "Dashboard"}</h1>
        <span class="connection" role="status" aria-label="Connection">
          <Badge tone={tone}>{text}</Badge>
        </span>
        <nav class="switch" aria-label="View">
          <button type="button" aria-pressed={view === "map"} onClick={() => navigate({ view: "map" })}>
            Map
          </button>
          <button type="button" aria-pressed={view === "table"} onClick={() => navigate({ view: "table" })}>
            Table
          </button>
        </nav>
        <Search results={results} />
        <IconButton icon={other} label={`Switch to ${other} theme`} onClick={() => onTheme(other)} />
      </div>
      {index && <Summary index={index} />}
      <Alert />
    </header>
  );
}

function indicator({ connection, sections }: StreamState): [Tone, string] {
  if (connection === "connecting") return ["neutral", "Connecting"];
  if (connection === "refused" || connection === "no-token") return ["error", "Disconnected"];
  return connection === "lost" || sections.status?.error !== undefined
    ? ["outdated", "Stale"]
    : ["ok", "Live"];
}

function Search({ results }: { results: readonly Result[] }) {
  const { state, navigate } = usePage();
  const input = useRef<HTMLInputElement>(null);
  useKeyDown((event) => {
    if (event.key !== "/" || event.ctrlKey || event.metaKey || event.target instanceof HTMLInputElement)
      return;
    event.preventDefault();
    input.current?.focus();
    input.current?.select();
  });
  const pick = ({ target, label }: Result) => {
    if (typeof target === "string") return navigate({ view: "table", table: target, search: label });
    focusDetails();
    navigate((before) => ({ ...select(before, target), search: "" }));
  };
  return (
    <Combobox
      label="Search"
      placeholder="Name or address"
      shortcut="/"
      inputRef={input}
      value={state.search}
      results={results}
      onInput={(search) => navigate({ search })}
      onPick={pick}
    />
  );
}

function Summary({ index }: { index: MeshIndex }) {
  const { stream, navigate } = usePage();
  const { nodes, locations, peers, summary, brokenPaths = [] } = index.status;
  const findings = stream.sections.doctor?.value?.findings ?? [];
  const sizes = [
    `${countText(nodes.length, "node")} in ${countText(locations.length, "location")}`,
    countText(peers.length, "Peer"),
    ...(index.clusters.size > 0 ? [countText(index.clusters.size, "joined cluster")] : []),
  ];
  return (
    <div class="summary">
      <span>{sizes.join(", ")}</span>
      <span class="badges">
        <Muted>Agents</Muted> <AgentCounts index={index} />
      </span>
      <span class="badges">
        <Muted>Tunnels</Muted> <Counts counts={tunnelVerdicts(summary)} />
      </span>
      {brokenPaths.length + findings.length > 0 && (
        <button
          type="button"
          class="problems badges"
          title="Show the overview"
          onClick={() => navigate((before) => select(before, undefined))}
        >
          {brokenPaths.length > 0 && (
            <Badge tone="error">{countText(brokenPaths.length, "broken path")}</Badge>
          )}
          {findings[0] && <Badge tone={findings[0].severity}>{countText(findings.length, "finding")}</Badge>}
        </button>
      )}
    </div>
  );
}

function Alert() {
  const { connection, sections, updatedAt } = usePage().stream;
  const age = updatedAt !== undefined && (
    <>
      {" "}
      The last update was <Ago time={updatedAt} />.
    </>
  );
  const command = <code>kgctl dashboard</code>;
  const alerts = {
    "no-token": (
      <Notice tone="error">
        <strong>This tab has no token.</strong> Open the whole address that {command} printed, including the
        part after <code>#</code>.
      </Notice>
    ),
    refused: (
      <Notice tone="error">
        <strong>kgctl refused the token.</strong> Every run has its own, so open the address that the running{" "}
        {command} printed.{age}
      </Notice>
    ),
    lost: (
      <Notice tone="outdated">
        <strong>kgctl does not answer.{age}</strong> Check that {command} is still running. The page
        reconnects by itself.
      </Notice>
    ),
    connecting: false,
    live: sections.status?.error !== undefined && <ReadingNotice reading={sections.status} of="the mesh" />,
  };
  return alerts[connection] ? <div role="alert">{alerts[connection]}</div> : null;
}
