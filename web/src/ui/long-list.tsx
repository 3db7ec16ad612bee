// A list or grid of any length, of which only the rows near the screen exist.

import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";

/** A list of up to this many items is drawn whole, so that the browser's search finds them. */
const WHOLE_MAX = 120;
/** Rows beyond each edge of the screen, into which the keyboard can move. */
const MARGIN_ROWS = 10;

interface Props<Item> {
  items: readonly Item[];
  /** It must be a CSS grid whose rows have one height. */
  style: string;
  onKeyDown: (event: KeyboardEvent) => void;
  children: (item: Item, index: number) => VNode;
}

export function LongList<Item>({ items, style, onKeyDown, children }: Props<Item>): VNode {
  const element = useRef<HTMLUListElement>(null);
  const columns = useSignal(1);
  const rowPixels = useSignal(0);
  const firstRow = useSignal(0);

  function measure(): void {
    const list = element.current;
    if (!list?.firstElementChild) return;
    const { gridTemplateColumns, rowGap } = getComputedStyle(list);
    columns.value = gridTemplateColumns.split(" ").length;
    // Far down the page, the browser's positions jitter by fractions of a pixel.
    const height = Number.parseFloat(getComputedStyle(list.firstElementChild).height);
    rowPixels.value = height + (Number.parseFloat(rowGap) || 0);
    firstRow.value = Math.max(0, Math.floor(-list.getBoundingClientRect().top / rowPixels.value) - MARGIN_ROWS);
  }

  useLayoutEffect(measure, [items, style]);
  useLayoutEffect(() => {
    const stopper = new AbortController();
    // The view scrolls on a wide screen, and the document on a narrow one.
    addEventListener("scroll", measure, { capture: true, passive: true, signal: stopper.signal });
    addEventListener("resize", measure, { signal: stopper.signal });
    return () => stopper.abort();
  }, []);

  const rows = Math.ceil(items.length / columns.value);
  const isWhole = items.length <= WHOLE_MAX;
  const drawn = isWhole ? rows : Math.ceil(rowPixels.value && innerHeight / rowPixels.value) + 2 * MARGIN_ROWS;
  const above = Math.max(0, Math.min(firstRow.value, rows - drawn));
  const below = Math.max(0, rows - above - drawn);
  const start = above * columns.value;
  const padding = { paddingTop: `${above * rowPixels.value}px`, paddingBottom: `${below * rowPixels.value}px` };
  return (
    <ul ref={element} class={style} style={padding} onKeyDown={onKeyDown}>
      {items.slice(start, start + drawn * columns.value).map((item, at) => children(item, start + at))}
    </ul>
  );
}
