// Shows a backup's recovery code. This is its only copy, so only a confirmation closes the dialog.

import type { VNode } from "preact";
import { Dialog, open, useClose } from "../ui/dialog";
import { Check, Form } from "../ui/form";
import { AdviceBox, Copyable } from "../ui/parts";

function Code({ code, backup }: { code: string; backup: string }): VNode {
  const close = useClose();
  return (
    <Dialog title={`Backup recovery code for ${backup}`} style="sheet" closedBy="none">
      <Form name="replica code" action="Done" send={async () => close()}>
        <p>
          <strong>It is shown only once.</strong> It decrypts this backup if you lose all your devices. Store it on paper or in a password
          manager, away from them and from the backup.
        </p>
        <Copyable text={code} what="Backup recovery code" />
        <AdviceBox text="Encrypted replicas have had no independent audit." warning />
        <Check name="stored" label="I have stored the code elsewhere" required />
      </Form>
    </Dialog>
  );
}

export function showCode(code: string, backup: string): void {
  const stored = new AbortController();
  addEventListener("beforeunload", (event) => event.preventDefault(), { signal: stored.signal });
  open(<Code code={code} backup={backup} />, () => stored.abort());
}
