// The built page in Chromium against the made-up daemon: npm run test:page -- WORDS runs the tests with these words in
// their name. CHROMIUM names the browser.

import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { availableParallelism } from "node:os";
import { chromium } from "playwright-core";
import { chooseAction, menuItem } from "../e2e/harness/card.mjs";
import { LIST, RECOVERY_CODE } from "../mock/members.mjs";

const executablePath = process.env.CHROMIUM ?? "/usr/bin/chromium";
if (!existsSync(executablePath)) throw new Error(`no ${executablePath}: install chromium, or name it in CHROMIUM`);
const args = ["--headless", "--no-sandbox", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync"];
const browser = await chromium.launch({ executablePath, args });
/** What the current test must close when it ends. */
const cleanups = new AsyncLocalStorage();
const VIEWS = ["dashboard", "folders", "peers", "letters", "files", "network", "relays", "log", "settings"];
const PHONE = { viewport: { width: 390, height: 844 }, hasTouch: true, isMobile: true };

async function newPage(options) {
  const context = await browser.newContext(options);
  cleanups.getStore().push(() => context.close());
  return await context.newPage();
}

/** A mock of its own, and a page that is not there yet; `odd` are things that must not have happened. */
async function stand(flags = [], context = {}) {
  const mock = spawn(process.execPath, ["mock/server.mjs", "--port", "0", ...flags], { stdio: ["ignore", "pipe", "inherit"] });
  cleanups.getStore().push(() => mock.kill());
  const link = await new Promise((resolve) => mock.stdout.once("data", (text) => resolve(String(text).trim())));
  const { origin } = new URL(link);
  const page = await newPage({ viewport: { width: 1280, height: 800 }, ...context });
  const odd = [];
  page.on("console", (message) => message.type() === "error" && odd.push(message.text()));
  page.on("pageerror", (error) => odd.push(error.stack));
  page.on("request", (request) => request.url().startsWith(origin) || odd.push(`asked ${request.url()}`));
  const act = (action, body = {}) => fetch(`${origin}/mock/${action}`, { method: "POST", body: JSON.stringify(body) });
  const node = (name) => page.locator(`[data-node]:has(.label:text-is("${name}"))`);
  return { page, act, node, odd, origin, link };
}

/** Opens a view. On a phone, most are behind "More". */
async function tab(page, name) {
  if (["relays", "log"].includes(name)) {
    await tab(page, "network");
    return await page.click(`#section-${name}`);
  }
  await page.waitForSelector(`#tab-${name}`, { state: "attached" });
  if (await page.locator(`#tab-${name}`).isHidden()) await page.click("#more");
  await page.click(`#tab-${name}`);
}

/** As `enter`, with the network graph shown. */
async function graph(flags, context) {
  const all = await enter(flags, context);
  await tab(all.page, "network");
  await all.page.waitForSelector("[data-node], canvas");
  return all;
}

/** As `stand`, and the page is signed in. */
async function enter(flags, context) {
  const all = await stand(flags, context);
  await all.page.goto(all.link);
  await all.page.waitForSelector('[data-stream="live"]');
  return all;
}

/** Waits for the frame in which so many fit: the picture is drawn once a frame, after what asked for it. */
const drawn = (page, selector, count) =>
  page.waitForFunction(([what, many]) => document.querySelectorAll(what).length === many, [selector, count]);

/** Waits until ten frames in a row show all nodes in the same places: a busy machine takes long to arrange them. */
const settled = (page) =>
  page.waitForFunction(() => {
    const places = [...document.querySelectorAll("[data-node]")].map((node) => node.getAttribute("transform")).join();
    window.still = places && places === window.places ? window.still + 1 : 0;
    window.places = places;
    return window.still >= 10;
  });

const tests = {
  async "the dashboard comes first, without the graph, and each item has the button that resolves it"() {
    const { page, act, odd } = await enter(["--still"]);
    const item = (kind) => page.locator(`[data-attention=${kind}]`);
    const problem = page.locator("#dash-attention [data-problem]");
    await problem.waitFor();
    assert.deepEqual((await page.getByRole("tab").allTextContents()).slice(0, 2), ["Dashboard", "Folders"]);
    assert.deepEqual(await page.evaluate(() => performance.getEntriesByType("resource").filter(({ name }) => name.includes("graph"))), []);
    await page.click('#dash-attention button:text-is("Show all 7")');
    assert.equal(await page.getAttribute('[data-summary$="photos"] .bar', "aria-valuenow"), "75");
    assert.equal(await problem.count(), 1, "a folder's problem is not repeated from its notices");
    await page.click("[data-fix=dismiss]");
    await problem.waitFor({ state: "detached" });
    await page.click('[data-attention=offer]:has-text("scans") [data-fix=decline]');
    await drawn(page, "[data-attention=offer]", 2);
    await item("conflict").locator("button").click();
    await page.waitForSelector("[data-conflict]");
    await page.goBack();
    await page.click('[data-attention=message]:has-text("bob") button');
    await page.waitForSelector('.theirs:has-text("or one")');
    await page.goBack();
    await drawn(page, "[data-attention=message]", 1);
    const { ticket } = await (await act("file-ticket", { name: "lake.jpg" })).json();
    await act("letter", { node: "carol", text: `lake.jpg\n${ticket}` });
    assert.match(await item("file").textContent(), /^File from carollake\.jpgDownload 12 MiB/);
    const other = await (await act("file-ticket", { name: "spam.exe" })).json();
    await act("letter", { node: "dave", text: other.ticket });
    await drawn(page, "[data-attention=file]", 2);
    await page.click('[data-attention=message]:has-text("dave") button');
    await page.click(".delete-all");
    await page.click("dialog [type=submit]");
    await page.waitForSelector("form[name=write-to]");
    await tab(page, "dashboard");
    await page.waitForSelector('[data-attention=file]:has-text("carol")');
    // The file of a deleted message no longer waits.
    await drawn(page, "[data-attention=file]", 1);
    await page.click("[data-fix=ignore]");
    await page.reload();
    await page.waitForSelector('[data-attention=message]:has-text("lake.jpg")');
    assert.equal(await item("file").count(), 0, "a dismissed file stays dismissed");
    assert.deepEqual(odd, []);
  },

  async "problems are text, with the harmless remedy first; notes and muted ones are quiet"() {
    const { page, act, link, odd } = await stand(["--still"]);
    const markup = "<img src=x>\u202e";
    const fixes = [{ action: "confirm", effect: "delete its files", destructive: true }, { action: "move", effect: "move it" }, { action: "other", effect: "mend it", command: "kith mend" }];
    await act("problem", { kind: "folder-missing", severity: "critical", folder: "old disk", text: markup, remedy: `mount ${markup}`, fixes });
    for (const text of ["one expired", "another failed"]) await act("problem", { kind: "message-failed", area: "messages", text });
    await act("problem", { kind: "older-version", severity: "note", node: "bob", text: "it runs 0.3" });
    await act("unsent", { name: "cv.txt" });
    await page.goto(link);
    await page.waitForSelector('#health[data-kind=critical]:text-is("4 problems")');
    const missing = page.locator("[data-problem=folder-missing]");
    await missing.locator(".destructive").waitFor();
    assert.deepEqual(await missing.locator(".what :is(p, button)").allTextContents(),
      ["old disk on alice began 3 d ago", "<img src=x>\\u{202e}", "Mount <img src=x>\\u{202e}", "Move it", "To mend it: kith mend", "Delete its files"]);
    assert.equal(await missing.locator(".destructive").textContent(), "Delete its files");
    assert.ok(await page.locator("[data-problem=older-version]").isHidden());
    await page.click("[data-attention=unsent] [data-fix=ignore]");
    await drawn(page, "[data-attention=unsent]", 0);
    await missing.locator(".mute").click();
    await page.selectOption("dialog select", "For a week");
    await page.click("dialog [type=submit]");
    await page.click('#dash-quiet summary:text-is("1 muted problem · 1 note")');
    assert.match(await missing.textContent(), /muted until \d{4}-/);
    await missing.locator(".unmute").click();
    await page.waitForSelector('#health:text-is("4 problems")');
    await page.click('[data-problem]:has-text("another failed") [data-fix=view]');
    await page.waitForSelector("#panel-letters");
    assert.deepEqual(odd, []);
  },

  async "an offline device with a problem is not folded away, and its card has its last report"() {
    const { page, act, link, odd } = await stand(["--still", "--nodes", "20", "--offline", "9"]);
    await act("problem", { kind: "disk-full", node: "victor", text: "the disk is full" });
    await page.goto(link);
    await page.waitForSelector('[data-device]:first-child:has-text("victor"):has-text("last seen")');
    await tab(page, "peers");
    await page.waitForSelector('.offline .fold:text-is("8 offline")');
    assert.deepEqual(await page.locator("#panel-peers th").allTextContents(), ["Device", "Health", "Last seen", "Version", "Free space", "Connection", "RTT"]);
    const row = page.locator('tr[data-peer]:has-text("victor")');
    assert.match(await row.innerText(), /the disk is full\s+1 problem\s+\d+ \w+ ago\s+0\.5\.0\s+120 GiB/);
    await row.click();
    assert.match(await page.textContent("#card [data-problem]"), /offline, last report \d+ \w+ agoThe disk is full/);
    assert.deepEqual(odd, []);
  },

  async "a new user is asked to add a folder and to invite a device"() {
    const { page, act, link, odd } = await stand(["--still", "--nodes", "1"]);
    await act("empty");
    await page.goto(link);
    await page.click("[name=first-device]");
    await page.click("dialog:has(.qr) .dismiss");
    await page.click("[name=first-folder]");
    await page.fill("dialog [name=path]", "~/notes");
    await page.keyboard.press("Enter");
    await page.waitForSelector('[data-summary="/home/alice/notes"]');
    assert.ok(await page.locator("[name=first-folder]").isHidden());
    assert.deepEqual(odd, []);
  },

  async "the file browser scrolls, keeps its place in the address, and ignores a late answer"() {
    const { page, odd, origin } = await enter(["--still"]);
    const first = (name) => page.waitForSelector(`[data-entry="${name}"]:first-child`);
    await page.click('[data-summary$="photos"] a');
    await page.click('[data-entry="slow"] a');
    await page.waitForSelector('.crumbs [aria-current]:text-is("slow")');
    await page.goBack();
    await first("2026");
    assert.equal(await page.locator('[data-entry$="late.txt"], main b').count(), 0);
    await page.click('[data-entry="2026"] a');
    await page.waitForSelector('[data-entry][aria-setsize="250"]');
    await page.evaluate(() => document.querySelector(".panel").scrollTo(0, 1e6));
    await page.waitForSelector('[data-entry="2026/IMG_1249.jpg"]');
    assert.ok((await page.locator("[data-entry]").count()) < 60, "only the rows in sight exist");
    await page.fill("[name=folder-search]", "img_124");
    await drawn(page, "[data-entry]", 10);
    await page.reload();
    await first("2026/IMG_1240.jpg");
    assert.deepEqual(odd, []);
    await page.goto(`${origin}/#/folders?folder=/home/alice/photos&dir=gone`);
    await page.waitForSelector('#browser .failure:has-text("no such directory")');
    await page.goto(`${origin}/#/no-such-view`);
    await page.waitForSelector("#panel-dashboard");
  },

  async "five nodes are drawn with names, states, round trips and who is this one"() {
    const { page, odd, origin } = await graph(["--still"]);
    await page.waitForSelector("[data-node] >> nth=4");
    assert.deepEqual((await page.locator("[data-node] .label").allTextContents()).sort(), ["alice", "bob", "carol", "dave", "erin"]);
    await drawn(page, '[data-node][data-state="alive"]', 5);
    assert.equal(await page.locator("[data-node][data-self] .label").textContent(), "alice");
    await drawn(page, "[data-link]", 10);
    assert.match(await page.locator("[data-link] >> nth=0").textContent(), /^\w+ to \w+: (\d+(\.\d+)? ms|–)$/);
    assert.equal(page.url(), `${origin}/#/network`, "the key left the address bar");
    assert.match(await page.locator("#status").textContent(), /alice8f1b6146\d problems?4 other devices online/);
    assert.deepEqual(odd, []);
  },

  async "a node that fails is shown so at once, in its place, and is gone when it is gone"() {
    const { page, act, node, odd } = await graph(["--still"]);
    await settled(page);
    const place = await node("erin").getAttribute("transform");
    await act("kill", { node: "erin" });
    await page.waitForSelector('[data-node][data-state="failed"]');
    await page.waitForFunction(() => document.getElementById("live").textContent === "erin is offline");
    assert.equal(await node("erin").locator(".word").textContent(), "offline");
    assert.equal(await node("erin").getAttribute("transform"), place);
    await drawn(page, "[data-link]", 6);
    await page.waitForSelector('#health:text-is("2 problems")');
    assert.equal(await node("erin").getAttribute("transform"), place, "the words about it push nothing away");
    await act("gone", { node: "erin" });
    await drawn(page, "[data-node]", 4);
    assert.deepEqual(odd, []);
  },

  async "a node's card shows it, the way to it and what was seen; a ban is asked about first"() {
    const { page, node, odd } = await graph(["--still"]);
    await node("bob").click();
    await page.waitForSelector("#card .way:not(:empty)");
    assert.match(await page.locator("#card").textContent(), /bob.*db4eb995.*192\.0\.2\.2:8011.*Route: alice → bob/s);
    await drawn(page, ".link.on-path", 1);
    assert.equal(await page.textContent('[data-offered="22"] code'), "kith ssh bob");
    assert.deepEqual(await page.locator("[data-action]:visible").allTextContents(), ["Send message", "Send a file…", "Share a folder…", "Open its web UI…"]);
    await chooseAction(page, "ban");
    assert.match(await page.locator("dialog").textContent(), /Ban bob\?.*refuses its connections/);
    await page.keyboard.press("Escape");
    assert.equal(await page.locator('[data-node][data-state="failed"]').count(), 0);
    await chooseAction(page, "ban");
    await page.click('dialog [name="yes"]');
    await page.waitForSelector('[data-node][data-state="failed"]');
    await page.waitForSelector('[data-action="unban"]', { state: "attached" });
    await page.keyboard.press("Escape");
    assert.ok(await page.locator("#card").isHidden());
    assert.deepEqual(odd, []);
  },

  async "a node that is dragged goes there and stays, the others do not move, and a click is no drag"() {
    const { page, node, act, odd } = await graph();
    const places = async () => Object.fromEntries(await page.locator("[data-node]").evaluateAll((all) => all.map((one) => [one.querySelector(".label").textContent, one.getAttribute("transform")])));
    await settled(page);
    const before = await places();
    const box = await node("dave").locator(".disc").boundingBox();
    await page.mouse.move(box.x + 10, box.y + 10);
    await page.mouse.down();
    await page.mouse.move(box.x + 80, box.y + 50, { steps: 5 });
    await page.mouse.up();
    const after = await places();
    assert.notEqual(after.dave, before.dave);
    assert.deepEqual({ ...after, dave: 0 }, { ...before, dave: 0 });
    assert.ok(await page.locator("#card").isHidden(), "a drag opens no card");
    await act("kill", { node: "erin" });
    await page.waitForSelector('[data-node][data-state="failed"]');
    const toasts = page.waitForFunction(() => document.getElementById("live").textContent.includes("erin is online") && document.getElementById("toasts").textContent);
    await act("revive", { node: "erin" });
    assert.doesNotMatch(await (await toasts).jsonValue(), /erin is offline/, "news replaces the older news of that device");
    await drawn(page, "[data-link]", 10);
    await page.waitForTimeout(1500);
    assert.deepEqual(await places(), after, "nor do round trips, failures and returns move anything");
    await page.mouse.wheel(0, -300);
    await page.waitForFunction((old) => document.querySelector("[data-self]").getAttribute("transform") !== old, after.alice);
    await page.focus("#picture");
    await page.keyboard.press("f");
    assert.deepEqual(odd, []);
  },

  async "a node that is reached over another is shown so, with the reason"() {
    const { page, node, act, odd } = await graph(["--still"]);
    await drawn(page, "[data-link]", 10);
    assert.ok(await page.locator(".key.carried").isHidden());
    await act("carry", { node: "dave", over: "carol" });
    await drawn(page, ".link[data-over]", 1);
    assert.match(await page.locator(".link[data-over]").textContent(), /^alice to dave relayed via carol: 1\.9 ms/);
    assert.ok(await page.locator(".key.carried").isVisible());
    await tab(page, "peers");
    const row = page.locator('tr[data-peer]:has-text("dave")');
    assert.match(await row.textContent(), /no direct connection: it refuses the connection.*relayed via carol/);
    assert.equal(await page.locator('tr[data-peer]:has-text("bob") .reached').textContent(), "direct");
    await tab(page, "network");
    await node("dave").click();
    await page.waitForSelector("#card .way:not(:empty)");
    assert.match(await page.locator("#card dl").textContent(), /Connection1\.9 ms, relayed via carol; outgoingNot directit refuses the connection/);
    await node("alice").click();
    await page.waitForSelector('#card dl:has-text("192.168.1.1 forwards 203.0.113.9:8080 to this device")');
    assert.deepEqual(odd, []);
  },

  async "a port of another node is brought here, and stopped"() {
    const { page, node } = await graph(["--still"]);
    await node("bob").click();
    await chooseAction(page, "port");
    await page.fill('dialog [name="port"]', "ssh");
    await page.click('dialog button.primary');
    await page.waitForSelector('dialog .failure:has-text("This is not a port")');
    await page.fill('dialog [name="port"]', "22");
    await page.fill('dialog [name="local"]', "2222");
    await page.click('dialog button.primary');
    const row = page.locator('[data-port="2222"]');
    await row.waitFor();
    assert.match(await row.textContent(), /^127\.0\.0\.1:2222 → port 22 of bob.*1 connection open/);
    await row.locator(".stop").click();
    await row.waitFor({ state: "detached" });
    assert.ok(await page.locator(".ports").isHidden());
  },

  async "a port is offered to one node, and withdrawn"() {
    const { page, node } = await graph(["--still"]);
    await node("bob").click();
    await chooseAction(page, "offer");
    await page.fill('dialog [name="service"]', "22");
    await page.click("dialog button.primary");
    const row = page.locator('[data-offer="22"]');
    await row.waitFor();
    assert.match(await row.textContent(), /^Port 22 \(localhost:22\) for bob.*No connections/);
    await row.locator(".stop").click();
    await row.waitFor({ state: "detached" });
  },

  async "a way over several nodes is highlighted whole"() {
    const { page, odd } = await graph(["--still", "--nodes", "18", "--links", "26"]);
    await page.fill("#search", "trent");
    await page.keyboard.press("Enter");
    await page.waitForSelector("#card .way:not(:empty)");
    assert.match(await page.locator("#card .way").textContent(), /^Route: alice → bob → mallory → rupert → trent/);
    await drawn(page, ".link.on-path", 4);
    await drawn(page, ".node.on-path", 5);
    assert.deepEqual(odd, []);
  },

  async "the keyboard reaches nodes, search, tabs, help and theme"() {
    const { page, odd } = await graph(["--still"], { colorScheme: "dark" });
    const theme = () => page.evaluate(() => document.documentElement.dataset.theme);
    assert.equal(await theme(), "dark");
    await page.focus("#picture");
    await page.keyboard.press("Home");
    assert.equal(await page.evaluate(() => document.activeElement.getAttribute("aria-label")), "alice, this device, online");
    await page.keyboard.press("ArrowDown");
    assert.notEqual(await page.evaluate(() => document.activeElement.getAttribute("aria-label")), "alice, this device, online");
    await page.keyboard.press("Enter");
    assert.ok(await page.locator("#card").isVisible());
    await page.keyboard.press("Escape");
    await page.keyboard.press("/");
    await page.keyboard.type("dav");
    await drawn(page, ".node.found", 1);
    assert.equal(await page.locator(".node.found .label").textContent(), "dave");
    await page.keyboard.press("Enter");
    assert.equal(await page.locator("#card h2").textContent(), "dave");
    await page.keyboard.press("Escape");
    await page.keyboard.press("0");
    assert.ok(await page.locator("#panel-log").isVisible());
    await page.keyboard.press("?");
    assert.match(await page.locator("dialog").textContent(), /Find a device/);
    await page.keyboard.press("Escape");
    await page.keyboard.press("t");
    assert.equal(await theme(), "light");
    await page.reload();
    await page.waitForSelector('[data-stream="live"]');
    assert.equal(await theme(), "light");
    assert.deepEqual(odd, []);
  },

  async "a letter that is opened is acknowledged; one is written and its states are followed"() {
    const { page, odd, act } = await enter(["--still"]);
    await page.waitForFunction(() => document.querySelector("#tab-letters .badge").textContent === "2");
    await page.click("#tab-letters");
    await page.click('.conversation:has-text("bob")');
    await page.waitForSelector('.theirs:has-text("or one, if that suits you better")');
    await page.waitForFunction(() => document.querySelector("#tab-letters .badge").textContent === "1");
    const text = "are you there? <b>https://example.org/a?b=1</b> javascript:alert(1)";
    await act("letter", { node: "bob", text });
    const message = page.locator('.theirs:has-text("are you there?")');
    assert.equal(await message.locator(".text").textContent(), text);
    assert.deepEqual(await message.locator("a").evaluateAll((all) => all.map(({ href, rel }) => [href, rel])), [["https://example.org/a?b=1", "noopener noreferrer"]]);
    // The real clipboard is shared with the tests that run beside this one.
    await page.evaluate(() => void (navigator.clipboard.writeText = async (copied) => (window.copied = copied)));
    await message.locator(".copy").click();
    assert.equal(await page.evaluate(() => window.copied), text);
    await page.fill('form[name="letter"] textarea', "I am <b>here</b>");
    await page.click('form[name="letter"] button[type="submit"]');
    await page.waitForSelector('.mine:has-text("I am <b>here</b>")[data-state="read"]');
    assert.deepEqual(odd, []);
  },

  async "a file is shared and a ticket got; the progress is seen; a stop is asked about first"() {
    const { page, odd } = await enter(["--still"]);
    await page.click("#tab-files");
    await page.click("[name=share-path]");
    await page.fill('form[name="share"] [name="path"]', "/srv/new.iso");
    assert.equal(await page.locator("dialog [name=to]:invalid").count(), 1, "no recipient is preselected");
    await page.selectOption("dialog [name=to]", "Every device (creates a ticket)");
    await page.click('form[name="share"] button[type="submit"]');
    await page.click('summary:text-is("Finished transfers")');
    await page.waitForSelector('[data-transfer]:has-text("new.iso")[data-phase="done"]');
    await page.click("#tab-files");
    await page.click("[name=get-ticket]");
    await page.fill('form[name="get"] [name="ticket"]', "kith1abc");
    await page.click('form[name="get"] [type=submit]');
    const got = page.locator('[data-transfer]:has-text("photos.tar")');
    await got.waitFor();
    assert.equal(await got.locator(".bar").getAttribute("aria-valuenow"), "0");
    await got.locator(".stop").click();
    await page.click('dialog [name="yes"]');
    await page.waitForSelector('[data-transfer]:has-text("photos.tar")[data-phase="stopped"]');
    assert.deepEqual(odd, []);
  },

  async "what is refused says what, why and what to do"() {
    const { page } = await enter(["--still"]);
    await page.click("#connect");
    await page.fill('dialog [name="addr"]', "nonsense");
    await page.keyboard.press("Enter");
    await page.waitForSelector(".failure");
    assert.match(await page.locator(".failure").textContent(), /cannot read the request.*not an address with a port.*Try: write IP:port/);
  },

  async "labels of others do nothing but show"() {
    const { page, node, odd, act } = await graph(["--still", "--nodes", "14", "--hostile"]);
    await page.waitForSelector("[data-node] >> nth=13");
    await act("kill", { node: "<script>document.title='pwned'</script>" });
    await page.waitForSelector('[data-state="failed"]');
    for (const name of VIEWS) await tab(page, name);
    await tab(page, "peers");
    await page.click('tr[data-peer]:has-text("onerror")');
    await tab(page, "network");
    await page.keyboard.press("x");
    assert.equal(await page.title(), "(2) alice · kith");
    assert.equal(await page.locator("main img, main b, main script, [onload], [onerror]").count(), 0);
    const texts = await page.evaluate(() => document.body.textContent);
    assert.doesNotMatch(texts, /[\u0000-\u0008\u000b-\u001f\u007f\u200b-\u200f\u202a-\u202e\u2066-\u2069]/);
    assert.match(texts, /\\u\{202e\}gpj\.exe/);
    assert.ok((await page.locator("[data-node] .label").allTextContents()).every((label) => Array.from(label).length <= 22));
    assert.equal(await node("constructor").count(), 1);
    assert.deepEqual(odd, []);
  },

  async "a stream that breaks comes back; a session that is over is told so"() {
    const { page, act } = await graph(["--still"]);
    const places = () => page.locator("[data-node]").evaluateAll((all) => all.map((one) => one.getAttribute("transform")));
    await settled(page);
    const before = await places();
    await act("drop-streams");
    await page.waitForSelector('[data-stream="lost"]');
    await page.waitForSelector('[data-stream="live"]');
    assert.deepEqual(await places(), before);
    await act("forget-session");
    await act("drop-streams");
    await page.waitForSelector("#gate");
    assert.match(await page.locator("#gate").textContent(), /Session expired.*kith open/);
  },

  async "who was not let in is told how"() {
    const { origin } = await enter(["--still"]);
    const stranger = await newPage();
    await stranger.goto(`${origin}/#WRONGKEY`);
    await stranger.waitForSelector("#gate");
    assert.match(await stranger.locator("#gate").textContent(), /kith open/);
    assert.equal(stranger.url(), `${origin}/`);
  },

  async "a thousand nodes are drawn on a canvas, found, and opened"() {
    const { page, odd } = await graph(["--still", "--nodes", "1000", "--links", "8000"]);
    await page.waitForSelector("canvas.picture-canvas");
    await page.keyboard.press("/");
    await page.keyboard.type("heidi-17");
    await page.keyboard.press("Enter");
    assert.equal(await page.locator("#card h2").textContent(), "heidi-17");
    assert.deepEqual(odd, []);
  },

  async "on a phone everything that opens is closed with a finger"() {
    // As high as a phone on its side: long dialogs do not fit.
    const { page, node, odd } = await graph(["--still"], { ...PHONE, viewport: { width: 390, height: 390 } });
    const closes = async (opened) => {
      await page.locator(`${opened} [aria-label="Close"], ${opened} [aria-label="Back to the graph"]`).tap();
      await page.waitForFunction((selector) => !document.querySelector(selector), opened);
    };
    await page.tap("#show-controls");
    for (const id of ["help", "connect", "shout"]) {
      await page.tap(`#${id}`);
      await closes("dialog[open]");
    }
    await page.tap("#as-text");
    await closes("#text-table:not([hidden])");
    await node("bob").tap();
    await page.tap("#card .opener");
    await page.tap('[data-action="ban"]');
    await closes("dialog[open]");
    await closes("#card:not([hidden])");
    await tab(page, "peers");
    await page.tap('tr[data-peer]:has-text("bob")');
    await page.tap('#card [data-action="letter"]');
    assert.ok(await page.locator("#card").isHidden(), "the card does not cover the letters");
    await page.locator('form[name="letter"] textarea').waitFor();
    assert.deepEqual(odd, []);
  },

  async "Enter sends a letter, Shift and Enter begins a line, and the page says so"() {
    const { page, odd } = await enter(["--still"]);
    await page.click("#tab-letters");
    await page.click('.conversation:has-text("bob")');
    const text = page.locator('form[name="letter"] textarea');
    assert.match(await page.locator('form[name="letter"]').textContent(), /Enter to send, Shift\+Enter for a new line/);
    await text.pressSequentially("first");
    await page.keyboard.press("Shift+Enter");
    await page.keyboard.type("second");
    await page.keyboard.press("Enter");
    await page.waitForFunction(() => document.querySelector(".mine:last-child .text")?.textContent === "first\nsecond");
    assert.equal(await text.inputValue(), "");
    assert.deepEqual(odd, []);
  },

  async "a file is sent to a person in one step, and a ticket in a letter is a button"() {
    const { page, act, odd } = await enter(["--still"]);
    await page.click("#tab-files");
    await page.click("[name=share-path]");
    await page.fill('form[name="share"] [name="path"]', "/srv/notes.txt");
    await page.selectOption('form[name="share"] [name="to"]', "bob");
    await page.click('form[name="share"] button[type="submit"]');
    await page.waitForSelector('.toast:has-text("Sent notes.txt to bob")');
    await page.click("#tab-files");
    await page.waitForSelector('[data-file]:has-text("notes.txt"):has-text("private, for bob")');
    await page.locator('[data-file]:has-text("holiday.tar") .send').click();
    await page.selectOption('dialog [name="to"]', "bob");
    await page.fill('dialog [name="text"]', "The pictures!");
    await page.click("dialog button.primary");
    await page.waitForSelector("dialog", { state: "detached" });
    await page.click("#tab-letters");
    await page.click('.conversation:has-text("bob")');
    const mine = page.locator('.mine:has-text("The pictures!")');
    await mine.locator("[data-shared]").waitFor();
    assert.equal(await mine.locator(".text").textContent(), "The pictures!\nholiday.tar (700 MiB)");
    await mine.locator('[data-shared] [data-kind="received"]').waitFor();
    assert.equal(await mine.locator("[data-shared]").textContent(), "holiday.tar700 MiBreceivedDownload in browser");
    const { ticket } = await (await act("file-ticket", { name: "film.mkv" })).json();
    await act("letter", { node: "bob", text: `Look:\n${ticket}` });
    const box = page.locator(".theirs [data-shared]");
    await box.waitFor();
    assert.match(await box.textContent(), /12 MiB/);
    await box.locator(".download").click();
    await page.waitForSelector('.toast:has-text("Download started")');
    await page.waitForFunction(() => document.querySelector("#tab-files .badge").textContent === "3");
    assert.deepEqual(odd, []);
  },

  async "new letters are counted in the title, previewed, and told about to who wants it"() {
    const { page, act, odd } = await enter(["--still"]);
    await page.waitForFunction(() => document.title === "(2) alice · kith");
    await page.click("#tab-letters");
    const bob = page.locator('.conversation:has-text("bob")');
    await bob.locator('.preview:text-is("or one, if that suits you better")').waitFor();
    await page.evaluate(() => {
      window.notices = [];
      // Headless browsers show none.
      window.Notification = class extends EventTarget {
        static permission = "default";
        static requestPermission = async () => (this.permission = "granted");
        constructor(title, { body }) {
          super();
          notices.push(`${title}: ${body}`);
        }
      };
      document.hasFocus = () => false;
    });
    await act("letter", { node: "carol", text: "before" });
    await page.waitForFunction(() => document.title === "(3) alice · kith");
    await page.waitForSelector('.preview:text-is("before")');
    await page.check('[name="notices"]');
    await act("letter", { node: "bob", text: "are you\n  coming?" });
    await page.waitForFunction(() => notices.length > 0);
    assert.deepEqual(await page.evaluate(() => notices), ["Message from bob: are you coming?"]);
    await page.evaluate(() => (document.hasFocus = () => true));
    await act("letter", { node: "bob", text: "hello?" });
    await page.waitForSelector('.preview:text-is("hello?")');
    assert.equal(await page.evaluate(() => notices.length), 1, "not to who looks at the page");
    assert.deepEqual(odd, []);
  },

  async "an admin renames, promotes and replaces members, and a changed removal is previewed again"() {
    const { page, odd } = await enter(["--still"], PHONE);
    const action = async (name, what) => {
      await page.waitForSelector("dialog", { state: "detached" });
      await page.keyboard.press("Escape");
      await page.click(`[data-peer] .peer:text-is("${name}")`);
      return menuItem(page, what);
    };
    await tab(page, "peers");
    await page.click("[name=enable-members]");
    await page.click("dialog [name=yes]");
    await page.click('dialog:has-text("Store this code") .dismiss');
    await (await action("bob", "rename")).click();
    await page.fill("dialog [name=name]", "<b>attic</b>");
    await page.keyboard.press("Enter");
    await (await action("<b>attic</b>", "promote")).click();
    await page.click("dialog [type=submit]");
    await (await action("<b>attic</b>", "demote")).waitFor();
    await page.keyboard.press("Escape");
    await (await action("carol", "replace")).click();
    await page.click("dialog [type=submit]");
    await page.click('dialog:has-text("replaces carol") .dismiss');
    await (await action("<b>attic</b>", "remove")).click();
    await page.waitForSelector('.plan:has-text("Revokes 1 open invitation")');
    await page.click("dialog summary");
    await page.check("[name=keep_invitations]");
    await page.click('dialog button:text-is("Preview")');
    assert.doesNotMatch(await page.locator(".plan:not(:empty)").textContent(), /invitation/);
    await page.click("dialog button.danger");
    assert.match(await page.locator(".removal").textContent(), /Offline: carol\..*Not enforced on dave.*kith members accept \w{32}/);
    assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), 390);
    assert.deepEqual(odd, []);
  },

  async "a list is accepted only by its id, and a member needs the recovery code to act as an admin"() {
    const { page, odd } = await enter(["--still"]);
    await tab(page, "peers");
    await page.click("[name=accept-list]");
    assert.equal(await page.inputValue("dialog [name=list]"), "");
    await page.fill("dialog [name=list]", LIST);
    await page.keyboard.press("Enter");
    await page.waitForSelector('#members :text("Only an admin (bob)")');
    await page.click('[data-peer]:has(.pill:text-is("admin"))');
    await page.waitForSelector("[data-action=remove]", { state: "attached" });
    assert.equal(await page.locator("[data-action=rename], [data-action=promote], [data-action=demote], [name=invite-member], [name=recovery-code]").count(), 0);
    await page.click("#connect");
    await page.click('dialog:has-text("Only an admin can invite a device: bob.") .dismiss');
    await chooseAction(page, "remove");
    await page.fill("dialog [name=recovery_code]", RECOVERY_CODE);
    await page.keyboard.press("Enter");
    await page.click('dialog:has-text("The owner key is on the disk of bob") .dismiss');
    await page.click("[name=recover]");
    await page.fill("dialog [name=recovery_code]", RECOVERY_CODE);
    await page.keyboard.press("Enter");
    await page.waitForSelector("[name=invite-member]");
    assert.deepEqual(odd, []);
  },

  async "folder offers are declined, or accepted all at once"() {
    const { page, odd } = await enter(["--still"]);
    await page.click("#tab-folders");
    await page.click('[data-folder-offer]:has-text("scans") .decline');
    await drawn(page, "[data-folder-offer]", 2);
    await page.click("[name=accept-all]");
    await page.waitForFunction(() => document.querySelector("dialog [name=parent]").value === "/home/alice");
    await page.click("dialog [type=submit]");
    await page.waitForSelector('[data-folder="/home/alice/music"]');
    assert.equal(await page.locator('.folder-offers:visible, [data-folder$="scans"]').count(), 0);
    assert.deepEqual(odd, []);
  },

  async "a machine is added with a line, a QR code, or an address"() {
    const { page, odd } = await graph(["--still"]);
    await page.click("#connect");
    assert.match(await page.locator("dialog .line code").textContent(), /^kith up kithjoin1bkq4z2ypa7m/);
    const code = await page.locator("dialog .qr").boundingBox();
    assert.ok(code.width >= 200 && code.width === code.height, "large enough for a camera");
    await page.click('dialog button:text-is("Copy")');
    await page.waitForSelector('dialog button:text-is("Copied")');
    await page.fill('dialog [name="addr"]', "192.0.2.99:8080");
    await page.keyboard.press("Enter");
    await page.waitForSelector("dialog [data-joined]");
    await page.waitForSelector("[data-node] >> nth=5");
    assert.deepEqual(odd, []);
  },

  async "those who are offline are folded, found and removed"() {
    const { page, act, node, odd } = await graph(["--still", "--nodes", "60", "--offline", "49"]);
    await drawn(page, "[data-node]", 11);
    const [rows, fold] = [page.locator("#panel-peers tbody tr"), page.locator(".offline .fold")];
    const inGraph = async (count) => {
      await tab(page, "network");
      await drawn(page, "[data-node]", count);
      await tab(page, "peers");
    };
    await tab(page, "peers");
    await drawn(page, "#panel-peers tbody tr", 10);
    assert.equal(await fold.textContent(), "49 offline");
    await fold.click();
    await inGraph(60);
    assert.equal(await page.locator("[data-offline]").count(), 49);
    await page.locator('[data-offline]:has-text("victor") >> nth=0 >> .remove').click();
    await inGraph(59);
    await tab(page, "network");
    await page.click("#offline");
    await inGraph(11);
    assert.equal(await fold.textContent(), "48 offline");
    await page.fill("#search", "walter");
    assert.deepEqual(await page.locator("[data-offline] .peer").allTextContents(), ["walter", "walter-1", "walter-2"]);
    assert.equal(await rows.count(), 0);
    await page.fill("#search", "bob");
    assert.deepEqual(await rows.locator(".peer").allTextContents(), ["bob"]);
    await page.fill("#search", "zaphod");
    await page.waitForSelector('#panel-peers :text("No matching devices")');
    await page.fill("#search", "");
    await tab(page, "network");
    await act("kill", { node: "erin" });
    await page.waitForSelector('[data-node][data-state="failed"]');
    assert.equal(await node("erin").count(), 1, "who failed just now stays in sight");
    await tab(page, "peers");
    await page.reload();
    await page.waitForSelector('.offline .fold:text-is("48 offline")');
    await act("revive", { node: "victor" });
    await page.waitForSelector('tr[data-peer]:has-text("victor")');
    assert.deepEqual(odd, []);
  },

  async "one's own letters are readable after a reload; a letter and a conversation are deleted after a question"() {
    const { page, odd } = await enter(["--still"]);
    const open = async () => {
      await page.click("#tab-letters");
      await page.click('.conversation:has-text("bob")');
    };
    await open();
    await page.fill("form[name=letter] textarea", "see you at one");
    await page.keyboard.press("Enter");
    const mine = page.locator("li.mine", { hasText: "see you at one" });
    await mine.waitFor();
    await page.reload();
    await mine.waitFor();
    await page.waitForSelector('h2.peer:has-text("bob")');
    await mine.locator(".delete").click();
    assert.match(await page.locator("dialog").textContent(), /Delete this message\?.*Also delete on bob, if unread/);
    await page.keyboard.press("Escape");
    assert.equal(await mine.count(), 1, "a question is no answer");
    await mine.locator(".delete").click();
    await page.check("dialog [name=everywhere]");
    await page.click("dialog [type=submit]");
    await mine.waitFor({ state: "detached" });
    await page.waitForSelector('.toast:has-text("1 message deleted; deletion requested on bob")');
    await page.click(".delete-all");
    await page.click("dialog [type=submit]");
    await page.waitForSelector('.conversation:has-text("bob")', { state: "detached" });
    assert.deepEqual(odd, []);
  },

  async "folders say what is behind and why; one is added, joined, left, and a file restored"() {
    const { page, odd } = await enter(["--still"]);
    await page.click("#tab-folders");
    await page.waitForSelector('[data-folder="/home/alice/notes"][data-state="up_to_date"]');
    assert.match(await page.locator('[data-folder="/home/alice/photos"]').textContent(), /20,380 to sync.*200 GiB · with bob, carol.*this disk does not take the name/);
    assert.match(await page.locator('[data-folder="/media/disk/old"]').textContent(), /missing.*nothing in it counts as deleted/);
    assert.match(await page.locator('[data-folder="/home/alice/notes"] .files').textContent(), /^Not synced: old\\u\{?a.*control character/);
    assert.match(await page.locator('[data-folder="/home/alice/photos"] .files').textContent(), /^Pending: 2026\/c:d\.jpg: this disk/);
    assert.equal(await page.locator(".list:has([data-folder]) ~ .folder-offers").count(), 1, "one's own folders come first");
    assert.equal(await page.locator(".menu .opener:visible").first().evaluate((one) => getComputedStyle(one, "::before").content), "none");
    await page.click('[data-folder$="thesis"] .back-up');
    await page.selectOption("dialog select", "bob");
    assert.match(await page.textContent("dialog [role=status]"), /bob already syncs.*follows deletions and is readable there.*--history-max/);
    assert.ok(await page.isDisabled("dialog [type=submit]"));
    await page.selectOption("dialog select", "/media/alice/usb/kith (500 GiB free)");
    assert.equal(await page.inputValue("dialog [name=directory]"), "/media/alice/usb/kith");
    assert.ok(await page.isEnabled("dialog [type=submit]"));
    await page.keyboard.press("Escape");
    await page.click('[data-folder="/home/alice/notes"] > details > summary');
    assert.match(await page.locator("[data-conflict]").textContent(), /Current.*budget\.ods.*Conflict copy.*budget\.conflict-desk/);
    await page.click("[data-conflict] .resolve");
    assert.equal(await page.locator('.diff [data-side="current"]').textContent(), "-<b>food</b>");
    assert.deepEqual(await page.locator("dialog .result ~ .buttons [name]").evaluateAll((all) => all.map(({ name }) => name)), ["current", "copy", "both"]);
    const [resolving] = await Promise.all([page.waitForRequest("**/folders/resolve"), page.click("dialog [name=copy]")]);
    assert.deepEqual([resolving.postDataJSON().keep, resolving.postDataJSON().if_unchanged], ["copy", "0123456789abcdef"]);
    await page.waitForSelector(".diff", { state: "detached" });
    await page.click('[data-trashed$="todo.txt"] .restore');
    await drawn(page, "[data-trashed]", 1);
    await page.click("[name=add-folder]");
    await page.click("dialog .browse-button");
    await page.click('.entry:has-text("Documents")');
    await page.waitForSelector('dialog.browse .place:text-is("/home/alice/Documents")');
    await page.click("dialog [name=choose]");
    await page.click("dialog [type=submit]");
    await page.waitForSelector('[data-folder="/home/alice/Documents"]');
    await page.click('[data-folder$="Documents"] > details > summary');
    assert.doesNotMatch(await page.textContent('[data-folder$="Documents"] .leftovers:has-text("history of the other devices")'), /empty/);
    await page.click('[data-folder$="Documents"] .deleted');
    await page.waitForSelector("[name=deleted][aria-pressed=true]");
    await page.goBack();
    await page.click('[data-folder="/home/alice/Documents"] .opener');
    await page.click('[data-folder="/home/alice/Documents"] .leave');
    await page.click("dialog [name=yes]");
    await page.waitForSelector('[data-folder="/home/alice/Documents"]', { state: "detached" });
    assert.deepEqual(odd, []);
  },

  async "a mass change is previewed and undone, and a folder is checked, paused and changed"() {
    const { page, odd } = await enter(["--still"]);
    await page.click("#tab-folders");
    const folder = page.locator('[data-folder="/home/alice/thesis"]');
    // An open dialog asks for its plan again whenever the folder changes.
    const sent = (isPlan) => async (button) => {
      const fits = (request) => request.url().endsWith("/folders/restore") && Boolean(request.postDataJSON().dry_run) === isPlan;
      return (await Promise.all([page.waitForRequest(fits), button.click()]))[0].postDataJSON();
    };
    const [planned, restored] = [sent(true), sent(false)];
    assert.match(await folder.locator(".members:visible").textContent(), /bob: offline · lacks up to 41 changes · last contact 2 h ago/);
    const preview = await planned(folder.locator("[data-fix=restore]"));
    assert.ok(preview.dry_run && preview.at_ms > 0);
    await page.waitForSelector('dialog :text("Would restore 1 file")');
    assert.deepEqual(await restored(page.locator("dialog [name=restore]")), (({ dry_run: _, ...plan }) => plan)(preview));
    await page.waitForSelector("dialog [name=undo]");
    await page.keyboard.press("Escape");
    await folder.locator("> details > summary").click();
    await folder.locator(".changes").click();
    await page.click("dialog .versions");
    await planned(page.locator("dialog .restore"));
    await page.waitForSelector('dialog :text("Would restore 1 file")');
    assert.partialDeepStrictEqual(await restored(page.locator("dialog [name=restore]")), { path: "/home/alice/thesis/chapter 1.tex", id: "0000000000000001" });
    await page.waitForSelector("dialog [name=undo]");
    for (let open = 3; open > 0; open -= 1) await page.keyboard.press("Escape");
    await folder.locator(".wait").click();
    await page.waitForSelector('dialog :text("lacks up to 41 changes")');
    await page.keyboard.press("Escape");
    await folder.locator("[data-fix=dismiss]").click();
    await folder.locator("[data-notice], [data-problem]").waitFor({ state: "detached" });
    await folder.locator(".include").click();
    await folder.locator(".include").waitFor({ state: "detached" });
    await folder.locator(".opener").click();
    await folder.locator(".pause").click();
    await folder.locator(".opener").click();
    await page.waitForSelector('[data-folder="/home/alice/thesis"][data-state="paused"] .pause:text-is("Resume")');
    assert.deepEqual(odd, []);
  },

  async "an undo takes only the replaced files, unless the restore has also deleted some"() {
    const { page, odd } = await enter(["--still"]);
    await page.click("#tab-folders");
    for (const deleted of [0, 1]) {
      await page.route("**/folders/restore", async (route) =>
        route.fulfill({ json: { ...(await (await route.fetch()).json()), replaced: 1, deleted, undo_ms: 77 } }));
      await page.click('[data-folder="/home/alice/thesis"] [data-fix=restore]');
      await page.click("dialog [name=restore]");
      const isUndo = (request) => /"(undo|at)_ms":77\b/.test(request.postData() ?? "");
      const [request] = await Promise.all([page.waitForRequest(isUndo), page.click("dialog [name=undo]")]);
      assert.partialDeepStrictEqual(request.postDataJSON(), deleted ? { at_ms: 77, undo_ms: null } : { at_ms: null, undo_ms: 77 });
      await page.waitForSelector('dialog + dialog :text("Would restore")');
      for (const left of [1, 0]) {
        await page.keyboard.press("Escape");
        await drawn(page, "dialog", left);
      }
    }
    await page.unrouteAll({ behavior: "wait" });
    assert.deepEqual(odd, []);
  },

  async "all entries can be selected only when the whole list is there"() {
    const { page, origin, odd } = await enter(["--still"]);
    const { promise: released, resolve: release } = Promise.withResolvers();
    await page.route("**/folders/listing?*", async (route) => {
      const url = new URL(route.request().url());
      url.searchParams.set("limit", "200");
      if (url.searchParams.get("after")) await released;
      await route.continue({ url: url.href });
    });
    await page.goto(`${origin}/#/folders?folder=notes&dir=2026`);
    await page.locator("[data-entry] input").first().press("Control+a");
    assert.ok(await page.isDisabled("[name=select-all]"));
    assert.equal(await page.locator(".selection").count(), 0);
    release();
    await page.click("[name=select-all]");
    await page.waitForSelector('.selection :text-is("250 items selected")');
    assert.deepEqual(odd, []);
  },

  async "a folder whose ticket came with a letter is joined at a proposed place"() {
    const { page, act, odd } = await enter(["--still"]);
    const ticket = await (await act("folder-ticket", { name: "recipes" })).json();
    await act("letter", { node: "bob", text: `Cook with me!\n${ticket.ticket}` });
    await page.click("#tab-letters");
    await page.click('.conversation:has-text("bob")');
    assert.match(await page.locator("[data-shared-folder]").textContent(), /Shared folderrecipesJoin/);
    await page.click("[data-shared-folder] button");
    await page.waitForFunction(() => document.querySelector("dialog [name=path]")?.value === "/home/alice/recipes");
    await page.click("dialog [type=submit]");
    await page.click("#tab-folders");
    await page.waitForSelector('[data-folder="/home/alice/recipes"]');
    assert.deepEqual(odd, []);
  },

  async "files are chosen or dropped, copied in parts, sent, saved again; finished transfers are cleared"() {
    const { page, odd } = await enter(["--still"]);
    await page.click("#tab-files");
    const chooser = page.waitForEvent("filechooser");
    await page.click("[name=choose-files]");
    await (await chooser).setFiles({ name: "lake.jpg", mimeType: "image/jpeg", buffer: Buffer.alloc(300_000) });
    assert.match(await page.locator("dialog").textContent(), /Send lake\.jpg292 KiB/);
    await page.selectOption("dialog [name=to]", "bob");
    await page.click("dialog [type=submit]");
    await page.waitForSelector('.toast:has-text("Sent lake.jpg to bob")');
    await page.evaluate(() => {
      const dropped = new DataTransfer();
      dropped.items.add(new File(["hello"], "note.txt"));
      window.dispatchEvent(new DragEvent("drop", { dataTransfer: dropped, cancelable: true }));
    });
    assert.equal(await page.locator("dialog [name=to]:invalid").count(), 1, "no recipient is preselected");
    await page.selectOption("dialog [name=to]", "*");
    await page.click("dialog [type=submit]");
    const file = page.locator(".file", { hasText: "note.txt" });
    await file.waitFor();
    const download = page.waitForEvent("download");
    await file.locator(".save").click();
    assert.equal((await download).suggestedFilename(), "film.mkv");
    await file.locator(".opener").click();
    await file.locator(".forget").click();
    assert.match(await page.locator("form[name=forget]").textContent(), /Also delete the copy \/home\/alice\/received\/note\.txt/);
    await page.click("form[name=forget] [type=submit]");
    await file.waitFor({ state: "detached" });
    await page.click(".clear");
    await drawn(page, ".transfer", 2);
    assert.doesNotMatch((await page.locator("#panel-files :is(button, .numbers)").allTextContents()).join(), /\b(shar(e|ed|ing)|save)\b/i);
    await page.click("[name=phone-link]");
    assert.deepEqual(await page.locator("dialog code").allTextContents(), ["kith share FILE --link", "kith receive --link"]);
    assert.deepEqual(odd, []);
  },

  async "an open menu stays open while its list changes"() {
    const { page, act, odd } = await enter(["--still"]);
    const { ticket: earlier } = await (await act("file-ticket", { name: "holiday.tar" })).json();
    const { ticket } = await (await act("file-ticket", { name: "notes.pdf" })).json();
    await page.click("#tab-files");
    const card = (section, name) => page.locator(`#files-${section} .file:has(.name:text-is("${name}"))`);
    const isOpen = (file) => file.locator(".ticket").evaluate((item) => item.checkVisibility() && item === document.activeElement);
    await card("other", "notes.pdf").locator(".opener").click();
    await act("letter", { node: "carol", text: earlier });
    await card("incoming", "holiday.tar").waitFor();
    assert.ok(await isOpen(card("other", "notes.pdf")), "a card before it has left");
    await act("letter", { node: "carol", text: ticket });
    await card("other", "notes.pdf").locator("[data-incoming]").waitFor();
    assert.ok(await isOpen(card("other", "notes.pdf")), "it belongs in another section");
    await page.keyboard.press("Escape");
    await card("incoming", "notes.pdf").waitFor();
    await card("incoming", "holiday.tar").locator(".opener").click();
    await act("letter", { node: "bob", text: earlier });
    await card("incoming", "holiday.tar").locator("[data-incoming]").nth(1).waitFor();
    assert.equal(await page.locator("#files-incoming .name").first().textContent(), "holiday.tar");
    assert.ok(await isOpen(card("incoming", "holiday.tar")), "it has moved up");
    assert.deepEqual(odd, []);
  },

  async "a setting says what it means, changes at once, is refused with the reason, and taken back"() {
    const { page, odd } = await enter(["--still"]);
    await tab(page, "settings");
    const row = page.locator('[data-setting="pieces.upload_bytes_per_second"]');
    assert.match(await row.textContent(), /^Upload limitThe total upload rate/);
    await row.locator("input").fill("5 MiB");
    await page.keyboard.press("Tab");
    await row.locator(':text("saved")').waitFor();
    assert.equal(await row.locator("input").inputValue(), "5 MiB/s");
    assert.deepEqual(await page.locator(".settings h3:visible").allTextContents(), ["Transfers", "Messages", "Network"]);
    assert.ok(await page.locator('[name="mail.ttl"]').isHidden(), "advanced settings are collapsed");
    assert.equal(await page.inputValue('[name="mail.ttl"]'), "7 d");
    await row.locator("input").fill("nonsense");
    await page.keyboard.press("Tab");
    await row.locator('[role=alert]:has-text("from 0 to 1 TB/s")').waitFor();
    await row.locator('button:text("Reset")').click();
    await page.waitForFunction(() => document.querySelector('[name="pieces.upload_bytes_per_second"]').value === "0");
    assert.match(await page.locator('[data-setting="label"]').textContent(), /requires a restart/);
    await page.fill("[name=settings-filter]", "secret");
    assert.deepEqual(await page.locator(".setting:visible label").allTextContents(), ["Network secret"]);
    assert.ok(await page.locator('[name="network.secret"]').isDisabled());
    assert.deepEqual(odd.filter((one) => !one.includes("409")), []);
  },

  async "a daemon that cannot restart itself says why, and offers no restart"() {
    const { page, odd } = await enter(["--still"]);
    await tab(page, "peers");
    await page.click("#this-device");
    await chooseAction(page, "rename");
    await drawn(page, ".setting:not([hidden])", 1);
    await page.fill("[name=label]", "attic");
    await page.keyboard.press("Tab");
    await page.waitForSelector('#restart:has-text("cannot restart itself: it is a mock")');
    assert.ok(await page.locator("#restart button").isHidden());
    assert.deepEqual(odd, []);
  },

  async "there are seven tabs, and the addresses of former ones lead to their content"() {
    const { page, origin, odd } = await enter(["--still"]);
    assert.equal(await page.getByRole("tab").count(), 7);
    for (const [slug, selected, content] of [["members", "peers", "#members"], ["transfers", "files", ".transfer"], ["relays", "network", "#panel-relays td"], ["log", "network", "ol.log"]]) {
      await page.goto(`${origin}/#/${slug}`);
      await page.waitForSelector(content);
      assert.equal(await page.getAttribute("[aria-selected=true]", "id"), `tab-${selected}`);
    }
    assert.deepEqual(odd, []);
  },

  async "a phone shows all of it without scrolling sideways"() {
    const { page, node, act, odd } = await graph(["--still"], PHONE);
    assert.ok((await page.locator("#status").boundingBox()).height < 60, "the header is one row");
    await page.tap("#show-controls");
    await page.waitForSelector("#leave");
    await act("log", { text: `the path ${"/srv/films/".repeat(30)} and the id ${"9dae25dc".repeat(8)}` });
    for (const name of [...VIEWS, "browser"]) {
      await tab(page, name === "browser" ? "folders" : name);
      if (name === "browser") await page.tap(".folder .browse");
      const loaded = { browser: "[data-entry]", settings: ".setting", folders: ".folder", dashboard: "[data-attention]", relays: "#panel-relays td", peers: "#panel-peers td", files: ".transfer", letters: ".conversation", network: "[data-node], canvas", log: '.log li:has-text("9dae25dc9dae25dc")' }[name];
      await page.waitForSelector(loaded);
      const wide = () => [...document.querySelectorAll("html, .panel:not([hidden], #panel-network), .panel:not([hidden], #panel-network) *")].filter((one) => one.scrollWidth > one.clientWidth && one.clientWidth > 0 && getComputedStyle(one).overflowX !== "visible" && getComputedStyle(one).textOverflow !== "ellipsis").map((one) => one.className || one.tagName);
      assert.deepEqual(await page.evaluate(wide), [], name);
      assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), 390, name);
    }
    await tab(page, "network");
    await node("bob").tap();
    await page.waitForSelector("#card:not([hidden])");
    assert.deepEqual(odd, []);
  },
};

let failures = 0;
const asked = process.argv[2] ?? "";
const chosen = Object.entries(tests).filter(([name]) => name.includes(asked));

async function run(name, test) {
  const own = [];
  const begun = Date.now();
  try {
    await cleanups.run(own, test);
    console.log(`ok    ${name} (${Date.now() - begun} ms)`);
  } catch (error) {
    failures += 1;
    console.log(`FAILED ${name}\n${error.stack}`);
  }
  for (const cleanup of own.toReversed()) await cleanup();
}

// Each core takes the next test.
const queue = chosen.values();
await Promise.all(Array.from({ length: availableParallelism() }, async () => {
  for (const [name, test] of queue) await run(name, test);
}));
await browser.close();
console.log(`${chosen.length - failures} of ${chosen.length} passed`);
process.exit(failures || chosen.length === 0 ? 1 : 0);
