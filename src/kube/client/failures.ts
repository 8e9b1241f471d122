/** Converts error responses and connection failures to KubeErrors whose messages suggest a fix. */
import { type KubeError, StatusError, TlsError, UnreachableError } from "../errors.ts";
import { fieldsOf } from "../json.ts";
import { type Operation, operationText } from "../resources.ts";

export interface ErrorResponse {
  readonly status: number;
  readonly body: Buffer;
  readonly retryAfterMs?: number | undefined;
  /** The origin of the credentials, for example `kubeconfig /etc/k, context c`. */
  readonly source: string;
}

/** Converts a response that is not 2xx. Its body need not be a Status object. */
export function statusErrorFromResponse(operation: Operation, response: ErrorResponse): StatusError {
  const status = parseStatus(response.body);
  return makeStatusError(operation, response.source, {
    code: response.status,
    reason: status?.reason ?? REASONS[response.status] ?? `Http${response.status}`,
    message: status?.message ?? bodyExcerpt(response.body),
    retryAfterMs: response.retryAfterMs ?? status?.retryAfterMs,
  });
}

/** Converts the object of a watch's ERROR event. */
export function statusErrorFromEvent(operation: Operation, object: unknown, source: string): StatusError {
  const status = readStatus(object);
  return makeStatusError(operation, source, {
    code: status?.code ?? 500,
    reason: status?.reason ?? "Unknown",
    message: status?.message ?? "the server sent an ERROR event without a Status",
    retryAfterMs: status?.retryAfterMs,
    isWatchEvent: true,
  });
}

/** Parses a Retry-After header, in seconds or as a date, to milliseconds from `now`. */
export function parseRetryAfter(header: string | undefined, now: number): number | undefined {
  if (header === undefined) return undefined;
  if (/^\d{1,6}$/.test(header)) return Number(header) * 1_000;
  const date = Date.parse(header);
  return Number.isNaN(date) ? undefined : Math.max(0, date - now);
}

interface Failure {
  readonly code: number;
  readonly reason: string;
  readonly message: string;
  readonly retryAfterMs?: number | undefined;
  readonly isWatchEvent?: boolean | undefined;
}

/** Reasons for responses without a Status object, such as those of a proxy. */
const REASONS: Readonly<Record<number, string>> = {
  400: "BadRequest",
  401: "Unauthorized",
  403: "Forbidden",
  404: "NotFound",
  405: "MethodNotAllowed",
  409: "Conflict",
  410: "Expired",
  413: "RequestEntityTooLarge",
  415: "UnsupportedMediaType",
  422: "Invalid",
  429: "TooManyRequests",
  500: "InternalError",
  503: "ServiceUnavailable",
  504: "Timeout",
};

/** How much of a body that is not a Status is quoted. This is enough to recognize a proxy's error page. */
const QUOTED_BYTES = 200;

/**
 * A message from a webhook or proxy can be very long and is repeated in the log at each retry. This many
 * characters still hold a list of forbidden fields.
 */
const MAX_MESSAGE_LENGTH = 2_000;
const MAX_REASON_LENGTH = 100;

function truncate(text: string, limit: number): string {
  return text.length > limit ? `${text.slice(0, limit)}…` : text;
}

function makeStatusError(operation: Operation, source: string, failure: Failure): StatusError {
  const reason = truncate(failure.reason, MAX_REASON_LENGTH);
  const serverMessage = truncate(failure.message, MAX_MESSAGE_LENGTH);
  const detail = serverMessage === "" ? reason : `${serverMessage} (${reason})`;
  const advice = adviceFor(operation, source, failure);
  const message = `cannot ${operationText(operation)}: ${failure.code} ${detail}${advice === "" ? "" : `; ${advice}`}`;
  return new StatusError(failure.code, failure.reason, message, failure);
}

function adviceFor(operation: Operation, source: string, { code, message }: Failure): string {
  if (code === 403 && ANONYMOUS.test(message)) {
    return `the API server received no credentials: check that ${source} has a token or client certificate`;
  }
  if (code === 403 && !DENIED_BY_AUTHORIZER.test(message)) {
    return "this is not a missing permission: an admission rule or a proxy denied this request";
  }
  if (code === 403 && message.includes(" cannot impersonate ")) {
    return `grant the verb "impersonate" with RBAC, or do not impersonate in ${source}`;
  }
  if (code === 401) {
    return `the API server rejected the credentials: check that the token or client certificate of ${source} is valid and has not expired`;
  }
  if (code === 403)
    return `grant it with RBAC: ${requiredRule(operation)}, bound to the account of ${source}`;
  if (code === 404 && operation.name === undefined && operation.resource.group !== "") {
    const { plural, group } = operation.resource;
    return `the server has no such resource: install the CustomResourceDefinition ${plural}.${group}`;
  }
  return "";
}

/** Every authorizer (RBAC, Node, webhook) includes this phrase in a denial. Admission denials do not. */
const DENIED_BY_AUTHORIZER = /\bUser "[^"]*" cannot /;

const ANONYMOUS = /\bUser "system:anonymous" cannot /;

