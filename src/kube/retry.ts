/** When to retry a failed request to the API server. The longest delay depends on the kind of failure. */
import { backoffDelay, type RetryPolicy } from "../runtime/index.ts";
import { isForbidden, isNotFound, StatusError, UnreachableError } from "./errors.ts";

/** The same as client-go's reflector, so that a restarted server sees the usual load. */
const INITIAL_DELAY_MS = 800;

/** For failures that cost the server something: overload, denied requests and failed TLS handshakes. */
const MAX_DELAY_MS = 30_000;

/**
 * For a server that is unreachable or starting. Attempts are cheap then, and changes made during an outage
 * should take effect within 5 s of its end.
 */
const MAX_UNREACHABLE_DELAY_MS = 3_000;

/** For a resource that is not installed, so that the mesh comes up soon after its CRD does. */
const MAX_NOT_FOUND_DELAY_MS = 10_000;

/** For an optional permission, which some clusters never grant. */
const MAX_FORBIDDEN_DELAY_MS = 10 * 60_000;

/**
 * How long after being unreachable a server counts as starting. kube-apiserver responds with 403 while it
 * loads its roles and with 404 until it serves its CRDs, about 10 s in total on a busy machine.
 */
const STARTUP_GRACE_MS = 60_000;

/** How long 403 responses must persist before an optional permission is retried only rarely. */
const PERSISTENT_DENIAL_MS = 60_000;

/**
 * Consecutive denials after which a permission counts as missing. They take about 10 s, which is enough for a
 * starting server to load its roles.
 */
export const DENIALS_UNTIL_MISSING_PERMISSION = 5;

/**
 * Returns a jittered delay in milliseconds, added to the server's Retry-After if there is one.
 * @param failures consecutive failures, at least 1
 * @param starting whether the server was recently unreachable
 */
export function retryDelay(failures: number, error: unknown, random: () => number, starting = false): number {
  const retryAfterMs = error instanceof StatusError ? (error.retryAfterMs ?? 0) : 0;
  const options = { initialMs: INITIAL_DELAY_MS, maxMs: maxDelay(error, starting), random };
  return Math.min(retryAfterMs, MAX_DELAY_MS) + backoffDelay(failures, options);
}

/** Returns 5 to 10 minutes in milliseconds, for an optional permission that an administrator must grant. */
function forbiddenDelay(random: () => number): number {
  return MAX_FORBIDDEN_DELAY_MS * (0.5 + 0.5 * random());
}

function maxDelay(error: unknown, starting: boolean): number {
  const overloaded = error instanceof StatusError && error.status === 429;
  if (error instanceof UnreachableError || (starting && !overloaded)) return MAX_UNREACHABLE_DELAY_MS;
  return isNotFound(error) ? MAX_NOT_FOUND_DELAY_MS : MAX_DELAY_MS;
}

/** Backoff that recovers quickly after the API server restarts. */
export class ApiRetryPolicy implements RetryPolicy {
  readonly #random: () => number;
  readonly #optional: boolean;
  #failures = 0;
  #wasUnreachable = false;
  #lastUnreachableAt = Number.NEGATIVE_INFINITY;
  /** The start of the current unbroken series of 403 responses. */
  #forbiddenSince: number | undefined;

  /**
   * @param random uniform in [0, 1)
   * @param optional the caller works without the resource, so a missing permission is retried rarely
   */
  constructor(random: () => number, optional = false) {
    this.#random = random;
    this.#optional = optional;
  }

  succeeded(): void {
    this.#failures = 0;
    this.#forbiddenSince = undefined;
  }

  failed(error: unknown, at: number): number {
    const unreachable = error instanceof UnreachableError;
    // The first response after an outage is often a 410. It must not inherit the outage's long delay.
    this.#failures = this.#wasUnreachable && !unreachable ? 1 : this.#failures + 1;
    this.#wasUnreachable = unreachable;
    if (unreachable) this.#lastUnreachableAt = at;
    const starting = at - this.#lastUnreachableAt < STARTUP_GRACE_MS;
    this.#forbiddenSince = isForbidden(error) ? (this.#forbiddenSince ?? at) : undefined;
    const denied = !starting && at - (this.#forbiddenSince ?? at) >= PERSISTENT_DENIAL_MS;
    if (this.#optional && denied) return forbiddenDelay(this.#random);
    return retryDelay(this.#failures, error, this.#random, starting);
  }
}
