// Devices, Files, folder cards and the search in messages, at desktop and phone widths. Erin is offline throughout.

import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { test } from "node:test";
import { chooseAction } from "./harness/card.mjs";
import { inspect, SCREENS } from "./harness/inspect.mjs";
import { suite } from "./harness/suite.mjs";
import { hasTexts, until } from "./harness/wait.mjs";

const SYNC_MS = 60_000;
const REFUSED = /status of 409/;
const world = suite({ settings: { "mail.hops": 0 } });
const focused = (page) => page.evaluate(() => document.activeElement.ariaLabel ?? document.activeElement.textContent);

async function addFolder(five, name) {
  const path = join(five.home, name);
  mkdirSync(path);
  await five.alice.ask("folder", "add", path);
  return path;
}

test("a member that was never seen is listed and can be removed", world.page({}, async (visit, t, five) => {
  const { page } = visit;
  await five.alice.ask("members", "enable");
  const { list } = await five.alice.json("members");
  await Promise.all(five.all.slice(1).map((node) => node.ask("members", "accept", list)));
  await five.erin.kill();
  await visit.tab("peers");
  await page.click("[name=add-member]");
  await page.fill("dialog [name=id]", "ab".repeat(32));
  await page.fill("dialog [name=name]", "attic");
  await page.keyboard.press("Enter");
  await page.waitForSelector("dialog", { state: "detached" });
  await page.fill("#search", "attic");
  await page.click('#panel-peers .peer:text-is("attic")');
  await chooseAction(page, "remove");
  await page.click("dialog button.danger");
  await page.click("dialog:has(.removal) .dismiss");
  await page.click(".removed summary");
  await page.waitForSelector('[data-removed]:has-text("attic") [name=replace]');
  await hasTexts(page.locator("[data-peer], [data-offline]"), []);
}));

