import { type CheckIn, type Liveness, STALE_AFTER_SECONDS } from "./liveness.ts";

/** Beyond this, Kilo's agents take a live node for stale. */
const MAX_SKEW_SECONDS = STALE_AFTER_SECONDS;

export interface ClockSkew {
  /** The node whose clock is wrong. */
  readonly name: string;
  /** How far it is ahead: of the local clock or, for the local node, of most others. Negative if behind. */
  readonly seconds: number;
}

/**
 * Lists the nodes whose clock is off. If most are off in the same direction, lists the local node instead.
 */
export function findClockSkew(nodes: readonly CheckIn[], localName: string, liveness: Liveness): ClockSkew[] {
  const others = nodes.filter(({ name }) => name !== localName);
  const known = others.flatMap((node) => {
    const seconds = liveness.clockOffset(node);
    return seconds === undefined ? [] : [{ name: node.name, seconds }];
  });
  const ahead = known.filter(({ seconds }) => seconds >= MAX_SKEW_SECONDS);
  const behind = known.filter(({ seconds }) => seconds <= -MAX_SKEW_SECONDS);
  // A single differing clock does not show which of the two is wrong.
  const majority = [ahead, behind].find(({ length }) => length > 1 && length * 2 > known.length);
  if (majority === undefined || others.length === nodes.length) return [...ahead, ...behind];
  const smallest = majority.reduce((a, b) => (Math.abs(b.seconds) < Math.abs(a.seconds) ? b : a));
  return [{ name: localName, seconds: -smallest.seconds }];
}
