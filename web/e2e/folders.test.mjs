// A folder that stays the same on two machines, as the page shows it; and settings that change while the daemon runs.

import assert from "node:assert/strict";
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { inspect } from "./harness/inspect.mjs";
import { suite } from "./harness/suite.mjs";
import { until } from "./harness/wait.mjs";

const SYNC_MS = 60_000;
const world = suite();

/** Exclude leads to the editor, which keeps what was typed if the file has changed meanwhile. */
async function editIgnoreRules(visit, folder, file) {
  const { page } = visit;
  visit.allow(/status of 409/);
  writeFileSync(file, "\n*.log\n");
  await folder.locator(".opener").click();
  await folder.locator(".exclude").click();
  await page.click("dialog .ignore");
  assert.equal(await page.inputValue(".rules"), "\n*.log\n");
  await page.fill(".rules", "*.tmp\n");
  writeFileSync(file, "<b>.bak\n");
  await page.click("dialog [type=submit]");
  await page.waitForSelector('dialog .failure:has-text("changed meanwhile")');
  assert.deepEqual([await page.inputValue(".rules"), await page.textContent("dialog .diff"), readFileSync(file, "utf8")], ["*.tmp\n", "<b>.bak\n", "<b>.bak\n"]);
  await inspect(visit, "ignore-rules");
  await page.click("dialog [type=submit]");
  await page.waitForSelector("dialog", { state: "detached" });
  assert.equal(readFileSync(file, "utf8"), "*.tmp\n");
}

test("a folder is added, joined through a letter, a deleted file comes back from the history, and ignore rules are edited", world.page({}, async (visit, t, five) => {
  const { page } = visit;
  const [mine, theirs] = ["notes", "notes-of-bob"].map((name) => join(five.home, name));
  mkdirSync(mine);
  writeFileSync(join(mine, "todo.txt"), "buy milk\n");
  await visit.tab("folders");
  await page.click("[name=add-folder]");
  await page.fill("dialog [name=path]", mine);
  await page.click("dialog [type=submit]");
  const folder = page.locator(`[data-folder="${mine}"]`);
  await until("it was read", async () => /1 file/.test(await folder.textContent()), SYNC_MS);
  await folder.locator(".share").click();
  await page.click("dialog .send");
  await page.selectOption("dialog select", "bob");
  await page.click("dialog [type=submit]");
  const [letter] = await until("bob has the letter", async () => {
    const { letters } = await five.bob.json("pull");
    return letters.length && letters;
  }, SYNC_MS);
  const [words, ticket] = letter.text.split("\n");
  assert.equal(words, "Folder notes");
  await five.bob.ask("folder", "join", ticket, theirs);
  await until("bob has the file", () => existsSync(join(theirs, "todo.txt")), SYNC_MS);
  await until("the page says with whom", async () => /up to date.*with bob/.test(await folder.textContent()), SYNC_MS);

  rmSync(join(theirs, "todo.txt"));
  await until("it is deleted here, too", () => !existsSync(join(mine, "todo.txt")), SYNC_MS);
  await folder.locator("> details > summary").click();
  await page.locator('[data-trashed$="todo.txt"] .restore').click();
  await until("it is back", () => existsSync(join(mine, "todo.txt")), SYNC_MS);
  assert.equal(readFileSync(join(mine, "todo.txt"), "utf8"), "buy milk\n");
  await visit.shot("folders");
  await five.alice.ask("folder", "wait", "notes");
  await five.alice.ask("folder", "free", join(mine, "todo.txt"));
  await folder.locator('li:has-text("On demand: todo.txt") .include').click();
  await until("it is kept again", () => existsSync(join(mine, "todo.txt")), SYNC_MS);
  await editIgnoreRules(visit, folder, join(mine, ".kithignore"));
  await folder.locator(".opener").click();
  await folder.locator(".leave").click();
  await page.click("dialog [name=yes]");
  await folder.waitFor({ state: "detached" });
  assert.ok(existsSync(join(mine, "todo.txt")), "the files stay");
}));

/** Reads the question that a button asks, and declines. */
async function question(page, button) {
  await button.click();
  const words = await page.textContent("dialog.ask p");
  await page.click("dialog [name=no]");
  return words.toLowerCase();
}

