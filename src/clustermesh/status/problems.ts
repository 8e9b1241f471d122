/** What was left out, gathered by reason: how many, and the first of them. */
import type { StatusProblem } from "../api/mesh-object.ts";
import type { Problem } from "../plan/model.ts";
import { shortened } from "./text.ts";

/**
 * By reason, in alphabetical order. The same problem in several targets counts once; the first is the one whose message sorts first, so that the
 * order in which nodes are listed changes nothing.
 */
export function gathered(problems: Iterable<Problem>): StatusProblem[] {
  const byReason = new Map<string, Map<string, number>>();
  for (const { reason, message, count = 1 } of problems) {
    const counts = byReason.get(reason) ?? new Map<string, number>();
    byReason.set(reason, counts.set(message, Math.max(count, counts.get(message) ?? 0)));
  }
  return [...byReason]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([reason, counts]) => {
      const count = [...counts.values()].reduce((sum, each) => sum + each, 0);
      return { reason, count, message: shortened(least(counts.keys())) };
    });
}

function least(texts: Iterable<string>): string {
  let first: string | undefined;
  for (const text of texts) if (first === undefined || text < first) first = text;
  return first ?? "";
}
