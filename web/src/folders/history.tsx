// The history of a folder: the versions of a path, the form for a restore, and the change log.

import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useRef } from "preact/hooks";
import { filesOf } from "../data";
import { read } from "../operations";
import { change, useQuery, useRead } from "../query";
import type { AskRestore, Comparison, Folder, PathVersion } from "../shapes";
import { PathField } from "../ui/browse";
import { open, Sheet } from "../ui/dialog";
import { Alert, Loaded, refusal } from "../ui/failure";
import { Field, FormDialog, textIn } from "../ui/form";
import { AdviceBox, Button, Muted } from "../ui/parts";
import { useTask } from "../ui/task";
import { said } from "../ui/toast";
import { dotted, size, time, visible } from "../words";
import { Difference } from "./difference";
import { lookUp } from "./paths";
import { openPreview } from "./preview";
import { NOTHING_IS_LOST, PATH_MAX, Plan, Row, useRestoring } from "./restoring";
import { folderName, localInput, pathBelow, pathIn, unaskedLine, versionLine } from "./words";

const LOG_LIMIT = 200;

/** Writes an old version to another directory, so that it can be looked at without restoring it. */
function saveCopy(path: string, { path: relative, number, id }: PathVersion): void {
  async function send(data: FormData): Promise<void> {
    const to = textIn(data, "to");
    const [failure] = (await change("folders/restore", { path, id, to })).failures;
    if (failure) throw refusal("cannot save the copy", failure.why);
    said(`Saved a copy of ${visible(relative, PATH_MAX)} in ${visible(to, PATH_MAX)}`);
  }
  open(
    <FormDialog title={`Save a copy of version ${number}`} name="save copy" action="Save" send={send}
      words="The copy is saved on the device that runs kith. The current version stays as it is.">
      <PathField name="to" label="Directory" hint="~/restored" />
    </FormDialog>,
  );
}

/** Shows what has changed since an old version. The current one may be on another device. */
function Changes({ root, path, version }: { root: string; path: string; version: PathVersion }): VNode {
  async function compare(): Promise<Comparison> {
    const to = (await read("folders/listing", { folder: path })).entries.find(({ relative }) => relative === version.path)?.content;
    return to ? read("folders/comparison", { path, from: version.content ?? "", to }) : { not_text: "the current file is not synced" };
  }
  return (
    <Sheet title={`Compare ${visible(version.path, PATH_MAX)}`} style="wide">
      <div class="result">
        <Loaded query={useQuery(path, compare, filesOf(root))}>{(found) => <Difference from={versionLine(version)} to="Current version" found={found} />}</Loaded>
      </div>
    </Sheet>
  );
}

interface VersionsProps {
  root: string;
  path: string;
  restore: (ask: AskRestore) => void;
}

function Version({ root, path: listed, version, restore }: VersionsProps & { version: PathVersion }): VNode {
  const { id, content, media_type: media, deleted } = version;
  const path = `${root}/${version.path}`;
  const isOld = version.number > 0;
  const view = (): void => openPreview(root, version.path, () => [{ ...version, name: version.path, about: () => versionLine(version), path }]);
  return (
    <Row path={path === listed ? "" : version.path} about={versionLine(version)}>
      {content && <Button class="small view" onClick={view}>View</Button>}
      {isOld && content && !media && !deleted && (
        <Button class="small compare" onClick={() => open(<Changes root={root} path={path} version={version} />)}>Compare</Button>
      )}
      {isOld && <Button class="small copy" onClick={() => saveCopy(path, version)}>Save a copy…</Button>}
      {isOld && <Button class="small restore" onClick={() => restore({ path, id })}>Restore</Button>}
    </Row>
  );
}

const Versions = (props: VersionsProps): VNode => (
  <Loaded query={useRead("folders/versions", { path: props.path }, filesOf(props.root))}>
    {({ versions, more, unasked }) => (
      <>
        {versions.length === 0 && <Muted>No versions.</Muted>}
        {more && <Muted>There are more versions; name a file or a smaller directory.</Muted>}
        {unasked.length > 0 && <Muted>{unaskedLine(unasked)}</Muted>}
        <ul class="history">{versions.map((version) => <Version key={`${version.id} ${version.path}`} {...props} version={version} />)}</ul>
      </>
    )}
  </Loaded>
);

function FileVersions({ root, file }: { root: string; file: string }): VNode {
  const { outcome, run } = useRestoring();
  return (
    <Sheet title={`Versions of ${pathBelow(root, file)}`} style="wide">
      <Muted>{NOTHING_IS_LOST}</Muted>
      <div class="result" role="status">{outcome}</div>
      <div class="result"><Versions root={root} path={file} restore={(ask) => run(() => ask)} /></div>
    </Sheet>
  );
}

