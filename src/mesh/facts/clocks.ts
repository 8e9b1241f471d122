import type { ClockSkew } from "../../health/index.ts";
import type { Problem } from "../problems.ts";

const UNITS = [
  [86_400, "a day"],
  [3_600, "an hour"],
] as const;

/** The distance is coarse, so that the message does not change from one reconcile to the next. */
export function clockProblem({ name, seconds }: ClockSkew, hostname: string): Problem {
  const [, unit = "a minute"] = UNITS.find(([length]) => Math.abs(seconds) >= length) ?? [];
  const distance = `${unit} or more ${seconds < 0 ? "behind" : "ahead of"}`;
  const reason = seconds < 0 ? "clock-behind" : "clock-ahead";
  if (name !== hostname) {
    return { object: { kind: "Node", name }, reason, message: `its clock is ${distance} this host's` };
  }
  const message = `this host's clock is ${distance} those of most other nodes`;
  return { object: { kind: "Host", name }, reason, message };
}
