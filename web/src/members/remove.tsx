// Removes a member: a dry run with its consequences, the confirmation, and who enforces it.

import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useRef } from "preact/hooks";
import { call } from "../operations";
import { change } from "../query";
import type { AskRemoveMember, Member, RemovedMember } from "../shapes";
import { open, Sheet, useClose } from "../ui/dialog";
import { Check, Field, focusField, Form, textIn } from "../ui/form";
import { AdviceList } from "../ui/parts";
import { visible } from "../words";
import { removalNeedsCode, type Standing } from "./standing";
import { removalPlan, removalResult } from "./words";

export const CodeField = ({ purpose = "" }: { purpose?: string }): VNode =>
  <Field name="recovery_code" label={`Network recovery code${purpose && `, ${purpose}`}`} required={!purpose} max={400} />;

/** The recovery code of a form, as a part of a request. */
export const codeIn = (data: FormData): { recovery_code: string | null } => ({ recovery_code: textIn(data, "recovery_code") || null });

function requestOf(member: Member, data: FormData): AskRemoveMember {
  const since = textIn(data, "since");
  return { who: member.id, keep_invitations: data.has("keep_invitations"), since_ms: since ? new Date(since).getTime() : null, ...codeIn(data) };
}

function Removal({ member, standing }: { member: Member; standing: Standing }): VNode {
  const close = useClose();
  const name = visible(member.name);
  const needsCode = removalNeedsCode(member, standing);
  // Only the request whose dry run is on the screen can be confirmed.
  const plan = useSignal<RemovedMember | null>(null);
  const planBox = useRef<HTMLDivElement>(null);

  async function preview(data: FormData, form: HTMLFormElement): Promise<void> {
    const request = requestOf(member, data);
    const answer = await call("members/remove", { ...request, dry_run: true });
    if (JSON.stringify(request) !== JSON.stringify(requestOf(member, new FormData(form)))) return;
    plan.value = answer;
    // Otherwise a repeated Enter would confirm a plan that nobody has read.
    queueMicrotask(() => planBox.current?.focus());
  }

  async function remove(data: FormData): Promise<void> {
    const done = await change("members/remove", requestOf(member, data));
    // The result has its own dialog, so that it also appears if this one was closed meanwhile.
    close();
    open(<Sheet title={`Removed ${name}`}><div class="stack removal"><AdviceList all={removalResult(done)} /></div></Sheet>);
  }

  return (
    <Sheet title={`Remove ${name}?`}>
      <Form name="remove member" action={plan.value ? `Remove ${name}` : "Preview"} look={plan.value ? "danger" : "primary"}
        send={plan.value ? remove : preview} onInput={() => (plan.value = null)} drawn={needsCode ? focusField : (form) => form.requestSubmit()}>
        {needsCode && <p>{member.role === "admin" ? "Removing an admin needs" : "This device is not an admin, so it needs"} the network recovery code.</p>}
        {needsCode && <CodeField />}
        <div ref={planBox} class="stack plan" role="status" tabIndex={-1}>{plan.value && <AdviceList all={removalPlan(plan.value)} />}</div>
        <details>
          <summary>Options</summary>
          <div class="stack">
            <Check name="keep_invitations" label="Keep open invitations valid" />
            <Field name="since" type="datetime-local" label="Undo the changes that it made as an admin since" />
            {!needsCode && !standing.hasKey && <CodeField purpose="to undo changes" />}
          </div>
        </details>
      </Form>
    </Sheet>
  );
}

export const removeMember = (member: Member, standing: Standing): void => open(<Removal member={member} standing={standing} />);
