// The problems, and all else that waits for the user.

import { signal } from "@preact/signals";
import type { VNode } from "preact";
import { deliveries, folders, letters } from "../data";
import { receive } from "../deliveries";
import { withFolders } from "../folders/fixes";
import { Problems } from "../health/list";
import { isNote, needsAttention } from "../health/problems";
import { files, problems, transfers, whole } from "../live";
import { Newest } from "../messages/newest";
import { go } from "../route";
import { Button } from "../ui/parts";
import { count, dotted } from "../words";
import { attention, type Item, type Remedy } from "./attention";

/** Most problems, and most other items: at first, and after the user has asked for all. */
const ITEMS_FIRST = 4;
const ITEMS_MAX = 200;
/** The IDs of the files that the user has downloaded or dismissed in this browser. */
const HANDLED = "kith-handled-files";
const HANDLED_MAX = 200;

const most = signal(ITEMS_FIRST);
const stored = (): string[] => localStorage.getItem(HANDLED)?.split(" ") ?? [];
const handled = signal(stored());
addEventListener("storage", () => (handled.value = stored()));

function dismiss(id: string): void {
  handled.value = [...handled.value, id].slice(-HANDLED_MAX);
  localStorage.setItem(HANDLED, handled.value.join(" "));
}

async function apply(remedy: Remedy): Promise<unknown> {
  switch (remedy.kind) {
    case "view":
      return go(remedy.view, remedy.query);
    case "accept":
    case "decline":
      return withFolders((actions) => actions[remedy.kind](remedy.offer));
    case "ignore":
      return dismiss(remedy.id);
    case "download":
      return (await receive(remedy.file)) && dismiss(remedy.file.file_id);
  }
}

const Row = ({ item: { kind, title, text, conversation, remedies } }: { item: Item }): VNode => (
  <li data-attention={kind}>
    <div class="what">
      <strong class="peer">{title}</strong>
      <p class="numbers peer">{conversation ? <Newest conversation={conversation} /> : text}</p>
    </div>
    <div class="buttons">
      {remedies.map((remedy, at) => (
        <Button key={remedy.kind} class={at === 0 ? "small primary" : "small"} data-fix={remedy.kind} onClick={() => apply(remedy)}>
          {remedy.label}
        </Button>
      ))}
    </div>
  </li>
);

export function Attention(): VNode | null {
  const urgent = problems.value.filter(needsAttention);
  const items = attention({
    state: { files: files.value, transfers: transfers.value },
    folders: folders.value?.folders ?? [],
    offers: folders.value?.offers ?? [],
    conversations: letters.value?.conversations ?? [],
    // Which of them have been downloaded is known only with the whole state.
    incoming: (whole.value && deliveries.value?.incoming) || [],
    outgoing: deliveries.value?.sent ?? [],
    handled: handled.value,
  });
  const all = urgent.length + items.length;
  const isCut = most.value < ITEMS_MAX && Math.max(urgent.length, items.length) > most.value;
  return all === 0 ? null : (
    <section class="box" id="dash-attention">
      <header>
        <h3>Needs attention</h3>
        {isCut && <Button class="small" onClick={() => (most.value = ITEMS_MAX)}>{`Show all ${all}`}</Button>}
      </header>
      <Problems all={urgent.slice(0, most.value)} place="dashboard" />
      <ul>{items.slice(0, most.value).map((item) => <Row key={`${item.kind} ${item.id}`} item={item} />)}</ul>
    </section>
  );
}

export function Quiet(): VNode | null {
  const quiet = problems.value.filter((problem) => !needsAttention(problem));
  const notes = quiet.filter(isNote).length;
  const muted = quiet.length - notes;
  return quiet.length === 0 ? null : (
    <details id="dash-quiet" class="box">
      <summary>{dotted(muted > 0 && count(muted, "muted problem"), notes > 0 && count(notes, "note"))}</summary>
      <Problems all={quiet} place="dashboard" />
    </details>
  );
}
