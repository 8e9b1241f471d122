/** Building blocks for the schemas of scenario files and reports. */
import Type, { type TObjectOptions, type TProperties } from "typebox";

/** An object that rejects unknown keys, so that a misspelt key is not silently ignored. */
export function strictObject<P extends TProperties>(properties: P, options: TObjectOptions = {}) {
  return Type.Object(properties, { ...options, additionalProperties: false });
}

export function stringEnum<W extends string[]>(allowed: [...W], description: string) {
  return Type.Enum(allowed, { description });
}

/** A custom keyword that describes the expected format in words, for error messages. */
export const FORM = "x-form";

function formatted(pattern: string, meaning: string) {
  return (description: string) => Type.String({ pattern, description, [FORM]: meaning });
}

/** Site and host names are also used as link names. */
export const name = formatted(
  "^[a-z][a-z0-9-]{0,14}$",
  "1 to 15 lowercase letters, digits or dashes, starting with a letter",
);

const OCTET = "(25[0-5]|2[0-4]\\d|1\\d\\d|[1-9]?\\d)";
const IPV4 = `${OCTET}(\\.${OCTET}){3}`;

export const address = formatted(`^${IPV4}$`, "an IPv4 address, e.g. 203.0.113.11");

export const prefix = formatted(`^${IPV4}/(3[0-2]|[12]?\\d)$`, "an IPv4 CIDR, e.g. 10.1.0.0/24");

/** Only the characters. `checkConsistency` parses the value. */
const IPV6 = "[0-9a-fA-F]*:[0-9a-fA-F:]+";
const LENGTH6 = "(12[0-8]|1[01]\\d|[1-9]?\\d)";

export const address6 = formatted(`^${IPV6}$`, "an IPv6 address, e.g. 2001:db8::11");

export const prefix6 = formatted(`^${IPV6}/${LENGTH6}$`, "an IPv6 CIDR, e.g. fd00:1::/64");

export const anyAddress = formatted(`^(${IPV4}|${IPV6})$`, "an IP address, e.g. 203.0.113.11");

export const anyPrefix = formatted(
  `^(${IPV4}/(3[0-2]|[12]?\\d)|${IPV6}/${LENGTH6})$`,
  "a CIDR, e.g. 10.1.0.0/24 or fd00:1::/64",
);

/** The digit limits keep a duration below 2^31 ms (24 days). A longer timer would fire immediately. */
export const duration = formatted(
  "^(\\d{1,9}(\\.\\d+)?ms|\\d{1,6}(\\.\\d+)?s|\\d{1,4}(\\.\\d+)?m|\\d{1,2}(\\.\\d+)?h)$",
  "a number with ms, s, m or h, e.g. 500ms, 5s, 10m, at most 99h",
);

/** A flag and its value must be one string, so that flags can be filtered individually. */
export const flag = formatted("^-", "a flag in the form --name=value, e.g. --mtu=1400");

/** See `pathMatcher`. */
export const pathPattern = formatted(
  "^\\S+ -> \\S+$",
  'two names with an arrow, e.g. "laptop -> pod-north-*"',
);

/** A `pathPattern` that may end in `over IPv4` or `over IPv6`. */
export const familyPathPattern = formatted(
  "^\\S+ -> \\S+( over IPv[46])?$",
  'two names with an arrow, e.g. "laptop -> pod-north-*"',
);

/** Labels or annotations. YAML parses an unquoted `10` or `true` as a number or boolean. */
export function stringMap(description: string) {
  return Type.Record(Type.String(), Type.String({ [FORM]: "a quoted string" }), { description });
}

const MILLISECONDS: Readonly<Record<string, number>> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000 };

/** Parses a string that matches the `duration` schema. */
export function parseDuration(text: string): number {
  const [, amount, unit = "ms"] = /^([\d.]+)([a-z]+)$/.exec(text) ?? [];
  return Number(amount) * (MILLISECONDS[unit] ?? 1);
}
