/** Server-side apply, without conflict detection. */
import { asMap, isMap, type Json, type JsonMap, own } from "../json.ts";
import { type ListKinds, sameItem } from "./list-kinds.ts";

/**
 * Merges a manager's configuration into the live object, and removes the fields that the manager no longer
 * sets. If two managers set a field, the last one wins, as with `--force-conflicts`.
 * @param previous the manager's last applied configuration, if any
 */
export function serverSideApply(
  live: JsonMap,
  previous: JsonMap | undefined,
  applied: JsonMap,
  lists: ListKinds,
): JsonMap {
  const remaining = previous === undefined ? live : withoutFields(live, previous, applied, lists, []);
  return asMap(merge(remaining, applied, lists, []));
}

function merge(live: Json | undefined, applied: Json, lists: ListKinds, path: readonly string[]): Json {
  if (isMap(applied)) {
    const merged: JsonMap = isMap(live) ? { ...live } : {};
    for (const [field, value] of Object.entries(applied)) {
      if (value === null || value === undefined || field === "__proto__") continue;
      merged[field] = merge(own(merged, field), value, lists, [...path, field]);
    }
    return merged;
  }
  if (!Array.isArray(applied) || !Array.isArray(live)) return applied;
  const kind = lists(path);
  if (kind === "atomic") return applied;
  if (kind === "set") return [...live, ...applied.filter((item) => !live.includes(item))];
  const merged = [...live];
  for (const item of applied) {
    const index = merged.findIndex((existing) => sameItem(existing, item, kind));
    if (index < 0) merged.push(item);
    else merged[index] = merge(merged[index], item, lists, path);
  }
  return merged;
}

/** Removes the leaves that are in `previous` but not in `applied`, and maps or lists left empty by that. */
function withoutFields(
  live: JsonMap,
  previous: JsonMap,
  applied: JsonMap,
  lists: ListKinds,
  path: readonly string[],
): JsonMap {
  const remaining: JsonMap = { ...live };
  for (const [field, old] of Object.entries(previous)) {
    const current = live[field];
    if (old === undefined || current === undefined) continue;
    const rest = withoutValue(current, old, applied[field], lists, [...path, field]);
    if (rest === undefined) delete remaining[field];
    else remaining[field] = rest;
  }
  return remaining;
}

function withoutValue(
  live: Json,
  old: Json,
  applied: Json | undefined,
  lists: ListKinds,
  path: readonly string[],
): Json | undefined {
  if (isMap(live) && isMap(old)) {
    const rest = withoutFields(live, old, asMap(applied), lists, path);
    return applied === undefined && Object.keys(rest).length === 0 ? undefined : rest;
  }
  const kind = lists(path);
  if (!Array.isArray(live) || !Array.isArray(old) || kind === "atomic")
    return applied === undefined ? undefined : live;
  const appliedItems = Array.isArray(applied) ? applied : [];
  const rest = live.flatMap((item) => remainingItem(item, old, appliedItems, lists, path));
  return applied === undefined && rest.length === 0 ? undefined : rest;
}

function remainingItem(
  item: Json,
  old: Json[],
  applied: Json[],
  lists: ListKinds,
  path: readonly string[],
): Json[] {
  const kind = lists(path);
  const same = (other: Json): boolean =>
    typeof kind === "string" ? item === other : sameItem(item, other, kind);
  const oldItem = old.find(same);
  if (oldItem === undefined) return [item];
  const appliedItem = applied.find(same);
  if (appliedItem === undefined) return [];
  return isMap(item) ? [withoutFields(item, asMap(oldItem), asMap(appliedItem), lists, path)] : [item];
}
