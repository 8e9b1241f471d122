/** Text tables for the terminal. Pure. */

/** Pads each column to its widest cell. With `alignRight`, only the first column is aligned left. */
export function textTable(
  head: readonly string[],
  rows: readonly (readonly string[])[],
  alignRight = false,
): string {
  const all = [head, ...rows];
  const widths = head.map((_, column) => Math.max(...all.map((row) => (row[column] ?? "").length)));
  const pad = (cell: string, column: number): string =>
    alignRight && column > 0 ? cell.padStart(widths[column] ?? 0) : cell.padEnd(widths[column] ?? 0);
  return all.map((row) => row.map(pad).join("  ").trimEnd()).join("\n");
}
