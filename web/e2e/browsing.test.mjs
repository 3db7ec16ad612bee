// A folder that stays on another device: it is chosen from, searched, viewed and freed.

import assert from "node:assert/strict";
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { inspect, SCREENS } from "./harness/inspect.mjs";
import { noise, photo, silence, video, withThumbnail } from "./harness/media.mjs";
import { suite } from "./harness/suite.mjs";
import { until } from "./harness/wait.mjs";

const SYNC_MS = 60_000;
const VIDEO_S = 60;
const SCRIPT = '<svg xmlns="http://www.w3.org/2000/svg"><script>alert(1)</script></svg>';
const world = suite();

const mine = (five, path = "") => join(five.home, "photos", path);
const theirs = (five, path = "") => join(five.home, "bob/photos", path);
const browse = (visit, five, more = {}) => visit.page.goto(`${five.alice.origin}/#/folders?${new URLSearchParams({ folder: join(five.home, "photos"), ...more })}`);
const entry = (page, path) => page.locator(`[data-entry="${path}"]`);
const isDecoded = (image) => until("the picture is decoded", () => image.evaluate((one) => one.naturalWidth > 0));

test("an offer shows its size, and only the checked directories are downloaded", world.page({}, async (visit, t, five) => {
  const { page } = visit;
  const large = await noise(page, 800);
  const files = {
    "2023/camera/upright.jpg": withThumbnail(large, await noise(page, 160)),
    "2023/camera/turned.jpg": withThumbnail(large, await noise(page, 160), 6),
    "2023/camera/damaged.jpg": withThumbnail(large, Buffer.from("ffd80000", "hex"), 8),
    "2023/camera/plain.jpg": large,
    "2023/camera/screen.png": await page.screenshot(),
    "2023/beach.jpg": await photo(page, 200),
    "2023/memo.wav": silence(3),
    "2024/may/Tram 28.jpg": await photo(page, 45),
    "2024/may/film.webm": await video(page, VIDEO_S),
    "2024/june/hill.jpg": await photo(page, 120),
    "2024/notes.txt": "first <b>draft</b>\n",
    "2024/logo.svg": SCRIPT,
  };
  for (let number = 0; number < 9; number += 1) files[`2024/may/IMG_${number}.jpg`] = await photo(page, 40 * number);
  for (const [path, bytes] of Object.entries(files)) {
    mkdirSync(dirname(theirs(five, path)), { recursive: true });
    writeFileSync(theirs(five, path), bytes);
  }
  await five.bob.ask("folder", "add", theirs(five));
  await five.bob.ask("folder", "rescan", "photos");
  await five.bob.ask("folder", "share", "photos", "--with", "alice");
  await page.click('[data-attention=offer]:has-text("MiB ("):not(:has-text("at least")) [data-fix=accept]');
  await page.uncheck('[data-choose=""]');
  await page.waitForSelector('.choice .advice:has-text("0 B of")');
  await page.click('[aria-label="Open 2024"]');
  await page.check('[data-choose="2024/june"]');
  await page.waitForSelector('.choice .advice:has-text("KiB of"):has-text("are free there")');
  await inspect(visit, "choose");
  await page.click("dialog [type=submit]");
  await until("june has arrived", () => existsSync(mine(five, "2024/june/hill.jpg")), SYNC_MS);
  await five.bob.ask("folder", "wait", "photos", "--allow-only-here");
  assert.deepEqual([readdirSync(mine(five)).toSorted(), readdirSync(mine(five, "2024"))], [[".kith", "2024"], ["june"]]);
}));

for (const [screen, options] of Object.entries(SCREENS)) {
  test(`${screen}: a remote photo is found and viewed, also in the grid`, world.page(options, async (visit, t, five) => {
    const { page } = visit;
    await browse(visit, five, { dir: "2024" });
    await entry(page, "2024/may").locator(':text("on bob")').waitFor();
    await inspect(visit, `remote-list-${screen}`);
    await browse(visit, five, { dir: "2023" });
    await page.fill("[name=folder-search]", "tram");
    await entry(page, "2024/may/Tram 28.jpg").locator(".name").click();
    await isDecoded(page.locator(".stage img"));
    await inspect(visit, `remote-photo-${screen}`);
    await page.keyboard.press("Escape");

    await browse(visit, five, { dir: "2024/may" });
    await page.selectOption("[name=folder-sort]", "largest");
    await page.waitForSelector('[data-entry="2024/may/film.webm"]:first-child');
    await page.click("[name=grid]");
    for (let number = 9; number >= 0; number -= 1) {
      const tile = page.locator('.grid [data-entry$=".jpg"]').nth(number);
      await tile.evaluate((one) => one.scrollIntoView({ block: "center" }));
      await tile.locator("canvas").waitFor();
    }
    await inspect(visit, `remote-grid-${screen}`);
    assert.ok(!existsSync(mine(five, "2024/may")));
  }));
}

