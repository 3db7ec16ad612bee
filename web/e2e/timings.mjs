// Times the views for scripts/bench.sh: node timings.mjs LINK FOLDER DIRECTORY PID IDLE_SECONDS.
// Prints JSON with the seconds of each view, and the daemon's processor seconds for an idle tab.

import { readFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { launch } from "./harness/browser.mjs";
import { address } from "./harness/files.mjs";
import { median } from "./harness/wait.mjs";

const ROUNDS = 5;
/** Lets the daemon finish the requests of the view before. */
const REST_MS = 1500;
const [link, folder, dir, pid, idleSeconds] = process.argv.slice(2);

/** Each has its address, and what must be there. */
const VIEWS = {
  folders: ["#/folders", "[data-folder]"],
  "a folder's files": [address("folders", { folder }), "[data-entry]"],
  timeline: [address("folders", { folder, at: Date.now() }), "[data-entry]"],
  devices: ["#/devices", "tr[data-peer]"],
  messages: ["#/messages", "form[name=write-to]"],
  files: ["#/files", "[name=share-path]"],
  network: ["#/network", "[data-node]"],
  settings: ["#/settings", ".setting"],
  dashboard: ["#/", "#dash-changes li"],
};

/** The seconds from a change of the address to the end of the frame that shows the view. */
const time = (page, view) => page.evaluate(([hash, selector]) => new Promise((done) => {
  const begun = performance.now();
  const look = () => (document.querySelector(selector)?.checkVisibility() ? setTimeout(() => done((performance.now() - begun) / 1000)) : requestAnimationFrame(look));
  addEventListener("hashchange", () => requestAnimationFrame(look), { once: true });
  location.hash = hash;
}), view);

/** The user and system times follow the name as its 12th and 13th field, in hundredths. */
function processorSeconds() {
  const [user, system] = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ").at(-1).split(" ").slice(11, 13);
  return (Number(user) + Number(system)) / 100;
}

async function idle() {
  await pause(REST_MS);
  const before = processorSeconds();
  await pause(idleSeconds * 1000);
  return processorSeconds() - before;
}

const figures = { "idle, no tab": await idle() };
const browser = await launch();
try {
  const page = await browser.newPage({ viewport: { width: 1280, height: 800 } });
  await page.goto(link);
  await page.waitForSelector("[data-summary]");
  figures["idle tab"] = await idle();
  const times = Object.fromEntries(Object.keys(VIEWS).map((name) => [name, []]));
  for (let round = 0; round < ROUNDS; round += 1) {
    for (const [name, view] of Object.entries(VIEWS)) {
      times[name].push(await time(page, view));
      await pause(REST_MS / ROUNDS);
    }
  }
  figures["a directory with all files: first rows"] = await time(page, [address("folders", { folder, dir }), "[data-entry]"]);
  await time(page, VIEWS.dashboard);
  await pause(REST_MS);
  figures["the same: all rows"] = await time(page, [address("folders", { folder, dir }), "[name=select-all]:enabled"]);
  for (const [name, all] of Object.entries(times)) figures[name] = median(all);
} finally {
  await browser.close();
}
console.log(JSON.stringify(figures));
