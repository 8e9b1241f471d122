/** Parses an AdmissionReview (admission.k8s.io/v1) and decides the response, without I/O. */
import { fieldsOf, type RawObject } from "../../kube/index.ts";

/** An error or warning about one field. */
export interface Finding {
  /** A Kubernetes field path, such as `spec.allowedIPs[1]`. */
  readonly field: string;
  readonly message: string;
  /** True for an error that rejects the object, false for a warning. */
  readonly rejects: boolean;
}

/** Validates one object. */
export type Reviewer = (object: RawObject) => readonly Finding[];

/** Keyed by kind and group: `Peer.kilo.squat.ai`. */
export type Reviewers = Readonly<Record<string, Reviewer>>;

export interface AdmissionRequest {
  readonly uid: string;
  readonly operation: string;
  readonly kind: { readonly group: string; readonly kind: string };
  readonly object?: RawObject | undefined;
  readonly oldObject?: RawObject | undefined;
}

export interface AdmissionResponse {
  readonly uid: string;
  readonly allowed: boolean;
  readonly status?: object | undefined;
  readonly warnings?: readonly string[] | undefined;
}

/** The API server truncates warnings beyond 4096 bytes in total, and the first few findings are enough. */
const MAX_REPORTED_FINDINGS = 10;

/**
 * Rejects an object only for errors that its previous version did not have, and warns about the others. This
 * is the API server's "validation ratcheting". Without it, an invalid object could not have a finalizer
 * removed or be fixed one field at a time.
 */
export function reviewRequest(request: AdmissionRequest, reviewers: Reviewers): AdmissionResponse {
  const { uid, kind, object, oldObject } = request;
  const reviewer = reviewers[`${kind.kind}.${kind.group}`];
  // A deletion has no object.
  if (object === undefined || reviewer === undefined) return { uid, allowed: true };
  const findings = reviewer(object);
  const before = new Set(oldObject === undefined ? [] : reviewer(oldObject).map(({ message }) => message));
  const errors = findings.filter(({ rejects, message }) => rejects && !before.has(message));
  if (errors.length === 0) return { uid, allowed: true, ...warningsOf(findings) };
  const reported = errors.slice(0, MAX_REPORTED_FINDINGS).map(textOf);
  const more = errors.length - reported.length;
  return {
    uid,
    allowed: false,
    status: {
      code: 422,
      reason: "Invalid",
      message: [...reported, ...(more > 0 ? [`and ${more} more`] : [])].join("; "),
      details: {
        name: object.metadata.name,
        group: kind.group,
        kind: kind.kind,
        causes: errors
          .slice(0, MAX_REPORTED_FINDINGS)
          .map(({ field, message }) => ({ reason: "FieldValueInvalid", field, message })),
      },
    },
  };
}

function warningsOf(findings: readonly Finding[]): Pick<AdmissionResponse, "warnings"> {
  return findings.length === 0 ? {} : { warnings: findings.slice(0, MAX_REPORTED_FINDINGS).map(textOf) };
}

function textOf({ field, message }: Finding): string {
  return `${field}: ${message}`;
}

export const REVIEW_VERSION = "admission.k8s.io/v1";

/** A malformed request. The message is sent to the client. */
export class ReviewError extends Error {
  readonly code = "review";
}

/** Any client that can reach the port can send a body, so nothing about it is assumed. @throws ReviewError */
export function parseReview(text: string): AdmissionRequest {
  const { apiVersion, kind, request } = fieldsOf(parse(text));
  if (apiVersion !== REVIEW_VERSION || kind !== "AdmissionReview") {
    throw new ReviewError(`invalid request: expected an AdmissionReview of ${REVIEW_VERSION}`);
  }
  const { uid, operation, kind: ofKind, object, oldObject } = fieldsOf(request);
  if (typeof uid !== "string" || uid === "") throw new ReviewError("invalid request: request.uid is missing");
  const { group, kind: name } = fieldsOf(ofKind);
  return {
    uid,
    operation: String(operation),
    kind: { group: String(group ?? ""), kind: String(name ?? "") },
    object: objectOf(object),
    oldObject: objectOf(oldObject),
  };
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (cause) {
    throw new ReviewError("invalid request: the body is not JSON", { cause });
  }
}

/** An object that is created with `generateName` has no name yet. */
function objectOf(value: unknown): RawObject | undefined {
  if (value === undefined || value === null) return undefined;
  if (typeof value !== "object")
    throw new ReviewError("invalid request: object and oldObject must be JSON objects");
  const metadata = fieldsOf(fieldsOf(value).metadata);
  const name = typeof metadata.name === "string" ? metadata.name : "";
  return { ...value, metadata: { ...metadata, name } };
}
