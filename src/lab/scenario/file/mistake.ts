/** What is wrong in a scenario file, and where. */
import { didYouMean } from "./nearest.ts";

/** Keys and list indexes from the top. */
export type KeyPath = readonly (string | number)[];

/** One thing that is wrong. */
export class Mistake extends Error {
  readonly path: KeyPath;
  /** From 1, where it is known already. */
  readonly line: number | undefined;

  constructor(path: KeyPath, message: string, line?: number) {
    super(message);
    this.path = path;
    this.line = line;
  }
}

/** A path as people write it: `places[0].hosts[1].podCIDR`. Empty for the whole file. */
export function pathText(path: KeyPath): string {
  return path.reduce<string>((text, part) => {
    if (typeof part === "number") return `${text}[${part}]`;
    if (!/^[\w-]+$/.test(part)) return `${text}[${JSON.stringify(part)}]`;
    return text === "" ? part : `${text}.${part}`;
  }, "");
}

/** A value of the file, short enough for a message. */
export function valueText(value: unknown): string {
  if (value === undefined) return "nothing";
  if (Array.isArray(value)) return `a list of ${value.length}`;
  if (typeof value === "object" && value !== null) return "a mapping";
  const text = JSON.stringify(value);
  return text.length > 80 ? `${text.slice(0, 79)}…` : text;
}

/** Of a name that nothing has. */
export function unknownName(what: string, name: string, known: readonly string[]): string {
  const all = known.length === 0 ? "there is none" : `there are ${known.join(", ")}`;
  return `must name ${what}, not ${valueText(name)}${didYouMean(name, known)}; ${all}`;
}
