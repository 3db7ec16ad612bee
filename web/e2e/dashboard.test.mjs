// The dashboard, the file browser and the settings, at desktop and phone widths.

import assert from "node:assert/strict";
import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { inspect, SCREENS } from "./harness/inspect.mjs";
import { suite } from "./harness/suite.mjs";
import { hasTexts, until } from "./harness/wait.mjs";

const SYNC_MS = 60_000;
/** The size of the large directory. `FILES=100000` measures the full size. */
const FILES = Number(process.env.FILES ?? 3000);
const ELEMENTS_MAX = 2000;
const world = suite();

const contains = (path, text) => until(`${path} has "${text}"`, () => readFileSync(path, "utf8") === text, SYNC_MS);

for (const [screen, options] of Object.entries(SCREENS)) {
  const name = `Café notes ${screen}`;
  const paths = (five) => ({ theirs: join(five.home, "bob", name), mine: join(five.home, name) });

  test(`${screen}: the dashboard accepts a folder, fixes its problem and downloads a waiting file`, world.page(options, async (visit, t, five) => {
    const { page } = visit;
    const { mine, theirs } = paths(five);
    mkdirSync(join(theirs, "a&b #1"), { recursive: true });
    writeFileSync(join(theirs, "a&b #1/plan.txt"), "first\n");
    writeFileSync(join(theirs, "a&b #1/old.txt"), "keep me\n");
    await five.bob.ask("folder", "add", theirs);
    await five.bob.ask("folder", "share", name, "--with", "alice");
    await page.click("[data-attention=offer] [data-fix=accept]");
    await page.fill("dialog [name=path]", `~/${name}`);
    await page.click("dialog [type=submit]");
    await contains(join(mine, "a&b #1/plan.txt"), "first\n");
    const folder = page.locator(`[data-summary="${mine}"][data-state=up_to_date]`);
    await folder.waitFor();
    assert.equal(await folder.locator(".bar").getAttribute("aria-valuenow"), "100");
    await page.waitForSelector(`#dash-changes li:has-text("plan.txt"):has-text("added by bob in ${name}")`);

    renameSync(mine, `${mine} moved`);
    await five.alice.ask("folder", "rescan", name).catch(() => "a missing folder cannot be scanned");
    const sent = join(five.home, "bob", `lake-${screen}.jpg`);
    writeFileSync(sent, screen);
    const ticket = (await five.bob.ask("share", sent, "--progress", "none")).trim();
    await five.bob.ask("push", "--to", five.alice.id, "--msg", `The lake\n${ticket}`, "--wait");
    const problem = page.locator("#dash-attention [data-problem]", { hasText: name });
    await problem.waitFor();
    await page.waitForSelector("[data-attention=file]");
    await inspect(visit, `dashboard-${screen}`);
    assert.match(await problem.locator(".remedy").textContent(), /mount/i);
    await problem.locator(".destructive[data-fix=confirm]:last-child").click();
    await page.click('dialog:has-text("deletes its files on all devices") [name=no]');
    await problem.locator("[data-fix=view]").click();
    await page.waitForSelector(`[data-folder="${mine}"] .members :text-is("bob: online")`);
    await page.goBack();
    await problem.locator("[data-fix=move]").click();
    await page.fill("dialog [name=to]", `~/${name} moved`);
    await page.click("dialog [type=submit]");
    await problem.waitFor({ state: "detached" });
    await five.alice.ask("folder", "move", name, mine);

    await page.click("[data-attention=file] [data-fix=download]");
    await page.waitForSelector(`.toast:has-text("Downloaded lake-${screen}.jpg to ${five.home}/")`, { state: "attached" });
    const file = await until("it is downloaded", async () => (await five.alice.json("pieces")).pieces.find((one) => one.name === `lake-${screen}.jpg` && one.pieces_held));
    await contains(file.path, screen);
    await page.click("[data-attention=message] button");
    await page.waitForSelector('.theirs:has-text("The lake")');
    await page.goBack();
    await page.waitForSelector("[data-attention=message], [data-attention=file]", { state: "detached" });
  }));

  test(`${screen}: files are browsed and downloaded, and an old version and a deleted file are restored`, world.page(options, async (visit, t, five) => {
    const { page } = visit;
    const { mine, theirs } = paths(five);
    const entry = (file) => page.locator(`[data-entry="a&b #1/${file}"]`);
    await page.click(`[data-summary="${mine}"] a`);
    await page.click('[data-entry="a&b #1"] a');
    await entry("old.txt").waitFor();
    writeFileSync(join(theirs, "a&b #1/plan.txt"), "the second\n");
    rmSync(join(theirs, "a&b #1/old.txt"));
    await entry("old.txt").waitFor({ state: "detached" });
    await contains(join(mine, "a&b #1/plan.txt"), "the second\n");
    await page.reload();
    const [download] = await Promise.all([page.waitForEvent("download"), entry("plan.txt").locator(".save").click()]);
    assert.equal(readFileSync(await download.path(), "utf8"), "the second\n");
    await hasTexts(page.locator(".crumbs a"), ["All folders", name, "a&b #1"]);
    await inspect(visit, `browser-${screen}`);

    await entry("plan.txt").locator(".versions").click();
    await page.waitForSelector("dialog .restore");
    await inspect(visit, `versions-${screen}`);
    await page.click("dialog .restore");
    await page.fill("dialog [name=to]", `~/copy-${screen}`);
    await page.click("dialog [name=restore]");
    await contains(join(five.home, `copy-${screen}`, "plan.txt"), "first\n");
    assert.equal(readFileSync(join(mine, "a&b #1/plan.txt"), "utf8"), "the second\n");
    await page.click("dialog + dialog .dismiss");
    await page.click("dialog .restore");
    await page.click("dialog [name=restore]");
    await page.waitForSelector("dialog [name=undo]");
    await page.click("dialog + dialog .dismiss");
    await contains(join(mine, "a&b #1/plan.txt"), "first\n");
    await page.click("dialog .dismiss");
    await page.click("[name=deleted]");
    await entry("old.txt").locator(".restore").click();
    await page.waitForSelector('dialog :text("Would restore 1 file")');
    await page.click("dialog [name=restore]");
    await page.waitForSelector('dialog :text("Restored 1 file")');
    await contains(join(theirs, "a&b #1/old.txt"), "keep me\n");
    await page.click("dialog .dismiss");
    await page.waitForSelector('.total:text-is("0 deleted files")');
    await page.goBack();
    await entry("old.txt").waitFor();
  }));

  test(`${screen}: an invitation in a message names its folder, and is joined`, world.page(options, async (visit, t, five) => {
    const { page } = visit;
    const invited = `Música ${screen}`;
    const theirs = join(five.home, "carol", invited);
    mkdirSync(theirs, { recursive: true });
    writeFileSync(join(theirs, "song.txt"), "la\n");
    const [ticket] = (await five.carol.ask("folder", "add", theirs)).match(/kithfolder1\w+/);
    await five.carol.ask("push", "--to", five.alice.id, "--msg", `Listen!\n${ticket}`, "--wait");
    await page.click('[data-attention=message]:has-text("carol") button');
    await page.click(`[data-shared-folder="${invited}"] button`);
    assert.equal(await until("a path is proposed", () => page.inputValue("dialog [name=path]")), join(five.home, invited));
    await inspect(visit, `join-${screen}`);
    await page.click("dialog [type=submit]");
    await contains(join(five.home, invited, "song.txt"), "la\n");
  }));

  test(`${screen}: settings have groups and units`, world.page(options, async (visit, t, five) => {
    const { page } = visit;
    const ttl = page.locator('[name="mail.ttl"]');
    const days = screen === "phone" ? 3 : 2;
    await visit.tab("settings");
    await page.waitForSelector(".setting");
    assert.ok((await page.locator(".settings h3:visible").count()) >= 3);
    assert.equal(await page.textContent(".settings h3"), "Health");
    assert.equal(await page.textContent('[data-setting="health.unsafe_after"] .state'), "", "a default is not shown as changed");
    assert.ok(await page.locator('[name="network.graph.nodes_max"]').isHidden(), "advanced settings are collapsed");
    const values = await page.locator(".setting :is(input, textarea)").evaluateAll((all) => all.map(({ value }) => value));
    assert.doesNotMatch(`${await page.textContent(".settings")} ${values.join(" ")}`, /\d{8}/, "no raw byte counts");
    assert.doesNotMatch(`${await page.textContent(".settings")} ${values.join(" ")}`, /\[\]|mail\.ttl/, "no raw lists or keys");
    await inspect(visit, `settings-${screen}`);
    await page.fill("[name=settings-filter]", "mail.ttl");
    await ttl.fill(`${days * 24} h`);
    await page.keyboard.press("Enter");
    await page.waitForSelector('[data-setting="mail.ttl"] :text("saved")');
    assert.equal(await ttl.inputValue(), `${days} d`);
    assert.equal((await five.alice.json("config", "--running")).settings.find(({ key }) => key === "mail.ttl").value, days * 86_400);
  }));
}

