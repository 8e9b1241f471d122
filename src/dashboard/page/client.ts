/** The page's requests to kgctl: the stream of updates, and the queries. */
import { HEARTBEAT_MS, type Sections, type Update } from "../api/index.ts";
import { parsePrintable, printable } from "./format.ts";

/** Sends `GET api/PATH`. */
export type Get = (path: string, signal: AbortSignal) => Promise<Response>;

export function getWith(token: string): Get {
  // A mangled token may have characters that a header cannot carry. Encoded, it is simply refused.
  const headers = { Authorization: `Bearer ${encodeURIComponent(token)}` };
  return (path, signal) => fetch(`api/${path}`, { headers, signal, cache: "no-store" });
}

export type Connection = "connecting" | "live" | "lost" | "refused" | "no-token";

export interface StreamState {
  readonly connection: Connection;
  readonly sections: Partial<Sections>;
  /** When the latest line arrived, on kgctl's clock. */
  readonly updatedAt?: number | undefined;
  /** kgctl's clock minus the browser's. They differ behind an SSH tunnel. */
  readonly clockOffset: number;
}

export type StreamEvent = Update | Exclude<Connection, "live">;

export function applyEvent(state: StreamState, event: StreamEvent, browserNow: number): StreamState {
  if (typeof event === "string") return { ...state, connection: event };
  const { now, ...changed } = event;
  const sections = { ...state.sections, ...changed };
  return { connection: "live", sections, updatedAt: now, clockOffset: now - browserNow };
}

const LOST_AFTER_MS = 3 * HEARTBEAT_MS;
/** Much longer, because a new connection only adds work if kgctl is busy planning a large mesh. */
const RECONNECT_AFTER_MS = 10 * HEARTBEAT_MS;
const RETRY_MS = 1_000;

/** Follows the stream, and reconnects until the token is refused or the returned function is called. */
export function followStream(get: Get, report: (event: StreamEvent) => void): () => void {
  let isStopped = false;
  let attempt: AbortController;
  let timers: ReturnType<typeof setTimeout>[] = [];
  const setTimers = (...next: [callback: () => void, ms: number][]) => {
    timers.forEach(clearTimeout);
    timers = isStopped ? [] : next.map(([callback, ms]) => setTimeout(callback, ms));
  };
  const emit = (event: StreamEvent) => isStopped || report(event);
  const expectData = () =>
    setTimers([() => emit("lost"), LOST_AFTER_MS], [() => attempt.abort(), RECONNECT_AFTER_MS]);

  async function read(): Promise<"lost" | "refused"> {
    const response = await get("events", attempt.signal);
    if (response.status === 401) return "refused";
    if (!response.ok || response.body === null) return "lost";
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
    let partial = "";
    for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
      expectData();
      const lines = chunk.value.split("\n");
      lines[0] = partial + lines[0];
      partial = lines.pop() ?? "";
      for (const line of lines) if (line !== "") emit(parsePrintable(line) as Update);
    }
    return "lost";
  }

  async function connect(): Promise<void> {
    attempt = new AbortController();
    expectData();
    const outcome = await read().catch(() => "lost" as const);
    attempt.abort();
    if (outcome === "lost") setTimers([connect, RETRY_MS]);
    else setTimers();
    emit(outcome);
  }

  emit("connecting");
  void connect();
  return () => {
    isStopped = true;
    setTimers();
    attempt.abort();
  };
}

/** With neither field, the first answer has not arrived. */
export interface Answer<T> {
  readonly value?: T | undefined;
  readonly error?: string | undefined;
}

/**
 * A query that can be repeated. Only one request runs at a time, so answers arrive in order, and a slow
 * query still ends while the mesh keeps changing. Nothing is reported after `stop`.
 */
export function repeatableQuery<T>(get: Get, path: string, report: (answer: Answer<T>) => void) {
  const controller = new AbortController();
  let isRunning = false;
  let isDue = false;

  async function ask(): Promise<Answer<T>> {
    const response = await get(path, controller.signal);
    const body = await response.text();
    if (response.ok) return { value: parsePrintable(body) as T };
    return { error: printable(body.trim()) || `kgctl answered with HTTP status ${response.status}.` };
  }

  return {
    async run(): Promise<void> {
      isDue = true;
      if (isRunning) return;
      isRunning = true;
      while (isDue && !controller.signal.aborted) {
        isDue = false;
        const answer = await ask().catch(() => ({ error: "kgctl does not answer." }));
        if (!controller.signal.aborted) report(answer);
      }
      isRunning = false;
    },
    stop: () => controller.abort(),
  };
}
