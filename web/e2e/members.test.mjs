// The member list, folder offers and replicas, on five daemons that only this file uses. The tests build on each other.

import assert from "node:assert/strict";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { ails } from "./harness/axe.mjs";
import { Visit } from "./harness/browser.mjs";
import { chooseAction } from "./harness/card.mjs";
import { suite } from "./harness/suite.mjs";
import { hasTexts, until } from "./harness/wait.mjs";

const SYNC_MS = 30_000;
const world = suite();

async function accessible(visit, name) {
  await until("nothing moves", () => visit.page.evaluate(() => document.getAnimations().every((one) => one.playState !== "running")));
  assert.deepEqual((await ails(visit.page)).found, [], name);
  await visit.shot(name);
}

test("a folder is backed up to a disk, whose code another device must enter", world.page({}, async ({ page }, t, five) => {
  const [letters, poems, disk] = ["letters", "poems", "usb"].map((name) => join(five.home, name));
  for (const dir of [letters, poems]) mkdirSync(dir);
  const [code] = /kithreplica1\S+/.exec(await five.bob.ask("backup", poems, disk));
  await five.alice.ask("folder", "add", letters);
  const backUp = async (destination) => {
    await page.selectOption("dialog select", "Another directory on this device…");
    await page.fill("dialog [name=directory]", destination);
    await page.click('[name="back up"] [type=submit]');
  };
  await page.click(`[data-summary="${letters}"] .back-up`);
  await backUp(disk);
  await page.fill("dialog [name=code]", code);
  await page.click('[name="back up"] [type=submit]');
  await page.waitForSelector('[name="back up"]', { state: "detached" });
  await five.alice.ask("folder", "wait", "letters", "--for", disk);

  await page.click(`[data-summary="${letters}"] .back-up`);
  await backUp(`${disk}2`);
  const shown = page.locator('[name="replica code"]');
  assert.match(await shown.locator("code").textContent(), /^kithreplica1/);
  await shown.locator("[name=stored]").check();
  await shown.locator("[type=submit]").click();
  await five.alice.ask("folder", "leave", "letters");
  await five.bob.ask("folder", "leave", "poems");
}));

test("a file that is sent is served to its recipients only", world.page({}, async ({ page }, t, five) => {
  const audience = async () => (await five.alice.json("pieces")).pieces[0].audience.map(({ id }) => id).sort();
  await page.click("#tab-files");
  const [chooser] = await Promise.all([page.waitForEvent("filechooser"), page.click("[name=choose-files]")]);
  await chooser.setFiles({ name: "payslip.txt", mimeType: "text/plain", buffer: Buffer.from("private\n") });
  await page.selectOption("dialog [name=to]", "bob");
  await page.click("dialog [type=submit]");
  await page.waitForSelector('.toast:has-text("Sent payslip.txt to bob")');
  assert.deepEqual(await audience(), [five.bob.id]);
  await page.click('[data-file]:has-text("private, for bob") .send');
  await page.selectOption("dialog [name=to]", "carol");
  await page.click("dialog [type=submit]");
  await page.waitForSelector('.toast:has-text("Sent payslip.txt to carol")');
  assert.deepEqual(await audience(), [five.bob.id, five.carol.id].sort());
}));

