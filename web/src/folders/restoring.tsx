// A restore in a dialog: its plan, which follows the folder, and its result.

import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { filesOf } from "../data";
import { call } from "../operations";
import { change, useQuery } from "../query";
import type { AskRestore, Restored } from "../shapes";
import { PathField } from "../ui/browse";
import { open, Sheet } from "../ui/dialog";
import { Alert, Loaded } from "../ui/failure";
import { Button, Muted, type Parent } from "../ui/parts";
import { useTask } from "../ui/task";
import { dayAndTime, visible } from "../words";
import { restoreLine, versionLine } from "./words";

export const PATH_MAX = 300;
const NOTHING_IS_LOST = "Restoring deletes nothing: replaced files are kept in the history.";

export const Row = ({ path, about, children }: { path: string; about: string } & Parent): VNode =>
  <li><span class="peer">{visible(path, PATH_MAX)}</span><span class="muted">{about}</span>{children}</li>;

const Report = ({ report, isPlan }: { report: Restored; isPlan: boolean }): VNode => (
  <>
    <p>{restoreLine(report, isPlan)}</p>
    <ul class="history">
      {report.failures.map(({ path, why }) => <Row key={path} path={path} about={`failed: ${visible(why, PATH_MAX)}`} />)}
      {report.edited_paths.map((path) => <Row key={`edited ${path}`} path={path} about="edited since, so it may still contain the change" />)}
      {report.deleted_paths.map((path) => <Row key={`added ${path}`} path={path} about="added by a removed device" />)}
      {report.files.map((file) => <Row key={`file ${file.path}`} path={file.path} about={versionLine(file)} />)}
    </ul>
  </>
);

interface Props {
  /** The folder's path. */
  root: string;
  /** What is restored: absolute paths, and their description. */
  paths: string[];
  name: string;
  /** Without a time, it restores the deleted files. */
  atMs?: number | null | undefined;
  /** The version of one file, in place of a time. */
  id?: string;
  /** Undoes the restore that has returned this, in place of a time. */
  undoMs?: number | null | undefined;
  /** Undoes what removed devices have changed instead. */
  removed?: boolean | undefined;
}

function Restore({ root, paths, name, atMs = null, id, undoMs = null, removed = false }: Props): VNode {
  const task = useTask();
  const done = useSignal<Restored | null>(null);
  const to = useSignal("");
  const ask: AskRestore = { path: paths[0] ?? root, more_paths: paths.slice(1), at_ms: atMs, id: id ?? null, undo_ms: undoMs, removed, to: to.value || null };
  const plan = useQuery(ask, () => call("folders/restore", { ...ask, dry_run: true }), filesOf(root));
  const restore = (): unknown => task.run(async () => (done.value = await change("folders/restore", ask)));
  // It gets a plan, since the files may have changed. Deletions and attributes need a time.
  const undo = (): void =>
    openRestore({ root, paths, name: "the replaced files", [done.value?.replaced && !done.value.deleted ? "undoMs" : "atMs"]: done.value?.undo_ms });
  return (
    <Sheet title={`Restore ${name}${atMs ? ` as of ${dayAndTime(atMs)}` : ""}`} style="wide">
      <Muted>{removed ? "This undoes what removed devices changed after their removal. Their versions are kept in the history." : NOTHING_IS_LOST}</Muted>
      <PathField name="to" label="Restore into another directory (optional)" hint="~/restored" optional isEager onChange={(typed) => (to.value = typed)} />
      <div class="filters">
        <Button name="restore" class={done.value ? "" : "primary"} onClick={restore}>Restore</Button>
        {!!done.value?.undo_ms && <Button name="undo" onClick={undo}>Undo…</Button>}
      </div>
      <Alert error={task.error} />
      <div class="result" role="status">
        <Loaded query={done.value || task.isBusy ? { value: done.value ?? undefined } : plan} waiting={task.isBusy ? "Restoring…" : undefined}>
          {(report) => <Report report={report} isPlan={!done.value} />}
        </Loaded>
      </div>
    </Sheet>
  );
}

export const openRestore = (props: Props): void => open(<Restore {...props} />);
