// The mock's member list, invitations and folder sharing. It checks only what the page's tests depend on.

import { idOf } from "./world.mjs";

export const LIST = idOf("list").slice(0, 32);
export const RECOVERY_CODE = `kithrecovery1${"q4z2ypa7mbk".repeat(5)}`;
/** The states of the first nodes; all others have confirmed. */
const STATES = ["confirmed", "confirmed", "offline", "not-accepted"];

const refused = (why) => [409, { error: { code: "refused", what: "not done", why, try: "" } }];

export class Membership {
  list = null;
  members = [];
  invitations = [];
  /** The participants of each folder, by its path. */
  shares = new Map();
  offers;

  constructor(world) {
    this.world = world;
    const from = [...world.nodes.values()][1];
    const offer = (name, read_only) => ({ id: idOf(name).slice(0, 32), name, from: { id: from.id, label: from.label }, read_only, upgrade: false });
    this.offers = from ? [offer("recipes", false), offer("music", true), offer("scans", false)] : [];
  }

  /** The status and body of the answer; undefined for other routes. */
  answer(method, path, asked, query) {
    if (path.startsWith("folders/")) return this.#folders(path, asked, query);
    if (path === "invitation" && this.list) return method === "POST" ? this.#invite(asked) : refused("with a member list, each invitation is recorded");
    if (path === "invitations/revoke") this.invitations.find(({ id }) => id === asked.id).state = "revoked";
    if (path.startsWith("invitations")) return [200, { invitations: this.invitations }];
    if (!path.startsWith("members")) return undefined;
    return this.#change(path.slice("members/".length), asked) ?? [200, { list: this.list, me: this.world.me, members: this.members, offered: [], problems: [] }];
  }

  #start(admin) {
    const nodes = [...this.world.nodes.values()];
    this.list = LIST;
    this.members = nodes.map(({ id, label }, at) => ({
      id, name: label, role: at === admin ? "admin" : "member", has_owner_key: at === admin, invited_by: at === admin ? null : nodes[admin].label,
      online: STATES[at] !== "offline", last_contact_ms: Date.now() - 7_200_000, version: "0.3.0", state: STATES[at] ?? "confirmed",
    }));
  }

  #change(verb, asked) {
    const me = this.members.find(({ id }) => id === this.world.me);
    const member = this.members.find(({ id }) => id === asked.who) ?? me;
    if (asked.recovery_code && asked.recovery_code !== RECOVERY_CODE) return refused("this recovery code belongs to another member list");
    if (verb === "accept" && asked.list !== LIST) return refused("no linked node has that list");
    if (verb === "recovery-code") return [200, { recovery_code: RECOVERY_CODE }];
    if (verb === "remove") return this.#remove(member, asked);
    if (verb === "enable" || verb === "reset") this.#start(0);
    if (verb === "accept") this.#start(1);
    if (verb === "delete-key") me.has_owner_key = false;
    if (verb === "rename") member.name = asked.name;
    if (verb === "promote" || verb === "demote") member.role = verb === "promote" ? "admin" : "member";
    if (verb === "add") this.members.push({ ...me, ...asked, role: "member", has_owner_key: false, invited_by: me.name, online: false, last_contact_ms: null, version: null, state: "offline" });
    return undefined;
  }

  #remove(member, { dry_run, keep_invitations }) {
    const revoked = keep_invitations ? [] : this.invitations.filter(({ state }) => state === "open");
    const was_admin = member.role === "admin";
    if (!dry_run) {
      Object.assign(member, { role: "removed", state: null });
      for (const invitation of revoked) invitation.state = "revoked";
    }
    const members = this.members.filter((other) => other.role !== "removed" && other !== member && other.id !== this.world.me);
    const { id, name, has_owner_key } = member;
    return [200, { id, name, dry_run, was_admin, has_owner_key, becomes_admin: false, invited: [], dropped: [], restored: [], need_new_code: [], revoked_invitations: revoked.length, list: LIST, members }];
  }

  #invite({ uses = 1, unlimited, lifetime_s = 86_400, forever, name = null, replace }) {
    const terms = {
      id: idOf(`invitation ${this.invitations.length}`).slice(0, 8), state: "open", created_ms: Date.now(), expires_ms: forever ? null : Date.now() + 1000 * lifetime_s,
      uses: unlimited ? null : uses, used_by: [], name, replaces: this.members.find(({ id }) => id === replace)?.name ?? null,
    };
    this.invitations.push(terms);
    return [200, { line: `kithjoin2${"bkq4z2ypa7m".repeat(16)}`, network: "home", has_secret: true, addrs: ["192.0.2.1:8010"], reachable: true, known_only: false, private_only: false, terms }];
  }

  #folders(path, asked, query) {
    if (path === "folders/members") return [200, { name: "", members: this.shares.get(query.get("folder")) ?? [] }];
    if (path === "folders/share" || path === "folders/unshare") {
      const node = [...this.world.nodes.values()].find(({ id, label }) => [id, label].includes(asked.with[0]));
      if (!node) return refused("nobody is called so");
      const { id, label } = node;
      const shares = path === "folders/share";
      const others = (this.shares.get(asked.folder) ?? []).filter((other) => other.id !== id);
      const offered = { id, label, access: asked.read_only ? "read_only" : "read_write", presence: null, offer: "offered", last_contact_ms: null };
      this.shares.set(asked.folder, shares ? [...others, offered] : others);
      return [200, { name: "", nodes: [{ id, label, outcome: shares ? "offered" : "withdrawn", warning: null }] }];
    }
    if (!/^folders\/(accept|accept-all|decline)$/.test(path)) return undefined;
    const chosen = this.offers.filter(({ id }) => path === "folders/accept-all" || id === asked.offer);
    this.offers = this.offers.filter((offer) => !chosen.includes(offer));
    if (path === "folders/decline") return [200, chosen[0]];
    const folders = chosen.map((offer) => ({ offer, path: asked.path ?? `${asked.parent}/${offer.name}`, error: null }));
    for (const folder of folders) this.world.folders.push({ ...this.world.folders[0], name: folder.offer.name, path: folder.path, conflicts: 0 });
    return [200, { folders }];
  }
}
