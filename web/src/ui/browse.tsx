// Chooses a file or directory of the device on which kith runs.

import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useId, useLayoutEffect, useRef } from "preact/hooks";
import { Refused } from "../api";
import { read } from "../operations";
import { lasting, Query, useQuery } from "../query";
import type { Directory, DirectoryEntry } from "../shapes";
import { size, visible } from "../words";
import { open, Sheet, useClose } from "./dialog";
import { Alert } from "./failure";
import { Button, More, Muted, TYPING_MS } from "./parts";

/** Most entries that are shown. The filter finds the others. */
const SHOWN_MAX = 500;

/** The home of the user who started kith. */
const home = new Query(async () => (await read("browse", {})).path, lasting);

interface BrowseProps {
  title: string;
  /** Where to begin; at home if it is empty or cannot be opened. */
  from: string;
  /** What a click on a file does. Without it, only directories are shown. */
  onFile?: ((path: string) => void) | undefined;
  onDirectory: (path: string) => void;
  /** The label of the button that chooses the open directory. */
  action?: string;
}

export function Browse({ title, from, onFile, onDirectory, action = "Choose this folder" }: BrowseProps): VNode {
  const close = useClose();
  const path = useSignal(from);
  const filter = useSignal("");
  const before = useSignal("");
  const listing = useQuery(path.value, (): Promise<Directory> => read("browse", path.value ? { path: path.value } : {}).catch((error: unknown) => {
    if (error instanceof Refused && path.value === from && !before.value) path.value = "";
    throw error;
  }));
  const here = listing.value;
  // The way back from a directory that cannot be opened.
  const parent = here ? here.parent : before.value;

  function enter(directory: string): void {
    before.value = here?.path ?? before.value;
    path.value = directory;
    filter.value = "";
  }

  function choose(chosen: string, take: ((path: string) => void) | undefined): void {
    close();
    take?.(chosen);
  }

  const wanted = filter.value.trim().toLowerCase();
  // What begins with a dot is hidden until somebody looks for it.
  const fits = ({ name, directory }: DirectoryEntry): boolean =>
    (directory || onFile !== undefined) && (wanted ? name.toLowerCase().includes(wanted) : !name.startsWith("."));
  const entries = here?.entries.filter(fits) ?? [];
  const button = <Button name="choose" class="primary" disabled={!here} onClick={() => here && choose(here.path, onDirectory)}>{action}</Button>;
  return (
    <Sheet title={title} style="browse" buttons={button}>
      <div class="filters">
        <Button name="up" class="small" disabled={!parent} onClick={() => parent && enter(parent)}>↑ Up</Button>
        <input type="search" name="browse-filter" placeholder="Filter" aria-label="Filter this folder" value={filter.value}
          onInput={(event) => (filter.value = event.currentTarget.value)} />
      </div>
      <p class="place peer">{visible(here?.path, 400)}</p>
      <Alert error={listing.error} />
      <div key={path.value} class="entries">
        {entries.slice(0, SHOWN_MAX).map(({ name, path: below, directory, bytes }) => (
          <Button key={below} class="entry" data-directory={directory} onClick={() => (directory ? enter(below) : choose(below, onFile))}>
            <span class="peer">{visible(name, 120)}{directory && "/"}</span>
            <span class="muted">{!directory && size(bytes)}</span>
          </Button>
        ))}
      </div>
      {here && entries.length === 0 && <Muted>No entries.</Muted>}
      <More all={entries.length} shown={SHOWN_MAX} remedy="use the filter" />
    </Sheet>
  );
}

interface PathProps {
  name: string;
  label: string;
  hint: string;
  optional?: boolean;
  /** Whether a file may be chosen, too. */
  files?: boolean;
  /** What follows the home directory in the path that is proposed. */
  proposal?: string | undefined;
  onChange?: (path: string) => void;
  /** Whether a pause in typing is a change, too. */
  isEager?: boolean;
}

/** A field for a path, with a button that browses. */
export function PathField({ name, label, hint, optional, files, proposal, onChange, isEager }: PathProps): VNode {
  const id = useId();
  const input = useRef<HTMLInputElement>(null);
  const pause = useRef(0);
  const report = (): unknown => input.current && onChange?.(input.current.value.trim());
  function onInput(): void {
    clearTimeout(pause.current);
    if (isEager) pause.current = window.setTimeout(report, TYPING_MS);
  }
  const proposed = proposal !== undefined && home.value ? home.value + proposal : undefined;
  // It may come when the user is about to type, and what is typed must then replace it.
  useLayoutEffect(() => void (input.current?.matches(":focus") && input.current.value === proposed && input.current.select()), [proposed]);
  function pick(path: string): void {
    if (input.current) input.current.value = path;
    input.current?.focus();
    onChange?.(path);
  }
  function browse(): void {
    const typed = input.current?.value ?? "";
    const from = /^~?\//.test(typed) ? typed.replace(/(.)\/[^/]*$/, "$1") : "";
    open(<Browse title={files ? "Choose a file or directory" : "Choose a directory"} from={from} onDirectory={pick} onFile={files ? pick : undefined} />);
  }
  // A button in a label would be part of its text.
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <div class="beside">
        <input ref={input} id={id} type="text" name={name} placeholder={hint} required={!optional} maxLength={4096} autocomplete="off"
          spellcheck={false} defaultValue={proposed} onChange={report} onInput={onInput} />
        <Button class="browse-button" onClick={browse}>Browse…</Button>
      </div>
    </div>
  );
}
