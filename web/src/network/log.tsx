// The daemon's log.

import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { log } from "../live";
import { Options } from "../ui/form";
import { time, visible } from "../words";

const LEVELS = ["error", "warn", "info", "debug", "trace"];
/** Within this distance of its end, the list follows new lines. */
const END_PIXELS = 30;

export function LogView(): VNode {
  const level = useSignal("info");
  const filter = useSignal("");
  const list = useRef<HTMLOListElement>(null);
  const wanted = filter.value.toLowerCase();
  const lines = log.value.filter((line) =>
    LEVELS.indexOf(line.level) <= LEVELS.indexOf(level.value) && `${line.text} ${line.target}`.toLowerCase().includes(wanted));
  // This is measured before the new lines are in the list.
  const follows = !list.current || list.current.scrollHeight - list.current.scrollTop - list.current.clientHeight < END_PIXELS;
  const toEnd = (): void => list.current?.scrollTo(0, list.current.scrollHeight);
  useLayoutEffect(() => void (follows && toEnd()), [log.value]);
  useLayoutEffect(toEnd, [level.value, wanted]);
  return (
    <>
      <div class="filters">
        <select name="level" aria-label="Log level" value={level.value} onChange={(event) => (level.value = event.currentTarget.value)}>
          <Options all={LEVELS.map((one) => [one, one])} />
        </select>
        <input type="search" name="log-filter" placeholder="Filter the log" aria-label="Filter the log" value={filter.value}
          onInput={(event) => (filter.value = event.currentTarget.value)} />
        <span class="muted">{lines.length} of {log.value.length} lines</span>
      </div>
      <ol ref={list} class="log" tabIndex={0} aria-label="Log">
        {lines.map((line) => (
          <li key={`${line.number} ${line.at_ms}`} data-level={line.level}>
            <time dateTime={new Date(line.at_ms).toISOString()}>{time(line.at_ms)}</time>
            <span class="level">{visible(line.level)}</span>
            <span class="target">{visible(line.target, 60)}</span>
            <span class="peer">{visible(line.text, 2000)}</span>
          </li>
        ))}
      </ol>
    </>
  );
}
