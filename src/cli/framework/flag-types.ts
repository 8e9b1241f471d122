/** Constructors for the entries of a flag table, one for each type of value. */
import { type Prefix, parsePrefix } from "../../ip/index.ts";
import { parseListen } from "../../telemetry/index.ts";
import { type Flag, flagError } from "./flags.ts";

type Spec = Pick<Flag<unknown>, "name" | "short" | "help">;
type ValueSpec = Spec & { readonly value: string };
type RangeSpec = ValueSpec & { readonly min: number; readonly max: number };

/** Accepts the same values as Go's `strconv.ParseBool`. */
export function booleanFlag(spec: Spec & { default: boolean }): Flag<boolean> {
  return {
    ...spec,
    defaultText: String(spec.default),
    parse(text) {
      if (["1", "t", "T", "true", "TRUE", "True"].includes(text)) return true;
      if (["0", "f", "F", "false", "FALSE", "False"].includes(text)) return false;
      throw flagError(spec, `expected true or false (${text})`);
    },
  };
}

export function stringFlag(spec: ValueSpec & { default: string }): Flag<string> {
  return { ...spec, defaultText: spec.default || undefined, parse: (text) => text };
}

/** A non-empty string, without a default. */
export function optionalFlag(spec: ValueSpec): Flag<string | undefined> {
  return { ...spec, default: undefined, parse: (text) => nonEmpty(spec, text) };
}

/** One string for each occurrence. Commas are not separators. */
export function repeatedFlag(spec: ValueSpec): Flag<readonly string[]> {
  return {
    ...spec,
    default: [],
    repeatable: true,
    parse: (text, previous = []) => [...previous, nonEmpty(spec, text)],
  };
}

export function choiceFlag<Choice extends string>(
  spec: Spec & { choices: readonly Choice[]; default: Choice },
): Flag<Choice> {
  const listed = spec.choices.filter((choice) => choice !== "");
  return {
    ...spec,
    value: listed.join("|"),
    defaultText: spec.default || undefined,
    parse(text) {
      const choice = spec.choices.find((known) => known === text);
      if (choice === undefined) throw flagError(spec, `expected one of ${listed.join(", ")} (${text})`);
      return choice;
    },
  };
}

export function integerFlag(spec: RangeSpec & { default: number }): Flag<number> {
  return { ...spec, defaultText: String(spec.default), parse: (text) => integer(spec, text) };
}

/** The default, `auto`, is represented as undefined. */
export function autoIntegerFlag(spec: RangeSpec): Flag<number | undefined> {
  return {
    ...spec,
    default: undefined,
    defaultText: "auto",
    parse: (text) => (text === "auto" ? undefined : integer(spec, text)),
  };
}

/** Clears host bits, like Go's `net.ParseCIDR`. */
export function prefixFlag(spec: Spec & { default: string }): Flag<Prefix> {
  const parse = (text: string) => prefix(spec, text);
  return { ...spec, value: "CIDR", default: parse(spec.default), defaultText: spec.default, parse };
}

/** Takes commas, repetition or both. */
export function prefixesFlag(spec: Spec): Flag<readonly Prefix[]> {
  return {
    ...spec,
    value: "CIDR,...",
    default: [],
    repeatable: true,
    parse: (text, previous = []) => [...previous, ...prefixes(spec, text)],
  };
}

/** An address to listen on. @param spec.off values that disable the server, and are returned as "" */
export function listenFlag(spec: Spec & { default: string; off?: readonly string[] }): Flag<string> {
  return {
    ...stringFlag({ ...spec, value: "ADDRESS" }),
    parse(text) {
      if (spec.off?.includes(text)) return "";
      try {
        parseListen(text);
        return text;
      } catch {
        throw flagError(spec, `expected HOST:PORT, [IPv6]:PORT or :PORT (${text})`);
      }
    },
  };
}

/** Node.js fires a longer timer immediately. */
const MAX_TIMER_MS = 2 ** 31 - 1;

