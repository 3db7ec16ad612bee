// The tree in which the user chooses what to keep of an offered folder.

import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useRef } from "preact/hooks";
import { folders } from "../data";
import { useRead } from "../query";
import type { FolderListing, ListedEntry } from "../shapes";
import { Failure, Loaded } from "../ui/failure";
import { Button, type Parent } from "../ui/parts";
import { size, visible } from "../words";
import type { Choice } from "./choice";
import { silentLine } from "./words";

const PAGE = 200;

interface Props {
  offer: string;
  choice: Choice;
}

/** The offering device is asked again when the offer has another size. */
const sizeOf = (offer: string) => (): unknown => folders.value?.offers.find(({ id }) => id === offer)?.size;

const Box = ({ choice, path, bytes, children }: { choice: Choice; path: string; bytes: number } & Parent): VNode => (
  <label class="check">
    <input type="checkbox" checked={choice.has(path)} indeterminate={choice.isMixed(path)} data-choose={visible(path, 4096)}
      onChange={(event) => choice.set(path, event.currentTarget.checked, bytes)} />
    {children}
  </label>
);

function Branch({ entry: { relative, kind, bytes }, ...props }: Props & { entry: ListedEntry }): VNode {
  const isOpen = useSignal(false);
  const name = visible(relative.slice(relative.lastIndexOf("/") + 1), 120);
  return (
    <li>
      <div>
        <Button class="icon opener" aria-label={`Open ${name}`} aria-expanded={isOpen.value} disabled={kind !== "directory"}
          onClick={() => (isOpen.value = !isOpen.value)} />
        <Box choice={props.choice} path={relative} bytes={bytes}><span class="peer">{name}</span><span class="numbers">{size(bytes)}</span></Box>
      </div>
      {isOpen.value && <ul><Page {...props} dir={relative} /></ul>}
    </li>
  );
}

function Page({ dir, after = "", ...props }: Props & { dir: string; after?: string }): VNode {
  const query = useRead("folders/listing", { offer: props.offer, dir, after, limit: PAGE }, sizeOf(props.offer));
  const goesOn = useSignal(false);
  if (!query.value) return <li><Loaded query={query}>{() => null}</Loaded></li>;
  const { entries, next } = query.value;
  return (
    <>
      {entries.map((entry) => <Branch key={entry.relative} {...props} entry={entry} />)}
      {next && (goesOn.value
        ? <Page {...props} dir={dir} after={next} />
        : <li><Button class="small" onClick={() => (goesOn.value = true)}>Show more</Button></li>)}
    </>
  );
}

function Summary({ whole: { bytes, files, free_bytes: free, unasked }, choice }: { whole: FolderListing; choice: Choice }): VNode {
  const chosen = choice.bytes(bytes);
  const missing = free === null ? 0 : chosen - free;
  return (
    <p class={missing > 0 || unasked.length > 0 ? "advice warning" : "advice"}>
      {unasked.length === 0 || files > 0 ? `${size(chosen)} of ${size(bytes)} will be downloaded. ` : "The size is unknown. "}
      {free !== null && `${size(free)} are free there${missing > 0 ? `: ${size(missing)} too little` : ""}. `}
      {silentLine(unasked)}
    </p>
  );
}

/** `directory` is where the folder will be, as far as it is typed. */
export function Tree({ directory, ...props }: Props & { directory: string }): VNode {
  const to = /^(~|\/|[a-z]:)/i.test(directory) ? directory : "~";
  const { value: latest, error } = useRead("folders/listing", { offer: props.offer, limit: 1, to }, sizeOf(props.offer));
  // The summary stays until the next is there, or the button below it would move under a click.
  const shown = useRef(latest);
  const value = error ? undefined : (shown.current = latest ?? shown.current);
  return (
    <div class="stack choice">
      <Box choice={props.choice} path="" bytes={0}>Keep everything on this device. What is not checked can still be browsed.</Box>
      <div class="tree"><ul><Page {...props} dir="" /></ul></div>
      <div role="status">
        {value ? <Summary whole={value} choice={props.choice} /> : error ? <Failure error={error} /> : <p class="advice">Asking for the size…</p>}
      </div>
    </div>
  );
}
