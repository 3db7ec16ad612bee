// The dashboard: what needs attention, folders, devices and recent changes.

import type { VNode } from "preact";
import { folders, reportOf } from "../data";
import { isDismissed } from "../devices/folded";
import { choose } from "../devices/selection";
import { withFolders } from "../folders/fixes";
import { copiesLine, onlyHereLine } from "../folders/safety";
import { extentOf, progressOf } from "../folders/words";
import { needsAttention, ofDevice, ofFolder } from "../health/problems";
import { reportLine } from "../health/report";
import { deviceVerdict, folderVerdict, rankOf, type Verdict } from "../health/verdict";
import { me, nodes, problems, status, whole } from "../live";
import { useRead } from "../query";
import { addressOf, go } from "../route";
import type { Folder, FolderChange, NodeRow } from "../shapes";
import { addDevice } from "../shell/header";
import { Bar, Button, Hint, type Parent, Pill } from "../ui/parts";
import { ago, byName, count, dotted, nameOf, visible } from "../words";
import { Attention, Quiet } from "./waiting";

/** Most rows of each box. */
const ROWS_MAX = 8;

const verdictOf = (folder: Folder): Verdict => folderVerdict(folder, ofFolder(status.value, folder.path));

/** `view` lists all of which the box has the first. */
const Box = ({ name, title, view, all = 0, children }: { name: string; title: string; view?: string; all?: number } & Parent): VNode => (
  <section class="box" id={`dash-${name}`}>
    <header>
      <h3>{title}</h3>
      {view && all > 0 && <a href={addressOf(view)}>{all > ROWS_MAX ? `Show all ${all}` : "Manage"}</a>}
    </header>
    {children}
  </section>
);

function FolderRow({ folder }: { folder: Folder }): VNode {
  const name = visible(folder.name, 80);
  const behind = folder.members.filter(({ backlog }) => backlog).map((member) => nameOf(member)).join(", ");
  const local = folder.local_changes > 0 && count(folder.local_changes, "local change");
  const verdict = verdictOf(folder);
  return (
    <li data-summary={folder.path} data-state={folder.state} data-tone={verdict.tone}>
      <div class="what">
        <a class="peer name" href={addressOf("folders", { folder: folder.path })}>{name}</a>
        <p class="numbers peer">{dotted(extentOf(folder), behind && `not yet synced to ${behind}`, local)}</p>
      </div>
      {folder.paused && <Button class="small resume" onClick={() => withFolders(({ resume }) => resume(folder))}>Resume</Button>}
      <Pill {...verdict} />
      <div class="backup">
        <p class="numbers safety">{dotted(copiesLine(folder), onlyHereLine(folder.safety))}</p>
        {!folder.safety.has_backup && <Button class="small back-up" onClick={() => withFolders(({ backUp }) => backUp(folder))}>Back up…</Button>}
      </div>
      <Bar percent={progressOf(folder)} label={name} />
    </li>
  );
}

function FolderBox({ all }: { all: readonly Folder[] }): VNode {
  const sorted = all.toSorted(byName);
  // Safe folders come last, so that a long list hides none of the others.
  const shown = all.length > ROWS_MAX ? sorted.toSorted((a, b) => rankOf(verdictOf(a)) - rankOf(verdictOf(b))) : sorted;
  return (
    <Box name="folders" title="Folders" view="folders" all={all.length}>
      {folders.value && all.length === 0 && (
        <div class="start">
          <strong>Sync your first folder</strong>
          <Hint>Keep a folder in sync across your devices, with a history of changed and deleted files.</Hint>
          <Button name="first-folder" class="primary" onClick={() => withFolders(({ addFolder }) => addFolder())}>Add a folder</Button>
        </div>
      )}
      <ul>{shown.slice(0, ROWS_MAX).map((folder) => <FolderRow key={folder.path} folder={folder} />)}</ul>
    </Box>
  );
}

function DeviceBox({ all }: { all: readonly NodeRow[] }): VNode {
  const troubled = new Set(problems.value.filter(needsAttention).map(({ device }) => device.id));
  const placeOf = (node: NodeRow): number => (troubled.has(node.id) ? 0 : node.state === "alive" ? 1 : 2);
  const shown = all.toSorted((a, b) => placeOf(a) - placeOf(b) || a.label.localeCompare(b.label)).slice(0, ROWS_MAX);
  return (
    <Box name="devices" title="Devices" view="peers" all={all.length}>
      {whole.value && all.length === 0 && (
        <div class="start">
          <strong>Connect another device</strong>
          <Hint>Create an invitation, then run one command on the other device.</Hint>
          <Button name="first-device" class="primary" onClick={addDevice}>Invite a device</Button>
        </div>
      )}
      <ul>
        {shown.map((node) => (
          <li key={node.id} data-device={node.id} data-state={node.state}>
            <div class="what">
              <Button class="link peer name" onClick={() => choose(node.id)}>{nameOf(node)}</Button>
              <p class="numbers peer">{reportLine(reportOf(node.id))}</p>
            </div>
            <Pill {...deviceVerdict(node.state, reportOf(node.id), ofDevice(status.value, node.id))} />
          </li>
        ))}
      </ul>
    </Box>
  );
}

function showVersions({ folder: name, path }: FolderChange): void {
  // The log names folders, and names need not be unique.
  const [folder, twin] = folders.value?.folders.filter((one) => one.name === name) ?? [];
  if (folder && !twin) withFolders(({ openVersions }) => openVersions(folder, `${folder.path}/${path}`));
  else go("folders");
}

function Changes(): VNode {
  const log = useRead("folders/log", { limit: ROWS_MAX }, () => folders.value?.folders.map(({ name, changed_ms: at }) => [name, at]));
  return (
    <Box name="changes" title="Recent changes">
      {log.value?.changes.length === 0 && <Hint>No changes yet.</Hint>}
      <ul>
        {log.value?.changes.map((one) => (
          <li key={JSON.stringify(one)}>
            <div class="what">
              <Button class="link peer" title="Show versions" onClick={() => showVersions(one)}>{visible(one.path, 200)}</Button>
              <p class="numbers peer">{one.action} by {visible(one.by)} in {visible(one.folder, 80)} · {ago(one.at_ms)} ago</p>
            </div>
          </li>
        ))}
      </ul>
    </Box>
  );
}

export function Dashboard(): VNode {
  const all = folders.value?.folders ?? [];
  const hosted = folders.value?.replicas?.length ?? 0;
  const others = [...nodes.value.values()].filter(({ id }) => id !== me.value && !isDismissed(id));
  const summary = dotted(
    all.length > 0 && `${all.filter((folder) => verdictOf(folder).tone === "safe").length} of ${count(all.length, "folder")} fully synced`,
    hosted > 0 && `${count(hosted, "encrypted backup")} stored here`,
    others.length > 0 && `${others.filter((node) => node.state === "alive").length} of ${count(others.length, "other device")} online`,
  );
  return (
    <>
      <p id="summary" class="muted">{folders.value && whole.value ? summary || "Welcome to kith." : "Loading…"}</p>
      <Attention />
      <Quiet />
      <div class="columns"><FolderBox all={all} /><DeviceBox all={others} /></div>
      {all.length > 0 && <Changes />}
    </>
  );
}
