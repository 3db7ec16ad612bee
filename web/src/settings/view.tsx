// The settings, in groups. Names, units and descriptions come from the daemon.

import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { Refused } from "../api";
import { NoticesSwitch } from "../messages/notices";
import { read } from "../operations";
import { change, Query } from "../query";
import type { ExplainedSetting } from "../shapes";
import { parameter } from "../route";
import { Alert, Loaded } from "../ui/failure";
import { Options } from "../ui/form";
import { Button, Hint, Muted } from "../ui/parts";
import { withUnit } from "../units";
import { dotted, visible } from "../words";
import { fromLines, toLines } from "./lists";

/** Everyday groups come before those that can disconnect the device. Unlisted ones come first. */
const GROUPS = ["Health", "Transfers", "Messages", "Port forwarding", "Relaying", "Network", "Security", "Logging", "Advanced"];
const EXAMPLES: Record<string, string> = { bytes: "500 MiB", bytes_per_second: "5 MiB/s", seconds: "30 s, 5 min, 7 d" };

const settings = new Query(async () => (await read("settings", {})).settings);

const isList = (row: ExplainedSetting): boolean => row.default === "[]";
const isFlag = (row: ExplainedSetting): boolean => row.choices.join() === "true,false";
const shown = (row: ExplainedSetting, value: string): string => (isList(row) ? toLines(value) : withUnit(value, row.unit));

/** The daemon names the key, and states a range in bytes or seconds. */
function reworded(error: unknown, row: ExplainedSetting): unknown {
  if (!(error instanceof Refused)) return error;
  const { what, why } = error.problem;
  return new Refused({ ...error.problem, what: what.replace(row.key, row.title), why: why.replaceAll(/(?<= to )\d{4,}\b/g, (limit) => shown(row, limit)) });
}

function Setting({ row }: { row: ExplainedSetting }): VNode {
  /** What the user has entered, until the daemon has taken it. */
  const typed = useSignal<string | null>(null);
  /** The value that was last saved here, or why it was not. */
  const outcome = useSignal<{ saved?: string | undefined; error?: unknown }>({});

  /** Null returns to the settings files. */
  async function save(text: string | null): Promise<void> {
    typed.value = text;
    outcome.value = {};
    try {
      await change("settings", { key: row.key, value: text !== null && isList(row) ? fromLines(text) : text });
      await settings.refresh();
      if (typed.value !== text) return;
      typed.value = null;
      outcome.value = { saved: settings.value?.find(({ key }) => key === row.key)?.value };
    } catch (error) {
      if (row.choices.length > 0) typed.value = null;
      outcome.value = { error: reworded(error, row) };
    }
  }

  const id = `setting-${row.key.replaceAll(".", "-")}`;
  const common = { id, name: row.key, disabled: typeof row.fixed === "string" };
  const text = {
    ...common,
    value: typed.value ?? shown(row, row.value),
    onInput: (event: Event) => (typed.value = (event.target as HTMLInputElement).value),
    onChange: (event: Event) => save((event.target as HTMLInputElement).value),
  };
  function field(): VNode {
    if (isFlag(row)) return <input type="checkbox" {...common} checked={text.value === "true"} onChange={(event) => save(String(event.currentTarget.checked))} />;
    if (row.choices.length > 0) return <select {...text}><Options all={row.choices.map((one) => [one, one])} /></select>;
    if (isList(row)) return <textarea {...text} placeholder="One on each line" spellcheck={false} />;
    return <input type="text" {...text} autocomplete="off" spellcheck={false} />;
  }

  const isChanged = shown(row, row.value) !== shown(row, row.default);
  const example = EXAMPLES[row.unit ?? ""];
  const state = dotted(
    typed.value === null && outcome.value.saved === row.value && "saved",
    row.fixed,
    isChanged && !row.chosen && `set by ${visible(row.origin, 120)}`,
    isChanged && `default: ${shown(row, row.default) || "empty"}`,
    row.restart && !row.fixed && "requires a restart",
  );
  return (
    <div class="setting" data-setting={row.key}>
      <div class="what"><label for={id} title={row.key}>{row.title}</label><Muted>{row.summary}</Muted></div>
      <div class="value">
        {field()}
        {row.chosen && <Button class="small" onClick={() => save(null)}>Reset</Button>}
        {example && <small class="muted">e.g. {example}</small>}
      </div>
      <p class="muted state" role="status">{state || null}</p>
      <Alert error={outcome.value.error} />
    </div>
  );
}

function groups(rows: readonly ExplainedSetting[]): VNode[] {
  const sorted = rows.toSorted((a, b) => GROUPS.indexOf(a.group) - GROUPS.indexOf(b.group));
  return [...Map.groupBy(sorted, ({ group }) => group)].map(([group, own]) => (
    <section key={group} class="box"><header><h3>{group}</h3></header>{own.map((row) => <Setting key={row.key} row={row} />)}</section>
  ));
}

export function SettingsView(): VNode {
  const filter = useSignal(parameter("search"));
  const words = filter.value.toLowerCase().split(" ").filter(Boolean);
  const fits = ({ key, title, group, summary }: ExplainedSetting): boolean =>
    words.every((word) => `${key} ${title} ${group} ${summary}`.toLowerCase().includes(word));
  const found = settings.value?.filter(fits) ?? [];
  const advanced = groups(found.filter((row) => row.advanced));
  return (
    <div class="settings">
      <Muted>Changes are saved at once. Your configuration files are not modified.</Muted>
      <input type="search" name="settings-filter" placeholder="Search settings" aria-label="Search settings" value={filter.value}
        onInput={(event) => (filter.value = event.currentTarget.value)} />
      <NoticesSwitch />
      <Loaded query={settings}>{() => found.length === 0 && <Hint>No matching settings.</Hint>}</Loaded>
      {groups(found.filter((row) => !row.advanced))}
      {advanced.length > 0 && <details open={words.length > 0}><summary>Advanced settings</summary><div class="stack">{advanced}</div></details>}
    </div>
  );
}
