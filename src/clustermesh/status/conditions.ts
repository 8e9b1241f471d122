/** Builds Kubernetes conditions, and formats the messages and timestamps of a status. */

import { timeText } from "../../text/index.ts";
import type { Condition } from "../api/types.ts";
import type { ConditionState, StatusInput } from "./input.ts";

/** Messages quote annotations, which a hostile cluster could use to fill the object. */
const MAX_MESSAGE_LENGTH = 512;

/** The status of a mesh or of one of its clusters. */
type HasConditions = { readonly conditions?: readonly Condition[] | undefined } | undefined;

export function findCondition(status: HasConditions, type: string): Condition | undefined {
  return status?.conditions?.find((condition) => condition.type === type);
}

/** `lastTransitionTime` changes only with `status`, not with the reason or the message. */
export function buildCondition(
  type: string,
  { status, reason, message }: ConditionState,
  previous: HasConditions,
  { mesh, now }: StatusInput,
): Condition {
  const last = findCondition(previous, type);
  const { generation } = mesh.metadata;
  return {
    type,
    status,
    reason,
    message: truncateMessage(message),
    lastTransitionTime: last?.status === status ? last.lastTransitionTime : formatTime(now),
    ...(generation === undefined ? {} : { observedGeneration: generation }),
  };
}

export function truncateMessage(text: string): string {
  if (text.length <= MAX_MESSAGE_LENGTH) return text;
  // Do not split a surrogate pair: the API server would not store half of one.
  return `${text.slice(0, MAX_MESSAGE_LENGTH - 2).replace(/[\ud800-\udbff]$/, "")} …`;
}

/** Formats Unix seconds as RFC 3339, without a fraction. */
export function formatTime(seconds: number): string {
  return timeText(seconds * 1000);
}
