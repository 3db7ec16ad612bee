// The main jobs of the web UI by keyboard alone, and by touch at the width of a phone.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { joined, write } from "./harness/files.mjs";
import { inspect, SCREENS } from "./harness/inspect.mjs";
import { suite } from "./harness/suite.mjs";
import { hasTexts, until } from "./harness/wait.mjs";

const TABS_MAX = 200;
/** Changes that are further apart than this get their own stops on the timeline. */
const BURST_MS = 2000;
const VIEWS = ["dashboard", "folders", "peers", "letters", "files", "network", "settings"];
const world = suite({ settings: { "mail.hops": 0 } });

const entry = (path, part = "") => `[data-entry="${path}"] ${part}`.trim();
const has = (path, text) => until(`${path} has "${text}"`, () => readFileSync(path, "utf8") === text, 30_000);

function keyboard({ page }) {
  async function reach(selector) {
    const target = page.locator(selector).first();
    await target.and(page.locator(":not(:disabled)")).waitFor();
    for (let pressed = 0; pressed < TABS_MAX; pressed += 1) {
      const way = await target.evaluate((one) => one !== document.activeElement && (one.compareDocumentPosition(document.activeElement) & Node.DOCUMENT_POSITION_FOLLOWING ? "Shift+Tab" : "Tab"));
      if (!way) return target;
      await page.keyboard.press(way);
    }
    return assert.fail(`the tab key does not reach ${selector}`);
  }
  return {
    use: async (selector) => page.keyboard.press((await (await reach(selector)).getAttribute("type")) === "checkbox" ? "Space" : "Enter"),
    async type(selector, text) {
      await reach(selector);
      await page.keyboard.press("Control+a");
      await page.keyboard.type(text);
    },
    choose: (selector, label) => reach(selector).then(() => page.keyboard.type(label)),
    close: () => page.keyboard.press("Escape"),
    view: (name) => reach("#skip").then(() => page.keyboard.press(`${VIEWS.indexOf(name) + 1}`)),
  };
}

const touch = (visit) => ({
  use: (selector) => visit.page.locator(selector).first().tap(),
  type: (selector, text) => visit.page.fill(selector, text),
  choose: (selector, label) => visit.page.selectOption(selector, { label }),
  close: () => visit.page.locator("dialog .dismiss").last().tap(),
  view: (name) => visit.tab(name),
});