test("the grid turns embedded thumbnails upright, falls back to the picture, and fetches each version once", world.page({}, async (visit, t, five) => {
  const { page } = visit;
  const ranges = [];
  page.on("request", (request) => request.url().includes("/content?") && ranges.push(`${/camera%2F(\w+)/.exec(request.url())[1]} ${request.headers().range.slice(6)}`));
  const redSide = (name) => entry(page, `2023/camera/${name}.jpg`).locator("canvas").evaluate((tile) => {
    const pen = new OffscreenCanvas(tile.width, tile.width).getContext("2d");
    pen.drawImage(tile, 0, 0);
    const { data } = pen.getImageData(0, 0, tile.width, tile.width);
    const [left, right] = [0, tile.width - 1].map((x) => data[4 * x] > 128);
    return [["bottom", "right"], ["left", "top"]][Number(left)][Number(right)];
  });
  await browse(visit, five, { dir: "2023/camera", grid: 1 });
  await page.locator(".grid canvas").nth(4).waitFor();
  await page.click("[name=grid]");
  await page.waitForSelector(".listing .versions");
  await page.click("[name=grid]");
  await page.locator(".grid canvas").nth(4).waitFor();
  assert.deepEqual(await Promise.all(["upright", "turned", "damaged", "plain"].map(redSide)), ["left", "top", "bottom", "left"]);
  assert.deepEqual(ranges.toSorted(), ["damaged 0-131071", "damaged 131072-", "plain 0-131071", "plain 131072-", "screen 0-", "turned 0-131071", "upright 0-131071"]);

  await page.click("[name=grid]");
  writeFileSync(theirs(five, "2023/camera/upright.jpg"), readFileSync(theirs(five, "2023/camera/turned.jpg")));
  await five.bob.ask("folder", "wait", "photos", "--allow-only-here");
  await page.click("[name=grid]");
  await until("the tile shows the new version", async () => (await redSide("upright")) === "top");
}));

test("a remote video is sought without loading what lies before", world.page({}, async (visit, t, five) => {
  const { page } = visit;
  const starts = [];
  page.on("request", (request) => starts.push(Number(/^bytes=(\d+)-/.exec(request.headers().range ?? "")?.[1] ?? 0)));
  await browse(visit, five, { dir: "2024/may" });
  await entry(page, "2024/may/film.webm").locator(".name").click();
  const player = page.locator(".stage video");
  await until("its length is known", () => player.evaluate((one, seconds) => one.duration === seconds, VIDEO_S));
  const brightness = await player.evaluate(async (one) => {
    one.currentTime = 50.5;
    await new Promise((done) => one.addEventListener("seeked", done));
    const pen = new OffscreenCanvas(640, 360).getContext("2d");
    pen.drawImage(one, 0, 0);
    return pen.getImageData(5, 5, 1, 1).data[0];
  });
  // A decoder may stretch 200 to the full range.
  assert.ok(brightness > 196 && brightness < 218, `the frame has the brightness ${brightness}`);
  assert.ok(Math.max(...starts) > readFileSync(theirs(five, "2024/may/film.webm")).length / 2, "a later range was requested");
  await visit.shot("remote-video");
}));

test("a remote sound is decoded", world.page({}, async (visit, t, five) => {
  await browse(visit, five, { dir: "2023" });
  await entry(visit.page, "2023/memo.wav").locator(".name").click();
  await until("its length is known", () => visit.page.locator(".stage audio").evaluate((one) => one.duration === 3));
}));

