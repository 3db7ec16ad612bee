// A restore in a dialog: its plan, which follows the folder, and its result.

import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { filesOf } from "../data";
import { call } from "../operations";
import { change, useQuery } from "../query";
import type { AskRestore, AskRestoreAll, Folder, Restored } from "../shapes";
import { open, Sheet } from "../ui/dialog";
import { Alert, Loaded } from "../ui/failure";
import { Button, Muted, type Parent } from "../ui/parts";
import { useTask } from "../ui/task";
import { dayAndTime, visible } from "../words";
import { restoreLine, versionLine } from "./words";

export const PATH_MAX = 300;
export const NOTHING_IS_LOST = "Restoring deletes nothing: replaced files are kept in the history.";

type Ask = AskRestore | AskRestoreAll;

const request = (send: typeof call, ask: Ask): Promise<Restored> => ("paths" in ask ? send("folders/restore-all", ask) : send("folders/restore", ask));

export const Row = ({ path, about, children }: { path: string; about: string } & Parent): VNode =>
  <li><span class="peer">{visible(path, PATH_MAX)}</span><span class="muted">{about}</span>{children}</li>;

interface ReportProps extends Parent {
  report: Restored;
  isPlan: boolean;
  /** Opens the versions of a path in the folder. */
  onVersions?: ((path: string) => void) | undefined;
}

const Report = ({ report, isPlan, onVersions, children }: ReportProps): VNode => (
  <>
    <p>{restoreLine(report, isPlan)}</p>
    {children}
    <ul class="history">
      {report.failures.map(({ path, why }) => <Row key={path} path={path} about={`failed: ${visible(why, PATH_MAX)}`} />)}
      {report.edited_paths.map((path) => (
        <Row key={`edited ${path}`} path={path} about="edited since, so it may still contain the change">
          {onVersions && <Button class="small versions" onClick={() => onVersions(path)}>Versions…</Button>}
        </Row>
      ))}
      {report.deleted_paths.map((path) => <Row key={`added ${path}`} path={path} about="added by a removed device" />)}
      {report.files.map((file) => <Row key={`file ${file.path}`} path={file.path} about={versionLine(file)} />)}
    </ul>
  </>
);

export function Plan({ folder, ask, onVersions }: { folder: string; ask: Ask } & Pick<ReportProps, "onVersions">): VNode {
  const plan = useQuery(ask, () => request(call, { ...ask, dry_run: true }), filesOf(folder));
  return <Loaded query={plan}>{(report) => <Report report={report} isPlan onVersions={onVersions} />}</Loaded>;
}

interface Restoring {
  isBusy: boolean;
  /** The state or the result of the last restore; null before the first. */
  outcome: VNode | null;
  run: (ask: () => Ask | Promise<Ask>) => void;
  forget: () => void;
}

export function useRestoring(onVersions?: ReportProps["onVersions"]): Restoring {
  const task = useTask();
  const outcome = useSignal<VNode | null>(null);
  async function restore(ask: Ask): Promise<void> {
    const report = await request(change, ask);
    const undo = (): void => run(() => ({ ...("paths" in ask ? { paths: ask.paths } : { path: ask.path }), at_ms: report.undo_ms ?? null }));
    outcome.value = (
      <Report report={report} isPlan={false} onVersions={onVersions}>
        {!!report.undo_ms && <Button name="undo" class="small" onClick={undo}>Undo</Button>}
      </Report>
    );
  }
  function run(ask: () => Ask | Promise<Ask>): void {
    void task.run(async () => {
      outcome.value = <Muted>Restoring…</Muted>;
      try {
        await restore(await ask());
      } catch (error) {
        outcome.value = <Alert error={error} />;
      }
    });
  }
  return { isBusy: task.isBusy, outcome: outcome.value, run, forget: () => void (outcome.value = null) };
}

function RestoreAll({ folder, name, ask }: { folder: Folder; name: string; ask: AskRestoreAll }): VNode {
  const { outcome, run } = useRestoring();
  const title = `Restore ${name}${ask.at_ms ? ` as of ${dayAndTime(Number(ask.at_ms))}` : ""}`;
  return (
    <Sheet title={title} style="wide" buttons={!outcome && <Button name="restore" class="primary restore" onClick={() => run(() => ask)}>Restore</Button>}>
      <Muted>{NOTHING_IS_LOST}</Muted>
      <div class="result" role="status">{outcome ?? <Plan folder={folder.path} ask={ask} />}</div>
    </Sheet>
  );
}

/** Restores these paths as they were at a time. Without one, it restores their deleted files. */
export const restoreAll = (folder: Folder, paths: string[], name: string, atMs: number | null): void =>
  open(<RestoreAll folder={folder} name={name} ask={{ paths, at_ms: atMs }} />);
