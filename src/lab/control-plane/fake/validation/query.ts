/** Validates query parameters as Kubernetes does. */
import { ApiError, badRequest } from "../status.ts";

/** Checks `limit` and the combinations of `resourceVersionMatch`. Throws 400 or 422. */
export function checkListQuery(query: URLSearchParams): void {
  const limit = query.get("limit");
  if (limit !== null && limit !== "" && !/^-?\d+$/.test(limit))
    throw badRequest(`strconv.ParseInt: parsing ${JSON.stringify(limit)}: invalid syntax`);
  const match = query.get("resourceVersionMatch");
  if (match === null || match === "") return;
  const version = query.get("resourceVersion") ?? "";
  if (version === "") throw forbidden("resourceVersionMatch is forbidden unless resourceVersion is provided");
  if (query.get("continue")) throw forbidden("resourceVersionMatch is forbidden when continue is provided");
  if (match !== "Exact" && match !== "NotOlderThan")
    throw unsupported("ListOptions", "resourceVersionMatch", match, ["Exact", "NotOlderThan"]);
  if (match === "Exact" && version === "0")
    throw forbidden('resourceVersionMatch "exact" is forbidden for resourceVersion "0"');
}

/** `resourceVersionMatch` and `sendInitialEvents` must be used together. Throws 422. */
export function checkWatchQuery(query: URLSearchParams): void {
  const sendInitial = query.get("sendInitialEvents");
  if (sendInitial === null && query.get("resourceVersionMatch") !== null)
    throw forbidden("resourceVersionMatch is forbidden for watch unless sendInitialEvents is provided");
  if (sendInitial !== null && query.get("resourceVersionMatch") !== "NotOlderThan")
    throw forbidden("sendInitialEvents requires setting resourceVersionMatch to NotOlderThan");
}

/** Throws 422 for an unknown propagation policy. Valid ones have no effect on this server. */
export function checkDeleteQuery(query: URLSearchParams): void {
  const policy = query.get("propagationPolicy");
  const known = ["Foreground", "Background", "Orphan"];
  if (policy === null || known.includes(policy)) return;
  throw unsupported("DeleteOptions", "propagationPolicy", policy, [...known, "nil"]);
}

/** An apply patch requires a field manager, and other patches cannot be forced. Throws 422. */
export function checkPatchQuery(query: URLSearchParams, isApply: boolean): void {
  if (isApply && !query.get("fieldManager")) {
    const detail = "Required value: is required for apply patch";
    throw invalidOptions("PatchOptions", "fieldManager", "FieldValueRequired", detail);
  }
  if (!isApply && query.get("force") !== null) {
    const detail = "Forbidden: may not be specified for non-apply patch";
    throw invalidOptions("PatchOptions", "force", "FieldValueForbidden", detail);
  }
}

function forbidden(detail: string): ApiError {
  return invalidOptions("ListOptions", "resourceVersionMatch", "FieldValueForbidden", `Forbidden: ${detail}`);
}

function unsupported(kind: string, field: string, value: string, known: readonly string[]): ApiError {
  const values = known.map((each) => JSON.stringify(each)).join(", ");
  const message = `Unsupported value: ${JSON.stringify(value)}: supported values: ${values}`;
  return invalidOptions(kind, field, "FieldValueNotSupported", message);
}

function invalidOptions(kind: string, field: string, reason: string, message: string): ApiError {
  const text = `${kind}.meta.k8s.io "" is invalid: ${field}: ${message}`;
  return new ApiError(422, "Invalid", text, { causes: [{ field, reason, message }] });
}
