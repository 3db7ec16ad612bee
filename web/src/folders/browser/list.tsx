// The entries of one place in the file browser, and their selection by mouse and keyboard.

import { computed } from "@preact/signals";
import type { VNode } from "preact";
import { useMemo, useRef } from "preact/hooks";
import { filesOf } from "../../data";
import { useQuery } from "../../query";
import { Alert } from "../../ui/failure";
import { LongList } from "../../ui/long-list";
import { AdviceBox, Button } from "../../ui/parts";
import { count } from "../../words";
import { readable } from "../content";
import { openPreview, type Previewed } from "../preview";
import { BulkActions, type Scope } from "./bulk";
import { type Entry, keyOf, type Listing, load, pathOf, type Place } from "./listing";
import { factsOf, Row } from "./row";
import { Selection } from "./selection";

const previewed = (place: Place, entry: Entry): Previewed => ({
  ...readable(pathOf(place, entry.relative), entry),
  name: entry.relative,
  about: () => factsOf(entry),
  bytes: entry.bytes,
  modified_ms: entry.modified_ms,
  media_type: entry.media_type,
});

/** How many entries lie between this one and the one that an arrow key leads to. */
function stepOf(key: string, list: Element): number | undefined {
  const columns = getComputedStyle(list).gridTemplateColumns.split(" ").length;
  return { ArrowDown: columns, ArrowUp: -columns, ...(columns > 1 && { ArrowRight: 1, ArrowLeft: -1 }) }[key];
}

export function List(scope: Scope): VNode {
  const { grid, ...asked } = scope.place;
  const query = useQuery<Listing>(asked, (stopped, show) => load(asked, stopped, show), filesOf(asked.folder));
  const selection = useMemo(() => new Selection(), []);
  const bar = useRef<HTMLDivElement>(null);
  const all = useRef<HTMLInputElement>(null);
  const files = useMemo(() => computed(() => query.value?.entries.filter(({ kind }) => kind === "file").map((one) => previewed(scope.place, one)) ?? []), [query]);
  const { entries = [], total, note, isLoading } = query.value ?? {};
  const selected = selection.among(entries);
  const isAll = selected.length > 0 && selected.length === entries.length && !isLoading;
  // "All" must not mean the part that happens to be loaded.
  const canSelectAll = entries.length > 0 && !isLoading;

  function clear(): void {
    selection.replace([]);
    all.current?.focus({ preventScroll: true });
  }

  function onKeyDown(event: KeyboardEvent): void {
    const [list, target] = [event.currentTarget as Element, event.target as HTMLElement];
    const step = stepOf(event.key, list);
    const from = Number(target.closest("li")?.ariaPosInSet) - 1;
    if (step) {
      const row = list.querySelector(`[aria-posinset="${from + step + 1}"]`);
      const name = target.matches("input") ? null : row?.querySelector<HTMLElement>(".name:not(:disabled)");
      (name ?? row?.querySelector("input"))?.focus();
      if (row && event.shiftKey) for (const at of [from, from + step]) selection.set(entries[at] as Entry, true, at === from ? undefined : entries);
    } else if (event.key === "a" && (event.ctrlKey || event.metaKey)) selection.replace(canSelectAll ? entries : selected);
    else if (event.key === "Enter" && target.matches("input")) bar.current?.querySelector("button")?.focus();
    else if (event.key === "Escape" && selected.length > 0) selection.replace([]);
    else return;
    event.preventDefault();
  }

  return (
    <>
      <Alert error={query.error} />
      {note && <AdviceBox text={note} warning />}
      <div class="filters totals">
        <input ref={all} type="checkbox" name="select-all" aria-label="Select all" disabled={!canSelectAll} checked={isAll}
          indeterminate={selected.length > 0 && !isAll} onChange={() => selection.replace(isAll ? [] : entries)} />
        <span class="muted total" role="status" aria-busy={isLoading}>{total ?? (!query.error && "Loading…")}</span>
      </div>
      {selected.length > 0 && (
        <div ref={bar} class="buttons selection" role="group" aria-label="Selection">
          <strong role="status">{count(selected.length, "item")} selected</strong>
          <BulkActions {...scope} entries={selected} isAll={isAll && !asked.search && !note} />
          <Button name="clear-selection" class="small" onClick={clear}>Clear</Button>
        </div>
      )}
      {entries.length > 0 && (
        <div class="box">
          <LongList items={entries} style={grid ? "listing grid" : "listing"} onKeyDown={onKeyDown}>
            {(entry, index) => (
              <Row key={keyOf(entry)} {...scope} entry={entry} index={index} length={entries.length} isSelected={selection.has(entry)}
                onSelect={(isSelected, isRange) => selection.set(entry, isSelected, isRange ? entries : undefined)}
                onOpen={() => openPreview(asked.folder, entry.relative, () => files.value)} />
            )}
          </LongList>
        </div>
      )}
    </>
  );
}
