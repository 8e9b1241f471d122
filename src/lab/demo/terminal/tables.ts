/** Text tables for the terminal. Pure. */
import { printable } from "../../../text/index.ts";

/** Pads each column to its widest cell. With `alignRight`, only the first column is aligned left. */
export function textTable(
  head: readonly string[],
  rows: readonly (readonly string[])[],
  alignRight = false,
): string {
  const all = [head, ...rows].map((row) => row.map(printable));
  const widths = head.map((_, column) => Math.max(...all.map((row) => (row[column] ?? "").length)));
  const pad = (cell: string, column: number): string =>
    alignRight && column > 0 ? cell.padStart(widths[column] ?? 0) : cell.padEnd(widths[column] ?? 0);
  return all.map((row) => row.map(pad).join("  ").trimEnd()).join("\n");
}

export interface TablePath {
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
export function pathTable(checked: readonly TablePath[], columns?: readonly string[]): string {
  const sources = [...new Set(checked.map((path) => path.from.name))];
  const targets = columns ?? [...new Set(checked.map((path) => path.to.name))];
  const cells = new Map(checked.map((path) => [`${path.from.name} ${path.to.name}`, cellText(path)]));
  const rows = sources.map((source) => [
    source,
    ...targets.map((target) => cells.get(`${source} ${target}`) ?? "·"),
  ]);
  return textTable(["from \\ to", ...targets], rows, true);
}

export function pathSummary(checked: readonly TablePath[]): string {
  const ok = checked.filter((path) => path.result.ok).length;
  return `${ok}/${checked.length} paths ok`;
}

function cellText(path: TablePath): string {
  const { ok, rtt } = path.result;
  if (!ok || rtt === undefined) return "FAIL";
  return rtt < 10 ? rtt.toFixed(2) : rtt.toFixed(0);
}
