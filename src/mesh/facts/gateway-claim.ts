/**
 * A node's claim to lead its location, as its Node records it. The claim is a suffix of the agent's version, like
 * the level: older node guards allow it, and the first check-in after a rollback withdraws it.
 */
import { MAX_RECORDED_EPOCH } from "../../health/index.ts";
import { hashText } from "../hash.ts";
import { AGENT_ANNOTATION } from "../names.ts";
import type { NodeObject } from "../objects.ts";
import { annotationsOf } from "./annotations.ts";
import { withSuffix } from "./mode.ts";

/** Binds the claim to one location, so that a node that is moved does not take over its new one. */
function tagOf(location: string): string {
  return hashText(location).toString(36);
}

export function versionWithClaim(version: string, epoch: number, location: string): string {
  return withSuffix(version, `+gateway${epoch}.${tagOf(location)}`);
}

/** 0 if the node has no claim for this location. */
export function claimEpochOf(node: NodeObject, location: string): number {
  const [, epoch, tag] = matchClaim(node) ?? [];
  return Number(epoch) <= MAX_RECORDED_EPOCH && tag === tagOf(location) ? Number(epoch) : 0;
}

export function hasClaim(node: NodeObject): boolean {
  return matchClaim(node) !== null;
}

function matchClaim(node: NodeObject): RegExpExecArray | null {
  return /\+gateway([1-9]\d{0,9})\.([0-9a-z]+)[+ ]/.exec(annotationsOf(node)[AGENT_ANNOTATION] ?? "");
}
