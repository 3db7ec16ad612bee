// What a member of a folder can do with one of its backups.

import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { folderName } from "../folders/words";
import { change } from "../query";
import type { Folder, FolderMember, ReplicaAction } from "../shapes";
import { confirmed, open, report, Sheet } from "../ui/dialog";
import { type Choices, Form, Select } from "../ui/form";
import { AdviceList, Muted } from "../ui/parts";
import { showCode } from "./code";
import { backupName, resultLines } from "./words";

const WAITING = "Waiting for the replica…";
const ACTIONS: Choices = [
  ["verify", "Verify, and decrypt a sample"],
  ["verify_all", "Verify, and decrypt all files"],
  ["rekey", "Encrypt new data with a new key"],
  ["new_code", "Make a new key and a new backup recovery code"],
] satisfies [ReplicaAction, string][];

async function control(folder: Folder, action: ReplicaAction, on: string | null): Promise<VNode> {
  const { replicas } = await change("folders/replicas", { folder: folder.path, action, on });
  for (const replica of replicas) if (replica.recovery_code) showCode(replica.recovery_code, backupName(folder, replica));
  return <AdviceList all={replicas.flatMap((replica) => resultLines(replica, action))} />;
}

function Checks({ folder, replica }: { folder: Folder; replica: FolderMember }): VNode {
  const result = useSignal<VNode | string>("");
  async function send(data: FormData): Promise<void> {
    result.value = WAITING;
    result.value = await control(folder, data.get("task") as ReplicaAction, replica.id).finally(() => (result.value = ""));
  }
  return (
    <Sheet title={backupName(folder, replica)}>
      <Form name="check replica" action="Start" send={send}>
        <Muted>Verifying uploads damaged files again. With a new key, the next edit of each file uploads it whole.</Muted>
        <Select name="task" label="Action" choices={ACTIONS} />
        <div class="stack" role="status">{result.value}</div>
      </Form>
    </Sheet>
  );
}

export const openChecks = (folder: Folder, replica: FolderMember): void => open(<Checks folder={folder} replica={replica} />);

export async function settleRemoved(folder: Folder, action: "keep_removed" | "discard_removed"): Promise<void> {
  const [verb, words] = action === "keep_removed"
    ? ["Apply", "All devices get them. If a removed device was stolen, they may be the thief's."]
    : ["Discard", "They stay in the replica's history until that expires."];
  if (await confirmed(`${verb} the changes of removed devices?`, words, verb)) report(folderName(folder), WAITING, control(folder, action, null));
}
