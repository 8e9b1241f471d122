/** The last sections of a plan: problems, unresolved DNS names and nested prefixes. */
import type { NestedPrefix, Problem, UnresolvedName } from "../../mesh/index.ts";
import { count, hanging, section } from "./text.ts";

/** The number of input objects of each kind that the planner does not read. */
export type Ignored = ReadonlyMap<string, number>;

interface Findings {
  readonly ready: boolean;
  readonly problems: readonly Problem[];
  readonly unresolved: readonly UnresolvedName[];
  readonly nested?: readonly NestedPrefix[] | undefined;
}

/** With an `old` plan, new entries are marked `+` and those that are gone `-`. */
export function problemSections(plan: Findings, ignored: Ignored, old?: Findings): string[][] {
  const lines = <T>(
    list: (of: Findings) => readonly T[],
    key: (item: T) => string,
    text: (item: T) => string,
  ) => {
    if (old === undefined) return list(plan).flatMap((item) => hanging(text(item)));
    const { isNew, isGone } = compareBy(list(plan), list(old), key);
    return [
      ...list(plan).flatMap((item) => marked(isNew(item) ? "+" : " ", text(item))),
      ...list(old)
        .filter(isGone)
        .flatMap((item) => marked("-", text(item))),
    ];
  };
  const skipped = [...ignored].map(
    ([kind, number]) => `${old ? "  " : ""}ignored ${count(number, "object")} of kind ${kind}`,
  );
  const names = lines((of) => of.unresolved, nameKey, unresolvedText);
  const nested = lines((of) => of.nested ?? [], nestedText, nestedText);
  return [
    section(old ? "Problems (+ new, - gone)" : "Problems", [
      ...lines(listedProblems, problemKey, problemText),
      ...skipped,
    ]),
    ...(names.length > 0 ? [section("Unresolved DNS names", names)] : []),
    ...(nested.length > 0
      ? [section("Nested prefixes (both are kept, and the longest match wins)", nested)]
      : []),
  ];
}

function marked(mark: string, text: string): string[] {
  const [first, ...more] = hanging(text, 4);
  return [`${mark} ${first}`, ...more];
}

/** Unresolved names have their own section, and the headline has the problems of a host outside the mesh. */
function listedProblems({ ready, problems }: Findings): Problem[] {
  return problems.filter(
    ({ object, reason }) => reason !== "name-unresolved" && (ready || object.kind !== "Host"),
  );
}

/** Ends with the code that logs and metrics use. */
export function problemText({ object, reason, message }: Problem): string {
  const name = object.kind === "Option" ? `--${object.name}` : object.name;
  return `${object.kind} ${name}: ${message} (${reason})`;
}

function unresolvedText({ name, owner, decidesLeaderOf }: UnresolvedName): string {
  const leader = decidesLeaderOf === undefined ? "" : `, which also decides the leader of ${decidesLeaderOf}`;
  return `${name}: endpoint of ${owner.kind} ${owner.name}${leader} (pass --resolve ${name}=IP)`;
}

function nestedText({ inner, innerOwner, outer, outerOwner, count: number }: NestedPrefix): string {
  const more = number > 1 ? ` and ${number - 1} more` : "";
  return `${inner.text} of ${innerOwner.kind} ${innerOwner.name}${more}, in ${outer.text} of ${outerOwner.kind} ${outerOwner.name}`;
}

/** `isNew` applies to items of `current`, and `isGone` to items of `old`. */
export function compareBy<T>(current: readonly T[], old: readonly T[], key: (item: T) => string) {
  const [currentKeys, oldKeys] = [new Set(current.map(key)), new Set(old.map(key))];
  return { isNew: (item: T) => !oldKeys.has(key(item)), isGone: (item: T) => !currentKeys.has(key(item)) };
}

/** Ignores durations in the message, so that a problem stays the same as it ages. */
export function problemKey({ object, reason, message }: Problem): string {
  return [object.kind, object.name, reason, message.replaceAll(/\d+ s\b/g, "")].join("\0");
}

export function nameKey({ name, owner, decidesLeaderOf }: UnresolvedName): string {
  return [name, owner.kind, owner.name, decidesLeaderOf ?? ""].join("\0");
}