test("a list is enabled, an invitation is made and revoked, and a member is removed", world.page({}, async (visit, t, five) => {
  const { page } = visit;
  await visit.tab("peers");
  await page.click("[name=enable-members]");
  await page.click("dialog [name=yes]");
  const code = await page.locator("dialog .line code").textContent();
  assert.equal(await page.textContent("dialog h2"), "Network recovery code");
  await accessible(visit, "members-recovery-code");
  await page.check("dialog [name=stored]");
  await page.click("dialog [type=submit]");
  await page.waitForSelector('dialog :text("only copy")');
  await page.keyboard.press("Escape");
  await page.waitForSelector("dialog", { state: "detached" });
  const kept = await page.evaluate(() => JSON.stringify([{ ...localStorage }, { ...sessionStorage }, document.body.innerHTML]));
  assert.ok(!kept.includes(code), "the browser does not keep the recovery code");

  const list = await page.locator(".list-id code").textContent();
  await Promise.all([five.bob, five.carol, five.erin].map((node) => node.ask("members", "accept", list)));
  await page.waitForSelector(`[data-peer="${five.bob.id}"][data-list-state=confirmed]`);
  await page.waitForSelector('#members .advice:has-text("Not enforced on dave.")');
  await accessible(visit, "members");

  const invitations = async () => (await five.alice.json("invite", "--list")).invitations;
  await page.click("#connect");
  await page.fill("dialog [name=uses]", "3");
  assert.deepEqual(await invitations(), [], "opening the dialog issues nothing");
  await page.click("form[name=invite] [type=submit]");
  assert.match(await page.locator("dialog .line code").textContent(), /^kith up kithjoin2/);
  await page.waitForSelector("[data-invitation]");
  await accessible(visit, "members-invitation");
  await page.click("[data-invitation] .revoke");
  await page.waitForSelector("[data-invitation][data-state=revoked]");
  assert.deepEqual((await invitations()).map(({ uses, state }) => [uses, state]), [[3, "revoked"]]);
  await page.keyboard.press("Escape");

  const roleOfErin = async () => (await five.bob.json("members")).members.find(({ id }) => id === five.erin.id).role;
  await page.click(`[data-peer="${five.erin.id}"]`);
  await chooseAction(page, "remove");
  await page.waitForSelector('dialog .plan:has-text("This removes erin")');
  await accessible(visit, "members-remove");
  assert.equal(await roleOfErin(), "member", "the preview changes nothing");
  await page.click("dialog button.danger");
  assert.match(await page.locator("dialog .removal").textContent(), /Confirmed: bob, carol\..*Not enforced on dave/);
  assert.equal(await roleOfErin(), "removed");
}));

test("an offered folder is accepted, shared with another member and unshared", world.page({ enter: false }, async (visit, t, five) => {
  const { page } = visit;
  const theirs = join(five.home, "recipes");
  const mine = join(five.home, "recipes-of-alice");
  mkdirSync(theirs);
  writeFileSync(join(theirs, "soup.txt"), "leeks\n");
  await five.bob.ask("folder", "add", theirs);
  await five.bob.ask("folder", "share", "recipes", "--with", "alice");
  await page.goto(await five.alice.link());
  await visit.tab("folders");
  await page.click('[data-folder-offer]:has-text("from bob") .accept');
  await until("a directory is proposed", () => page.inputValue("dialog [name=path]"));
  await page.fill("dialog [name=path]", mine);
  await page.click("dialog [type=submit]");
  await until("the file has arrived", () => existsSync(join(mine, "soup.txt")), SYNC_MS);
  await page.waitForSelector("[data-folder-offer]", { state: "detached" });

  await page.click(`[data-folder="${mine}"] .share`);
  await hasTexts(page.locator(".picker label"), ["bob", "carol", "dave"], "a removed device is not offered");
  await page.getByRole("checkbox", { name: "carol" }).check();
  await page.check("dialog [name=read_only]");
  await page.click("dialog [type=submit]");
  await until("carol has a read-only offer", async () => (await five.carol.json("folders")).offers[0]?.read_only);
  await page.waitForSelector(`[data-participant="${five.carol.id}"][data-access=read_only]`);
  await accessible(visit, "folder-sharing");
  await page.click(`[data-participant="${five.bob.id}"] .unshare`);
  await page.click("dialog [name=yes]");
  await page.waitForSelector(`[data-participant="${five.bob.id}"][data-access=excluded]`);
}));

async function shareReadableWithBackupServer(visit, five) {
  const { page } = visit;
  visit.allow(/status of 409/);
  await page.click('[data-folder$="/music"] .share');
  for (const answer of ["no", "yes"]) {
    await page.getByRole("checkbox", { name: "carol" }).check();
    await page.click('[name="share folder"] [type=submit]');
    await page.click(`dialog:has-text("Let carol read this folder?") [name=${answer}]`);
    await page.waitForSelector('[name="share folder"] [type=submit]:enabled');
    const isOffered = (await five.alice.json("folder", "members", "music")).members.some(({ id }) => id === five.carol.id);
    assert.equal(isOffered, answer === "yes");
  }
  await page.waitForSelector(`[data-participant="${five.carol.id}"]`);
  await page.keyboard.press("Escape");
}

