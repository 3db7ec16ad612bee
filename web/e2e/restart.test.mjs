// The restart banner, in the local web UI and in a remote one.

import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { inspect, SCREENS } from "./harness/inspect.mjs";
import { suite } from "./harness/suite.mjs";

const RESTART_MS = 120_000;
const DOWN = /ERR_(CONNECTION|INCOMPLETE|EMPTY)|status of (401|50[23])/;
const world = suite();

async function change(visit, key, value) {
  await visit.tab("settings");
  await visit.page.fill("[name=settings-filter]", key);
  await visit.page.fill(`[name="${key}"]`, value);
  await visit.page.keyboard.press("Enter");
  await visit.page.waitForSelector("#restart");
}

async function restartWithNewDirectory(visit, daemon, name) {
  const { page } = visit;
  const directory = join(daemon.home, name);
  assert.ok(await page.locator("#restart").isHidden());
  await change(visit, "pieces.dir", directory);
  await visit.tab("files");
  await page.reload();
  await page.waitForSelector('#restart:has-text("Download directory")');
  await inspect(visit, name);
  visit.allow(DOWN);
  await page.getByRole("button", { name: "Restart now" }).click();
  await page.waitForSelector("#restart", { state: "hidden", timeout: RESTART_MS });
  await page.waitForSelector(`#panel-files :text("Downloads go to ${directory}")`);
  await page.waitForSelector("[data-stream=live]");
  assert.equal((await daemon.json("status")).id, daemon.id);
}

for (const [screen, options] of Object.entries(SCREENS)) {
  test(`${screen}: the banner survives a reload, and the restart applies the setting`, world.page(options, (visit, t, five) =>
    restartWithNewDirectory(visit, five.alice, `restart-${screen}`)));

  test(`${screen}: another device's web UI is opened from its card, and restarts that device`, world.page(options, async (visit, t, five) => {
    const { page } = visit;
    await five.bob.ask("open", "--grant", "alice");
    await visit.tab("peers");
    await page.click(`[data-peer="${five.bob.id}"][data-state=alive]`);
    await page.click("[data-action=open]");
    const link = await page.getAttribute("dialog a", "href");
    assert.equal(await page.locator("#remote").count(), 0);
    await page.goto("about:blank");
    visit.origin = new URL(link).origin;
    await visit.enter(link);
    assert.equal(await page.innerText("#remote"), "You are controlling bob remotely");
    assert.equal(await page.title(), "bob (remote) · kith");
    await restartWithNewDirectory(visit, five.bob, `restart-remote-${screen}`);
    await visit.tab("peers");
    await page.click(`[data-peer="${five.carol.id}"]`);
    await page.waitForSelector("[data-action=letter]");
    assert.equal(await page.locator("[data-action=open], [data-action=grant]").count(), 0, "the daemon would refuse both");
  }));
}

test("a restart that would fail is refused, and resetting the setting ends the banner", world.page({}, async (visit, t, five) => {
  const { page } = visit;
  const key = "network.controller.listen.port";
  visit.allow(/status of 409/);
  await change(visit, key, (await five.carol.json("status")).listen[0].split(":").at(-1));
  await page.click("#restart button");
  await page.click('dialog:has-text("can disconnect") [name=yes]');
  assert.match(await page.textContent("#restart .failure"), /kith keeps running.*cannot listen on/);
  await inspect(visit, "restart-refused");
  await page.click(`[data-setting="${key}"] button`);
  await page.waitForSelector("#restart", { state: "hidden" });
}));
