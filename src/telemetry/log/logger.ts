/** A structured logger that writes one JSON object per line. */

import { printable } from "../../text/index.ts";
import { writeToStdout } from "./line-writer.ts";
import { logValue } from "./value.ts";

/** The values of `--log-level`, as in Kilo. `all` is the same as `debug`. */
export const LOG_LEVELS = ["all", "debug", "info", "warn", "error", "none"] as const;
export type LogLevel = (typeof LOG_LEVELS)[number];

/** The fields of a line. Any value is allowed, and `undefined` is omitted. */
export type LogContext = Readonly<Record<string, unknown>>;

/** Use constant, searchable messages and put variable data in the context. No method throws. */
export interface Logger {
  debug(message: string, context?: LogContext): void;
  info(message: string, context?: LogContext): void;
  warn(message: string, context?: LogContext): void;
  error(message: string, context?: LogContext): void;
  /** Returns a logger with the same output and level but another `component`. */
  component(name: string): Logger;
  /** Lets the caller skip building an expensive context. */
  isEnabled(level: Severity): boolean;
}

export type Severity = "debug" | "info" | "warn" | "error";

export interface LoggerOptions {
  /** @default "info" */
  readonly level?: LogLevel | undefined;
  /** @default "kg" */
  readonly component?: string | undefined;
  /** Receives each line, including its newline. @default a synchronous write to standard output */
  readonly write?: ((line: string) => void) | undefined;
  /** Unix milliseconds. @default Date.now */
  readonly now?: (() => number) | undefined;
}

/**
 * Each line has `ts` (RFC 3339 in UTC, with milliseconds), `level`, `component` and `msg`, followed by the
 * context. A context field with one of these four names gets a trailing `_`.
 */
export function createLogger(options: LoggerOptions = {}): Logger {
  return new JsonLogger({
    threshold: THRESHOLD[options.level ?? "info"],
    component: options.component ?? "kg",
    write: options.write ?? writeToStdout,
    now: options.now ?? Date.now,
  });
}

const RANK: Readonly<Record<Severity, number>> = { debug: 0, info: 1, warn: 2, error: 3 };
const THRESHOLD: Readonly<Record<LogLevel, number>> = { all: 0, ...RANK, none: 4 };
const RESERVED_FIELDS: ReadonlySet<string> = new Set(["ts", "level", "component", "msg"]);

interface Settings {
  readonly threshold: number;
  readonly component: string;
  readonly write: (line: string) => void;
  readonly now: () => number;
}

class JsonLogger implements Logger {
  readonly #settings: Settings;

  constructor(settings: Settings) {
    this.#settings = settings;
  }

  debug(message: string, context?: LogContext): void {
    this.#log("debug", message, context);
  }

  info(message: string, context?: LogContext): void {
    this.#log("info", message, context);
  }

  warn(message: string, context?: LogContext): void {
    this.#log("warn", message, context);
  }

  error(message: string, context?: LogContext): void {
    this.#log("error", message, context);
  }

  component(name: string): Logger {
    return new JsonLogger({ ...this.#settings, component: name });
  }

  isEnabled(level: Severity): boolean {
    return RANK[level] >= this.#settings.threshold;
  }

  #log(level: Severity, message: string, context: LogContext = {}): void {
    if (!this.isEnabled(level)) return;
    const { component, write, now } = this.#settings;
    try {
      const own = { ts: new Date(now()).toISOString(), level, component, msg: logValue(message) };
      write(`${printable(JSON.stringify({ ...own, ...contextFields(context) }))}\n`);
    } catch {
      // There is nowhere to report a logging failure, and it must not interrupt the caller.
    }
  }
}

function contextFields(context: LogContext): Record<string, unknown> {
  const rendered = logValue(context);
  if (typeof rendered !== "object" || rendered === null) return {};
  const fields = Object.entries(rendered).map(([name, value]) => [
    RESERVED_FIELDS.has(name) ? `${name}_` : name,
    value,
  ]);
  return Object.fromEntries(fields);
}
