// A folder that stays the same on two machines, as the page shows it; and settings that change while the daemon runs.

import assert from "node:assert/strict";
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { suite } from "./harness/suite.mjs";
import { until } from "./harness/wait.mjs";

const SYNC_MS = 60_000;
const world = suite();

test("a folder is added, joined through a letter, and a deleted file comes back from the history", world.page({}, async (visit, t, five) => {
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
  await folder.locator(".opener").click();
  await folder.locator(".send").click();
  await page.selectOption("dialog [name=to]", "bob");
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
  await folder.locator(".opener").click();
  await folder.locator(".leave").click();
  await page.click("dialog [name=yes]");
  await folder.waitFor({ state: "detached" });
  assert.ok(existsSync(join(mine, "todo.txt")), "the files stay");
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
  await visit.shot("settings");
  visit.allow(/ERR_|status of 401/);
  await five.alice.kill();
  await five.alice.start();
  assert.equal(await now(), 5 << 20);
}));
