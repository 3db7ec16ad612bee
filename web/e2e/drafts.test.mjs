// What the user has typed or opened belongs to its conversation, setting or device.

import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { chooseAction } from "./harness/card.mjs";
import { Daemon } from "./harness/daemons.mjs";
import { address, joined, write } from "./harness/files.mjs";
import { inspect } from "./harness/inspect.mjs";
import { reservePort } from "./harness/ports.mjs";
import { suite } from "./harness/suite.mjs";
import { hasTexts, until } from "./harness/wait.mjs";

const DRAFT = "form[name=letter] textarea";
const REFUSED = /status of 40[09]/;
const world = suite({ settings: { "mail.hops": 0 } });

const converse = ({ page, origin }, device) => page.goto(`${origin}/${address("messages", { with: device.id })}`);

test("a draft stays with its conversation, and text that is typed during a send is kept", world.page({}, async (visit, t, five) => {
  const { page } = visit;
  await converse(visit, five.bob);
  await page.fill(DRAFT, "for bob");
  await converse(visit, five.carol);
  await page.waitForSelector('.thread h2:has-text("carol")');
  assert.equal(await page.inputValue(DRAFT), "");
  await converse(visit, five.bob);
  await page.waitForSelector('.thread h2:has-text("bob")');
  assert.equal(await page.inputValue(DRAFT), "for bob");

  const { promise: isTyped, resolve: typed } = Promise.withResolvers();
  await page.route("**/api/v1/letters", (route) => isTyped.then(() => route.continue()));
  await page.press(DRAFT, "Enter");
  await page.keyboard.type("next");
  typed();
  await hasTexts(page.locator(".mine .text"), ["for bob"]);
  assert.equal(await page.inputValue(DRAFT), "next");
}));

test("a conversation with files opens at its newest message", world.page({ height: 500 }, async (visit, t, five) => {
  for (const name of ["1.txt", "2.txt", "3.txt", "4.txt"]) {
    write(five.home, { [name]: name });
    await five.dave.ask("send", join(five.home, name), "--to", "alice");
  }
  await five.dave.ask("push", "--to", "alice", "--msg", "the newest", "--wait");
  await converse(visit, five.dave);
  await visit.page.waitForSelector("[data-shared] >> nth=3");
  const { y, height } = await visit.page.locator('.theirs:has-text("the newest")').boundingBox();
  const frame = await visit.page.locator(".scroller").boundingBox();
  assert.ok(y >= frame.y && y + height <= frame.y + frame.height);
}));

test("a refused setting does not say saved, and quick changes of several all count", world.page({}, async (visit, t, five) => {
  const { page } = visit;
  visit.allow(REFUSED);
  const keys = ["pieces.upload_bytes_per_second", "pieces.download_bytes_per_second"];
  const row = page.locator(`[data-setting="${keys[0]}"]`);
  await visit.tab("settings");
  for (const key of keys) {
    await page.fill(`[name="${key}"]`, "7 MiB");
    await page.keyboard.press("Enter");
  }
  await until("both are saved", async () => (await five.alice.json("config", "--running")).settings.filter(({ key, value }) => keys.includes(key) && value === 7 << 20).length === 2);
  await row.locator(':text("saved")').waitFor();
  await row.locator("input").fill("fast");
  await page.keyboard.press("Enter");
  await row.locator(".failure").waitFor();
  assert.doesNotMatch(await row.innerText(), /saved|bytes_per_second|toml:\d/);
  assert.equal(await row.locator("input").inputValue(), "fast");

  write(five.home, { "no-directory": "" });
  await page.fill("[name=settings-filter]", "download directory");
  await page.fill('.setting:has(label:has-text("Download")) input', join(five.home, "no-directory"));
  await page.keyboard.press("Enter");
  await page.waitForSelector('.setting .failure:has-text("directory")');
}));

