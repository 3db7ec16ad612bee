// Colours of round-trip times: five steps that also differ in brightness, and one for "unknown".

/** Upper limits of all steps but the last, in microseconds. */
const BOUNDS = [1_000, 10_000, 50_000, 150_000];
export const UNMEASURED = BOUNDS.length + 1;

export const STEPS: readonly { step: number; words: string }[] = [
  { step: 0, words: "< 1 ms" },
  { step: 1, words: "1–10" },
  { step: 2, words: "10–50" },
  { step: 3, words: "50–150" },
  { step: 4, words: "> 150 ms" },
  { step: UNMEASURED, words: "unknown" },
];

export function stepOf(rtt_us: number): number {
  if (!rtt_us) return UNMEASURED;
  const step = BOUNDS.findIndex((bound) => rtt_us < bound);
  return step < 0 ? BOUNDS.length : step;
}

const COLOURS = ["back", "text", "muted", "node", "node-line", "me", "suspect", "dead", "accent", "found"] as const;

/** The colours of the current theme for the canvas, which cannot use style sheets. */
export type Paint = Record<(typeof COLOURS)[number], string> & { rtt: string[] };

export function paintOf(element: HTMLElement): Paint {
  const style = getComputedStyle(element);
  const colour = (name: string): string => style.getPropertyValue(`--${name}`);
  const named = Object.fromEntries(COLOURS.map((name) => [name, colour(name)]));
  return { ...named, rtt: STEPS.map(({ step }) => colour(`rtt-${step}`)) } as Paint;
}
