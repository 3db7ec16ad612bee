// The law of the web UI: after any change, an open view or dialog soon shows what a reload would
// show, and keeps what was typed. SEED chooses other changes.

import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { Visit } from "./harness/browser.mjs";
import { address, joined, write } from "./harness/files.mjs";
import { suite } from "./harness/suite.mjs";
import { until } from "./harness/wait.mjs";

const WITHIN_MS = 3000;
/** How often the daemon may change by itself between two reloads. */
const ATTEMPTS = 5;
const RANDOM_CHANGES = 2;
const TYPED = "fi";
const SEED = Number(process.env.SEED ?? 1);
const world = suite({ settings: { "mail.hops": 0 } });

let state = SEED;
const pick = (all) => all[Math.floor(((state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0) / 2 ** 32) * all.length)];
let [docs, media, begun] = [];
let serial = 0;

test("alice has a synced folder, one on demand, and a conversation", async () => {
  docs = await joined(world.five, world.five.bob, "docs", { "file.txt": "first\n", "kept/file.txt": "kept\n" });
  media = await joined(world.five, world.five.carol, "media", { "film.txt": "film\n" }, "--on-demand");
  await world.five.bob.ask("push", "--to", "alice", "--msg", "hello", "--wait");
  assert.equal((await world.five.alice.json("folders")).folders.length, 2);
});

/** An action that undoes itself every second time. */
function toggle(on, off) {
  let isOn = false;
  return (five) => {
    isOn = !isOn;
    return (isOn ? on : off)(five);
  };
}

async function edit(folder, root, files) {
  write(root, files);
  await folder.settle();
}

const CHANGES = {
  add: () => edit(docs, docs.theirs, { [`file-${serial}.txt`]: "new\n" }),
  edit: () => edit(docs, pick([docs.mine, docs.theirs]), { "file.txt": `edit ${serial}\n` }),
  remove: async () => {
    await edit(docs, docs.theirs, { [`dir-${serial}/file.txt`]: "short-lived\n" });
    rmSync(join(docs.theirs, `dir-${serial}`), { recursive: true });
    await docs.settle();
  },
  conflict: () => docs.clash([`file-${serial}.md`]),
  rules: () => edit(docs, docs.theirs, { ".kithignore": `*.tmp${serial}\n` }),
  remote: () => edit(media, media.theirs, { [`film-${serial}.txt`]: "film\n" }),
  option: toggle(...["true", "false"].map((value) => ({ alice }) => alice.ask("folder", "set", "docs", "--confirm-deletes", value))),
  share: toggle(...["share", "unshare"].map((verb) => ({ alice }) => alice.ask("folder", verb, "docs", "--with", "dave"))),
  offer: async ({ dave, home }) => {
    write(join(home, `offer-${serial}`), { file: "offered" });
    await dave.ask("sync", join(home, `offer-${serial}`), "alice");
  },
  receive: ({ bob }) => bob.ask("push", "--to", "alice", "--msg", `from bob ${serial}`, "--wait"),
  send: ({ alice }) => alice.ask("push", "--to", "bob", "--msg", `from the command ${serial}`, "--wait"),
  file: ({ bob, home }) => {
    write(home, { [`sent-${serial}.txt`]: `${serial}` });
    return bob.ask("send", join(home, `sent-${serial}.txt`), "--to", "alice");
  },
  setting: ({ alice }) => alice.ask("config", "set", "pieces.download_bytes_per_second", `${100 + serial}MiB`),
  port: toggle(({ bob }) => bob.ask("offer", "8096"), ({ bob }) => bob.ask("offer", "8096", "--stop")),
  grant: toggle(...["--grant", "--revoke"].map((flag) => ({ alice }) => alice.ask("open", flag, "bob"))),
  power: toggle(({ erin }) => erin.kill(), ({ erin }) => erin.start()),
};

const card = (...clicks) => clicks.map((selector) => `[data-folder$=docs] ${selector}`);
const browser = (more) => () => address("folders", { folder: docs.mine, ...more });
const details = () => address("folders", { details: docs.mine });