for (const [screen, options] of Object.entries(SCREENS)) {
  test(`${screen}: a device is renamed, offered a folder and granted access on its card`, world.page(options, async (visit, t, five) => {
    const { page } = visit;
    visit.allow(REFUSED);
    const path = await addFolder(five, `photos-${screen}`);
    await visit.tab("peers");
    await page.waitForSelector(".list-id");
    await page.waitForSelector(`[data-peer="${five.erin.id}"]:has-text("offline")`);
    await inspect(visit, `devices-${screen}`);
    await page.click("#this-device");
    await hasTexts(page.locator("#card button:disabled"), ["Demote…", "Remove…"].map((label) => `${label}Promote another admin first`));
    await page.keyboard.press("Escape");

    await page.click(`[data-peer="${five.dave.id}"]`);
    await inspect(visit, `device-card-${screen}`);
    await chooseAction(page, "rename");
    await page.fill("dialog [name=name]", `dave-${screen}`);
    await page.keyboard.press("Enter");
    await page.waitForSelector(`#card h2:text-is("dave-${screen}")`);
    await chooseAction(page, "replace");
    await page.click('dialog:has-text("offered ports") .dismiss');
    await page.click("[data-action=share]");
    await page.check(`dialog [name=folder][value="${path}"]`);
    await page.click("dialog [type=submit]");
    await until("dave has the offer", async () => (await five.dave.json("folders")).offers.some(({ name }) => name === `photos-${screen}`), SYNC_MS);
    await page.click("dialog .dismiss");
    await page.click("[data-action=open]");
    await page.click('dialog:has(.failure:has-text("--grant")) .dismiss');
    for (const expected of [five.dave.id, undefined]) {
      await chooseAction(page, "grant");
      await page.click("dialog [name=yes]");
      await until("the grant has changed", async () => (await five.alice.json("open", "--grants")).grants[0]?.id === expected);
    }
  }));

  test(`${screen}: folders are sorted, have three buttons and a menu, and are shared with offline devices too`, world.page(options, async (visit, t, five) => {
    const { page } = visit;
    const names = ["archive", "Tax 9", "Tax 10"].map((name) => `${name} (${screen})`);
    for (const name of names.toReversed()) await addFolder(five, name);
    await visit.tab("folders");
    const card = page.locator(".folder", { hasText: names[0] });
    await card.waitFor();
    await hasTexts(page.locator(".folder .name", { hasText: `(${screen})` }), names);
    await hasTexts(card.locator("button:visible"), ["Browse", "Share…", "Back up…", ""]);
    assert.doesNotMatch(await card.textContent(), /trash/i);

    const opener = `More actions for ${names[0]}`;
    await card.locator(".back-up").focus();
    const steps = [["Tab", opener], ["Enter", "Pause"], ["ArrowUp", "Remove…"], ["ArrowDown", "Pause"], ["1", "Pause"], ["Escape", opener],
      ["ArrowDown", "Pause"], ["Tab", "History and details"], ["Shift+Tab", opener], ["Space", "Pause"], ["End", "Remove…"], ["Enter", "Cancel"], ["Escape", opener]];
    for (const [key, expected] of steps) {
      await page.keyboard.press(key);
      await until(`${key} leads to ${expected}`, async () => (await focused(page)) === expected);
    }
    await card.locator(".opener").click();
    await inspect(visit, `folder-menu-${screen}`);
    await page.click("#panel-folders > .title");
    assert.equal(await page.getByRole("menu").count(), 0, "a click elsewhere closes it");

    await card.locator(".share").click();
    await page.click("dialog [type=submit]");
    await page.waitForSelector('dialog :text("Choose at least one device")');
    await page.getByRole("checkbox", { name: "bob" }).check();
    await page.getByRole("checkbox", { name: "erin (offline)" }).check();
    await page.click("dialog [type=submit]");
    await page.waitForSelector(`[data-participant="${five.bob.id}"]`);
    await page.waitForSelector(`[data-participant="${five.erin.id}"]:has-text("not delivered yet")`);
    await inspect(visit, `folder-picker-${screen}`);
  }));

  test(`${screen}: Files tells whether a sent file has arrived, and where a received one is`, world.page(options, async (visit, t, five) => {
    const { page } = visit;
    const [mine, theirs] = [`report-${screen}.pdf`, `scan-${screen}.png`];
    for (const name of [mine, theirs]) writeFileSync(join(five.home, name), name);
    await visit.tab("files");
    await page.click("[name=share-path]");
    await page.fill("dialog [name=path]", `~/${mine}`);
    await page.selectOption("dialog [name=to]", "bob");
    await page.click("dialog [type=submit]");
    const sent = page.locator("#files-sent .file", { hasText: mine });
    await sent.getByText("Arrived on bob").waitFor();
    assert.doesNotMatch(await page.innerText("#panel-files"), /100 %|done|delivered/);
    await sent.locator(".send").click();
    await page.selectOption("dialog [name=to]", "erin (offline)");
    await page.click("dialog [type=submit]");
    await sent.getByText("erin is offline").waitFor();
    await until("bob has the message", async () => (await five.bob.json("pull", "--peek")).letters.some(({ text }) => text.includes(mine)), SYNC_MS);
    await five.bob.ask("receive");
    await sent.getByText("Received by bob").waitFor();

    await five.bob.ask("send", join(five.home, theirs), "--to", "alice");
    const incoming = page.locator("#files-incoming .file", { hasText: theirs });
    await incoming.locator("[data-kind=arrived]").waitFor();
    await inspect(visit, `files-${screen}`);
    await incoming.locator(".download").click();
    await incoming.locator("[data-kind=received]").waitFor();
    await incoming.locator(".save").waitFor();
    const place = await incoming.locator(".place").getAttribute("title");
    assert.equal(readFileSync(place, "utf8"), theirs);
    assert.equal(place, join((await page.innerText("#panel-files .summary")).match(/go to (.*)\.$/)[1], theirs));
  }));

  test(`${screen}: the search finds messages that are too old to be shown, and marks nothing as read`, world.page(options, async (visit, t, five) => {
    const { page } = visit;
    await five.alice.ask("push", "--to", "carol", "--msg", `What is the Tür (${screen}) code?`, "--wait");
    await five.carol.ask("push", "--to", "alice", "--msg", `The <b>TÜR (${screen})</b> code is 4711.`, "--wait");
    const token = readFileSync(join(five.home, "profiles/alice/control.token"), "utf8").trim();
    const headers = { Authorization: `Bearer ${token}`, "Content-Type": "application/json" };
    for (let number = 0; number < 210; number += 1) {
      const answer = await fetch(`${five.alice.origin}/api/v1/letters`, { method: "POST", headers, body: JSON.stringify({ to: "carol", text: `backup ${number}` }) });
      assert.ok(answer.ok, await answer.text());
    }
    await visit.tab("letters");
    await page.fill("[name=message-search]", "backup");
    await page.waitForSelector('#hits :text("the newest 100 matches")');
    await page.fill("[name=message-search]", `tür (${screen}`);
    await page.waitForSelector('#hits :text("2 messages found")');
    await hasTexts(page.locator(".hit :is(a, mark, b)"), ["From carol", `TÜR (${screen}`, "To carol", `Tür (${screen}`]);
    await inspect(visit, `message-search-${screen}`);
    assert.ok((await five.alice.json("pull", "--peek")).letters.some(({ text, read }) => text.includes(`TÜR (${screen}`) && !read));
    await page.click(".hit a");
    await page.waitForSelector('.mine:has-text("backup 209")');
    assert.equal(await page.locator('.mine:has-text("Tür")').count(), 0);
    await page.goBack();
    await page.waitForSelector('#hits :text("2 messages found")');
  }));
}

