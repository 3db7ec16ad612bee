// The member list, below the devices: its state, its actions and the removed devices.

import type { VNode } from "preact";
import { members } from "../data";
import { wanted } from "../devices/selection";
import type { Members } from "../shapes";
import { Menu, MenuItem } from "../ui/menu";
import { type Advice, AdviceList, Button, Copyable, Hint, More } from "../ui/parts";
import { capitalized, visible } from "../words";
import { accept, ACTIONS, addById, enable, recover, reset, showRecoveryCode } from "./actions";
import { addDevice } from "./invite";
import { actionsOn, standingOf } from "./standing";
import { adminNames, memberFacts, unenforced } from "./words";

/** Most removed devices that are shown. The search finds the others. */
const SHOWN_MAX = 400;

const noticesOf = ({ list, members: all, offered, problems }: Members): Advice[] => [
  ...problems.map((problem) => ({ text: visible(problem, 600), warning: true })),
  ...offered.map((other) =>
    ({ text: `${visible(other.used_by)} uses the list ${visible(other.list, 80)}. Accept it only if an admin's own device shows the same ID.` })),
  ...(list ? unenforced(all, list) : []),
];

const WithoutList = ({ isOffered }: { isOffered: boolean }): VNode => (
  <div>
    <Hint>
      This device has no member list: anyone who knows the network's secret can join. With a signed member list, you can remove a lost
      device everywhere at once, and invitations expire and can be revoked.
    </Hint>
    <div class="buttons">
      {!isOffered && <Button name="enable-members" class="primary" onClick={enable}>Enable…</Button>}
      <Button name="accept-list" class={isOffered ? "primary" : ""} onClick={accept}>Accept a list…</Button>
    </div>
  </div>
);

function WithList({ all, list }: { all: Members; list: string }): VNode {
  const standing = standingOf(all);
  const { isAdmin, isRemoved, hasKey } = standing;
  return (
    <>
      <div class="buttons">
        {isAdmin && <Button name="invite-member" class="primary" onClick={addDevice}>Invite…</Button>}
        {isAdmin && <Button name="add-member" onClick={addById}>Add by ID…</Button>}
        {hasKey && <Button name="recovery-code" onClick={showRecoveryCode}>Network recovery code…</Button>}
        {!isAdmin && !isRemoved && <Button name="recover" onClick={() => recover(standing)}>Recover admin access…</Button>}
        {all.offered.length > 0 && <Button name="accept-list" onClick={accept}>Accept another list…</Button>}
        {!isRemoved && (
          <Menu label="More actions for the member list">
            <MenuItem name="reset-members" class="hurts" onClick={reset}>Reset the member list…</MenuItem>
          </Menu>
        )}
      </div>
      {!isAdmin && (
        <p class="muted peer">
          Only an admin ({adminNames(all) || "none is known yet"}) can invite, rename and replace devices. Removing another device here needs
          the network recovery code.
        </p>
      )}
      <div class="field list-id"><span>Member list ID</span><Copyable text={list} what="Member list ID" /></div>
    </>
  );
}

function Removed({ all }: { all: Members }): VNode | null {
  const standing = standingOf(all);
  const text = wanted.value.trim().toLowerCase();
  const removed = all.members.filter(({ id, name, role }) => role === "removed" && (name.toLowerCase().includes(text) || id.startsWith(text)));
  return removed.length === 0 ? null : (
    <details class="removed">
      <summary>Removed devices</summary>
      <div class="list">
        {removed.slice(0, SHOWN_MAX).map((member) => (
          <article key={member.id} class="item" data-removed={member.id}>
            <header>
              <strong class="peer name">{visible(member.name)}</strong>
              {actionsOn(member, standing).map((name) =>
                <Button key={name} name={name} class="small" onClick={() => ACTIONS[name](member, standing)}>{capitalized(name)}…</Button>)}
            </header>
            <p class="numbers peer">{memberFacts(member, standing.me)}</p>
          </article>
        ))}
      </div>
      <More all={removed.length} shown={SHOWN_MAX} />
    </details>
  );
}

export function Membership(): VNode | null {
  const all = members.value;
  return !all ? null : (
    <section id="members" class="part">
      <h3>Membership</h3>
      <div class="stack">
        <AdviceList all={noticesOf(all)} />
        {all.list ? <WithList all={all} list={all.list} /> : <WithoutList isOffered={all.offered.length > 0} />}
        <Removed all={all} />
      </div>
    </section>
  );
}