/** Each has an address, a change that it must show, what to click, and a field to type into. */
const SCENES = {
  "the dashboard": [() => "#/", "offer"],
  "a folder's details": [details, "conflict"],
  "a folder's files": [browser({}), "add"],
  "files on demand": [() => address("folders", { folder: media.mine }), "remote"],
  "deleted files": [browser({ deleted: 1 }), "remove"],
  "a search": [browser({}), "remove", [], "[name=folder-search]"],
  "the timeline": [() => browser({ at: begun })(), "edit"],
  "a file's preview": [browser({}), "edit", ['[data-entry="file.txt"] .name']],
  "a file's versions": [browser({}), "edit", ['[data-entry="file.txt"] .versions']],
  "a folder's changes": [details, "add", card(".changes")],
  "a folder's sharing": [details, "share", card(".share")],
  "a folder's settings": [details, "option", card(".opener", ".options"), "dialog [name=history_max]"],
  "ignore rules": [details, "rules", card(".opener", ".ignore")],
  "the devices": [() => "#/devices", "power"],
  "a device's card": [() => "#/devices", "port", ['tr[data-peer]:has-text("bob")']],
  "the conversations": [() => "#/messages", "receive"],
  "a conversation": [() => address("messages", { with: world.five.bob.id }), "send", [], "form[name=letter] textarea"],
  "the sent files": [() => "#/files", "file"],
  "the settings": [() => "#/settings", "setting", [], "[name=settings-filter]", "limit"],
};

/** What a user sees, without the figures that change by themselves. */
const look = (page) => page.evaluate(() => {
  const fields = [...document.querySelectorAll(":is(main, dialog) :is(input, textarea, select)")].map((one) => (one.type === "checkbox" ? one.checked : one.value));
  const texts = [...document.querySelectorAll("#status, #nav, main, dialog")].map((one) => one.innerText);
  return [...texts, ...fields].join("\n").replaceAll(/[\d.]+ (ms|s|min|h|GiB|TiB)\b/g, "#");
});

/** Loads a scene anew, and returns what it shows once it is complete. */
async function stage({ page, origin }, [where, , clicks = [], field, text = TYPED]) {
  await page.goto(`${origin}/${where()}`);
  await page.reload();
  for (const selector of clicks) await page.click(selector);
  if (field) await page.fill(field, text);
  const looks = [];
  return await until("the view is complete", async () => {
    const seen = await look(page);
    if (seen !== looks.at(-1)?.seen) looks.push({ seen, at: Date.now() });
    return Date.now() - looks.at(-1).at > 500 && !/Loading…|Asking…|connecting/.test(seen) && seen;
  }, 30_000);
}

/** Fails only if two reloads agree with each other, and the open page does not. */
async function agrees(open, fresh, scene, what) {
  let expected = await stage(fresh, scene);
  for (let attempt = 0; attempt < ATTEMPTS; attempt += 1) {
    const wanted = expected;
    if (await until(what, async () => (await look(open.page)) === wanted, WITHIN_MS).catch(() => false)) return wanted;
    const shown = await look(open.page);
    expected = await stage(fresh, scene);
    if (expected === wanted) assert.equal(shown, wanted, what);
  }
  return assert.fail(`${what}: the daemon does not come to rest`);
}

for (const [name, scene] of Object.entries(SCENES)) {
  test(`${name}: after changes elsewhere, the open page shows what a reload shows`, world.page({}, async (open, t, five) => {
    const fresh = await Visit.open(world.browser, { origin: open.origin });
    t.after(() => fresh.context.close());
    await fresh.enter(await five.alice.link());
    const [, needed, , field, text = TYPED] = scene;
    begun = Date.now();
    const earlier = await stage(open, scene);
    const focus = await open.page.evaluateHandle(() => document.activeElement);
    const others = Object.keys(CHANGES).filter((other) => other !== needed);
    const changes = [...Array.from({ length: RANDOM_CHANGES }, () => pick(others)), needed];
    for (const change of changes) {
      serial += 1;
      await CHANGES[change](five);
    }
    const what = `seed ${SEED}, after ${changes.join(", ")}`;
    assert.notEqual(await agrees(open, fresh, scene, what), earlier, `${what}: nothing has changed`);
    assert.ok(await focus.evaluate((element) => element === document.activeElement), `${what}: the focus has moved`);
    if (field) assert.equal(await open.page.inputValue(field), text);
  }));
}
