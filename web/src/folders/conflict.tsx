// The dialogs that resolve conflicts: one after a comparison, or many alike.

import type { VNode } from "preact";
import { Refused } from "../api";
import { filesOf } from "../data";
import { change, useRead } from "../query";
import type { FoundFile, Keep } from "../shapes";
import { open, Sheet, useClose } from "../ui/dialog";
import { Alert, Loaded } from "../ui/failure";
import { type Choices, FormDialog, Select } from "../ui/form";
import { Button, More, Muted } from "../ui/parts";
import { useTask } from "../ui/task";
import { said } from "../ui/toast";
import { count, size, time, visible } from "../words";
import { Difference } from "./difference";
import { Row } from "./restoring";
import { pathBelow } from "./words";

const LISTED_MAX = 50;
const SAFETY = "Whatever you discard is kept in the history. Merging two texts keeps the changes of both, also lines that both added at one place.";
const KEEPS: Choices = [["", "Choose"], ["current", "The current files"], ["copy", "The conflict copies"], ["both", "Both: merge texts"]];

const about = (file: FoundFile | null | undefined): string =>
  (file ? `${time(file.modified_ms)}${file.by ? ` by ${visible(file.by)}` : ""} · ${size(file.bytes)}` : "deleted");

function Conflict({ root, copy }: { root: string; copy: string }): VNode {
  const sides = useRead("folders/conflict", { path: copy });
  const task = useTask();
  const close = useClose();
  async function resolve(keep: Keep, state: string): Promise<void> {
    const { path } = await change("folders/resolve", { path: copy, keep, if_unchanged: state });
    close();
    said(`Resolved ${visible(path, 200)}`);
  }
  const choice = (keep: Keep, words: string, state: string): VNode =>
    <Button name={keep} onClick={() => task.run(() => resolve(keep, state))}>{words}</Button>;
  return (
    <Sheet title={`Resolve ${pathBelow(root, copy)}`} style="wide">
      <Muted>{SAFETY}</Muted>
      <Loaded query={sides}>
        {(found) => (
          <>
            <div class="result"><Difference from={`Current file: ${about(found.current)}`} to={`Conflict copy: ${about(found.copy)}`} found={found} /></div>
            <Alert error={task.error} />
            <div class="buttons">
              {choice("current", found.current ? "Keep the current file" : "Discard the copy", found.state)}
              {choice("copy", "Keep the copy", found.state)}
              {typeof found.diff === "string" && choice("both", "Merge both", found.state)}
            </div>
          </>
        )}
      </Loaded>
    </Sheet>
  );
}

/** `copy` is the absolute path of the conflict copy. */
export const openConflict = (root: string, copy: string): void => open(<Conflict root={root} copy={copy} />);

async function resolveBelow(paths: string[], keep: Keep): Promise<void> {
  const { resolved, failed } = await change("folders/resolve-all", { paths, keep });
  said(`Resolved ${count(resolved.length, "conflict")}`);
  if (failed[0]) throw new Refused(failed[0]);
}

/** The list shows what is left, also after a failure. */
function Conflicts({ root, paths }: { root: string; paths: string[] }): VNode {
  const leftovers = useRead("folders/leftovers", { folder: root }, filesOf(root));
  const all = leftovers.value?.conflicts.filter(({ lost }) => paths.some((path) => `${lost.path}/`.startsWith(`${path}/`))) ?? [];
  return (
    <FormDialog title={`Resolve ${count(all.length, "conflict")}`} name="resolve all" words={SAFETY} action="Resolve" disabled={all.length === 0}
      send={(data) => resolveBelow(all.map(({ lost }) => lost.path), data.get("keep") as Keep)}>
      <Select name="keep" label="Keep" required choices={KEEPS} />
      <Alert error={leftovers.error} />
      <ul class="history">
        {all.slice(0, LISTED_MAX).map(({ lost, stayed }) =>
          <Row key={lost.path} path={pathBelow(root, (stayed ?? lost).path)} about={`current: ${about(stayed)}; copy: ${about(lost)}`} />)}
      </ul>
      <More all={all.length} shown={LISTED_MAX} remedy="they are resolved alike" />
    </FormDialog>
  );
}

/** Resolves the conflicts at and below these paths. */
export const resolveAll = (root: string, paths: string[]): void => open(<Conflicts root={root} paths={paths} />);
