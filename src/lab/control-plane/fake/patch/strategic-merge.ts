/** Strategic merge patch: a JSON merge patch with directives, which merges built-in lists by key. */
import { equal, isMap, type Json, type JsonMap, own } from "../json.ts";
import { type ListKind, type ListKinds, sameItem } from "./list-kinds.ts";

const DELETE_FROM = "$deleteFromPrimitiveList/";

/**
 * Does not mutate `target`. Supports `$patch: replace|delete|merge` in maps and keyed list items, and
 * `$deleteFromPrimitiveList/FIELD`. Ignores `$setElementOrder/FIELD` and `$retainKeys`.
 */
export function strategicMerge(target: JsonMap, patch: JsonMap, lists: ListKinds): JsonMap {
  return mergeMaps(target, patch, lists, []);
}

function mergeMaps(target: JsonMap, patch: JsonMap, lists: ListKinds, path: readonly string[]): JsonMap {
  if (patch.$patch === "delete") return {};
  const merged: JsonMap = patch.$patch === "replace" ? {} : { ...target };
  for (const [field, value] of Object.entries(patch)) {
    if (field.startsWith(DELETE_FROM)) deleteScalars(merged, field.slice(DELETE_FROM.length), value);
    else if (field.startsWith("$") || field === "__proto__") continue;
    else if (value === null || value === undefined) delete merged[field];
    else merged[field] = mergeValue(own(merged, field), value, lists, [...path, field]);
  }
  return merged;
}

function mergeValue(target: Json | undefined, patch: Json, lists: ListKinds, path: readonly string[]): Json {
  if (isMap(patch)) return mergeMaps(isMap(target) ? target : {}, patch, lists, path);
  if (!Array.isArray(patch)) return patch;
  return mergeLists(Array.isArray(target) ? target : [], patch, lists, path);
}

function mergeLists(target: Json[], patch: Json[], lists: ListKinds, path: readonly string[]): Json[] {
  const kind: ListKind = lists(path);
  if (kind === "atomic") return patch;
  if (kind === "set") return [...target, ...patch.filter((item) => !target.includes(item))];
  const replaces = patch.some((item) => isMap(item) && item.$patch === "replace");
  let merged = replaces ? [] : [...target];
  for (const item of patch) {
    if (!isMap(item) || item.$patch === "replace") continue;
    const index = merged.findIndex((present) => sameItem(present, item, kind));
    if (item.$patch === "delete") merged = merged.filter((present) => !sameItem(present, item, kind));
    else if (index < 0) merged.push(mergeMaps({}, item, lists, path));
    else merged[index] = mergeValue(merged[index], item, lists, path);
  }
  return merged;
}

function deleteScalars(merged: JsonMap, field: string, gone: Json | undefined): void {
  const present = merged[field];
  if (!Array.isArray(present) || !Array.isArray(gone)) return;
  merged[field] = present.filter((item) => !gone.some((other) => equal(item, other)));
}
