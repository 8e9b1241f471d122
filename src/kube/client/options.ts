/** The options of the client's methods. */
import type { WatchEvent } from "../objects.ts";

export type PatchKind = "merge" | "strategic" | "json" | "apply";

export interface CallOptions {
  /** For namespaced resources. Without it, `list` and `watch` cover all namespaces. */
  readonly namespace?: string | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface SelectOptions extends CallOptions {
  readonly labelSelector?: string | undefined;
  readonly fieldSelector?: string | undefined;
}

export interface ListPageOptions extends SelectOptions {
  /** The page size, or 0 for no limit. @default DEFAULT_PAGE_SIZE */
  readonly limit?: number | undefined;
  /** The token from the previous page. */
  readonly continue?: string | undefined;
}

export interface WatchOptions<T> extends SelectOptions {
  /** The version of a list or of the last event. It may be undefined only with `initialEvents`. */
  readonly resourceVersion?: string | undefined;
  /**
   * Requests a WatchList: the server first sends all existing objects, then a bookmark annotated with
   * `k8s.io/initial-events-end`.
   * @default false
   */
  readonly initialEvents?: boolean | undefined;
  /** The server ends the watch after this time. */
  readonly timeoutSeconds: number;
  /** Called when the server has accepted the watch. */
  readonly onOpen?: (() => void) | undefined;
  readonly onEvent: (event: WatchEvent<T>) => void;
}

export interface WriteOptions extends CallOptions {
  /** @default "kilomesh" */
  readonly fieldManager?: string | undefined;
}

export interface PatchOptions extends WriteOptions {
  readonly kind: PatchKind;
  /** For server-side apply: takes over fields that other managers own. @default false */
  readonly force?: boolean | undefined;
}

export interface DeleteOptions extends CallOptions {
  /** A precondition that protects an object recreated under the same name. */
  readonly uid?: string | undefined;
  /** A precondition that protects an object changed since it was read. */
  readonly resourceVersion?: string | undefined;
}

export interface TokenOptions extends CallOptions {
  readonly namespace: string;
  /** The requested lifetime, at least 600. The server may choose a shorter or longer one. */
  readonly seconds: number;
}

/** A service account token. Never log it, or keep it longer than needed. */
export interface IssuedToken {
  readonly token: string;
  /** Unix seconds. */
  readonly expiresAt: number;
}
