/** Connects the page to the browser: the URL, the token, the stream, the queries and the theme. */
import { createContext } from "preact";
import { useCallback, useContext, useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import type { Queries } from "../api/index.ts";
import {
  type Answer,
  applyEvent,
  followStream,
  type Get,
  getWith,
  repeatableQuery,
  type StreamEvent,
  type StreamState,
} from "./client.ts";
import { formatFragment, parseFragment, type ViewState } from "./view-state.ts";

export type Navigate = (change: Partial<ViewState> | ((state: ViewState) => ViewState)) => void;

export interface Page {
  readonly state: ViewState;
  readonly navigate: Navigate;
  readonly stream: StreamState;
}

export const PageContext = createContext<Page | undefined>(undefined);

export function usePage(): Page {
  const page = useContext(PageContext);
  if (page === undefined) throw new Error("usePage needs a PageContext");
  return page;
}

/** Browsers that block site data throw on any access to storage. The page then works without it. */
function stored<T>(access: () => T): T | undefined {
  try {
    return access();
  } catch {
    return undefined;
  }
}

/** Moves a token from the URL to this tab's storage, so that it is not bookmarked or shared with a link. */
function takeToken(): string | undefined {
  const token = new URLSearchParams(location.hash.slice(1)).get("token");
  if (!token) return undefined;
  stored(() => sessionStorage.setItem("token", token));
  history.replaceState(null, "", formatFragment(parseFragment(location.hash)));
  return token;
}

/** The view state in the URL, and a client with the tab's token. */
export function useLocation(): { state: ViewState; navigate: Navigate; get: Get | undefined } {
  const [get, setGet] = useState(() => {
    const token = takeToken() ?? stored(() => sessionStorage.getItem("token"));
    return token ? getWith(token) : undefined;
  });
  const [state, setState] = useState(() => parseFragment(location.hash));
  const latest = useRef(state);
  useLayoutEffect(() => {
    // Back, forward and a pasted address all change only the fragment, so the page is not loaded again.
    const read = () => {
      const token = takeToken();
      if (token !== undefined) setGet(() => getWith(token));
      latest.current = parseFragment(location.hash);
      setState(latest.current);
    };
    addEventListener("hashchange", read);
    return () => removeEventListener("hashchange", read);
  }, []);
  const navigate = useCallback<Navigate>((change) => {
    const before = latest.current;
    const after = typeof change === "function" ? change(before) : { ...before, ...change };
    const fragment = formatFragment(after);
    if (fragment === formatFragment(before)) return;
    latest.current = after;
    setState(after);
    // Typing a search does not fill the history.
    const isTyping = fragment === formatFragment({ ...before, search: after.search });
    history[isTyping ? "replaceState" : "pushState"](null, "", fragment);
  }, []);
  return { state, navigate, get };
}

/** A hidden tab closes its stream, because kgctl polls the agents only while one is open. */
export function useStream(get: Get | undefined): StreamState {
  const [state, setState] = useState<StreamState>({ connection: "connecting", sections: {}, clockOffset: 0 });
  useLayoutEffect(() => {
    const report = (event: StreamEvent) => setState((before) => applyEvent(before, event, Date.now()));
    if (get === undefined) return report("no-token");
    let stop: (() => void) | undefined;
    const follow = () => {
      stop?.();
      if (document.hidden) report("connecting");
      else stop = followStream(get, report);
    };
    follow();
    document.addEventListener("visibilitychange", follow);
    return () => {
      document.removeEventListener("visibilitychange", follow);
      stop?.();
    };
  }, [get]);
  return state;
}

/**
 * Runs a query, and repeats it when `revision` changes. The previous answer stays meanwhile, unless it was
 * to other parameters. Undefined without parameters.
 */
export function useQuery<Name extends keyof Queries>(
  get: Get | undefined,
  name: Name,
  parameters: Parameters<Queries[Name]>[0] | undefined,
  revision: unknown,
): Answer<Awaited<ReturnType<Queries[Name]>>> | undefined {
  type Value = Awaited<ReturnType<Queries[Name]>>;
  const entries = Object.entries(parameters ?? {}).filter((entry): entry is [string, string] => !!entry[1]);
  const path = parameters && `${name}?${new URLSearchParams(entries)}`;
  const [latest, setLatest] = useState<{ query: unknown; answer: Answer<Value> }>();
  const query = useMemo(() => {
    if (get === undefined || path === undefined) return undefined;
    const created = repeatableQuery<Value>(get, path, (answer) => setLatest({ query: created, answer }));
    return created;
  }, [get, path]);
  useEffect(() => query?.stop, [query]);
  useEffect(() => void query?.run(), [query, revision]);
  return query && (latest?.query === query ? latest.answer : {});
}

export type Theme = "light" | "dark";

/** Follows the system. Choosing the system's own theme removes the user's choice. */
export function useTheme(): [Theme, (theme: Theme) => void] {
  const media = useMemo(() => matchMedia("(prefers-color-scheme: dark)"), []);
  const [isSystemDark, setSystemDark] = useState(media.matches);
  const [choice, setChoice] = useState(() => stored(() => localStorage.getItem("theme")));
  const system = isSystemDark ? "dark" : "light";
  const theme = choice === "light" || choice === "dark" ? choice : system;
  useLayoutEffect(() => {
    media.onchange = ({ matches }) => setSystemDark(matches);
    document.documentElement.dataset.theme = theme;
  }, [media, theme]);
  const choose = (next: Theme) => {
    const value = next === system ? "" : next;
    stored(() => localStorage.setItem("theme", value));
    setChoice(value);
  };
  return [theme, choose];
}

export function useKeyDown(listener: (event: KeyboardEvent) => void): void {
  useLayoutEffect(() => {
    addEventListener("keydown", listener);
    return () => removeEventListener("keydown", listener);
  }, [listener]);
}
