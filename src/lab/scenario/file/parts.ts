/** Pieces of which the schemas of scenario files are made: a closed object, texts of a certain form, one word of several. */
import Type, { type TObjectOptions, type TProperties } from "typebox";

/** An object that has no other keys than these: a misspelt one is a mistake, not a comment. */
export function closed<P extends TProperties>(properties: P, options: TObjectOptions = {}) {
  return Type.Object(properties, { ...options, additionalProperties: false });
}

/** One of some words. */
export function words<W extends string[]>(allowed: [...W], description: string) {
  return Type.Enum(allowed, { description });
}

/** What a text that does not match the pattern should have been, for messages; stands beside `pattern` in the published schema. */
export const FORM = "x-form";

function form(pattern: string, meaning: string) {
  return (description: string) => Type.String({ pattern, description, [FORM]: meaning });
}

/** Names of places and hosts: links are called after them. */
export const name = form("^[a-z][a-z0-9-]{0,14}$", "1 to 15 characters of a-z, 0-9 and dash, a letter first");

const OCTET = "(25[0-5]|2[0-4]\\d|1\\d\\d|[1-9]?\\d)";
const IPV4 = `${OCTET}(\\.${OCTET}){3}`;

export const address = form(`^${IPV4}$`, "an IPv4 address, e.g. 203.0.113.11");

export const prefix = form(`^${IPV4}/(3[0-2]|[12]?\\d)$`, "an IPv4 address and a length, e.g. 10.1.0.0/24");

/** A length of time; `milliseconds` reads it. The digits keep it below the 2^31 milliseconds (24 days) that a timer holds; one set for longer fires at once. */
export const duration = form(
  "^(\\d{1,9}(\\.\\d+)?ms|\\d{1,6}(\\.\\d+)?s|\\d{1,4}(\\.\\d+)?m|\\d{1,2}(\\.\\d+)?h)$",
  "a number with ms, s, m or h, e.g. 500ms, 5s, 10m, at most 99h",
);

/** A flag of kg. A list has each with its value in one text, so that what stands alone is one too. */
export const flag = form("^-", 'a flag, its value after a "=" in the same text, e.g. --mtu=1400');

/** Two ends of paths; `*` stands for any characters. `pathMatcher` reads it. */
export const pathPattern = form("^\\S+ -> \\S+$", 'two names with an arrow, e.g. "laptop -> pod-north-*"');

/** Labels, annotations. YAML takes 10 and true for no texts. */
export function textMap(description: string) {
  return Type.Record(Type.String(), Type.String({ [FORM]: "a text: put it in quotes" }), { description });
}

const MILLISECONDS: Readonly<Record<string, number>> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000 };

/** Milliseconds of a text that matches `duration`. */
export function milliseconds(text: string): number {
  const [, amount, unit = "ms"] = /^([\d.]+)([a-z]+)$/.exec(text) ?? [];
  return Number(amount) * (MILLISECONDS[unit] ?? 1);
}
