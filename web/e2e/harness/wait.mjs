// Waiting for what is to come: nothing here sleeps for a fixed time and hopes.

import { isDeepStrictEqual } from "node:util";

const POLL_MS = 20;

/** The first value of `look` that is true; fails with `what`, and what was seen last, after `ms`. */
export async function until(what, look, ms = 10_000) {
  const end = Date.now() + ms;
  let seen;
  for (;;) {
    try {
      const value = await look();
      if (value) return value;
      seen = value;
    } catch (error) {
      seen = error;
    }
    if (Date.now() > end) throw new Error(`not within ${ms} ms: ${what}; seen last: ${shown(seen)}`);
    await new Promise((wake) => setTimeout(wake, POLL_MS));
  }
}

function shown(value) {
  if (value instanceof Error) return value.message.split("\n")[0];
  return JSON.stringify(value) ?? String(value);
}

export function median(values) {
  const sorted = [...values].sort((a, b) => a - b);
  return sorted[Math.floor(sorted.length / 2)];
}

/** Waits until a locator's elements have these texts. A dialog may open only when its code has loaded. */
export async function hasTexts(locator, expected, what = "the texts") {
  await until(what, async () => {
    const texts = await locator.allTextContents();
    if (isDeepStrictEqual(texts, expected)) return true;
    throw new Error(`${JSON.stringify(texts)} instead of ${JSON.stringify(expected)}`);
  });
}