function requiredRule({ verb, resource, subresource, namespace }: Operation): string {
  const kind = namespace === undefined ? "ClusterRole" : `Role in ${namespace}`;
  const target = subresource === undefined ? resource.plural : `${resource.plural}/${subresource}`;
  return `a ${kind} with apiGroups ["${resource.group}"], resources ["${target}"], verbs ["${verb}"]`;
}

interface ParsedStatus {
  readonly code?: number | undefined;
  readonly reason?: string | undefined;
  readonly message?: string | undefined;
  readonly retryAfterMs?: number | undefined;
}

function parseStatus(body: Buffer): ParsedStatus | undefined {
  try {
    return readStatus(JSON.parse(body.toString("utf8")));
  } catch {
    return undefined;
  }
}

function readStatus(value: unknown): ParsedStatus | undefined {
  const { kind, code, reason, message, details } = fieldsOf(value);
  if (kind !== "Status") return undefined;
  return {
    code: typeof code === "number" ? code : undefined,
    reason: typeof reason === "string" && reason !== "" ? reason : undefined,
    message: typeof message === "string" ? message : undefined,
    retryAfterMs: retryAfterOf(details),
  };
}

function retryAfterOf(details: unknown): number | undefined {
  const seconds = fieldsOf(details).retryAfterSeconds;
  return typeof seconds === "number" && seconds > 0 ? seconds * 1_000 : undefined;
}

function bodyExcerpt(body: Buffer): string {
  return body.subarray(0, QUOTED_BYTES).toString("utf8").replace(/\s+/g, " ").trim();
}

/** A proxy did not provide a connection. The message continues `cannot list nodes: `. */
export class ProxyFailure extends Error {
  readonly code = "ProxyFailed";
}

/** Context for the error message. */
interface Attempt {
  /** For example `list nodes`. */
  readonly action: string;
  readonly server: string;
  /** The origin of the address and credentials. */
  readonly source: string;
}

/** Converts a Node.js socket or TLS error, which becomes the `cause`. */
export function connectionError(attempt: Attempt, error: unknown): KubeError {
  const code = codeOf(error);
  const advice = tlsAdvice(code, attempt.source);
  if (advice !== undefined) {
    const message = `cannot ${attempt.action}: TLS with the API server ${attempt.server} failed (${code}); ${advice}`;
    return new TlsError(code, message, { cause: error });
  }
  const message = `cannot ${attempt.action}: no response from the API server ${attempt.server} (${code}); ${networkAdvice(code, attempt.source)}`;
  return new UnreachableError(code, message, { cause: error });
}

const UNKNOWN_CA = new Set([
  "UNABLE_TO_VERIFY_LEAF_SIGNATURE",
  "UNABLE_TO_GET_ISSUER_CERT",
  "UNABLE_TO_GET_ISSUER_CERT_LOCALLY",
  "SELF_SIGNED_CERT_IN_CHAIN",
  "DEPTH_ZERO_SELF_SIGNED_CERT",
  "CERT_SIGNATURE_FAILURE",
  "CERT_UNTRUSTED",
  "INVALID_CA",
]);

function tlsAdvice(code: string, source: string): string | undefined {
  if (UNKNOWN_CA.has(code)) {
    return `its certificate is not signed by the CA of ${source}: set certificate-authority-data to the cluster's CA`;
  }
  if (code === "CERT_HAS_EXPIRED") {
    return "its certificate has expired: renew it, and check this machine's clock";
  }
  if (code === "CERT_NOT_YET_VALID") return "its certificate is not valid yet: check this machine's clock";
  if (code === "ERR_TLS_CERT_ALTNAME_INVALID") {
    return "its certificate is for other names: use one of them as the address, or set tls-server-name in the kubeconfig";
  }
  if (code === "EPROTO" || /^ERR_SSL_(WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG|HTTP_REQUEST)/.test(code)) {
    return "it does not use TLS on this port: check the scheme and port of the address";
  }
  if (/^ERR_SSL_.*ALERT/.test(code)) {
    return `it rejected the client certificate of ${source}: check that the certificate is signed by the cluster's client CA and has not expired`;
  }
  return /^ERR_(SSL|TLS|OSSL)/.test(code) ? "check the certificates and keys" : undefined;
}

function networkAdvice(code: string, source: string): string {
  if (code === "ENOTFOUND" || code === "EAI_AGAIN") {
    return `its name does not resolve: check the address in ${source} and this machine's DNS`;
  }
  if (code === "ECONNRESET" || code === "EPIPE") {
    return `it closed the connection: check that it is running and accepts the client certificate of ${source}, if there is one`;
  }
  return `check that it is running, that the address in ${source} is correct, and that no firewall blocks it`;
}

/** An AggregateError from trying several addresses takes the code of its first error. */
export function codeOf(error: unknown): string {
  const { code, errors } = fieldsOf(error);
  if (typeof code === "string" && code !== "") return code;
  return Array.isArray(errors) && errors.length > 0 ? codeOf(errors[0]) : "UNKNOWN";
}