test("a card shows grants and why a device is out of reach, and a dead port adds no forward", world.page({}, async (visit, t, five) => {
  const { page } = visit;
  const port = await reservePort("127.0.0.1");
  await five.alice.ask("offer", "8001", "--to", "carol");
  await five.alice.ask("open", "--grant", "bob");
  await five.bob.ask("offer", `${port}`);
  await page.click(`[data-device="${five.bob.id}"] button`);
  await page.waitForSelector('#card [data-grant]:has-text("full control")');
  await page.click(`[data-offered="${port}"] button`);
  await page.waitForSelector('.toast:has-text("does not answer")');
  assert.deepEqual((await five.alice.json("forwards")).forwards, []);
  await chooseAction(page, "disconnect");
  await page.click("dialog [name=yes]");
  await page.waitForSelector("#card .obstacle");
  await inspect(visit, "obstacle");
  await page.click("#card [data-fix=connect]");
  await page.waitForSelector("#card .obstacle", { state: "detached" });
  await chooseAction(page, "offer");
  await page.fill("dialog [name=service]", "8001");
  await page.keyboard.press("Enter");
  await page.waitForSelector('[data-offer="8001"]:has-text("bob"):has-text("carol")');
}));

test("a mass deletion elsewhere alerts a device that has the files on demand", world.page({}, async ({ page }, t, five) => {
  const photos = Object.fromEntries(Array.from({ length: 230 }, (_, number) => [`2026/${number}.jpg`, `${number}`]));
  const { theirs } = await joined(five, five.bob, "photos", { ...photos, "kept.txt": "kept" }, "--on-demand");
  await five.bob.ask("folder", "rescan", theirs);
  rmSync(join(theirs, "2026"), { recursive: true });
  await page.waitForSelector('#dash-attention [data-problem]:has-text("photos on bob"):has-text("Many files")', { timeout: 60_000 });
}));

test("a photo that the browser cannot decode is not downloaded for the grid", world.page({}, async (visit, t, five) => {
  const { page } = visit;
  const heic = Buffer.concat([Buffer.from("\0\0\0\u0018ftypheic"), Buffer.alloc(300_000)]);
  const { mine } = await joined(five, five.bob, "phone", { "a.heic": heic, "b.jpg": heic, "c.png": await page.screenshot() }, "--on-demand");
  const ranges = [];
  page.on("request", (request) => request.url().includes("/content?") && ranges.push(`${/(\w\.\w+)&/.exec(request.url())[1]} ${request.headers().range}`));
  await page.goto(`${visit.origin}/${address("folders", { folder: mine, grid: 1 })}`);
  await page.waitForSelector(".grid canvas");
  await page.click(".crumbs [aria-current]");
  await page.waitForSelector(".grid canvas");
  await until("both are read", () => ranges.length >= 2);
  assert.deepEqual(ranges.toSorted(), ["b.jpg bytes=0-131071", "c.png bytes=0-"]);
}));

test("Add device notices the join, counts the use, and offers folders to the new device", world.page({}, async (visit, t, five) => {
  const { page } = visit;
  const notes = join(five.home, "notes");
  write(notes, { "todo.txt": "milk" });
  await five.alice.ask("folder", "add", notes);
  await five.alice.ask("members", "enable");
  await page.click("#connect");
  await page.fill("form[name=invite] [name=name]", "frank");
  await page.click("form[name=invite] [type=submit]");
  const [invitation] = /kithjoin\w+/.exec(await page.textContent("dialog .line code"));
  const frank = await Daemon.joining(five.home, "frank", invitation);
  t.after(() => frank.kill());
  await page.waitForSelector('[data-joined]:has-text("frank")');
  await page.waitForSelector('[data-invitation]:has-text("used 1 of 1")');
  await page.check(`[data-joined] [value="${notes}"]`);
  await page.click("[data-joined] [type=submit]");
  await inspect(visit, "joined");
  await until("frank has the offer", async () => (await frank.json("folders")).offers[0]?.name === "notes");
}));
