// What this node may do with the member list. The daemon decides; this only chooses what to offer.

import type { Member, Members } from "../shapes";

export interface Standing {
  me: string;
  isAdmin: boolean;
  isOnlyAdmin: boolean;
  isRemoved: boolean;
  hasKey: boolean;
}

export type MemberAction = "rename" | "promote" | "demote" | "replace" | "remove";

export function standingOf({ me, members }: Members): Standing {
  const own = members.find((member) => member.id === me);
  const isAdmin = own?.role === "admin";
  const isOnlyAdmin = isAdmin && !members.some(({ id, role }) => role === "admin" && id !== me);
  return { me, isAdmin, isOnlyAdmin, isRemoved: own?.role === "removed", hasKey: own?.has_owner_key ?? false };
}

/** The actions on a member. Any node may remove one, because the recovery code works everywhere. */
export function actionsOn(member: Pick<Member, "role">, { isAdmin, hasKey }: Standing): MemberAction[] {
  if (member.role === "removed") return isAdmin ? ["replace"] : [];
  if (!isAdmin) return ["remove"];
  if (member.role !== "admin") return ["rename", "promote", "replace", "remove"];
  return hasKey ? ["rename", "demote", "replace", "remove"] : ["rename", "demote", "remove"];
}

/** Whether the action would leave the list without an admin. */
export const isBlocked = (action: MemberAction, id: string, { me, isOnlyAdmin }: Standing): boolean =>
  isOnlyAdmin && id === me && (action === "demote" || action === "remove");

/** Whether removing the member needs the recovery code, even without undoing its changes. */
export function removalNeedsCode(member: Member, { me, isAdmin, hasKey }: Standing): boolean {
  if (hasKey) return false;
  return member.role === "admin" || (!isAdmin && member.id !== me);
}