test("the command and the page name the same consequences of each operation", world.page({}, async (visit, t, five) => {
  const { page } = visit;
  const { alice, bob } = five;
  const [thesis, copy, manual, original] = ["thesis", "thesis-of-bob", "manual", "manual-of-bob"].map((name) => join(five.home, name));
  for (const directory of [thesis, original]) mkdirSync(directory);
  await bob.ask("folder", "join", (await alice.ask("folder", "add", thesis)).trim(), copy);
  await alice.ask("folder", "join", (await bob.ask("folder", "add", original)).trim(), manual, "--receive-only");
  for (const directory of [thesis, manual]) await alice.ask("folder", "wait", directory);
  await bob.ask("folder", "pause", copy);
  writeFileSync(join(thesis, "chapter.txt"), "only here\n");
  writeFileSync(join(manual, "notes.txt"), "only here\n");
  await visit.tab("folders");

  const { stderr } = await alice.run("folder", "leave", thesis, "--dry-run");
  const [, consequence] = /^warning: (this device has the last copy of 1 file, such as chapter\.txt.*)$/m.exec(stderr) ?? assert.fail(stderr);
  const leaving = page.locator(`[data-folder="${thesis}"]`);
  await leaving.locator(".opener").click();
  assert.ok((await question(page, leaving.locator(".leave"))).includes(consequence));

  /** Each line of the command's preview is in the page's text, and one of them is the expected one. */
  async function agree(command, text, expected) {
    const lines = (await alice.ask(...command, "--dry-run")).toLowerCase().split("\n").filter((line) => /^\S/.test(line));
    assert.ok(lines.some((line) => line.includes(expected)), `${lines}`);
    for (const line of lines) assert.ok(text.includes(line), `"${text}" lacks "${line}"`);
  }
  const reverting = page.locator(`[data-folder="${manual}"] [data-fix=revert]`).first();
  await agree(["folder", "revert", manual], await question(page, reverting), "1 local change, including the edits to notes.txt");
  await leaving.locator(".opener").click();
  await agree(["folder", "purge", thesis], await question(page, leaving.locator(".purge")), "cannot be undone");
  for (const [opener, command, expected] of [[".share", "sync", "would send 1 file"], [".back-up", "backup", "would back up 1 file"]]) {
    await leaving.locator(opener).first().click();
    await page.click("dialog .preview");
    await agree([command, thesis], (await page.textContent("dialog .result:has(.peer)")).toLowerCase(), expected);
    for (let open = 2; open > 0; open -= 1) await page.locator("dialog .dismiss").nth(open - 1).click();
  }

  renameSync(thesis, `${thesis} moved`);
  await alice.ask("folder", "rescan", "thesis").catch(() => "a missing folder cannot be scanned");
  const confirming = leaving.locator("[data-fix=confirm]").first();
  await agree(["folder", "confirm", "thesis"], await question(page, confirming), "deletes its files on all devices");
  renameSync(`${thesis} moved`, thesis);

  assert.ok(existsSync(join(manual, "notes.txt")), "a preview changes nothing");
  for (const directory of [thesis, manual]) await alice.ask("folder", "leave", directory);
}));

test("a setting that is changed on the page counts at once, and after a restart", world.page({}, async (visit, t, five) => {
  const { page } = visit;
  const now = async () => (await five.alice.json("config", "--running")).settings.find((row) => row.key === "pieces.download_bytes_per_second").value;
  await visit.tab("settings");
  const row = page.locator('[data-setting="pieces.download_bytes_per_second"]');
  await row.locator("input").fill("5 MiB");
  await page.keyboard.press("Tab");
  await row.locator(':text("saved")').waitFor();
  assert.equal(await now(), 5 << 20);
  const offers = page.locator('[data-setting="forward.offer"]');
  for (const [typed, saved] of [["22\n8080 for bob, carol", 2], ["", 0]]) {
    await offers.locator("textarea").fill(typed);
    await page.keyboard.press("Tab");
    await offers.locator(saved ? '.state:has-text("default: empty")' : '.state:text-is("saved")').waitFor();
    assert.equal(await offers.locator("textarea").inputValue(), typed);
    assert.equal((await five.alice.json("config", "--running")).settings.find(({ key }) => key === "forward.offer").value.length, saved);
  }
  await visit.shot("settings");
  visit.allow(/ERR_|status of 401/);
  await five.alice.kill();
  await five.alice.start();
  assert.equal(await now(), 5 << 20);
}));