test("a device's offered port is opened, and a refused rename names the device", world.page({}, async (visit, t, five) => {
  const { page } = visit;
  visit.allow(REFUSED);
  const server = createServer((_, answer) => answer.setHeader("Connection", "close").end("films")).listen(0, "127.0.0.1");
  t.after(() => server.close());
  await once(server, "listening");
  const { port } = server.address();
  await five.dave.ask("offer", String(port), "--to", "alice");
  await page.click(`[data-device="${five.erin.id}"] button`);
  await page.waitForSelector('.offered :text("Unknown: ")');
  await page.keyboard.press("Escape");
  await page.click(`[data-device="${five.dave.id}"] button`);
  await page.evaluate(() => void (window.open = (url) => (window.opened = url)));
  await page.click(`[data-offered="${port}"] button`);
  const url = await page.getAttribute(".offered a", "href");
  assert.equal(await page.evaluate(() => window.opened), url);
  assert.equal(await (await fetch(url)).text(), "films");
  await chooseAction(page, "rename");
  await page.fill("dialog [name=name]", "bob");
  await page.keyboard.press("Enter");
  assert.match(await page.textContent("dialog .failure strong"), /^cannot rename dave/);
}));

test("a conflict is resolved on the dashboard, and an undo elsewhere ends its alert", world.page({}, async (visit, t, five) => {
  const { page } = visit;
  const [mine, theirs] = ["thesis", "thesis-of-bob"].map((name) => join(five.home, name));
  const names = Array.from({ length: 120 }, (_, number) => `${number}.txt`);
  mkdirSync(mine);
  for (const name of [...names, "plan.txt"]) writeFileSync(join(mine, name), name);
  const [ticket] = (await five.alice.ask("folder", "add", mine)).match(/kithfolder1\w+/);
  await five.bob.ask("folder", "join", ticket, theirs);
  await until("bob has the files", () => [...names, "plan.txt"].every((name) => existsSync(join(theirs, name))), SYNC_MS);

  await five.bob.ask("folder", "pause", theirs);
  writeFileSync(join(mine, "plan.txt"), "mine\n");
  writeFileSync(join(theirs, "plan.txt"), "theirs\n");
  await five.alice.ask("folder", "rescan", mine);
  await five.bob.ask("folder", "resume", theirs);
  await page.click("[data-attention=conflict] button");
  await page.click("[data-conflict] .resolve");
  const kept = (await page.textContent('.diff [data-side="copy"]')).slice(1);
  await page.click("dialog [name=copy]");
  await until("bob has the chosen version", () => readFileSync(join(theirs, "plan.txt"), "utf8").trim() === kept, SYNC_MS);

  await visit.tab("dashboard");
  for (const name of names) rmSync(join(theirs, name));
  await until("the files are deleted here", () => !names.some((name) => existsSync(join(mine, name))), SYNC_MS);
  const alert = page.locator("#dash-attention [data-problem] [data-fix=restore]");
  await alert.waitFor();
  await five.bob.ask("folder", "restore", theirs);
  await alert.waitFor({ state: "detached" });
}));
