/** Query parameters that Kubernetes refuses. */
import { ApiError, badRequest } from "../status.ts";

/** Of a list: `limit`, and what `resourceVersionMatch` may stand with. Throws 400 and 422. */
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

/** Of a watch: `resourceVersionMatch` and `sendInitialEvents` belong together. Throws 422. */
export function checkWatchQuery(query: URLSearchParams): void {
  const sendInitial = query.get("sendInitialEvents");
  if (sendInitial === null && query.get("resourceVersionMatch") !== null)
    throw forbidden("resourceVersionMatch is forbidden for watch unless sendInitialEvents is provided");
  if (sendInitial !== null && query.get("resourceVersionMatch") !== "NotOlderThan")
    throw forbidden("sendInitialEvents requires setting resourceVersionMatch to NotOlderThan");
}

/** Of a delete: who cleans up is not decided here, but what nobody can do is refused. Throws 422. */
export function checkDeleteQuery(query: URLSearchParams): void {
  const policy = query.get("propagationPolicy");
  const known = ["Foreground", "Background", "Orphan"];
  if (policy === null || known.includes(policy)) return;
  throw unsupported("DeleteOptions", "propagationPolicy", policy, [...known, "nil"]);
}

/** Of a patch: an apply needs a manager, and only an apply may be forced. Throws 422. */
export function checkPatchQuery(query: URLSearchParams, isApply: boolean): void {
  if (isApply && !query.get("fieldManager")) {
    const why = "Required value: is required for apply patch";
    throw refusal("PatchOptions", "fieldManager", "FieldValueRequired", why);
  }
  if (!isApply && query.get("force") !== null) {
    const why = "Forbidden: may not be specified for non-apply patch";
    throw refusal("PatchOptions", "force", "FieldValueForbidden", why);
  }
}

function forbidden(why: string): ApiError {
  return refusal("ListOptions", "resourceVersionMatch", "FieldValueForbidden", `Forbidden: ${why}`);
}

function unsupported(kind: string, field: string, value: string, known: readonly string[]): ApiError {
  const values = known.map((each) => JSON.stringify(each)).join(", ");
  const message = `Unsupported value: ${JSON.stringify(value)}: supported values: ${values}`;
  return refusal(kind, field, "FieldValueNotSupported", message);
}

function refusal(kind: string, field: string, reason: string, message: string): ApiError {
  const text = `${kind}.meta.k8s.io "" is invalid: ${field}: ${message}`;
  return new ApiError(422, "Invalid", text, { causes: [{ field, reason, message }] });
}