test("a large directory is scrolled and searched with a bounded number of elements", { timeout: 800_000 }, world.page({}, async (visit, t, five) => {
  const { page } = visit;
  const root = join(five.home, "large");
  const nameOf = (number) => `IMG_${String(number).padStart(6, "0")}.jpg`;
  mkdirSync(root);
  for (let number = 0; number < FILES; number += 1) writeFileSync(join(root, nameOf(number)), "");
  await five.alice.ask("folder", "add", root);
  const total = FILES.toLocaleString("en");
  await page.waitForSelector(`[data-summary="${root}"]:not([data-state=scanning]):has-text("${total} files")`, { timeout: 600_000 });
  const measure = async (what, action, selector) => {
    const begun = Date.now();
    await action();
    await page.waitForFunction((wanted) => document.querySelector(wanted), selector);
    const took = Date.now() - begun;
    const elements = await page.evaluate(() => document.querySelectorAll("*").length);
    t.diagnostic(`${total} files, ${what}: ${took} ms, ${elements} elements`);
    assert.ok(elements < ELEMENTS_MAX, `${what}: ${elements} elements`);
  };
  const first = (number) => `[data-entry="${nameOf(number)}"]:first-child`;
  await measure("dashboard", () => page.reload(), `[data-summary="${root}"]`);
  await measure("first rows", () => page.click(`[data-summary="${root}"] a`), first(0));
  assert.equal(await page.textContent("#browser .total"), `${total} files · 0 B`);
  await measure("the rest", () => undefined, "[name=select-all]:enabled");
  await measure("the end", () => page.evaluate(() => document.querySelector(".panel").scrollTo(0, 1e8)), `[data-entry="${nameOf(FILES - 1)}"]`);
  await measure("search", () => page.fill("[name=folder-search]", nameOf(FILES - 1)), first(FILES - 1));
  await measure("versions", () => page.click("[data-entry] .versions"), "dialog .history li");
}));
