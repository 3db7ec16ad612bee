import { describe, expect, it } from "vitest";
import { termsOf } from "../src/members/invitation";
import { actionsOn, isBlocked, removalNeedsCode, standingOf } from "../src/members/standing";
import { memberFacts, names } from "../src/members/words";
import type { Member } from "../src/shapes";

const member = (more: Partial<Member> = {}): Member =>
  ({ id: "b".repeat(64), name: "bob", role: "member", has_owner_key: false, online: false, state: "offline", ...more });
const plain = { me: "a".repeat(64), isAdmin: false, isOnlyAdmin: false, isRemoved: false, hasKey: false };
const admin = { ...plain, isAdmin: true };

function form(fields: Record<string, string>): FormData {
  const data = new FormData();
  for (const [name, value] of Object.entries(fields)) data.set(name, value);
  return data;
}

describe("the member list", () => {
  it("offers only what the daemon can accept", () => {
    expect(actionsOn(member(), plain)).toEqual(["remove"]);
    expect(actionsOn(member({ role: "admin" }), admin)).toEqual(["rename", "demote", "remove"]);
    expect(actionsOn(member({ role: "admin" }), { ...admin, hasKey: true })).toContain("replace");
    expect(actionsOn(member({ role: "removed" }), admin)).toEqual(["replace"]);
  });

  it("keeps the only admin from demoting or removing itself", () => {
    const me = member({ id: plain.me, role: "admin" });
    const blocked = (other: Member) => actionsOn(me, admin).filter((action) =>
      isBlocked(action, me.id, standingOf({ me: me.id, list: "1", members: [me, other], offered: [], problems: [] })));
    expect(blocked(member())).toEqual(["demote", "remove"]);
    expect(blocked(member({ role: "admin" }))).toEqual([]);
  });

  it("asks for the recovery code only where a removal needs it", () => {
    expect(removalNeedsCode(member(), admin)).toBe(false);
    expect(removalNeedsCode(member(), plain)).toBe(true);
    expect(removalNeedsCode(member({ id: plain.me }), plain)).toBe(false);
    expect(removalNeedsCode(member({ role: "admin" }), admin)).toBe(true);
    expect(removalNeedsCode(member({ role: "admin" }), { ...admin, hasKey: true })).toBe(false);
  });

  it("escapes and limits the text of other nodes", () => {
    expect(memberFacts(member({ invited_by: "a\u202eb", version: "1\n" }), plain.me)).toBe("bbbbbbbb · never seen · version 1\\u{a} · invited by a\\u{202e}b");
    expect(names(Array(23).fill("pi"))).toMatch(/pi and 3 more$/);
  });

  it("never both sets and lifts a limit of an invitation", () => {
    expect(termsOf(form({ uses: "3", lifetime: "3600", name: " " }))).toEqual({ uses: 3, lifetime_s: 3600 });
    expect(termsOf(form({ uses: "3", unlimited: "on", lifetime: "" }))).toEqual({ unlimited: true, forever: true });
    expect(termsOf(form({ lifetime: "60" }), member())).toEqual({ replace: member().id, lifetime_s: 60 });
  });
});
