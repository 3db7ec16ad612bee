// The buttons for the fixes that the daemon proposes for a folder.

import type { VNode } from "preact";
import { folderAt, folders } from "../data";
import type { FixAction, Folder, FolderFix } from "../shapes";
import { withModule } from "../ui/lazy";
import { Button } from "../ui/parts";
import { capitalized, visible } from "../words";

/** The fixes that only a terminal can run. */
const COMMANDS: readonly FixAction[] = ["on_replica", "command", "other"];

/** The dialogs of folders are loaded when one is first needed. */
export const withFolders = (use: (dialogs: typeof import("./dialogs")) => unknown): void => withModule(import("./dialogs"), use);

function Fix({ fix, folder }: { fix: FolderFix; folder: Folder | undefined }): VNode | null {
  const effect = visible(fix.effect, 80);
  const style = fix.destructive ? "destructive" : "";
  if (!folder || COMMANDS.includes(fix.action)) {
    return fix.command ? <p class={`peer ${style}`}>To {effect}: <code>{visible(fix.command, 400)}</code></p> : null;
  }
  const run = (): void => withFolders(({ applyFix }) => applyFix(folder, fix));
  return <Button class={`small ${style}`} data-fix={fix.action} onClick={run}>{capitalized(effect)}</Button>;
}

/** Destructive fixes come last. */
export function Fixes({ all, folder }: { all: readonly FolderFix[]; folder: string }): VNode | null {
  const sorted = all.toSorted((a, b) => Number(!!a.destructive) - Number(!!b.destructive));
  return all.length === 0 || !folders.value ? null : (
    <div class="buttons fixes">{sorted.map((fix) => <Fix key={`${fix.action} ${fix.effect}`} fix={fix} folder={folderAt(folder)} />)}</div>
  );
}
