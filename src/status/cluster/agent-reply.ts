/** The outcome of one request to one agent. */

/**
 * Why an agent gave no answer. These codes are stable.
 * - `no-pod`: the node has no pod of the agents' DaemonSet, or there is no such DaemonSet.
 * - `pod-not-running`: the pod is pending or has ended.
 * - `forbidden`: the user may not read the DaemonSet, list its pods or forward their ports.
 * - `unreachable`: the API server, the kubelet or the agent failed or refused the connection.
 * - `timeout`: one of them did not respond in time.
 * - `starting`: the agent is running, but has no status yet.
 * - `unsupported`: the agent is Kilo's, or has a different version without this route or format.
 * - `malformed`: the response is not what an agent sends.
 * - `not-asked`: the dashboard has not asked this agent yet, or still waits for its first answer.
 */
export type UnknownReason =
  | "no-pod"
  | "pod-not-running"
  | "forbidden"
  | "unreachable"
  | "timeout"
  | "starting"
  | "unsupported"
  | "malformed"
  | "not-asked";

export interface NoAnswer {
  readonly ok: false;
  readonly reason: UnknownReason;
  /** May contain text from the cluster. */
  readonly message: string;
}

export interface Answer<T> {
  readonly ok: true;
  readonly value: T;
  /** Unix milliseconds on the local clock, after the connection was established. */
  readonly sentAt: number;
  /** When the response began to arrive. The agent read its own clock between the two times. */
  readonly receivedAt: number;
}

export type AgentReply<T> = Answer<T> | NoAnswer;

export function noAnswer(reason: UnknownReason, message: string): NoAnswer {
  return { ok: false, reason, message };
}
