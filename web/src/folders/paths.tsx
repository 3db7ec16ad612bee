// The dialogs that explain, keep, free and exclude the paths of a folder.

import type { VNode } from "preact";
import { call } from "../operations";
import { change, useRead } from "../query";
import type { Folder } from "../shapes";
import { confirmed, open, report, Sheet, useClose } from "../ui/dialog";
import { Loaded, refusal } from "../ui/failure";
import { Field, FormDialog } from "../ui/form";
import { AdviceBox, Button, Muted } from "../ui/parts";
import { attempt, said } from "../ui/toast";
import { count, visible } from "../words";
import { editIgnoreRules } from "./ignore";
import { excludedLines, folderName, pathIn, sentences } from "./words";

const TEXT_MAX = 1000;

const paragraphs = (lines: readonly string[]): VNode[] => lines.map((line) => <p key={line} class="peer">{visible(line, TEXT_MAX)}</p>);

/** The paths that a typed one means. A plain path without a match means itself. */
async function lookUp(folder: Folder, typed: string): Promise<{ paths: string[]; note: string }> {
  const path = pathIn(folder.path, typed);
  const found = path === folder.path ? undefined : (await call("folders/lookup", { paths: [path] })).paths[0];
  const note = found?.note ?? "";
  if (found?.matches.length) return { paths: found.matches, note };
  if (found?.is_pattern) throw refusal("No match, so nothing was changed", note);
  return { paths: [path], note };
}

const Status = ({ path, name }: { path: string; name: string }): VNode => (
  <Sheet title={`Status of ${name}`}>
    <div class="result" role="status">
      <Loaded query={useRead("folders/why", { path })}>{({ text, remedy }) => paragraphs(remedy ? [text, `Tip: ${remedy}`] : [text])}</Loaded>
    </div>
  </Sheet>
);

export const explain = (path: string, name: string): void => open(<Status path={path} name={name} />);

/** Shows what other devices, or a backup, would get. */
export function WhatIsSent({ folder, backup = false }: { folder: Folder; backup?: boolean }): VNode {
  const show = (): void => report(`Files of ${folderName(folder)}`, "Reading the folder…",
    call("folders/preview", { path: folder.path, backup }).then(({ consequences }) => paragraphs(consequences)));
  return <Button class="preview" onClick={show}>What is sent?</Button>;
}

export const include = (path: string): unknown => attempt(change("folders/include", { path }), () => `${visible(path, 200)} is synced again`);

/** Keeps these paths on this device. */
export async function keep(paths: string[], name: string): Promise<void> {
  const selected = await attempt(change("folders/select", { rule: "include", paths }));
  const refused = selected?.paths.filter((one) => one.refused) ?? [];
  if (selected && refused.length === 0) said(`Keeping ${name} on this device`);
  if (refused.length === 0) return;
  const reasons = [...Map.groupBy(refused, (one) => one.refused)].map(([why, all]) => `${count(all.length, "path")}, such as ${all[0]?.path}: ${why}`);
  report(`Cannot keep ${refused.length} of ${count(paths.length, "path")}`, "", Promise.resolve(paragraphs(reasons)));
}

/** Returns paths, or a whole folder, to on demand. */
export async function free(paths: string[], name: string): Promise<void> {
  const words = "Local files are removed if another device finds them on its own disk. You can still open them while that device is online. What you save here later is synced.";
  if (!(await confirmed(`Free the space of ${name}?`, words, "Free"))) return;
  const freed = change("folders/free", { paths }).then(({ consequences }) => paragraphs(sentences(consequences)));
  report(`Free ${name}`, "Other devices are checking their copies…", freed);
}

function Exclusion({ folder }: { folder: Folder }): VNode {
  const close = useClose();
  const title = `Exclude from ${folderName(folder)}`;
  async function send(data: FormData): Promise<void> {
    const { paths, note } = await lookUp(folder, String(data.get("path")));
    const lines = excludedLines(folder.path, await change("folders/select", { rule: "exclude", paths }));
    close();
    report(title, "", Promise.resolve(<>{note && <AdviceBox text={visible(note, TEXT_MAX)} warning />}{paragraphs(lines)}</>));
  }
  function editRules(): void {
    close();
    editIgnoreRules(folder);
  }
  return (
    <FormDialog title={title} name="exclude path" action="Exclude" send={send}
      words="The path is no longer synced on this device. Its local files stay. They may be the only copy.">
      <Field name="path" label="File or directory in the folder" hint="videos" required max={4096} />
      <Muted>A pattern such as *.tmp excludes only the files that exist now. An ignore rule also covers future ones.</Muted>
      <div><Button class="small ignore" onClick={editRules}>Ignore rules…</Button></div>
    </FormDialog>
  );
}

export const exclude = (folder: Folder): void => open(<Exclusion folder={folder} />);
