// What people come for, from the open page on, with the steps that each takes: on a wide screen, a small one and a
// phone, light and dark. A picture of each is left behind.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { ails } from "./harness/axe.mjs";
import { suite } from "./harness/suite.mjs";
import { until } from "./harness/wait.mjs";

const SIZES = [[1440, 900], [1024, 768], [390, 844]];
const LETTER_MS = 40_000;
const world = suite();

for (const [width, height] of SIZES) {
  // The colours do not depend on the width, so the middle one runs in one theme.
  for (const dark of width === 1024 ? [false] : [false, true]) {
    const name = `${width}-${dark ? "dark" : "light"}`;
    const options = { width, height, dark, phone: width < 500 };
    test(`the eleven journeys, ${name}`, { timeout: 240_000 }, world.page(options, (visit, t, five) => journeys(visit, t, five, name)));
  }
}

async function journeys(visit, t, five, name) {
  const { page } = visit;
  const dir = join(five.home, name);
  mkdirSync(dir);
  const taken = [];
  let steps = 0;
  const found = [];
  const step = async (action) => {
    steps += 1;
    await action();
  };
  const click = (selector) => step(() => page.locator(selector).first().click());
  const tab = (view) => step(() => visit.tab(view));
  const type = (selector, text) => step(() => page.locator(selector).fill(text));
  /** Ends a journey: its picture, what is wrong in it, and back to the beginning. */
  const arrived = async (journey) => {
    taken.push(`${journey}: ${steps}`);
    await until("nothing moves", () => page.evaluate(() => document.getAnimations().every((one) => one.playState !== "running")));
    await visit.shot(`journey-${name}-${String(taken.length).padStart(2, "0")}-${journey.replaceAll(" ", "-")}`);
    found.push(...(await ails(page)).found.map((one) => `${journey}: ${one}`));
    for (let n = 0; n < 3; n += 1) await page.keyboard.press("Escape");
    steps = 0;
  };
  const row = (node) => `tr[data-peer="${node.id}"]`;
  const files = (names) => names.map((file) => join(dir, file));

  await until("everyone is listed", async () => (await page.locator('[data-device][data-state="alive"]').count()) === 4);
  await arrived("see who is there");

  await tab("peers");
  await five.erin.kill();
  await page.waitForSelector(`${row(five.erin)}[data-state="failed"]`);
  await click(row(five.erin));
  await click("#card summary");
  await until("the reason is there", async () => (await page.locator("#card .evidence li").count()) > 0);
  await arrived("why someone is not");
  await five.erin.start();
  await page.waitForSelector(`${row(five.erin)}[data-state="alive"]`);

  const [film, notes] = files([`film-${name}.mkv`, `notes-${name}.txt`]);
  writeFileSync(film, randomBytes(3 << 20));
  writeFileSync(notes, "flour, eggs, milk\n");
  const ticket = (await five.alice.ask("share", film, "--progress", "none")).trim();
  await five.carol.ask("get", ticket, "--out", join(dir, `lake-${name}.mkv`), "--progress", "none");
  await tab("files");
  await until("what was given is counted", async () => /3\.0 MiB uploaded/.test(await page.locator(".file", { hasText: `film-${name}` }).first().textContent()), 40_000);
  const taker = page.locator(".file", { hasText: `film-${name}` }).locator(".receivers");
  await until("it says who has it", async () => /^to carol: 3\.0 MiB/.test(await taker.textContent()));
  await arrived("follow a transfer from both ends");

  await tab("peers");
  await click(row(five.bob));
  const chooser = page.waitForEvent("filechooser");
  await click('#card [data-action="send"]');
  await step(async () => (await chooser).setFiles(notes));
  const [letter] = await until("bob has the letter", async () => {
    const { letters } = await five.bob.json("pull");
    return letters.length && letters;
  }, LETTER_MS);
  assert.match(letter.text, /^notes.*\.txt \(18 B\)\nkith1/);
  await arrived("send a file to a person");

  const theirs = (await five.bob.ask("share", join(dir, `lake-${name}.mkv`), "--progress", "none")).trim();
  await five.bob.ask("push", "--to", five.alice.id, "--msg", `The film! (${name})\n${theirs}`, "--wait");
  await tab("letters");
  await click(`.conversation[data-with="${five.bob.id}"]`);
  const box = page.locator(".theirs", { hasText: `(${name})` }).locator("[data-shared]");
  await step(() => box.locator(".download").click());
  await until("it is here", async () => /received/.test(await box.textContent()), 40_000);
  const saved = page.waitForEvent("download");
  await step(() => box.locator(".save").click());
  assert.match((await saved).suggestedFilename(), /\.mkv$/);
  await arrived("get one");

  await tab("peers");
  await click(row(five.dave));
  await click('#card [data-action="letter"]');
  await type("form[name=letter] textarea", `lunch at twelve? (${name})`);
  await step(() => page.keyboard.press("Enter"));
  await until("it is delivered", async () => ["delivered", "read"].includes(await page.locator("li.mine").last().getAttribute("data-state")), LETTER_MS);
  await arrived("write");

  await page.locator(".thread .back").click();
  await five.carol.ask("push", "--to", five.alice.id, "--msg", `The backup ran. (${name})`, "--wait");
  await tab("letters");
  await click(`.conversation[data-with="${five.carol.id}"]`);
  await until("it can be read", async () => (await page.locator("li.theirs .text").last().textContent()).includes(name), LETTER_MS);
  await arrived("read");
  await page.locator(".thread .back").click();

  const { listen } = await five.carol.json("status");
  if (await page.isVisible("#show-controls")) await click("#show-controls");
  await click("#connect");
  await type("form[name=connect] [name=addr]", `kith connect ${listen[0]}`);
  await step(() => page.keyboard.press("Enter"));
  await until("it is said", async () => /Connected to/.test(await page.locator("#toasts").textContent()));
  await arrived("connect");

  await click("#connect");
  await page.waitForSelector("dialog .qr");
  await click("dialog .line button");
  await arrived("invite");

  await tab("peers");
  await click(row(five.dave));
  await click("#card .opener");
  await click('#card [data-action="ban"]');
  await click("dialog [name=yes]");
  await page.waitForSelector('#card [data-action="unban"]', { state: "attached" });
  await arrived("ban");
  await five.alice.ask("unban", five.dave.id);
  await page.waitForSelector(`${row(five.dave)}[data-state="alive"]`, { timeout: 40_000 });

  await tab("letters");
  await click(`.conversation[data-with="${five.carol.id}"]`);
  await click(".thread .delete-all");
  await visit.shot(`journey-${name}-delete-question`);
  await click("dialog [type=submit]");
  await page.locator(`.conversation[data-with="${five.carol.id}"]`).waitFor({ state: "detached" });
  await arrived("delete");

  t.diagnostic(`steps: ${taken.join(", ")}`);
  assert.equal([...new Set(found)].join("\n"), "", "axe-core finds nothing wrong");
}
