/** What the user can select. The map, the tables and the URL name things in the same way. */
import type { End } from "../api/index.ts";

export type Selection =
  | End
  /** The name of the default location is empty. */
  | { readonly kind: "Location"; readonly name: string }
  /** A joined cluster. */
  | { readonly kind: "Cluster"; readonly name: string }
  | { readonly kind: "Tunnel"; readonly ends: readonly [End, End] };

export function isEnd(selection: Selection | undefined): selection is End {
  return selection?.kind === "Node" || selection?.kind === "Peer";
}

/** Identifies a selection in the URL and in queries: `node/a`, `location/`, `tunnel/node/a/peer/b`. */
export function selectionKey(selection: Selection): string {
  const name = selection.kind === "Tunnel" ? selection.ends.map(selectionKey).join("/") : selection.name;
  return `${selection.kind.toLowerCase()}/${name}`;
}

/** The inverse of `selectionKey`. Only the name of a location can be empty or contain a slash. */
export function parseSelection(key: string): Selection | undefined {
  const [kind, ...parts] = key.split("/");
  const name = parts.join("/");
  if (kind === "location" && parts.length > 0) return { kind: "Location", name };
  if (kind === "tunnel") {
    const [a, b] = [parts.slice(0, 2), parts.slice(2)].map((end) => parseSelection(end.join("/")));
    return isEnd(a) && isEnd(b) ? { kind: "Tunnel", ends: [a, b] } : undefined;
  }
  const known = (["Node", "Peer", "Cluster"] as const).find((each) => each.toLowerCase() === kind);
  return known && parts.length === 1 && name !== "" ? { kind: known, name } : undefined;
}

/** The order of a tunnel's ends does not matter. */
export function isSameSelection(a: Selection | undefined, b: Selection | undefined): boolean {
  if (a === undefined || b === undefined) return false;
  if (a.kind !== "Tunnel") return a.kind === b.kind && a.name === b.name;
  const covers = (x: typeof a, y: typeof a) =>
    x.ends.every((end) => y.ends.some((other) => isSameSelection(end, other)));
  return b.kind === "Tunnel" && covers(a, b) && covers(b, a);
}
