/** Validation errors in a scenario file, and helpers for their messages. */
import { didYouMean } from "../../../runtime/index.ts";

/** Keys and list indexes, starting at the root of the file. */
export type KeyPath = readonly (string | number)[];

export class Violation extends Error {
  readonly path: KeyPath;
  /** One-based. Set only for syntax errors; otherwise the line is looked up from `path`. */
  readonly line: number | undefined;

  constructor(path: KeyPath, message: string, line?: number) {
    super(message);
    this.path = path;
    this.line = line;
  }
}

/** Formats a path as `places[0].hosts[1].podCIDR`. The root is the empty string. */
export function pathText(path: KeyPath): string {
  return path.reduce<string>((text, part) => {
    if (typeof part === "number") return `${text}[${part}]`;
    if (!/^[\w-]+$/.test(part)) return `${text}[${JSON.stringify(part)}]`;
    return text === "" ? part : `${text}.${part}`;
  }, "");
}

/** Formats a value briefly for a message. */
export function valueText(value: unknown): string {
  if (value === undefined) return "nothing";
  if (Array.isArray(value)) return `a list of ${value.length}`;
  if (typeof value === "object" && value !== null) return "a mapping";
  const text = JSON.stringify(value);
  return text.length > 80 ? `${text.slice(0, 79)}…` : text;
}

/** The message for a reference to something that does not exist. */
export function unknownName(what: string, name: string, known: readonly string[]): string {
  const all = known.length === 0 ? "the scenario has none" : `valid names: ${known.join(", ")}`;
  return `must name ${what}, not ${valueText(name)}${didYouMean(name, known)}; ${all}`;
}
