// Many tabs of one browser: it opens six connections to a host at most, and they have one stream of events together.

import assert from "node:assert/strict";
import { test } from "node:test";
import { suite } from "./harness/suite.mjs";
import { until } from "./harness/wait.mjs";

const world = suite();
const TABS = 7;

test("seven tabs live on one stream, also when the one that reads it is closed", world.page({ graph: true }, async (visit, t, five) => {
  const { context, page } = visit;
  let streams = 0;
  let most = 0;
  const count = (by) => (request) => {
    if (!request.url().endsWith("/api/v1/events")) return;
    streams += by;
    most = Math.max(most, streams);
  };
  context.on("request", count(1));
  context.on("requestfailed", count(-1));
  const tabs = [page];
  const states = (id) => Promise.all(tabs.map((tab) => tab.locator(`#picture [data-node="${id}"]`).getAttribute("data-state")));
  const all = (id, state) => until(`all see that ${id.slice(0, 8)} is ${state}`, async () => (await states(id)).every((one) => one === state), 30_000);
  while (tabs.length < TABS) {
    const tab = await context.newPage();
    await tab.goto(`${five.alice.origin}/#/network`, { timeout: 20_000 });
    tabs.push(tab);
    await until(`tab ${tabs.length} is live`, async () => (await tab.locator("#stream").getAttribute("data-stream")) === "live", 20_000);
    await until(`tab ${tabs.length} shows all`, async () => (await tab.locator("#picture [data-node]").count()) === 5, 20_000);
  }
  const answers = await Promise.all(tabs.map((tab) => tab.evaluate(() =>
    fetch("/api/v1/status", { headers: { "X-Kith-Page": localStorage.getItem("kith-page-key") }, signal: AbortSignal.timeout(15_000) }).then((answer) => answer.status))));
  assert.deepEqual(answers, Array(TABS).fill(200), "there are connections left for questions");
  assert.ok(most <= 2, `${most} streams at once`);

  await five.erin.kill();
  await all(five.erin.id, "failed");
  // The first tab reads the stream. Nobody who closes it tells the others.
  await tabs.shift().close();
  await five.erin.start();
  await all(five.erin.id, "alive");
  for (const tab of tabs) assert.equal(await tab.locator("#stream").getAttribute("data-stream"), "live");
  const [next] = tabs;
  await next.locator("#leave").click();
  await until("no tab is signed in any more", async () => (await Promise.all(tabs.map((tab) => tab.locator("#gate:not([hidden])").count()))).every((gates) => gates === 1), 20_000);
}));
