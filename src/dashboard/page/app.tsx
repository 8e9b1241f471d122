/** The page: runs the queries that the view state calls for, and lays out the parts. */
import { useEffect, useMemo } from "preact/hooks";
import type { End } from "../api/index.ts";
import type { Get } from "./client.ts";
import { Details, focusDetails } from "./details/index.tsx";
import { Header } from "./header.tsx";
import { type Page, PageContext, useKeyDown, useLocation, useQuery, useStream, useTheme } from "./hooks.ts";
import { MeshMap } from "./map/index.tsx";
import { MeshIndex } from "./mesh-index.ts";
import { searchAll } from "./search.ts";
import { isEnd, selectionKey } from "./selection.ts";
import { Tables } from "./tables/index.tsx";
import { clearOne, select } from "./view-state.ts";
import { ReadingNotice } from "./widgets.tsx";

/** Some inputs of the planner, such as a location's allowed IPs, are not in the status. */
const REPLAN_MS = 30_000;

export function App() {
  const { state, navigate, get } = useLocation();
  const stream = useStream(get);
  const [theme, setTheme] = useTheme();
  const page = { state, navigate, stream };
  const { cluster = "", status, services, members } = stream.sections;
  const { selection, to, search } = state;

  const index = useMemo(() => status?.value && new MeshIndex(status.value), [status?.value]);
  const pathEnds = useMemo(
    () => to && (isEnd(selection) ? ([selection, to] as const) : undefined),
    [selection, to],
  );
  const answers = useAnswers(get, page, index, pathEnds);
  const results = useMemo(
    () =>
      search.trim()
        ? searchAll({ index, services: services?.value, members: members?.value }, search)
        : undefined,
    [index, services, members, search],
  );
  const matches = useMemo(
    () => results?.flatMap(({ target }) => (typeof target === "string" ? [] : target)),
    [results],
  );

  useKeyDown(({ key, defaultPrevented }) => {
    if (key === "Escape" && !defaultPrevented) navigate(clearOne);
  });
  useEffect(() => {
    if (cluster !== "") document.title = `${cluster} · Kilomesh`;
  }, [cluster]);

  const hasOnlyMembers =
    !index && (status?.absent ?? status?.error) !== undefined && members?.value !== undefined;
  const view = state.view ?? (hasOnlyMembers ? "table" : "map");
  const isStale = stream.connection !== "live" || status?.error !== undefined;
  const hasDetails = index !== undefined || stream.sections.doctor?.value !== undefined;
  return (
    <PageContext.Provider value={page}>
      <div class="page" data-stale={isStale && index ? "" : undefined}>
        <Header index={index} view={view} results={results ?? []} theme={theme} onTheme={setTheme} />
        <main>
          {hasDetails && (
            <button type="button" class="skip" onClick={focusDetails}>
              Skip to the details
            </button>
          )}
          {view === "table" ? (
            <Tables
              table={state.table ?? (hasOnlyMembers ? "members" : "nodes")}
              index={index}
              tunnels={answers.tunnels}
            />
          ) : index ? (
            <MeshMap
              cluster={cluster}
              status={index.status}
              tunnels={answers.tunnels?.value}
              selection={selection}
              pathEnds={pathEnds}
              trace={answers.trace?.value}
              forecast={answers.forecast?.value}
              matches={matches}
              theme={theme}
              isStale={isStale}
              onSelect={(next, isSecondEnd) => navigate((before) => select(before, next, isSecondEnd))}
            />
          ) : status?.error === undefined && (status || stream.connection === "connecting") ? (
            <ReadingNotice reading={status} of="the mesh" />
          ) : (
            <p class="empty">There is nothing to show yet.</p>
          )}
        </main>
        {hasDetails && <Details index={index} pathEnds={pathEnds} {...answers} />}
      </div>
    </PageContext.Provider>
  );
}

function useAnswers(
  get: Get | undefined,
  { state: { selection, without }, stream }: Page,
  index: MeshIndex | undefined,
  pathEnds: readonly [End, End] | undefined,
) {
  const isPlanning = index !== undefined && (pathEnds ?? without) !== undefined;
  const period = Math.floor((stream.updatedAt ?? 0) / REPLAN_MS);
  const isLive = stream.connection === "live";
  const topology = useMemo(
    () => isPlanning && `${isLive} ${period} ${index.topologyKey()}`,
    [isPlanning, isLive, period, index],
  );
  const owner = useMemo(
    () => (selection && !index?.status.tunnels ? index?.tunnelOwner(selection) : undefined),
    [index, selection],
  );
  const path = index &&
    pathEnds && { from: selectionKey(pathEnds[0]), to: selectionKey(pathEnds[1]), without };
  return {
    tunnels: useQuery(get, "tunnels", owner && { of: selectionKey(owner) }, index),
    trace: useQuery(get, "trace", path, topology),
    forecast: useQuery(get, "forecast", index && without ? { node: without } : undefined, topology),
  };
}
