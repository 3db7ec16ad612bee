// How quick and how heavy the page is. The figures are printed; the bounds are some five times what is usual, so that
// a busy machine fails none of them and a page that became slow does.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { readdir, readFile } from "node:fs/promises";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { gzipSync } from "node:zlib";
import { Visit } from "./harness/browser.mjs";
import { suite } from "./harness/suite.mjs";
import { median, until } from "./harness/wait.mjs";

const PAINT_MS = 2500;
const DRAWN_MS = 5000;
const UPDATE_MS = 1000;
const FIRST_LOAD_KIB = 160;
const PAGE_KIB = 320;
const PAGE_GZIP_KIB = 124;
const NODES = 1000;

const world = suite();
const ms = (n) => `${n < 10 ? n.toFixed(1) : Math.round(n)} ms`;
const kib = (n) => `${(n / 1024).toFixed(1)} KiB`;

test("first paint, dashboard filled, weight", world.page({ enter: false }, async (visit, t, five) => {
  const { page } = visit;
  await page.addInitScript(() => {
    const observer = new MutationObserver(() => {
      if (document.querySelectorAll("[data-device]").length < 4) return;
      observer.disconnect();
      requestAnimationFrame(() => (globalThis.drawnAt = performance.now()));
    });
    observer.observe(document, { subtree: true, childList: true });
  });
  const bodies = new Map();
  page.on("response", (answer) => {
    if (!answer.url().includes("/api/")) bodies.set(answer.url(), answer.body());
  });
  const runs = [];
  for (let run = 0; run < 3; run += 1) {
    await page.goto("about:blank");
    await page.goto(await five.alice.link());
    const drawn = await until("the devices are listed", () => page.evaluate(() => globalThis.drawnAt), 20_000);
    const paints = await until("it was painted", () => page.evaluate(() => {
      const paints = Object.fromEntries(performance.getEntriesByType("paint").map(({ name, startTime }) => [name, startTime]));
      return "first-contentful-paint" in paints && paints;
    }));
    runs.push({ paint: paints["first-paint"], content: paints["first-contentful-paint"], drawn });
  }
  // about:blank is not the daemon's; that the page itself asks nobody else is looked at in all tests.
  visit.complaints = visit.complaints.filter((one) => one !== "asked elsewhere: about:blank");
  const of = (what) => runs.map((run) => run[what]);
  t.diagnostic(`first paint: ${ms(of("paint")[0])}, then ${ms(Math.min(...of("paint").slice(1)))} with what is in the cache`);
  t.diagnostic(`first content: ${ms(of("content")[0])}, then ${ms(Math.min(...of("content").slice(1)))}`);
  t.diagnostic(`load -> devices listed: ${ms(of("drawn")[0])}, then ${ms(Math.min(...of("drawn").slice(1)))}`);
  assert.ok(median(of("content")) < PAINT_MS);
  assert.ok(median(of("drawn")) < DRAWN_MS);

  const weigh = (what, files) => {
    const raw = files.reduce((sum, file) => sum + file.length, 0);
    const packed = files.reduce((sum, file) => sum + gzipSync(file, { level: 9 }).length, 0);
    t.diagnostic(`${what}: ${kib(raw)}, ${kib(packed)} with gzip, in ${files.length} files`);
    return [raw, packed];
  };
  const opened = await Promise.all(bodies.values());
  assert.ok(opened.length >= 3, "page, script and style were seen");
  const [firstLoad] = weigh("to open the page", opened);
  assert.ok(firstLoad < FIRST_LOAD_KIB * 1024);
  // The daemon serves this directory, and nothing else.
  const dist = new URL("../dist/", import.meta.url);
  const files = (await readdir(dist, { recursive: true })).filter((name) => name.includes("."));
  const [raw, packed] = weigh("the whole page", await Promise.all(files.map((name) => readFile(new URL(name, dist)))));
  assert.ok(raw < PAGE_KIB * 1024);
  assert.ok(packed < PAGE_GZIP_KIB * 1024);
}));

test("from a change in the daemon to the picture", world.page({ graph: true }, async (visit, t, five) => {
  const { page } = visit;
  const { id } = five.erin;
  const drawnAs = (state) => page.evaluate(([id, state]) => new Promise((done) => {
    const observer = new MutationObserver(() => {
      if (document.querySelector(`#picture [data-node="${id}"]`)?.dataset.state !== state) return;
      observer.disconnect();
      requestAnimationFrame(() => done(Date.now()));
    });
    observer.observe(document.querySelector("#picture"), { subtree: true, attributes: true, attributeFilter: ["data-state"] });
  }), [id, state]);
  const since = async () => (await five.alice.json("graph")).nodes.find((node) => node.id === id).since_ms;
  const delays = [];
  for (let round = 0; round < 3; round += 1) {
    for (const [state, act] of [["failed", () => five.erin.kill()], ["alive", () => five.erin.start()]]) {
      const drawn = drawnAs(state);
      await act();
      const at = await drawn;
      delays.push(at - await since());
    }
  }
  t.diagnostic(`state changed -> drawn: median ${ms(median(delays))}, most ${ms(Math.max(...delays))}, of ${delays.length}`);
  assert.ok(median(delays) < UPDATE_MS);

  await visit.tab("log");
  await page.waitForSelector("ol.log");
  const lines = page.evaluate(() => new Promise((done) => {
    const waits = [];
    const observer = new MutationObserver((changes) => {
      const now = Date.now();
      for (const { addedNodes } of changes) {
        for (const line of addedNodes) if (line.textContent.includes("measured")) waits.push(now - Date.parse(line.querySelector("time").dateTime));
      }
      if (waits.length < 10) return;
      observer.disconnect();
      done(waits);
    });
    observer.observe(document.querySelector("ol.log"), { childList: true });
  }));
  for (let n = 0; n < 10; n += 1) await five.bob.ask("shout", `measured ${n}`);
  const waits = await lines;
  t.diagnostic(`logged -> in the page: median ${ms(median(waits))}, most ${ms(Math.max(...waits))}, of ${waits.length}`);
  assert.ok(median(waits) < UPDATE_MS);
}));

