/** The API server of a lab: the embedded one or a real one, the same to whoever runs the lab. */

import { LabError } from "../errors.ts";
import type { Reply } from "./admin-client.ts";
import type { KeyPair } from "./certificates.ts";
import type { AnotherServer } from "./real/index.ts";

/** `embedded`: the lab's own, in memory; `real`: kube-apiserver on etcd. */
export type ApiKind = "embedded" | "real";

/** Requests of an administrator. */
export interface ApiAdmin {
  /** Sends one request, and gives the answer whatever its status. @throws LabError `command` when there is no connection, or no answer in 10 s */
  send(method: string, path: string, body?: unknown, contentType?: string): Promise<Reply>;
  /** As `send`, for requests that have to succeed. @throws LabError `command` with the server's message */
  expect(method: string, path: string, body?: unknown, contentType?: string): Promise<unknown>;
}

export interface ApiServer extends ApiAdmin {
  /** PEM. */
  readonly ca: string;
  /** Client certificates by user name. */
  readonly clients: Readonly<Record<string, KeyPair>>;
  /** UNIX socket that leads to it from the machine. */
  readonly socketPath: string;
  /** Resolves when the objects are gone for good: the process that holds them has ended. */
  readonly lost: Promise<number>;
  /** Resolves when the process that answers has ended; a new promise after each `start`. */
  readonly down: Promise<number>;
  /** Ends the process that answers as a crash does. @throws LabError `missing` when its objects would go with it */
  kill(): Promise<void>;
  /** Starts it again, with the objects it had. Resolves when it answers. Nothing when it runs. @throws LabError `missing` when they are gone */
  start(signal?: AbortSignal): Promise<void>;
  /** It stops answering, connections stay open. Gives the function that heals it. */
  freeze(): () => void;
  /** Another API server on the same objects, which agents do not know: changes while theirs is away. @throws LabError `missing` where only a real one can do it */
  startAnother(signal?: AbortSignal): Promise<AnotherServer>;
  /** Old versions can no longer be watched from; clients notice after a restart. @throws LabError `missing` where only a real one can do it */
  compact(): Promise<void>;
}

const KINDS: readonly string[] = ["embedded", "real"] satisfies readonly ApiKind[];

/**
 * What the environment variable LAB_API asks for, so that whole suites can run against either. Default: embedded.
 * @throws LabError `scenario` for anything else
 */
export function apiOfEnvironment(environment: Readonly<Record<string, string | undefined>>): ApiKind {
  const asked = environment.LAB_API ?? "embedded";
  if (!isApiKind(asked))
    throw new LabError("scenario", `cannot use LAB_API=${asked}: it is ${KINDS.join(" or ")}`);
  return asked;
}

export function isApiKind(text: string): text is ApiKind {
  return KINDS.includes(text);
}
