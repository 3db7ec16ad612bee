// Takes the screenshots in docs/images from five real daemons. KITH_NODE names the program.

import { randomBytes } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { launch, Visit } from "./harness/browser.mjs";
import { Five } from "./harness/daemons.mjs";

const IMAGES = fileURLToPath(new URL("../../docs/images/", import.meta.url));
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

const five = await Five.start();
const browser = await launch();
try {
  await fill(five);
  for (const theme of ["light", "dark"]) await photograph(browser, five, theme);
} finally {
  await Promise.all([browser.close(), five.stop()]);
}
