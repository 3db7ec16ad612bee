// The browser's part of partial.py.
//   photos DIRECTORY COUNT   writes photos of about 4 MB with Exif thumbnails
//   look DIRECTORY LINK      opens the folder's grid, and prints how many pictures it loads

import { writeFileSync } from "node:fs";
import { launch, Visit } from "../../../web/e2e/harness/browser.mjs";
import { noise, withThumbnail } from "../../../web/e2e/harness/media.mjs";

const QUIET_MS = 2000;
const [action, folder, argument] = process.argv.slice(2);
const browser = await launch();
const visit = await Visit.open(browser, { width: 1366, height: 800 });
const { page } = visit;

async function photos(count) {
  const photo = await noise(page, 2560);
  for (let number = 0; number < count; number += 1) writeFileSync(`${folder}/DSC_${1000 + number}.JPG`, withThumbnail(photo, await noise(page, 160)));
}

async function look(link) {
  const loading = new Set();
  page.on("request", (request) => request.url().includes("/folders/content") && loading.add(request));
  page.on("requestfinished", (request) => loading.delete(request));
  await visit.enter(link);
  await page.goto(`${new URL(link).origin}/#/folders?${new URLSearchParams({ folder, grid: 1 })}`);
  // Release 0.5.0 shows images.
  const pictures = page.locator(".grid canvas, .grid img[src]");
  await pictures.first().waitFor();
  let shown;
  do {
    shown = await pictures.count();
    await page.waitForTimeout(QUIET_MS);
  } while (loading.size > 0 || shown < (await pictures.count()));
  process.stdout.write(`${shown}\n`);
}

await { photos, look }[action](argument);
await browser.close();
