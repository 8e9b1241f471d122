/** What the user is looking at. It is stored in the URL's fragment, so it survives a reload. Pure. */
import type { End } from "../api/index.ts";
import { printable } from "./format.ts";
import { isEnd, isSameSelection, parseSelection, type Selection, selectionKey } from "./selection.ts";

export const TABLES = ["locations", "nodes", "peers", "tunnels", "services", "members"] as const;

export type TableName = (typeof TABLES)[number];

export interface ViewState {
  /** These two are undefined until the user chooses, because the defaults depend on the cluster. */
  readonly view?: "map" | "table" | undefined;
  readonly table?: TableName | undefined;
  readonly selection?: Selection | undefined;
  /** The second end of a path that starts at the selection. */
  readonly to?: End | undefined;
  /** The node whose failure is forecast. */
  readonly without?: string | undefined;
  readonly search: string;
}

/** Ignores whatever it does not understand. */
export function parseFragment(fragment: string): ViewState {
  const parameters = new URLSearchParams(fragment.replace(/^#/, ""));
  const get = (name: string) => printable(parameters.get(name) ?? "");
  const [selection, to] = [get("select"), get("to")].map(parseSelection);
  return {
    view: (["map", "table"] as const).find((view) => view === get("view")),
    table: TABLES.find((table) => table === get("table")),
    selection,
    to: isEnd(selection) && isEnd(to) && !isSameSelection(selection, to) ? to : undefined,
    without: get("without") || undefined,
    search: get("q"),
  };
}

export function formatFragment({ view, table, selection, to, without, search }: ViewState): string {
  const select = selection && selectionKey(selection);
  const entries = Object.entries({ view, table, select, to: to && selectionKey(to), without, q: search });
  const parameters = new URLSearchParams(entries.filter((entry): entry is [string, string] => !!entry[1]));
  return `#${parameters}`.replaceAll("%2F", "/");
}

/** The what-if node stays, so that paths between other nodes can be traced without it. */
export function select(state: ViewState, selection: Selection | undefined, isSecondEnd = false): ViewState {
  const isPath =
    isSecondEnd && isEnd(state.selection) && isEnd(selection) && !isSameSelection(state.selection, selection);
  return isPath ? { ...state, to: selection } : { ...state, selection, to: undefined };
}

/** What Escape does. */
export function clearOne(state: ViewState): ViewState {
  if (state.search !== "") return { ...state, search: "" };
  if (state.to !== undefined) return { ...state, to: undefined };
  if (state.without !== undefined) return { ...state, without: undefined };
  return { ...state, selection: undefined };
}