for (const [way, hands, screen] of [["keyboard", keyboard, SCREENS.desktop], ["phone", touch, SCREENS.phone]]) {
  const job = (name, work) => test(`${way}: ${name}`, world.page(screen, (visit, t, five) => work(hands(visit), visit, five)));

  job("a folder is added, shared and backed up, and an offer is accepted", async ({ use, type, choose, close, view }, visit, five) => {
    const [own, offered, disk] = ["own", "offered", "disk"].map((name) => join(five.home, `${name}-${way}`));
    const card = (part) => `[data-folder="${own}"] ${part}`;
    write(own, { "note.txt": "note" });
    write(`${offered}-of-bob`, { "song.txt": "song" });
    await view("folders");
    await use("[name=add-folder]");
    await type("dialog [name=path]", own);
    await use("dialog [type=submit]");
    await use(card(".share"));
    await use(`dialog [value="${five.carol.id}"]`);
    await use("dialog [type=submit]");
    await visit.page.waitForSelector(`[data-participant="${five.carol.id}"]`);
    await close();
    await visit.page.waitForSelector(card('.state :text-is("offered")'));
    await use(card(".back-up"));
    await choose("dialog select", "Another directory on this device…");
    await type("dialog [name=directory]", disk);
    await use("dialog [type=submit]");
    await use("dialog [name=stored]");
    await inspect(visit, `job-code-${way}`);
    await use('[name="replica code"] [type=submit]');
    await five.bob.ask("sync", `${offered}-of-bob`, "alice");
    await use("[data-folder-offer] .accept");
    await type("dialog [name=path]", offered);
    await use("dialog [type=submit]");
    await has(join(offered, "song.txt"), "song");
    await inspect(visit, `job-folders-${way}`);
  });

  job("several files are downloaded, freed, kept and resolved at once", async ({ use, choose, close, view }, visit, five) => {
    const { page } = visit;
    const files = { "a.txt": "a", "b.txt": "b", "c.txt": "c", "d.txt": "d", "trip/e.txt": "e" };
    const { mine, theirs, settle, clash } = await joined(five, five.bob, `bulk-${way}`, files);
    await view("folders");
    await use(`[data-folder="${mine}"] .browse`);
    for (const path of ["trip", "a.txt", "b.txt"]) await use(entry(path, "input"));
    write(theirs, { "0.txt": "new" });
    await page.waitForSelector(entry("0.txt"));
    await hasTexts(page.locator(".selection strong"), ["3 items selected"]);
    await inspect(visit, `job-selection-${way}`);
    const [archive] = await Promise.all([page.waitForEvent("download"), use("[name=download-selected]")]);
    const names = execFileSync("python3", ["-m", "zipfile", "-l", await archive.path()], { encoding: "utf8" }).match(/\w+\.txt/g);
    assert.deepEqual(names.toSorted(), ["a.txt", "b.txt", "e.txt"]);

    await settle();
    await use("[name=free-selected]");
    await use("dialog [name=yes]");
    await page.waitForSelector('dialog :text("Freed 3 B in 3 files")');
    await close();
    assert.deepEqual(readdirSync(mine).filter((name) => name !== ".kith").toSorted(), ["0.txt", "c.txt", "d.txt"]);
    await use("[name=keep-selected]");
    for (const [path, text] of Object.entries(files)) await has(join(mine, path), text);
    await use("[name=clear-selection]");

    await clash(["a.txt", "b.txt", "c.txt"]);
    await use(".listing .resolve");
    await inspect(visit, `job-conflict-${way}`);
    await use("dialog [name=copy]");
    await until("one conflict is gone", async () => (await page.locator(".listing .resolve").count()) === 2);
    await use("[name=select-all]");
    await use("[name=resolve-selected]");
    await page.waitForSelector('dialog h2:text-is("Resolve 2 conflicts")');
    await choose("dialog select", "The current files");
    await use("dialog [type=submit]");
    await page.waitForSelector('.toast:has-text("Resolved 2 conflicts")', { state: "attached" });
    assert.deepEqual(readdirSync(mine).filter((name) => name.includes("conflict")), []);
  });

  job("deleted and ignored files are found, and the timeline restores a selection", async ({ use, type, close, view }, visit, five) => {
    const { page } = visit;
    const files = { ".kithignore": "*.log\n", "plan.txt": "first", "other.txt": "first", "old/deep/plan-b.txt": "b" };
    const { mine, theirs, settle } = await joined(five, five.bob, `past-${way}`, files);
    await pause(BURST_MS + 100);
    write(mine, { "plan.log": "ignored" });
    write(theirs, { "plan.txt": "second", "other.txt": "second", "new.txt": "new" });
    rmSync(join(theirs, "old"), { recursive: true });
    await settle();
    await view("folders");
    await use(`[data-folder="${mine}"] .browse`);
    await type("[name=folder-search]", "plan");
    await hasTexts(page.locator(".listing .label"), ["plan.txt", "plan.log", "old/deep/plan-b.txt"]);
    await inspect(visit, `job-search-${way}`);
    await use(".crumbs [aria-current]");
    await use("[name=deleted]");
    await hasTexts(page.locator('.listing [data-kind=directory] .label'), ["old"]);

    await use(entry("old", ".restore"));
    await type("dialog [name=to]", `${mine}-copy`);
    await use("dialog [name=restore]");
    await until("the copy is there", () => readdirSync(`${mine}-copy`, { recursive: true }).some((path) => path.endsWith("deep/plan-b.txt")));
    await close();

    await use("[name=timeline]");
    await page.waitForSelector(entry("new.txt"));
    await use("[name=earlier]");
    await hasTexts(page.locator(".listing .label"), ["old", ".kithignore", "other.txt", "plan.txt"]);
    await use(entry("plan.txt", ".name"));
    await hasTexts(page.locator(".stage pre"), ["first"]);
    await close();
    for (const path of ["old", "plan.txt"]) await use(entry(path, "input"));
    await inspect(visit, `job-timeline-${way}`);
    await use("[name=restore-selected]");
    await page.waitForSelector('dialog :text("Would restore 2 files")');
    assert.ok(!existsSync(join(mine, "old")), "a plan changes nothing");
    await inspect(visit, `job-restore-${way}`);
    await use("dialog [name=restore]");
    for (const [path, text] of Object.entries({ "plan.txt": "first", "old/deep/plan-b.txt": "b", "other.txt": "second", "new.txt": "new" })) await has(join(theirs, path), text);
    write(theirs, { "old/deep/plan-b.txt": "later" });
    await has(join(mine, "old/deep/plan-b.txt"), "later");
    await use("dialog [name=undo]");
    await page.waitForSelector('dialog + dialog :text("Would restore 1 file")');
    await use("dialog + dialog [name=restore]");
    await has(join(mine, "plan.txt"), "second");
  });

  job("a message and a file are sent, a device is invited, and a setting is changed", async ({ use, type, choose, close, view }, visit, five) => {
    const { page } = visit;
    const limit = '[name="pieces.upload_bytes_per_second"]';
    write(five.home, { [`${way}.txt`]: way });
    await view("letters");
    await choose("form[name=write-to] select", "dave");
    await use("form[name=write-to] [type=submit]");
    await type("form[name=letter] textarea", `by ${way}`);
    await use("form[name=letter] [type=submit]");
    await view("files");
    await use("[name=share-path]");
    await type("dialog [name=path]", `~/${way}.txt`);
    await choose("dialog select", "dave");
    await use("dialog [type=submit]");
    await until("dave has both", async () => (await five.dave.json("pull", "--peek")).letters.filter(({ text }) => text.includes(way)).length === 2, 30_000);
    if (await page.isVisible("#show-controls")) await use("#show-controls");
    await use("#connect");
    await page.waitForSelector("dialog .qr");
    await close();
    await view("settings");
    await type(limit, `${way.length} MiB`);
    await page.keyboard.press("Enter");
    await page.waitForSelector('.setting :text("saved")');
    assert.match(await five.alice.ask("config", "get", "pieces.upload_bytes_per_second"), new RegExp(`${way.length << 20}|${way.length} ?MiB`));
  });
}

