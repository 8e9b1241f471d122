/** The client's errors. Each message states what failed, why and, if known, how to fix it. */

/** `code` is stable and may be compared. The message may change. */
export abstract class KubeError extends Error {
  readonly code: string;

  constructor(code: string, message: string, options: ErrorOptions = {}) {
    super(message, options);
    this.name = new.target.name;
    this.code = code;
  }
}

/**
 * The credentials or kubeconfig are missing, malformed or unsupported. The message never quotes the file,
 * which contains secrets. Codes: `NoCluster`, `Unreadable`, `Malformed`, `Unsupported`.
 */
export class ConfigError extends KubeError {}

/** The server did not respond. `code` is usually Node.js's, such as `ECONNREFUSED`. */
export class UnreachableError extends KubeError {}

/** The TLS handshake failed. `code` is Node.js's, such as `CERT_HAS_EXPIRED`. */
export class TlsError extends KubeError {}

/** An unusable response. Codes: `NotJson`, `NotHttp`, `TooLarge`, `CutOff`, `Silent`, `NoToken`. */
export class ProtocolError extends KubeError {}

export interface StatusErrorOptions extends ErrorOptions {
  readonly retryAfterMs?: number | undefined;
  readonly isWatchEvent?: boolean | undefined;
}

/** The server responded with an error. `code` is the Status object's reason, such as `NotFound`. */
export class StatusError extends KubeError {
  /** The HTTP status, or the code inside an ERROR event of a watch. */
  readonly status: number;
  /** The delay that the server asked for, if any. */
  readonly retryAfterMs: number | undefined;
  /** Whether it arrived as an ERROR event in an established watch. */
  readonly isWatchEvent: boolean;

  constructor(status: number, code: string, message: string, options: StatusErrorOptions = {}) {
    super(code, message, options);
    this.status = status;
    this.retryAfterMs = options.retryAfterMs;
    this.isWatchEvent = options.isWatchEvent ?? false;
  }
}

/** Whether the resource version or continue token is too old, so that the caller must list again. */
export function isExpired(error: unknown): boolean {
  return error instanceof StatusError && error.status === 410;
}

/** Whether the object does not exist, or its CRD is not installed. */
export function isNotFound(error: unknown): boolean {
  return error instanceof StatusError && error.status === 404;
}

/** Whether the resource version is stale, or the name is already taken. */
export function isConflict(error: unknown): boolean {
  return error instanceof StatusError && error.status === 409;
}

export function isForbidden(error: unknown): boolean {
  return error instanceof StatusError && error.status === 403;
}

/** For `catch`: a missing object or resource becomes undefined. */
export function ignoreNotFound(error: unknown): undefined {
  if (!isNotFound(error)) throw error;
}

/** For `catch`, where the caller can do without an object that is missing or that it may not read. */
export function ignoreUnreadable(error: unknown): undefined {
  if (!isForbidden(error)) ignoreNotFound(error);
}
