/** Sorts the rows of a table. Pure. */

export type SortValue = string | number | undefined;

/** Puts `node-2` before `node-10`, and 10.0.2.0 before 10.0.10.0. */
const COLLATOR = new Intl.Collator("en", { numeric: true });

/** Unknown values come last in both directions. */
export function sortRows<T>(
  rows: readonly T[],
  valueOfRow: (row: T) => SortValue,
  isDescending: boolean,
): T[] {
  const compare = (a: SortValue, b: SortValue) => {
    if (a === undefined || b === undefined) return Number(a === undefined) - Number(b === undefined);
    const order = typeof a === "number" && typeof b === "number" ? a - b : COLLATOR.compare(`${a}`, `${b}`);
    return isDescending ? -order : order;
  };
  return rows
    .map((row) => ({ row, value: valueOfRow(row) }))
    .sort((a, b) => compare(a.value, b.value))
    .map(({ row }) => row);
}