test("a range and all are selected by keyboard, and a typed time is the browser's local time", world.page({ timezone: "Asia/Kolkata" }, async (visit, t, five) => {
  const { page } = visit;
  const { mine } = await joined(five, five.bob, "ranges", { "1.txt": "1", "2.txt": "2", "3.txt": "3", "4.txt": "4" });
  const selected = (count) => hasTexts(page.locator(".selection strong"), count ? [`${count} items selected`] : []);
  await visit.tab("folders");
  await page.click(`[data-folder="${mine}"] .browse`);
  await page.focus(entry("2.txt", "input"));
  for (const [key, count] of [["Shift+ArrowDown", 2], ["Shift+ArrowDown", 3], ["Escape", 0], ["Control+a", 4]]) {
    await page.keyboard.press(key);
    await selected(count);
  }
  await page.keyboard.press("Enter");
  assert.equal(await page.evaluate(() => document.activeElement.name), "download-selected");
  await page.click(entry("1.txt", "input"));
  await page.click(entry("2.txt", "input"), { modifiers: ["Shift"] });
  await selected(2);
  await page.click("[name=timeline]");
  await selected(0);
  const [request] = await Promise.all([page.waitForRequest(/at_ms=15/), page.fill("#timeline [name=at]", "2020-01-01T05:30")]);
  assert.equal(new URL(request.url()).searchParams.get("at_ms"), `${Date.UTC(2020, 0, 1)}`);
}));