test("text, SVG and old versions are shown as text, and run nothing", world.page({}, async (visit, t, five) => {
  const { page } = visit;
  await browse(visit, five, { dir: "2024" });
  await entry(page, "2024/logo.svg").locator(".name").click();
  assert.equal(await page.textContent(".stage pre"), SCRIPT);
  await page.keyboard.press("ArrowRight");
  await page.waitForSelector('.stage pre:has-text("first <b>draft</b>")');
  const [download] = await Promise.all([page.waitForEvent("download"), page.click("dialog [name=download]")]);
  assert.equal(readFileSync(await download.path(), "utf8"), "first <b>draft</b>\n");
  await page.keyboard.press("Escape");
  const withoutKey = await page.request.get(`${five.alice.origin}/api/v1/folders/content?path=${mine(five, "2024/notes.txt")}`);
  assert.equal(withoutKey.status(), 401, "the cookie alone opens no file");

  await entry(page, "2024/notes.txt").locator(".keep").click();
  await page.waitForSelector('[data-entry="2024/notes.txt"][data-here=all]');
  writeFileSync(mine(five, "2024/notes.txt"), "second\n");
  await five.alice.ask("folder", "wait", "photos", "--allow-only-here");
  await entry(page, "2024/notes.txt").locator(".versions").click();
  await page.click('dialog li:has-text("Version 1") .view');
  await page.waitForSelector('.stage pre:has-text("first <b>draft</b>")');
  await inspect(visit, "old-version");
  await page.keyboard.press("Escape");
  await inspect(visit, "versions");
  await page.click('dialog li:has-text("Version 1") .compare');
  await page.waitForSelector(".diff");
  assert.deepEqual(await page.locator(".diff [data-side]").allTextContents(), ["-first <b>draft</b>", "+second"]);
  await inspect(visit, "compared");
}));

test("a typed path is looked up, and a file's status says why it is not synced", world.page({}, async (visit, t, five) => {
  const { page } = visit;
  const excluded = async () => (await five.alice.json("folder", "list")).folders[0].excluded ?? [];
  async function exclude(typed, shown) {
    await page.click("[data-folder] .opener");
    await page.click("[data-folder] .exclude");
    await page.fill("dialog [name=path]", typed);
    await page.click("dialog [type=submit]");
    await page.waitForSelector(`dialog ${shown}`);
    await visit.shot(`typed-${typed.replaceAll(/\W/g, "")}`);
    await page.keyboard.press("Escape");
  }
  for (const name of ["<b>.env", "caf\u00e9.env"]) writeFileSync(mine(five, name), name);
  await five.alice.ask("folder", "wait", "photos", "--allow-only-here");
  await visit.tab("folders");
  await exclude("*.key", '.failure:has-text("nothing was changed"):has-text(".kithignore")');
  assert.deepEqual(await excluded(), []);
  await exclude("*.env", '.warning:has-text(".kithignore") ~ :text("<b>.env is excluded")');
  await exclude("2024/JUNE", '.warning :text-matches("june")');
  assert.deepEqual((await excluded()).toSorted(), ["2024/JUNE", "<b>.env", "caf\u00e9.env"]);

  await browse(visit, five);
  const [answer] = await Promise.all([page.waitForResponse("**/folders/why?*"), entry(page, "<b>.env").locator(".explain").click()]);
  const { state, text, remedy } = await answer.json();
  assert.equal(state, "excluded");
  await page.locator("dialog .result").filter({ hasText: text }).filter({ hasText: remedy }).waitFor();
  await inspect(visit, "why");
  assert.equal(await entry(page, "<b>.env").locator(".free").count(), 0);
}));

test("a directory and the folder are freed and still sync, and a holder that is gone is named", world.page({}, async (visit, t, five) => {
  const { page } = visit;
  await browse(visit, five, { dir: "2024" });
  await entry(page, "2024/june").locator(".free").click();
  await page.click("dialog [name=yes]");
  await page.waitForSelector('dialog :text-matches("only one confirmed copy remains of 1 file.* bob")');
  await inspect(visit, "freed");
  await page.keyboard.press("Escape");
  await page.waitForSelector('[data-entry="2024/june"][data-here=none]');
  assert.deepEqual([existsSync(mine(five, "2024/june")), existsSync(theirs(five, "2024/june/hill.jpg"))], [false, true]);
  mkdirSync(mine(five, "2024/june"));
  writeFileSync(mine(five, "2024/june/later.txt"), "later");
  await five.alice.ask("folder", "wait", "photos", "--allow-only-here");
  assert.ok(existsSync(theirs(five, "2024/june/later.txt")));

  await page.click(".crumbs a");
  await page.click("[data-folder] .opener");
  await page.click("[data-folder] .free");
  await page.click("dialog [name=yes]");
  await page.waitForSelector('dialog :text("Kept <b>.env: it is excluded")');
  await visit.shot("freed-folder");
  await page.keyboard.press("Escape");
  assert.deepEqual(["2024/notes.txt", "<b>.env"].map((path) => existsSync(mine(five, path))), [false, true]);
  await browse(visit, five);
  await five.bob.kill();
  await page.waitForSelector('#browser .advice:has-text("bob is offline")');
}));