/** The made-up daemon with so many nodes. */
async function mock(t, nodes) {
  const script = fileURLToPath(new URL("../mock/server.mjs", import.meta.url));
  const child = spawn(process.execPath, [script, "--nodes", String(nodes), "--port", "0", "--still"], { stdio: ["ignore", "pipe", "inherit"] });
  t.after(() => child.kill());
  process.once("exit", () => child.kill());
  return await new Promise((done, failed) => {
    child.stdout.once("data", (text) => done(String(text).trim()));
    child.once("exit", () => failed(new Error("the mock ended")));
  });
}

// Without a graphics card, the time of a frame depends mostly on the processor. So only the work is checked.
test("1,000 nodes are painted in batches while they settle or are dragged, and not at rest", async (t) => {
  const link = await mock(t, NODES);
  const visit = await Visit.open(world.browser, { origin: new URL(link).origin });
  const { page } = visit;
  await page.addInitScript(() => {
    globalThis.frames = [];
    let last = 0;
    const tick = (now) => {
      if (last) globalThis.frames.push(now - last);
      last = now;
      requestAnimationFrame(tick);
    };
    requestAnimationFrame(tick);
    globalThis.shapes = 0;
    globalThis.paintings = new Set();
    for (const name of ["stroke", "fill"]) {
      const paint = CanvasRenderingContext2D.prototype[name];
      CanvasRenderingContext2D.prototype[name] = function (...args) {
        globalThis.shapes += 1;
        globalThis.paintings.add(last);
        paint.apply(this, args);
      };
    }
  });
  const meter = await visit.context.newCDPSession(page);
  await meter.send("Performance.enable", { timeDomain: "threadTicks" });
  const spent = async () => (await meter.send("Performance.getMetrics")).metrics.find(({ name }) => name === "TaskDuration").value * 1000;
  /** Returns how many shapes a frame has painted on average. */
  const frames = async (what, work) => {
    const take = () => page.evaluate(() => [globalThis.frames.splice(0), globalThis.shapes]);
    const [, earlier] = await take();
    const before = await spent();
    await work();
    const cpu = (await spent()) - before;
    const [all, shapes] = await take();
    all.sort((a, b) => a - b);
    const at = (part) => all[Math.min(all.length - 1, Math.floor(all.length * part))];
    t.diagnostic(`1,000 nodes, ${what}: median ${ms(at(0.5))}, 95 of 100 within ${ms(at(0.95))}, most ${ms(at(1))}; ${ms(cpu / all.length)} of a processor each, of ${all.length}`);
    return (shapes - earlier) / all.length;
  };
  const assertBatched = (shapes) => assert.ok(shapes > 0 && shapes < NODES / 10, `${shapes} shapes in a frame`);
  const pass = (count) => page.evaluate((count) => new Promise((done) => {
    const tick = () => ((count -= 1) > 0 ? requestAnimationFrame(tick) : done());
    requestAnimationFrame(tick);
  }), count);
  await page.goto(link);
  await visit.tab("network");
  await until("a canvas draws", async () => (await page.locator("canvas.picture-canvas").count()) === 1, 20_000);
  await frames("settling", () => pass(40));
  // A fast machine may have settled before those frames, so this counts from the first painting.
  assertBatched(await page.evaluate(() => globalThis.shapes / globalThis.paintings.size));
  const { x, y, width, height } = await page.locator("#picture").boundingBox();
  const picture = async () => (await page.screenshot({ clip: { x, y, width, height: height - 100 } })).toString("base64");
  let before = "";
  const standsStill = () => until("the picture stands still", async () => {
    const last = before;
    before = await picture();
    return before === last;
  }, 60_000);
  await standsStill();
  assertBatched(await frames("dragged", async () => {
    await page.mouse.move(x + width / 2, y + 30);
    await page.mouse.down();
    for (let n = 0; n < 90; n += 1) await page.mouse.move(x + width / 2 + n, y + 30 + n);
    await page.mouse.up();
  }));
  assert.notEqual(await picture(), before, "it was dragged at all");
  await frames("zoomed", async () => {
    for (let n = 0; n < 30; n += 1) {
      await page.mouse.move(x + width / 2, y + height / 2);
      await page.mouse.wheel(0, n < 15 ? -60 : 60);
    }
  });
  await standsStill();
  // The links may be painted once more, a moment after the view has stopped.
  const rest = () => frames("at rest", () => pass(120));
  await until("nothing is painted at rest", async () => (await rest()) === 0, 20_000);
  await visit.shot("thousand");
  await visit.close();
});
