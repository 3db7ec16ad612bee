// The editor for a folder's .kithignore.

import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useRef } from "preact/hooks";
import { change, useRead } from "../query";
import type { Folder } from "../shapes";
import { open } from "../ui/dialog";
import { Loaded, refusal } from "../ui/failure";
import { FormDialog } from "../ui/form";
import { focus, Muted } from "../ui/parts";
import { said } from "../ui/toast";
import { visibleLines } from "../words";
import { folderName } from "./words";

const ABOUT = "Matching files are not synced, and stay on the disk. Write one pattern a line, as in .gitignore: *.tmp, node_modules/ or !keep.tmp. The rules are synced like any other file.";

function Editor({ folder }: { folder: Folder }): VNode {
  const rules = useRead("folders/ignore", { folder: folder.path });
  /** The state of the file when the user began to type. Until then, the editor follows the file. */
  const edited = useSignal<string | undefined>(undefined);
  /** A later state, of which the user was told that saving replaces it. */
  const known = useRef<string>(undefined);

  async function save(data: FormData): Promise<void> {
    const state = known.current ?? edited.value ?? rules.value?.state ?? "";
    try {
      // A form ends each line with CR LF.
      await change("folders/ignore", { folder: folder.path, text: String(data.get("text")).replaceAll("\r\n", "\n"), if_unchanged: state });
    } catch (error) {
      await rules.refresh();
      if (!rules.value || rules.value.state === state) throw error;
      known.current = rules.value.state;
      throw refusal("Not saved", "The file has changed meanwhile. Save again to replace it with your text.");
    }
    said("Ignore rules saved");
  }

  return (
    <FormDialog title={`Ignore rules of ${folderName(folder)}`} name="ignore rules" words={ABOUT} action="Save" disabled={!rules.value} send={save}>
      <Loaded query={rules}>
        {({ text, state }) => (
          <>
            <label class="field">
              <span>.kithignore</span>
              <textarea ref={focus} name="text" class="rules" rows={9} spellcheck={false} autocapitalize="off" defaultValue={text}
                onInput={() => (edited.value ??= state)} />
            </label>
            {edited.value !== undefined && edited.value !== state && (
              <div class="stack">
                <Muted>The file now contains:</Muted>
                <div class="diff" tabIndex={0} role="group" aria-label="Current rules">{visibleLines(text)}</div>
              </div>
            )}
          </>
        )}
      </Loaded>
    </FormDialog>
  );
}

export const editIgnoreRules = (folder: Folder): void => open(<Editor folder={folder} />);