/** In milliseconds. Must be positive, because a period of zero would cause a busy loop. */
export function durationFlag(spec: Spec & { default: string }): Flag<number> {
  const parse = (text: string) => {
    const milliseconds = parseDuration(text);
    if (milliseconds === undefined)
      throw flagError(spec, `expected a duration such as 30s or 1m30s (${text})`);
    if (milliseconds <= 0) throw flagError(spec, `must be greater than zero (${text})`);
    if (milliseconds > MAX_TIMER_MS) throw flagError(spec, `must be less than 597h (${text})`);
    return milliseconds;
  };
  return { ...spec, value: "DURATION", default: parse(spec.default), defaultText: spec.default, parse };
}

const UNIT_MS: Readonly<Record<string, number>> = {
  ns: 1e-6,
  us: 1e-3,
  ms: 1,
  s: 1000,
  m: 60_000,
  h: 3_600_000,
};

/** Parses the syntax of Go's `time.ParseDuration`, such as `1m30s` or `1.5h`, into milliseconds. */
export function parseDuration(text: string): number | undefined {
  // Both micro signs are escaped: one Greek letter makes V8 store the whole bundle with two bytes a
  // character.
  const rest = text.replace(/^[+-]/, "").replaceAll(/[\u00b5\u03bc]/g, "u");
  if (rest === "0") return 0;
  const part = /(\d+(?:\.\d*)?|\.\d+)(ns|us|ms|s|m|h)/y;
  let total = 0;
  do {
    const [, number, unit] = part.exec(rest) ?? [];
    if (unit === undefined) return undefined;
    total += Number(number) * (UNIT_MS[unit] ?? 0);
  } while (part.lastIndex < rest.length);
  return text.startsWith("-") ? -total : total;
}

/** `NAME=VALUE`, once for each cluster. */
export function perClusterFlag<T>(
  spec: ValueSpec,
  parseValue: (text: string) => T,
): Flag<ReadonlyMap<string, T>> {
  const value = `NAME=${spec.value}`;
  return {
    ...spec,
    value,
    default: new Map(),
    repeatable: true,
    parse(text, previous = new Map()) {
      const [, name, rest] = /^([^=]+)=(.+)$/.exec(text) ?? [];
      if (name === undefined || rest === undefined) throw flagError(spec, `expected ${value} (${text})`);
      if (previous.has(name)) throw flagError(spec, `it is given twice for ${name}`);
      return new Map([...previous, [name, parseValue(rest)]]);
    },
  };
}

/** @param spec.allowNone whether `none` is accepted for an empty list */
export function perClusterPrefixesFlag(spec: Spec & { allowNone?: boolean }) {
  return perClusterFlag({ ...spec, value: spec.allowNone ? "CIDR,...|none" : "CIDR,..." }, (text) =>
    spec.allowNone && text === "none" ? [] : prefixes(spec, text),
  );
}

/** @throws UsageError if a flag names a cluster that is not in `known` */
export function checkClusterNames(flag: Spec, names: Iterable<string>, known: readonly string[]): void {
  const unknown = [...names].find((name) => !known.includes(name));
  if (unknown !== undefined)
    throw flagError(flag, `expected one of the clusters ${known.join(", ")} (${unknown})`);
}

function integer(spec: RangeSpec, text: string): number {
  const value = /^\d{1,10}$/.test(text) ? Number(text) : Number.NaN;
  if (value >= spec.min && value <= spec.max) return value;
  throw flagError(spec, `expected an integer from ${spec.min} to ${spec.max} (${text})`);
}

function prefix(spec: Spec, text: string): Prefix {
  const parsed = parsePrefix(text);
  if (parsed === undefined) throw flagError(spec, `expected a CIDR such as 10.0.0.0/16 (${text})`);
  return parsed;
}

function prefixes(spec: Spec, text: string): Prefix[] {
  return text.split(",").map((part) => prefix(spec, part.trim()));
}

function nonEmpty(spec: Spec, text: string): string {
  if (text === "") throw flagError(spec, "a value is required");
  return text;
}

export const OUTPUT_FLAG = choiceFlag({
  name: "output",
  short: "o",
  choices: ["text", "json"],
  default: "text",
  help: "Output format",
});
