import { textTable } from "../run/text-table.ts";

export interface TabledPath {
  readonly from: { readonly name: string };
  readonly to: { readonly name: string };
  readonly result: {
    readonly ok: boolean;
    /** Milliseconds. */
    readonly rtt?: number | undefined;
  };
}

/**
 * A connectivity matrix. Each cell is a round-trip time in milliseconds, `FAIL`, or `·` if not probed.
 * @param columns the destinations in display order; by default, in order of first appearance
 */
export function pathTable(checked: readonly TabledPath[], columns?: readonly string[]): string {
  const sources = [...new Set(checked.map((path) => path.from.name))];
  const targets = columns ?? [...new Set(checked.map((path) => path.to.name))];
  const cells = new Map(checked.map((path) => [`${path.from.name} ${path.to.name}`, cellText(path)]));
  const rows = sources.map((source) => [
    source,
    ...targets.map((target) => cells.get(`${source} ${target}`) ?? "·"),
  ]);
  return textTable(["from \\ to", ...targets], rows, true);
}

export function pathSummary(checked: readonly TabledPath[]): string {
  const ok = checked.filter((path) => path.result.ok).length;
  return `${ok}/${checked.length} paths ok`;
}

function cellText(path: TabledPath): string {
  const { ok, rtt } = path.result;
  if (!ok || rtt === undefined) return "FAIL";
  return rtt < 10 ? rtt.toFixed(2) : rtt.toFixed(0);
}
