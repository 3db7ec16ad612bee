// A table that can be sorted by column.

import { useSignal } from "@preact/signals";
import type { ComponentChildren, VNode } from "preact";
import { Button, More } from "./parts";

export interface Column<Row> {
  title: string;
  /** The sort key. */
  by: (row: Row) => number | string;
  /** The content of a cell; the sort key by default. */
  cell?: (row: Row) => ComponentChildren;
  style?: string;
}

interface Props<Row> {
  name: string;
  id?: string;
  columns: readonly [Column<Row>, ...Column<Row>[]];
  rows: readonly Row[];
  keyOf: (row: Row) => string;
  /** Further attributes of a row. */
  marks?: (row: Row) => Record<string, string | undefined>;
  onOpen?: (row: Row) => void;
}

/** Most rows that are shown. The search finds the others. */
const ROWS_MAX = 400;
const collator = new Intl.Collator(undefined, { numeric: true });

const compare = (a: number | string, b: number | string): number =>
  (typeof a === "number" && typeof b === "number" ? a - b : collator.compare(String(a), String(b)));

/** Up and down move between rows, Enter opens one, and the tab key leaves the table. */
function onKeyDown(event: KeyboardEvent): void {
  const row = event.currentTarget as HTMLElement;
  if (event.key === "Enter") row.click();
  else if (event.key === "ArrowDown") (row.nextElementSibling as HTMLElement | null)?.focus();
  else if (event.key === "ArrowUp") (row.previousElementSibling as HTMLElement | null)?.focus();
  else return;
  event.preventDefault();
}

export function Table<Row>({ name, id, columns, rows, keyOf, marks, onOpen }: Props<Row>): VNode {
  const order = useSignal({ column: 0, sign: 1 });
  const visited = useSignal("");
  const { column, sign } = order.value;
  const { by } = columns[column] ?? columns[0];
  const sorted = rows.map((row) => ({ row, rank: by(row) })).toSorted((a, b) => sign * compare(a.rank, b.rank));
  const shown = sorted.slice(0, ROWS_MAX).map(({ row }) => row);
  const tabStop = shown.find((row) => keyOf(row) === visited.value) ?? shown[0];
  const opening = (row: Row): object | undefined => onOpen && {
    class: "clickable",
    tabIndex: row === tabStop ? 0 : -1,
    onClick: () => onOpen(row),
    onFocus: () => (visited.value = keyOf(row)),
    onKeyDown,
  };
  return (
    <div class="table" id={id}>
      <table aria-label={name}>
        <thead>
          <tr>
            {columns.map(({ title, style }, at) => (
              <th key={title} scope="col" class={style} aria-sort={at === column ? (sign > 0 ? "ascending" : "descending") : undefined}>
                <Button onClick={() => (order.value = { column: at, sign: at === column ? -sign : 1 })}>{title}</Button>
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {shown.map((row) => (
            <tr key={keyOf(row)} {...opening(row)} {...marks?.(row)}>
              {columns.map((one) => <td key={one.title} class={one.style}>{(one.cell ?? one.by)(row)}</td>)}
            </tr>
          ))}
        </tbody>
      </table>
      <More all={rows.length} shown={ROWS_MAX} />
    </div>
  );
}
