// Takes the screenshots in docs/images from five real daemons. KITH_NODE names the program.

import { randomBytes } from "node:crypto";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { launch, Visit } from "./harness/browser.mjs";
import { Five } from "./harness/daemons.mjs";
import { address, write } from "./harness/files.mjs";

const IMAGES = fileURLToPath(new URL("../../docs/images/", import.meta.url));
const THEMES = ["light", "dark"];
/** Changes that are further apart than 2 s get their own stops on the timeline. */
const BURST_MS = 3000;
const FOLDERS = { documents: ["budget.ods", "lease.pdf"], notes: ["todo.md"], photos: ["lake.jpg"] };

async function addFolder(daemon, name, files) {
  const path = join(daemon.home, daemon.name, name);
  mkdirSync(path, { recursive: true });
  for (const file of files) writeFileSync(join(path, file), randomBytes(file.endsWith(".md") ? 2000 : 1_500_000));
  return (await daemon.ask("folder", "add", path)).match(/kithfolder1\w+/)[0];
}

async function fill({ home, alice, bob, carol }) {
  for (const [name, files] of Object.entries(FOLDERS)) {
    await alice.ask("folder", "join", await addFolder(bob, name, files), join(home, name));
  }
  await addFolder(carol, "music", []);
  await carol.ask("folder", "share", "music", "--with", "alice");
  await bob.ask("push", "--to", "alice", "--msg", "The backup has finished.", "--wait");
}

async function photograph(browser, { alice }, theme) {
  const visit = await Visit.open(browser, { origin: alice.origin, dark: theme === "dark", height: 840 });
  const { page } = visit;
  await visit.enter(await alice.link());
  for (const shown of ["#health[data-kind=safe]", '#summary:has-text("3 of 3 folders")', "#dash-changes li >> nth=3", "[data-attention=offer]", ':text("The backup has finished.")']) {
    await page.waitForSelector(shown);
  }
  await page.screenshot({ path: `${IMAGES}page-${theme}.png`, animations: "disabled" });
  await page.setViewportSize({ width: 1280, height: 720 });
  await visit.graph();
  await page.screenshot({ path: `${IMAGES}graph-${theme}.png`, animations: "disabled" });
  await visit.close();
}

/** It comes last, because it changes the folders. */
async function photographTimeline(browser, { alice, home }) {
  const folder = join(home, "documents");
  const changes = [{ "taxes/2025.pdf": randomBytes(240_000), "taxes/2026.pdf": randomBytes(310_000) }, { "budget.ods": "overwritten" }];
  for (const files of changes) {
    await pause(BURST_MS);
    write(join(home, "bob/documents"), files);
    if (files === changes.at(-1)) rmSync(join(home, "bob/documents/taxes"), { recursive: true });
    await alice.ask("folder", "wait", folder);
  }
  for (const theme of THEMES) {
    const visit = await Visit.open(browser, { origin: alice.origin, dark: theme === "dark", height: 600 });
    const { page } = visit;
    await visit.enter(await alice.link());
    await page.goto(`${alice.origin}/${address("folders", { folder, at: Date.now() })}`);
    await page.waitForSelector('[name=stop]:not([max="0"])');
    await page.click("[name=earlier]");
    for (const name of ["taxes", "budget.ods"]) await page.check(`[data-entry="${name}"] input`);
    await page.screenshot({ path: `${IMAGES}timeline-${theme}.png`, animations: "disabled" });
    await visit.close();
  }
}

const five = await Five.start();
const browser = await launch();
try {
  await fill(five);
  for (const theme of THEMES) await photograph(browser, five, theme);
  await photographTimeline(browser, five);
} finally {
  await Promise.all([browser.close(), five.stop()]);
}
