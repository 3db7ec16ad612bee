// What the made-up daemon answers.

import { deliveries } from "./deliveries.mjs";
import { folderTicketOf, idOf, parsed, ticketOf } from "./world.mjs";

const setting = (key, group, title, summary, value, more = {}) =>
  ({ key, group, title, summary, about: summary, value, default: value, choices: [], bytes: false, unit: null, advanced: false, origin: "default", chosen: false, restart: false, fixed: null, ...more });
const FLAG = { choices: ["true", "false"] };
const RATE = { bytes: true, unit: "bytes_per_second" };
const SETTINGS = [
  setting("label", "Network", "Device name", "The name that other devices show.", "alice", { restart: true, origin: "config/network/alice.toml:3", default: "" }),
  setting("network.secret", "Network", "Network secret", "Only devices that know it can connect.", "(secret)", { advanced: true, fixed: "secrets are not shown: write it into your settings file" }),
  setting("network.trust", "Network", "Trust", "Which devices may connect.", "open", { choices: ["open", "pinned-only"] }),
  setting("network.discovery.mdns", "Network", "Local discovery", "Find devices on the local network.", "false", FLAG),
  setting("pieces.upload_bytes_per_second", "Transfers", "Upload limit", "The total upload rate; 0 for no limit.", "0", RATE),
  setting("pieces.download_bytes_per_second", "Transfers", "Download limit", "The total download rate; 0 for no limit.", "0", RATE),
  setting("mail.read_receipts", "Messages", "Read receipts", "Tell senders when a message was read.", "true", FLAG),
  setting("mail.ttl", "Messages", "Delivery timeout", "How long delivery is attempted.", "604800", { unit: "seconds", advanced: true }),
  setting("carry.bytes_per_second", "Relaying", "Relay limit", "The total rate of relayed connections; 0 for no limit.", "12582912", { ...RATE, advanced: true }),
];

const failure = (code, what, why, remedy, more = {}) => ({ error: { code, what, why, try: remedy, ...more } });