test("an encrypted replica is added, accepted, verified, unshared and removed", world.page({}, async (visit, t, five) => {
  const { page } = visit;
  const [plain, stored] = ["taxes", "taxes-replica"].map((name) => join(five.home, name));
  mkdirSync(plain);
  writeFileSync(join(plain, "due.txt"), "none\n");
  await five.alice.ask("folder", "add", plain);
  mkdirSync(join(five.home, "music"));
  await five.alice.ask("folder", "add", join(five.home, "music"));
  const folder = page.locator(`[data-folder="${plain}"]`);
  await page.click(`[data-summary="${plain}"]:has-text("no backup") .back-up`);
  await page.selectOption("dialog select", "carol");
  await page.click('[name="back up"] [type=submit]');
  const shown = page.locator('[name="replica code"]');
  const code = await shown.locator("code").textContent();
  assert.equal(await page.textContent("dialog h2"), "Backup recovery code for taxes on carol");
  for (const key of ["Escape", "Escape"]) await page.keyboard.press(key);
  await page.mouse.click(1, 1);
  await shown.locator("[type=submit]").click();
  assert.ok(await shown.isVisible(), "the code stays until it is stored");
  await shown.locator("[name=stored]").check();
  await shown.locator("[type=submit]").click();
  await shown.waitFor({ state: "detached" });
  const kept = await page.evaluate(() => JSON.stringify([{ ...localStorage }, { ...sessionStorage }, document.body.innerHTML]));
  assert.ok(!kept.includes(code), "the browser does not keep the recovery code");

  await visit.tab("folders");
  const host = await Visit.open(world.browser, { origin: five.carol.origin });
  await host.enter(await five.carol.link());
  assert.equal(await folder.locator("[data-notice=replica] code").textContent(), "kith folder accept taxes DIR");
  await host.page.click('[data-attention=offer]:has-text("encrypted backup") [data-fix=accept]');
  await until("a directory is proposed", () => host.page.inputValue("dialog [name=path]"));
  await host.page.fill("dialog [name=path]", stored);
  await host.page.fill("dialog [name=max]", "2 GiB");
  await host.page.click("dialog [type=submit]");
  await host.tab("folders");
  await host.page.click('[data-hosted]:has-text("keeps 90 d") .options');
  host.allow(/status of 400/);
  await host.page.fill("dialog [name=keep]", "6m");
  await host.page.click("dialog [type=submit]");
  await host.page.waitForSelector('dialog [role=alert]:has-text("m is ambiguous")');
  await host.page.fill("dialog [name=keep]", "30d");
  await host.page.click("dialog [type=submit]");
  await host.page.waitForSelector('[data-hosted]:has-text("quota 2.0 GiB · keeps 30 d")');

  await five.alice.ask("folder", "wait", "taxes", "--for", "carol");
  await folder.locator(".back-up").click();
  await page.click("dialog .verify");
  for (const [task, result] of [["verify_all", "decrypted 5 B. No damage."], ["rekey", "new data gets a new key"]]) {
    await page.selectOption("dialog [name=task]", task);
    await page.click("dialog [type=submit]");
    await page.waitForSelector(`dialog [role=status]:has-text("${result}")`);
  }
  await page.keyboard.press("Escape");
  await folder.locator(".share").click();
  await page.click("dialog .send");
  await page.waitForSelector('dialog option[label="dave"]', { state: "attached" });
  const offered = await page.locator("dialog option").evaluateAll((all) => all.map(({ label }) => label));
  assert.deepEqual(offered, ["Choose a device", "bob", "dave"], "a replica gets no ticket");
  await page.keyboard.press("Escape");
  await shareReadableWithBackupServer(visit, five);
  await folder.locator(".share").click();
  await hasTexts(page.locator(".picker label"), ["bob", "dave"], "a replica gets no plain access");
  await page.click("[data-access=encrypted] .unshare");
  await page.click("dialog [name=yes]");

  await host.page.click('[data-hosted]:has-text("unshared") .opener');
  await host.page.click("[data-hosted] .leave");
  await host.page.click("dialog [name=yes]");
  await host.page.waitForSelector("[data-hosted]", { state: "detached" });
  assert.ok(existsSync(stored), "the directory stays");
  await host.close();
}));
