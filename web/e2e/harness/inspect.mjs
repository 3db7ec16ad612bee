// The screens on which views are tested, and what must hold on each.

import assert from "node:assert/strict";
import { ails } from "./axe.mjs";
import { until } from "./wait.mjs";

export const SCREENS = { desktop: {}, phone: { width: 390, height: 844, phone: true, dark: true } };

/** Checks that the view is accessible and fits the screen, and leaves a screenshot. */
export async function inspect(visit, name) {
  const { page } = visit;
  await page.evaluate(() => document.querySelectorAll(".toast > button").forEach((dismiss) => dismiss.click()));
  await until("nothing moves", () => page.evaluate(() => document.getAnimations().every((one) => one.playState !== "running")));
  await visit.shot(name);
  assert.deepEqual((await ails(page)).found, [], name);
  assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), page.viewportSize().width, name);
}