export async function answer(world, method, path, asked, query) {
  const named = (who) => {
    const fits = [...world.nodes.values()].filter((node) => node.label === who || node.id.startsWith(who));
    return fits.length === 1 ? fits[0] : null;
  };
  const unknown = (who) => [404, failure("not_found", `cannot tell who "${who}" is`, "nobody is called so", "kith peers lists everyone known")];
  const label = (id) => world.nodes.get(id)?.label ?? "";
  const [head, ...rest] = path.split("/");
  const arg = decodeURIComponent(rest.join("/"));
  const ofMembers = world.membership.answer(method, path, asked, query);
  if (ofMembers) return ofMembers;
  if (method === "GET") {
    if (head === "status") return [200, world.status()];
    if (head === "health") return [200, world.health.network()];
    if (head === "graph") return [200, { self: world.me, nodes: [...world.nodes.values()], links: [...world.links.values()], changed_ms: 0 }];
    if (head === "peers") return [200, { peers: peers(world) }];
    if (head === "transfers") return [200, { transfers: [...world.transfers.values()], sent: deliveries(world).sent }];
    if (head === "deliveries") return [200, deliveries(world, query.get("with"))];
    if (head === "pieces" && arg) return [200, { path: /\/received\//.exec(world.files.get(rest[0])?.path) ? world.files.get(rest[0]).path : null }];
    if (head === "pieces") return [200, { pieces: [...world.files.values()] }];
    if (head === "path") return way(world, named(arg));
    if (head === "why") {
      const node = named(arg);
      if (!node) return unknown(arg);
      const evidence = [
        { at_ms: node.since_ms, text: "its link to bob (9dae25dc) is up" },
        { at_ms: node.since_ms + 500, text: node.state === "alive" ? "both ends confirm 4 links" : "its last confirmed link is gone; 3 nodes say so" },
      ];
      return [200, { id: node.id, label: node.label, state: node.state, evidence }];
    }
    if (head === "letters" && !arg) return [200, letters(world, label)];
    if (head === "letters") {
      const letter = world.outbox.find((row) => row.id === arg);
      return letter ? [200, { ...letter, label: label(letter.to) }] : unknown(arg);
    }
    if (head === "conversation") return [200, conversation(world, arg, label, query.get("contains") ?? "")];
    if (head === "inbox") return [200, inbox(world, query, label)];
    if (head === "relays") return [200, relays(world)];
    if (path === "folders/conflict") {
      const { stayed, lost } = leftovers(world, "/home/alice/notes").conflicts[0];
      return [200, { current: stayed, copy: lost, diff: "@@ -1,2 +1,2 @@\n rent\n-<b>food</b>\n+travel\n", not_text: null, state: "0123456789abcdef" }];
    }
    if (path === "folders/leftovers") return [200, leftovers(world, query.get("folder"))];
    if (path === "folders/versions") return [200, { versions: [0, 1].map(version), more: false, unasked: [] }];
    if (path === "folders/log") return [200, { changes: world.folders.length ? CHANGES.filter(({ folder }) => (query.get("folder") ?? folder).endsWith(folder)) : [] }];
    if (path === "folders/disks") return [200, { disks: [{ path: "/media/alice/usb/kith", free_bytes: 500 * 2 ** 30 }] }];
    if (path === "folders/listing") return files(query);
    if (path === "folders/past") return [200, { entries: [], files: 0, bytes: 0, doubts: [] }];
    if (path === "remote-ui/grants") return [200, { grants: [] }];
    if (head === "folders") return [200, { folders: world.folders, offers: world.membership.offers, replicas: [] }];
    if (head === "browse") return browse(query.get("path") ?? "/home/alice");
    if (head === "restart") return [200, { settings: SETTINGS.filter((row) => row.restart && row.chosen).map(({ key, title }) => ({ key, title })), unavailable: "it is a mock" }];
    if (head === "settings") return [200, { settings: SETTINGS }];
    if (head === "offered") return [200, named(query.get("by"))?.state === "alive" ? { ports: [22, 8096], why: null } : { ports: null, why: "it is offline" }];
    if (path === "folders/ignore") return [200, { text: "*.tmp\n", state: "1" }];
    if (head === "forwards") return [200, { forwards: world.forwards, offers: world.offers }];
  }
  if (head === "uploads" && method === "PUT") {
    world.uploads[arg].received += asked.bytes;
    return [200, world.uploads[arg]];
  }
  if (head === "spool") return [200, { path: `/state/spool/1/${query.get("name")}` }];
  if (head === "uploads" && method === "DELETE") return [204, {}];
  if (method === "POST") {
    if (path === "problems/mute") return [200, world.health.mute(asked)];
    if (path === "deliveries/receive") return begin(world, "get", asked);
    if (path === "tickets/parse") return [200, { results: asked.texts.map(parsed) }];
    if (head === "invitation") return [200, { line: `kithjoin1${"bkq4z2ypa7m".repeat(12)}`, network: "home", has_secret: true, addrs: ["192.0.2.1:8010"], reachable: true, known_only: false, private_only: false }];
    if (path === "uploads") {
      const upload = Object.keys((world.uploads ??= {})).length + 1;
      world.uploads[upload] = { upload, received: 0, part_bytes_max: 1 << 20, name: asked.name };
      return [200, world.uploads[upload]];
    }
    if (head === "uploads") {
      const to = `/home/alice/received/${world.uploads[rest[0]].name}`;
      return [202, { path: to, ...begin(world, "share", { path: to })[1] }];
    }
    if (head === "save") return [200, { url: asked.path === "/srv/share/photos" && !asked.archive ? null : "/api/v1/saved/film" }];
    if (path === "transfers/clear") {
      for (const { transfer, phase } of [...world.transfers.values()]) {
        if (!["done", "failed", "stopped"].includes(phase)) continue;
        world.transfers.delete(transfer);
        world.tell("gone", { transfer });
      }
      return [204, {}];
    }
    if (path === "folders/restore") {
      world.trash = world.trash.filter((file) => file.path !== asked.path);
      return [200, { replaced_ms: 0, restored: 1, bytes: 2400, files: [version(1)], replaced: 1, deleted: 0, deleted_paths: [], edited: 0, edited_paths: [], unchanged: 0, approximate: 0, failed: 0, failures: [], unasked: [], undated: [], undo_ms: asked.dry_run ? null : Date.now() }];
    }
    if (path === "folders/ignore") return [200, { text: asked.text, state: "1" }];
    if (path === "folders/resolve") {
      if (asked.keep === "both") return [409, failure("refused", "cannot merge", "both sides changed the same or adjacent lines", "keep one side")];
      return [200, { path: "/home/alice/notes/budget.ods", discarded: [asked.path] }];
    }
    if (path === "folders/wait") return [200, { synced: false, folders: [{ name: "", path: asked.folder, pending: ["bob (offline) lacks up to 41 changes"], warnings: [] }] }];
    if (/^folders\/(pause|resume|rescan|confirm|dismiss|revert|move|exclude|include|purge|set)$/.test(path)) {
      const folder = world.folders.find((one) => `${asked.folder ?? asked.path}/`.startsWith(`${one.path}/`));
      if (!folder) return [409, failure("refused", "not done", "there is no such folder", "")];
      if (arg === "pause" || arg === "resume") Object.assign(folder, { paused: arg === "pause", state: arg === "pause" ? "paused" : "up_to_date" });
      if (arg === "dismiss") folder.notices = [];
      if (arg === "include") folder.excluded = [];
      return [200, { name: folder.name, path: folder.path, count: 0, bytes: 0 }];
    }
    if (path === "folders/preview") return [200, { files: 3, bytes: 2400, consequences: ["would send 3 files (2.3 KiB)"] }];
    if (path === "folders/ticket") return [200, { ticket: folderTicketOf(asked.folder.split("/").at(-1)) }];
    if (path === "folders/leave") {
      if (!asked.dry_run) world.folders = world.folders.filter((folder) => folder.path !== asked.folder);
      return [200, { path: asked.folder, consequences: [] }];
    }
    if (head === "folders") {
      asked.path = asked.path.replace(/^~\//, "/home/alice/");
      if (!asked.path.startsWith("/")) return [400, failure("usage", "cannot read the request", `the path "${asked.path}" is not absolute`, "send the whole path, from the root")];
      const name = asked.path.split("/").at(-1);
      const folder = { ...world.plainFolder, name, path: asked.path, state: asked.ticket ? "syncing" : "scanning", wanted: asked.ticket ? 12 : 0, files: 0, bytes: 0, conflicts: 0, receive_only: asked.receive_only };
      world.folders.push(folder);
      return [200, { ticket: asked.ticket ?? folderTicketOf(name) }];
    }
    if (head === "settings") {
      const row = SETTINGS.find((row) => row.key === asked.key);
      if (asked.value === "nonsense") return [409, failure("refused", `${asked.key} was not changed`, `expected a whole number from 0 to 1000000000000, not "nonsense"`, "")];
      const value = asked.value?.replace(/^(\d+) MiB$/, (_, number) => number * 2 ** 20);
      Object.assign(row, { value: value ?? row.default, chosen: asked.value !== null, origin: asked.value === null ? "default" : "profiles/alice/settings.toml:4" });
      return [200, { applied: row.restart ? [] : [row.key], needs_restart: row.restart ? [row.key] : [] }];
    }
    const who = asked.who === undefined ? null : named(asked.who);
    if (asked.who !== undefined && !who) return unknown(asked.who);
    if (head === "ping") return who.state === "alive" ? [200, { id: who.id, rtt_us: 182 }] : [409, failure("refused", `cannot ping ${who.id.slice(0, 8)}`, "it did not answer", "")];
    if (head === "disconnect") { world.cut(who.id); return [200, { id: who.id }]; }
    if (head === "pin" || head === "unpin") { world.pinned[head === "pin" ? "add" : "delete"](who.id); return [200, { id: who.id }]; }
    if (head === "ban") { world.banned.add(who.id); world.cut(who.id); world.setState(who.id, "failed"); return [200, { id: who.id }]; }
    if (head === "unban") { world.banned.delete(who.id); world.act("revive", { node: who.id }); return [200, { id: who.id }]; }
    if (head === "connect") return asked.addr.includes(":") ? [200, { id: world.act("join", {}).id, addr: asked.addr }] : [400, failure("usage", "cannot read the request", `"${asked.addr}" is not an address with a port`, "write IP:port, [IPv6]:port or host:port")];
    if (head === "shout") { world.say("info", "kith::shout", `alice says: ${JSON.stringify(asked.text)}`); return [200, { links: world.status().links, confirmed: true }]; }
    if (head === "send") return named(asked.to) ? send(world, asked, named, label) : unknown(asked.to);
    if (head === "share" || head === "get") return asked.to && !named(asked.to) ? unknown(asked.to) : begin(world, head, asked, asked.to && named(asked.to));
    if (head === "transfers") {
      const row = world.transfers.get(Number(rest[0]));
      Object.assign(row, { phase: "stopped", bytes_per_second: 0, eta_s: null });
      world.tell("transfer", row);
      return [200, { transfer: row.transfer }];
    }
    if (path === "forward/check") return [200, { refusal: null }];
    if (path === "forward/stop") {
      world.forwards = world.forwards.filter((row) => row.local !== asked.local);
      return [200, { local: asked.local }];
    }
    if (path === "offer/stop") {
      world.offers = world.offers.filter((row) => row.port !== asked.port);
      return [200, { port: asked.port }];
    }
    if (head === "offer") {
      const offered = { port: Number(asked.service), service: `localhost:${asked.service}`, to: asked.to.map((who) => named(who).label) };
      world.offers.push({ ...offered, source: "saved", clients: [], bytes_sent: 0, bytes_received: 0, problem: null });
      return [200, { ...offered, node: "alice", saved: true }];
    }
    if (head === "forward") {
      if (!Number.isInteger(asked.port) || !Number.isInteger(asked.local)) return [400, failure("usage", "cannot read the request", "a port is no number", "write a number from 1 to 65535")];
      const local = asked.local || 40_000 + world.forwards.length;
      world.forwards.push({ local, to: named(asked.to).label, port: asked.port, connections: 1, bytes_sent: 5000, bytes_received: 3_000_000, problem: null });
      return [200, { local }];
    }
    if (head === "forget") {
      const row = world.files.get(asked.file);
      world.files.delete(asked.file);
      world.tell("gone", { file_id: asked.file });
      return [200, { file_id: asked.file, name: row?.name ?? "" }];
    }
    if (path === "letters/delete") {
      const before = world.inbox.length + world.outbox.length;
      const gone = (row, who) => who === asked.with && (!asked.letters || asked.letters.includes(row.id));
      const there = world.outbox.filter((row) => gone(row, row.to)).length;
      world.inbox = world.inbox.filter((row) => !gone(row, row.from));
      world.outbox = world.outbox.filter((row) => !gone(row, row.to));
      world.tell("deleted", { with: asked.with, at_ms: Date.now() });
      return [200, { deleted: before - world.inbox.length - world.outbox.length, withdrawn: 0, asked: asked.everywhere ? there : 0, there: asked.everywhere ? 0 : there }];
    }
    if (head === "letters") return push(world, asked, named, label);
    if (path === "inbox/ack") {
      for (const { id, from } of asked.letters) for (const row of world.inbox) if (row.id === id && row.from === from) row.read = true;
      return [200, { acknowledged: asked.letters.length }];
    }
  }
  return [404, failure("not_found", "no such route", "nothing is here", "everything is under /api/v1")];
}

const CHANGES = [
  ["thesis", "chapter 1.tex", "deleted", "alice"],
  ["photos", "2026/lake/IMG_2041.jpg", "added", "carol"],
  ["notes", "budget.ods", "modified", "bob"],
].map(([folder, path, action, by], at) => ({ folder, path, action, by, bytes: 2400, at_ms: Date.now() - 120_000 * (at + 1) }));

/** Every folder has a directory `2026` with 250 files, and `slow`, which answers late. */
async function files(query) {
  const folder = query.get("folder");
  const dir = query.get("search") ? "2026" : (query.get("dir") ?? "");
  const names = { "": ["2026/", "slow/", "<b>budget.ods", `${"long".repeat(60)}.txt`], slow: ["late.txt"], 2026: Array.from({ length: 250 }, (_, n) => `IMG_${1000 + n}.jpg`) }[dir];
  if (!names) return [404, failure("not_found", `cannot list ${dir}`, "no such directory", "")];
  if (dir === "slow") await new Promise((wake) => setTimeout(wake, 300));
  const all = names.filter((name) => name.toLowerCase().includes((query.get("search") ?? "").toLowerCase()));
  const start = Number(query.get("after"));
  const end = start + Number(query.get("limit") ?? 200);
  const entries = all.slice(start, end).map((listed) => {
    const name = listed.replace("/", "");
    const relative = [dir, name].filter(Boolean).join("/");
    const local = { here: "all", here_bytes: 2400, held_bytes: 0, sync: "included", holders: [], content: null, media_type: null };
    return { relative, path: `${folder}/${relative}`, kind: name === listed ? "file" : "directory", bytes: 2400, files: 1, modified_ms: 1_800_000_000_000, conflict: false, ...local };
  });
  const bytes = 2400 * all.length;
  return [200, { folder, dir, entries, files: all.length, bytes, here_bytes: bytes, unasked: [], free_bytes: null, next: end < all.length ? String(end) : null }];
}

function version(number) {
  const replaced = number ? Date.now() - 60_000 : null;
  return { path: "chapter 1.tex", number, id: String(number).padStart(16, "0"), kind: "file", bytes: 2400, modified_ms: Date.now() - 600_000, by: "alice", replaced_ms: replaced, deleted: false, here: true, holders: [] };
}

function leftovers(world, folder) {
  const file = (name, minutes) => ({ path: `${folder}/${name}`, bytes: 2400, modified_ms: Date.now() - 60_000 * minutes });
  const conflict = { stayed: file("budget.ods", 60), lost: file("budget.conflict-desk-2026-12-19-1432.ods", 75) };
  const has = folder.endsWith("notes");
  return { conflicts: has ? [conflict] : [], trash: has ? world.trash : [], more: false };
}

function browse(path) {
  if (path.startsWith("/no")) return [409, failure("refused", `cannot open ${path}`, "No such file or directory", "")];
  const entry = (name, directory, bytes = 0) => ({ name, path: `${path === "/" ? "" : path}/${name}`, directory, bytes, modified_ms: Date.now() });
  return [200, { path, parent: path === "/" ? null : path.replace(/\/[^/]*$/, "") || "/", more: false, entries: [entry("Documents", true), entry("Pictures", true), entry(".config", true), entry("film.mkv", false, 734_003_200), entry("notes.txt", false, 1200)] }];
}

function peers(world) {
  return [...world.nodes.values()].filter((node) => node.id !== world.me).map((node) => {
    const link = world.links.get(`${world.me}-${node.id}`) ?? world.links.get(`${node.id}-${world.me}`);
    const over = link ? [] : (world.carried.get(node.id) ?? []);
    const carried = over.length > 0 && { link: "up", direction: "out", rtt_us: 1900, over, indirect: "it refuses the connection" };
    return { id: node.id, label: node.label, state: node.state, link: link ? "up" : "down", direction: link ? (link.from === world.me ? "out" : "in") : null, rtt_us: link?.rtt_us || null, over, indirect: null, addr: node.addrs[0], since_ms: node.since_ms, pinned: world.pinned.has(node.id), banned: world.banned.has(node.id), problem: world.banned.has(node.id) ? "banned by hand" : null, ...carried };
  });
}

function way(world, to) {
  if (!to) return [404, failure("not_found", "no path", "nobody is called so", "")];
  const before = new Map([[world.me, null]]);
  const queue = [world.me];
  while (queue.length && !before.has(to.id)) {
    const id = queue.shift();
    for (const { from, to: end } of world.linksOf(id)) {
      const other = from === id ? end : from;
      if (!before.has(other)) before.set(other, id), queue.push(other);
    }
  }
  if (!before.has(to.id)) return [404, failure("not_found", `no path to ${to.id.slice(0, 8)}`, "no chain of links that both ends confirm leads there", "kith why shows what was last seen of it")];
  const hops = [];
  for (let id = to.id; id !== world.me; id = before.get(id)) hops.unshift(id);
  return [200, { to: to.id, hops, rtt_us: 900 * hops.length }];
}

function letters(world, label) {
  const all = new Map();
  const of = (id) => {
    if (!all.has(id)) all.set(id, { with: id, label: label(id), received: 0, unread: 0, sent: 0, waiting: 0, last_ms: 0 });
    return all.get(id);
  };
  for (const row of world.inbox) {
    const one = of(row.from);
    one.received += 1;
    one.unread += row.read ? 0 : 1;
    one.last_ms = Math.max(one.last_ms, row.received_ms);
  }
  for (const row of world.outbox) {
    const one = of(row.to);
    one.sent += 1;
    one.waiting += ["queued", "sent", "stored"].includes(row.state) ? 1 : 0;
    one.last_ms = Math.max(one.last_ms, row.created_ms);
  }
  const conversations = [...all.values()].sort((a, b) => b.last_ms - a.last_ms);
  return { letters: world.outbox.map((row) => ({ ...row, label: label(row.to) })), conversations };
}

function conversation(world, who, label, wanted) {
  const came = world.inbox.filter((row) => row.from === who).map(({ id, text, created_ms, order, received_ms, read, request }) => ({ id, sent: false, at_ms: received_ms, created_ms, order, text, state: null, why: "", read, request }));
  const sent = world.outbox.filter((row) => row.to === who).map(({ id, text, created_ms, state, why }) => ({ id, sent: true, at_ms: created_ms, created_ms, order: 0, text, state, why, read: state === "read", request: false }));
  return { with: who, label: label(who), letters: [...came, ...sent].filter(({ text }) => (text ?? "").toLowerCase().includes(wanted.toLowerCase())).sort((a, b) => a.at_ms - b.at_ms), older: null };
}

function inbox(world, query, label) {
  const peek = query.get("peek") === "true";
  const after = Number(query.get("after") ?? 0);
  const fits = world.inbox.filter((row) => row.seq > after && (peek || !row.read) && (!query.get("with") || row.from === query.get("with")));
  const shown = fits.slice(0, Number(query.get("limit") ?? 100)).map((row) => ({ ...row, label: label(row.from) }));
  return { letters: shown, unread: world.inbox.filter((row) => !row.read).length };
}

function relays(world) {
  const others = [...world.nodes.values()].filter((node) => node.id !== world.me && node.state === "alive");
  const nodes = others.map((node, n) => ({ id: node.id, label: node.label, volunteer: node.relay, mailbox: node.mailbox, state: node.relay ? "used" : "does not volunteer", guard: n < 2, delivered: 12 - (n % 12), silent: n % 5 === 4 ? 1 : 0 }));
  return { volunteer: true, mailbox: true, nodes, mailboxes: others.slice(0, 2).map(({ id, label }) => ({ id, label })), kept: { readers: 1, letters: 3 }, counters: {} };
}

function begin(world, kind, asked, recipient) {
  if (kind === "share" && !asked.path.startsWith("/")) return [400, failure("usage", "cannot read the request", `the path "${asked.path}" is not absolute`, "send the whole path, from the root")];
  if (kind === "get" && !/kith1/i.test(asked.ticket)) return [400, failure("usage", "cannot read the request", "that is no ticket", "copy it again, whole, from where kith share printed it")];
  const transfer = Math.max(...world.transfers.keys()) + 1;
  const name = kind === "share" ? asked.path.split("/").at(-1) : "photos.tar";
  const ticket = kind === "share" ? ticketOf(idOf(name), 30_000_000) : asked.ticket;
  const row = { ...world.transfers.get(2), receivers: [], transfer, kind, phase: kind === "share" ? "done" : "fetching", name, file_id: idOf(name), path: asked.path ?? asked.out ?? "/srv", bytes: 30_000_000, bytes_done: kind === "share" ? 30_000_000 : 0, pieces: 29, pieces_done: 0, seconds: 0, ticket };
  world.transfers.set(transfer, row);
  world.tell("transfer", row);
  if (kind === "share") {
    const earlier = world.files.has(row.file_id) ? world.files.get(row.file_id).audience : [];
    const audience = recipient && earlier ? [...earlier, { id: recipient.id, label: recipient.label }] : null;
    const file = { audience, file_id: row.file_id, name, path: asked.path, bytes: row.bytes, pieces: 29, pieces_held: 29, served: true, bytes_given: 0, receivers: [], holders: [], ticket: row.ticket, problem: null };
    world.files.set(file.file_id, file);
    world.tell("piece", file);
  }
  return [202, { transfer, ...(recipient && { recipient: recipient.id }) }];
}

function send(world, { to, paths: [path], text: words }, named, label) {
  const known = [...world.files.values()].find((file) => file.path === path);
  const file = known ?? world.transfers.get(begin(world, "share", { path }, named(to))[1].transfer);
  const text = [words, `${file.name} (${Math.round(file.bytes / 2 ** 20)} MiB)`, file.ticket].filter(Boolean).join("\n");
  const [, message] = push(world, { to, text }, named, label);
  return [200, { messages: [{ message, text, files: [file] }] }];
}

function push(world, asked, named, label) {
  const to = named(asked.to);
  if (asked.to === "twin") return [409, failure("ambiguous", "cannot tell who \"twin\" is", "2 nodes fit", "name it by its id", { candidates: [...world.nodes.values()].slice(1, 3).map(({ id, label }) => ({ id, label })) })];
  if (!to) return [404, failure("not_found", `cannot tell who "${asked.to}" is`, "nobody is called so", "kith peers lists everyone known")];
  const row = { id: idOf(`${asked.text}${world.next++}`).slice(0, 32), to: to.id, state: "queued", why: "", text: asked.text, bytes: asked.text.length, tries: 0, hops: [], paths: [], created_ms: Date.now(), expires_ms: Date.now() + 6e8 };
  world.outbox.unshift(row);
  ["sent", "delivered", "read"].forEach((state, n) => setTimeout(() => {
    row.state = state;
    world.tell("outbox", { id: row.id, to: row.to, state, why: "", at_ms: Date.now() });
  }, 700 * (n + 1)));
  return [200, { ...row, label: label(to.id), warnings: to.label === "dave" ? ["dave was never pinned: the first key seen behind this label is trusted"] : [] }];
}
