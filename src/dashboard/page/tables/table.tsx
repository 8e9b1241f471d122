/** A sortable, paged table. */
import type { ComponentChildren } from "preact";
import { useMemo, useRef, useState } from "preact/hooks";
import { numberText } from "../format.ts";
import { usePage } from "../hooks.ts";
import { type SortValue, sortRows } from "./sorting.ts";

const PAGE_SIZE = 50;

export interface Column<T> {
  readonly title: string;
  /** What the column sorts by, and what it shows unless it has `cell`. Numbers start with the largest. */
  readonly value: (row: T) => SortValue;
  readonly cell?: (row: T) => ComponentChildren;
  readonly isFigure?: boolean;
}

interface Props<T> {
  readonly title: string;
  readonly rows: readonly T[];
  readonly columns: readonly Column<T>[];
  readonly keyOf: (row: T) => string;
}

export function Table<T>({ title, rows, columns, keyOf }: Props<T>) {
  const { search } = usePage().state;
  const scroller = useRef<HTMLDivElement>(null);
  const [order, setOrder] = useState({ column: 0, isDescending: false });
  const [paging, setPaging] = useState({ search, page: 0 });
  const sorted = useMemo(
    () => sortRows(rows, (row) => columns[order.column]?.value(row), order.isDescending),
    [rows, columns, order],
  );
  if (rows.length === 0)
    return (
      <p class="empty">{search.trim() ? "Nothing in this table matches the search." : "There are none."}</p>
    );

  const lastPage = Math.ceil(rows.length / PAGE_SIZE) - 1;
  const page = paging.search === search ? Math.min(paging.page, lastPage) : 0;
  const shown = sorted.slice(page * PAGE_SIZE, (page + 1) * PAGE_SIZE);
  const turnTo = (next: number) => {
    if (next < 0 || next > lastPage) return;
    setPaging({ search, page: next });
    scroller.current?.scrollTo({ top: 0 });
  };
  const sortBy = (column: number) => {
    const isNumeric = rows.some((row) => typeof columns[column]?.value(row) === "number");
    setOrder({ column, isDescending: column === order.column ? !order.isDescending : isNumeric });
    turnTo(0);
  };
  const direction = order.isDescending ? "descending" : "ascending";
  return (
    <>
      <div class="scroller" ref={scroller}>
        <table aria-label={title}>
          <thead>
            <tr>
              {columns.map(({ title, isFigure }, column) => (
                <th
                  scope="col"
                  class={isFigure ? "right" : undefined}
                  aria-sort={column === order.column ? direction : undefined}
                >
                  <button type="button" onClick={() => sortBy(column)}>
                    {title}
                  </button>
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {shown.map((row) => (
              <tr key={keyOf(row)}>
                {columns.map(({ value, cell = value, isFigure }) => (
                  <td class={isFigure ? "right" : undefined}>{cell(row)}</td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {lastPage > 0 && (
        <nav class="pager" aria-label="Pages">
          <span class="muted">
            {numberText(page * PAGE_SIZE + 1)}–{numberText(page * PAGE_SIZE + shown.length)} of{" "}
            {numberText(rows.length)}
          </span>
          {/* A disabled button would lose the focus. */}
          <button type="button" aria-disabled={page === 0} onClick={() => turnTo(page - 1)}>
            Previous
          </button>
          <button type="button" aria-disabled={page === lastPage} onClick={() => turnTo(page + 1)}>
            Next
          </button>
        </nav>
      )}
    </>
  );
}
