// The details on a folder's card: conflicts, old versions, and what differs on this device.

import type { VNode } from "preact";
import { filesOf } from "../data";
import { save } from "../files/save";
import { change, useRead } from "../query";
import { go } from "../route";
import type { Folder, FoundFile, Leftovers, TrashedFile } from "../shapes";
import { Loaded } from "../ui/failure";
import { Button, More, Muted } from "../ui/parts";
import { attempt, copy } from "../ui/toast";
import { capitalized, count, size, time, visible } from "../words";
import { checkSync, rescan } from "./actions";
import { openConflict, resolveAll } from "./conflict";
import { openLog } from "./history";
import { include } from "./paths";
import { isIdle, isSettled, memberLine, pathBelow } from "./words";

/** Most conflicts and old versions that a card lists. The file browser has the others. */
const LISTED_MAX = 20;

const Side = ({ words, root, file }: { words: string; root: string; file: FoundFile }): VNode => (
  <li>
    <span>{words} · {time(file.modified_ms)} · {size(file.bytes)}</span>
    <code class="peer">{pathBelow(root, file.path)}</code>
    <span class="buttons">
      <Button class="small copy" onClick={() => copy(file.path, "Path")}>Copy path</Button>
      <Button class="small save" onClick={() => save(file.path, pathBelow(root, file.path))}>Download</Button>
    </span>
  </li>
);

const Conflicts = ({ folder, all }: { folder: Folder; all: Leftovers["conflicts"] }): VNode => (
  <>
    <Muted>These files were changed on two devices at once. The newer version kept the name.</Muted>
    {all.length > 1 && <div><Button class="small resolve-all" onClick={() => resolveAll(folder.path, [folder.path])}>Resolve all…</Button></div>}
    {all.slice(0, LISTED_MAX).map(({ lost, stayed }) => (
      <ul key={lost.path} class="conflict" data-conflict={lost.path}>
        {stayed && <Side words="Current" root={folder.path} file={stayed} />}
        <Side words="Conflict copy" root={folder.path} file={lost} />
        <li><Button class="small resolve" onClick={() => openConflict(folder.path, lost.path)}>Compare and resolve…</Button></li>
      </ul>
    ))}
    <More all={all.length} shown={LISTED_MAX} remedy="browse the folder" />
  </>
);

function OldVersion({ root, file: { path, id, replaced_ms: replaced, bytes } }: { root: string; file: TrashedFile }): VNode {
  const restore = (): unknown => attempt(change("folders/restore", { path, id }), () => `Restored ${pathBelow(root, path)}`);
  return (
    <li data-trashed={path}>
      <span class="peer">{pathBelow(root, path)}</span>
      <span class="muted">{time(replaced)} · {size(bytes)}</span>
      <Button class="small restore" onClick={restore}>Restore</Button>
    </li>
  );
}

const Kept = ({ folder }: { folder: Folder }): VNode => (
  <div class="leftovers">
    <Loaded query={useRead("folders/leftovers", { folder: folder.path }, filesOf(folder.path))}>
      {({ conflicts, trash, more }) => (
        <>
          {conflicts.length > 0 && <Conflicts folder={folder} all={conflicts} />}
          <Muted>
            What you change or delete here goes to the history of the other devices that have it. “Deleted files” and “Timeline” look there too.
          </Muted>
          {trash.length > 0 && <Muted>Old versions on this device:</Muted>}
          <ul class="trash">{trash.slice(0, LISTED_MAX).map((file) => <OldVersion key={`${file.id} ${file.path}`} root={folder.path} file={file} />)}</ul>
          {(more || trash.length > LISTED_MAX) && <Muted>This list is incomplete. Browse the folder to see more.</Muted>}
        </>
      )}
    </Loaded>
  </div>
);

/** The use of the history, the unpublished changes, and the paths that are not synced. */
function Differences({ folder }: { folder: Folder }): VNode {
  const { history, local_paths: local, busy, freed, excluded, withheld, repaired = [] } = folder;
  const usage = `History on this device: ${count(history.versions, "version")}, ${size(history.bytes)} of ${size(history.max_bytes)}`;
  const lines: { text: string; path?: string }[] = [
    ...(folder.paused ? [] : [{ text: usage }]),
    ...local.map(({ action, path }) => ({ text: `${capitalized(action)} here, not published: ${path}` })),
    ...repaired.map((path) => ({ text: `Repaired: ${path}` })),
    ...busy.map((path) => ({ text: `Busy: ${path}` })),
    ...freed.map((path) => ({ text: `On demand: ${path}`, path })),
    ...excluded.map((path) => ({ text: `Excluded: ${path}`, path })),
    ...withheld.map((path) => ({ text: `Kept private: ${path}`, path })),
  ];
  return (
    <ul class="trash differences">
      {lines.map(({ text, path }) => (
        <li key={text}>
          <span class="peer">{visible(text, 400)}</span>
          {path !== undefined && <Button class="small include" onClick={() => include(`${folder.path}/${path}`)}>Include</Button>}
        </li>
      ))}
    </ul>
  );
}

export const Details = ({ folder }: { folder: Folder }): VNode => (
  <>
    <div class="buttons">
      <Button class="small deleted" onClick={() => go("folders", { folder: folder.path, deleted: "1" })}>Deleted files</Button>
      <Button class="small timeline" onClick={() => go("folders", { folder: folder.path, at: `${Date.now()}` })}>Timeline</Button>
      <Button class="small changes" onClick={() => openLog(folder)}>Recent changes…</Button>
    </div>
    <Kept folder={folder} />
    <ul class="trash members settled">
      {!isIdle(folder) && folder.members.filter(isSettled).map((member) => <li key={member.id}>{memberLine(member)}</li>)}
    </ul>
    <Differences folder={folder} />
    <div class="buttons">
      <Button class="small wait" onClick={() => checkSync(folder)}>Check sync…</Button>
      <Button class="small rescan" onClick={() => rescan(folder)}>Rescan</Button>
      <Button class="small copy-place" onClick={() => copy(folder.path, "Path")}>Copy path</Button>
    </div>
  </>
);
