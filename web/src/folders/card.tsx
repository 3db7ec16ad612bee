// The card of a synced folder.

import type { VNode } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { Problems } from "../health/list";
import { ofFolder } from "../health/problems";
import { folderVerdict } from "../health/verdict";
import { status } from "../live";
import { backUp } from "../replicas/back-up";
import { addressOf, go, parameter } from "../route";
import type { Folder, FolderNotice } from "../shapes";
import { Menu, MenuItem } from "../ui/menu";
import { Bar, Button, Fold, Pill } from "../ui/parts";
import { ago, capitalized, count, dotted, nameOf, visible } from "../words";
import { leave, move, openSettings, pause, purge, resume } from "./actions";
import { Details } from "./details";
import { Fixes } from "./fixes";
import { editIgnoreRules } from "./ignore";
import { exclude, free } from "./paths";
import { copiesLine, onlyHereLine, onlyHerePaths } from "./safety";
import { openSharing } from "./sharing";
import { extentOf, folderName, isIdle, isSettled, memberLine, progressOf } from "./words";

interface Props {
  folder: Folder;
}

/** The lists of members and files already show these. */
const SHOWN_ELSEWHERE: readonly FolderNotice["kind"][] = ["member", "failing"];

const Notices = ({ folder, all }: Props & { all: FolderNotice[] }): VNode => (
  <ul class="notices">
    {all.map(({ kind, problem, text, advice, fixes }, at) => (
      <li key={`${kind} ${at}`} data-notice={kind} class={problem ? "problem" : "muted"}>
        <p>{capitalized(visible(text, 600))}</p>
        <p class="remedy">{capitalized(visible(advice, 600))}</p>
        <Fixes all={fixes} folder={folder.path} />
      </li>
    ))}
  </ul>
);

/** The members and files that are not simply up to date. */
function Unsettled({ folder }: Props): VNode {
  const members = folder.members.filter((member) => isIdle(folder) || !isSettled(member));
  const pending = folder.waiting.filter((file) => file !== folder.problem).map((file) => `Pending: ${file}`);
  return (
    <>
      <ul class="sources members unsettled">
        {members.map((one) => (
          <li key={one.id}>{isIdle(folder) ? `${nameOf(one)}: ${one.presence === "offline" ? "offline" : "online"}` : memberLine(one)}</li>
        ))}
      </ul>
      <ul class="sources files">
        {[...pending, ...folder.left_out.map((file) => `Not synced: ${file}`)].map((line) => <li key={line}>{visible(line, 420)}</li>)}
      </ul>
    </>
  );
}

const Actions = ({ folder }: Props): VNode => (
  <div class="buttons">
    <Button class="small browse" onClick={() => go("folders", { folder: folder.path })}>Browse</Button>
    <Button class="small share" onClick={() => openSharing(folder)}>Share…</Button>
    <Button class="small back-up" onClick={() => backUp(folder)}>Back up…</Button>
    <Menu label={`More actions for ${folderName(folder)}`}>
      <MenuItem class="pause" onClick={() => (folder.paused ? resume : pause)(folder)}>{folder.paused ? "Resume" : "Pause"}</MenuItem>
      <MenuItem class="options" onClick={() => openSettings(folder)}>Settings…</MenuItem>
      <MenuItem class="move" onClick={() => move(folder)}>Move…</MenuItem>
      <MenuItem class="ignore divided" onClick={() => editIgnoreRules(folder)}>Ignore rules…</MenuItem>
      <MenuItem class="exclude" onClick={() => exclude(folder)}>Exclude on this device…</MenuItem>
      <MenuItem class="free" onClick={() => free([folder.path], folderName(folder))}>Free space…</MenuItem>
      <MenuItem class="purge divided hurts" onClick={() => purge(folder)}>Purge history…</MenuItem>
      <MenuItem class="leave hurts" onClick={() => leave(folder)}>Remove…</MenuItem>
    </Menu>
  </div>
);

export function FolderCard({ folder }: Props): VNode {
  const { path, safety, wanted, conflicts, changed_ms: changed } = folder;
  const element = useRef<HTMLElement>(null);
  const isAskedFor = parameter("details") === path;
  useLayoutEffect(() => void (isAskedFor && element.current?.scrollIntoView()), [isAskedFor]);
  // The history of a folder that is not running cannot be read.
  const isOpen = isAskedFor && folder.state !== "missing";
  const problems = ofFolder(status.value, path);
  // A notice stands in for a problem until that has lasted long enough to be listed.
  const notices = folder.notices.filter(({ kind, problem }) => !SHOWN_ELSEWHERE.includes(kind) && (!problem || problems.length === 0));
  const others = folder.with.map((member) => nameOf(member)).join(", ");
  // The reason of a stop is in a notice, with its remedies.
  const trouble = (!folder.stopped && visible(folder.problem, 400)) || (wanted > 0 && !others && "Waiting for a device that has the changes");
  return (
    <article ref={element} class="item folder" data-folder={path} data-state={folder.state}>
      <header>
        <a class="peer name" href={addressOf("folders", { folder: path })}>{folderName(folder)}</a>
        <span class="place peer">{visible(path, 400)}</span>
        <span class="state"><Pill {...folderVerdict(folder, problems)} /></span>
      </header>
      {wanted > 0 && <Bar percent={progressOf(folder)} label={folderName(folder)} />}
      <p class="numbers">
        {dotted(extentOf(folder), others && `with ${others}`, !!changed && `changed ${ago(changed)} ago`, folder.receive_only && "receive only")}
      </p>
      <div class="safety">
        <p>{copiesLine(folder)}</p>
        {safety.only_here > 0 && (
          <Fold summary={onlyHereLine(safety)} open={isOpen}>
            <ul class="sources">{onlyHerePaths(safety).map((file) => <li key={file} class="peer">{file}</li>)}</ul>
          </Fold>
        )}
      </div>
      <Problems all={problems} place="folder" />
      {trouble && <p class="problem">{trouble}</p>}
      <Notices folder={folder} all={notices} />
      <Unsettled folder={folder} />
      <Actions folder={folder} />
      <Fold summary={conflicts ? `${count(conflicts, "conflict")}, history and details` : "History and details"} open={isOpen}>
        <Details folder={folder} />
      </Fold>
    </article>
  );
}