/** Opens the versions of one file, given by its absolute path. */
export const openVersions = ({ path: root }: Folder, file: string): void => open(<FileVersions root={root} file={file} />);

interface Preset {
  /** Fills in the path field. */
  path?: string;
  /** Starts with a preview of the folder at this time. */
  atMs?: number | undefined;
  /** Undoes what removed devices have changed, starting with a preview. */
  removed?: boolean | undefined;
}

function History({ folder, path = "", atMs, removed = false }: { folder: Folder } & Preset): VNode {
  const root = folder.path;
  const form = useRef<HTMLFormElement>(null);
  const task = useTask();
  const note = useSignal("");
  const onVersions = (relative: string): void => openVersions(folder, `${root}/${relative}`);
  const { outcome, isBusy, run, forget } = useRestoring(onVersions);
  const plan = (ask: AskRestore): VNode => <Plan folder={root} ask={ask} onVersions={onVersions} />;
  const shown = useSignal(atMs !== undefined || removed ? plan({ path: pathIn(root, path), at_ms: atMs ?? null, removed, to: null }) : null);
  const preset = atMs === undefined ? "" : localInput(atMs);
  const typed = (name: string): string => String(new FormData(form.current ?? undefined).get(name) ?? "");
  const restore = (ask: AskRestore): void => run(() => ({ ...ask, to: typed("to").trim() || null }));

  async function chosen(): Promise<AskRestore> {
    const found = typed("path") === path ? { paths: [pathIn(root, path)], note: "" } : await lookUp(folder, typed("path"), true);
    if (found.paths.length > 1) throw refusal(`${found.paths.length} paths match`, found.paths.join(", "), "name one file or directory");
    note.value = found.note;
    // A local time is ambiguous when the clocks go back, so an unchanged preset keeps its exact time.
    const at = new Date(typed("at")).getTime();
    const exact = at === new Date(preset).getTime() ? atMs : at;
    return { path: found.paths[0] as string, at_ms: exact || null, removed, to: typed("to").trim() || null };
  }

  /** An incomplete date has an empty value, which would select the previous version. */
  function begin(work: () => Promise<unknown>): void {
    if (isBusy || !form.current?.reportValidity()) return;
    shown.value = null;
    note.value = "";
    forget();
    void task.run(work);
  }

  function list(event: Event): void {
    event.preventDefault();
    begin(async () => (shown.value = <Versions root={root} path={(await chosen()).path} restore={restore} />));
  }

  return (
    <Sheet title={`Restore in ${folderName(folder)}`} style="wide">
      <Muted>{removed ? "This undoes what removed devices changed after their removal. Their versions are kept in the history." : NOTHING_IS_LOST}</Muted>
      <form ref={form} name="history" onSubmit={list}>
        <Field name="path" label="File or directory (empty: the whole folder)" hint="photos/2026" value={path} max={4096} />
        {!removed && (
          <label class="field">
            <span>Point in time (empty: a file's previous version, or a directory's deleted files)</span>
            <input type="datetime-local" name="at" step="0.001" defaultValue={preset} />
          </label>
        )}
        <PathField name="to" label="Restore into another directory (optional)" hint="~/restored" optional />
        <div class="buttons">
          <button type="submit" name="versions">List versions</button>
          <Button name="preview" onClick={() => begin(async () => (shown.value = plan(await chosen())))}>Preview</Button>
          <Button name="restore" class="primary" onClick={() => begin(async () => run(chosen))}>Restore</Button>
        </div>
      </form>
      <Alert error={task.error} />
      <div class="result" role="status">{note.value && <AdviceBox text={visible(note.value, 1000)} warning />}{outcome}{shown.value}</div>
    </Sheet>
  );
}

export const openHistory = (folder: Folder, preset: Preset): void => open(<History folder={folder} {...preset} />);

const Log = ({ folder }: { folder: Folder }): VNode => (
  <Sheet title={`Changes in ${folderName(folder)}`} style="wide">
    <div class="result">
      <Loaded query={useRead("folders/log", { folder: folder.path, limit: LOG_LIMIT }, filesOf(folder.path))}>
        {({ changes }) => (changes.length === 0 ? <Muted>No changes yet.</Muted> : (
          <ul class="history">
            {changes.map(({ path, at_ms: at, action, by, bytes }) => (
              <Row key={`${at} ${action} ${path}`} path={path} about={dotted(time(at), `${action} by ${visible(by)}`, action !== "deleted" && size(bytes))}>
                <Button class="small versions" onClick={() => openVersions(folder, `${folder.path}/${path}`)}>Versions…</Button>
              </Row>
            ))}
          </ul>
        ))}
      </Loaded>
    </div>
  </Sheet>
);

/** Opens the list of who changed what. */
export const openLog = (folder: Folder): void => open(<Log folder={folder} />);
