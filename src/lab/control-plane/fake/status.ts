/** Errors in the form of Kubernetes `Status` objects. */
import type { JsonMap } from "./json.ts";

/** A validation error of one field. `reason` is a Kubernetes cause type, such as `FieldValueRequired`. */
export interface FieldIssue {
  readonly field: string;
  readonly reason: string;
  readonly message: string;
}

/** Identifies a resource in error messages. */
export interface ResourceName {
  readonly group: string;
  readonly plural: string;
  readonly kind: string;
}

/** A failed request. `code` becomes the Status reason, and `httpStatus` the Status code. */
export class ApiError extends Error {
  override readonly name = "ApiError";
  readonly httpStatus: number;
  readonly code: string;
  readonly details: JsonMap;

  constructor(httpStatus: number, code: string, message: string, details: JsonMap = {}) {
    super(message);
    this.httpStatus = httpStatus;
    this.code = code;
    this.details = details;
  }

  toStatus(): JsonMap {
    return {
      kind: "Status",
      apiVersion: "v1",
      metadata: {},
      status: "Failure",
      message: this.message,
      reason: this.code,
      details: this.details,
      code: this.httpStatus,
    };
  }
}

/** 400: the body cannot be decoded as its kind. If a patch produced the body, `ofPatch` makes it a 422. */
export class DecodeError extends ApiError {
  readonly #field: string;

  /** @param field the field to blame in `ofPatch` */
  constructor(message: string, field = "patch") {
    super(400, "BadRequest", message);
    this.#field = field;
  }

  ofPatch(): ApiError {
    const causes = [{ field: this.#field, reason: "FieldValueInvalid", message: this.message }];
    return new ApiError(422, "Invalid", ` "" is invalid: ${this.#field}: ${this.message}`, { causes });
  }
}

/** `peers.kilo.squat.ai`, or `nodes` in the core group. */
export function qualified(group: string, plural: string): string {
  return group === "" ? plural : `${plural}.${group}`;
}

export function badRequest(message: string): ApiError {
  return new ApiError(400, "BadRequest", message);
}

export function notFound(of: ResourceName, name: string): ApiError {
  const message = `${qualified(of.group, of.plural)} "${name}" not found`;
  return new ApiError(404, "NotFound", message, { name, group: of.group, kind: of.plural });
}

/** 404 for an unsupported path. @param instead suggests an alternative */
export function notServed(what: string, instead: string): ApiError {
  const message = `cannot serve ${what}: this is the lab's embedded API server (${instead})`;
  return new ApiError(404, "NotFound", message, {
    causes: [{ reason: "UnexpectedServerResponse", message }],
  });
}

export function methodNotAllowed(method: string, path: string): ApiError {
  const message = `cannot ${method} ${path}: the lab's embedded API server does not serve this method here`;
  return new ApiError(405, "MethodNotAllowed", message);
}

export function alreadyExists(of: ResourceName, name: string): ApiError {
  const message = `${qualified(of.group, of.plural)} "${name}" already exists`;
  return new ApiError(409, "AlreadyExists", message, { name, group: of.group, kind: of.plural });
}

/** The object changed since the client read it, or a precondition failed. */
export function conflict(of: ResourceName, name: string, detail: string): ApiError {
  const message = `Operation cannot be fulfilled on ${qualified(of.group, of.plural)} "${name}": ${detail}`;
  return new ApiError(409, "Conflict", message, { name, group: of.group, kind: of.plural });
}

/** A resourceVersion or continue token is older than the event history. */
export function expired(message: string): ApiError {
  return new ApiError(410, "Expired", message);
}

/** The object failed validation. */
export function invalid(of: ResourceName, name: string, issues: readonly FieldIssue[]): ApiError {
  const causes = issues.map(({ field, reason, message }) => ({ reason, message, field }));
  const texts = issues.map((issue) => `${issue.field}: ${issue.message}`);
  const detail = texts.length === 1 ? texts[0] : `[${texts.join(", ")}]`;
  const message = `${qualified(of.group, of.kind)} "${name}" is invalid: ${detail}`;
  return new ApiError(422, "Invalid", message, { name, group: of.group, kind: of.kind, causes });
}

/** The resourceVersion is newer than the store's, for example because the server lost its data. */
export function resourceVersionTooLarge(requested: number, current: number): ApiError {
  const message = `Too large resource version: ${requested}, current: ${current}`;
  const causes = [{ reason: "ResourceVersionTooLarge", message: "Too large resource version" }];
  return new ApiError(504, "Timeout", message, { causes, retryAfterSeconds: 1 });
}
