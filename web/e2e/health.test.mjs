// A real problem of another device, from its beginning to its end.

import assert from "node:assert/strict";
import { mkdirSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { inspect } from "./harness/inspect.mjs";
import { suite } from "./harness/suite.mjs";

const world = suite();

test("a folder that is missing on another device ends all green, can be muted, and recovers", world.page({}, async (visit, t, { home, alice, bob }) => {
  const { page } = visit;
  const mine = join(home, "papers");
  const theirs = join(home, "bob", "papers");
  mkdirSync(theirs, { recursive: true });
  writeFileSync(join(theirs, "lease.txt"), "signed\n");
  await alice.ask("folder", "join", (await bob.ask("folder", "add", theirs)).match(/kithfolder1\w+/)[0], mine);
  const green = page.locator(`#health[data-kind=safe], [data-summary][data-tone=safe], [data-device="${bob.id}"] [data-kind=safe]`);
  await green.nth(2).waitFor();
  assert.equal(await page.textContent("[data-summary] .safety"), "2 complete copies · no backup");

  renameSync(theirs, `${theirs} unmounted`);
  await bob.ask("folder", "rescan", "papers").catch(() => "a missing folder cannot be scanned");
  const problem = page.locator("#dash-attention [data-problem]", { hasText: "papers on bob" });
  await problem.waitFor();
  assert.equal(await green.count(), 0);
  assert.equal(await page.textContent("#health"), "1 problem");
  assert.equal(await problem.locator(".fixes button").count(), 0, "a fix would act on this device's copy");
  writeFileSync(join(mine, "draft.txt"), "new\n");
  await problem.locator(".mute").click();
  await page.click("dialog [type=submit]");
  await page.waitForSelector('#health:text-is("1 muted")');
  assert.equal((await alice.json("status")).health, "ok");
  assert.equal(await green.count(), 0);

  await visit.tab("folders");
  await page.click(".folder .unmute");
  await page.waitForSelector('.folder .pill:text-is("1 problem")');
  // The only other copy is missing, so the lease is at risk, too.
  await page.click('.safety summary:has-text("2 files only on this device, the oldest for")');
  assert.deepEqual(await page.locator(".safety li").allInnerTexts(), ["draft.txt", "lease.txt"]);
  await inspect(visit, "health-folder");

  renameSync(`${theirs} unmounted`, theirs);
  await visit.tab("dashboard");
  await green.nth(2).waitFor();
}));
