/** The interface that the embedded and the real API server share. */
import { LabError } from "../errors.ts";
import type { AdminClient } from "./admin-client.ts";
import type { KeyPair } from "./certificates.ts";

/** `embedded` is the in-memory server in fake/. `real` is kube-apiserver with etcd. */
export type ApiKind = "embedded" | "real";

export interface ApiServer extends AdminClient {
  /** In PEM. */
  readonly ca: string;
  /** Client certificates by user name. */
  readonly clients: Readonly<Record<string, KeyPair>>;
  /** A Unix socket through which the machine reaches the server. */
  readonly socketPath: string;
  /** Resolves when the process that stores the objects exits. */
  readonly lost: Promise<number>;
  /** Resolves when the process that serves requests exits. Each `start` creates a new promise. */
  readonly down: Promise<number>;
  /** Simulates a crash. @throws LabError `missing` on the embedded server, which would lose its objects */
  kill(): Promise<void>;
  /**
   * Restarts the server with its objects, unless it is running, and waits until it is ready.
   * @throws LabError `missing` if the embedded server has exited
   */
  start(signal?: AbortSignal): Promise<void>;
  /** Suspends the server, and leaves its connections open. Returns a function that resumes it. */
  freeze(): () => void;
  /**
   * Starts a second server on the same storage, to change objects while the agents' server is down.
   * @throws LabError `missing` on the embedded server
   */
  startAnother(signal?: AbortSignal): Promise<SecondaryServer>;
  /**
   * Compacts etcd. Watches from older versions fail once the API server has restarted.
   * @throws LabError `missing` on the embedded server
   */
  compact(): Promise<void>;
}

export interface SecondaryServer extends Pick<AdminClient, "expect"> {
  /** Kills the server. Idempotent. */
  close(): Promise<void>;
}

const KINDS: readonly string[] = ["embedded", "real"] satisfies readonly ApiKind[];

/**
 * Reads LAB_API, which lets whole test suites run against either server. The default is `embedded`.
 * @throws LabError `scenario` for an unknown value
 */
export function apiKindFromEnvironment(environment: Readonly<Record<string, string | undefined>>): ApiKind {
  const kind = environment.LAB_API ?? "embedded";
  if (!isApiKind(kind))
    throw new LabError("scenario", `cannot use LAB_API=${kind}: expected ${KINDS.join(" or ")}`);
  return kind;
}

export function isApiKind(text: string): text is ApiKind {
  return KINDS.includes(text);
}
