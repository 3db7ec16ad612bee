// Mutes and unmutes a problem.

import { formDialog, textIn } from "../dialog";
import { call } from "../operations";
import type { HealthProblem } from "../shapes";
import { attempt, said } from "../toast";
import { visible } from "../words";
import { titleOf } from "./problems";

/** In seconds. */
const DURATIONS: [string, string][] = [["", "Until it ends"], ["86400", "For a day"], ["604800", "For a week"], ["2592000", "For 30 days"]];

export function mute(problem: HealthProblem, changed: () => void): void {
  const words = `${titleOf(problem)}: ${visible(problem.summary, 200)}. It stays listed, but this device no longer warns about it.`;
  formDialog("Mute problem", words, [{ name: "for", label: "Duration", choices: DURATIONS }], "Mute", async (data) => {
    const seconds = Number(textIn(data, "for"));
    await call("problems/mute", { problem: problem.id, muted: true, ...(seconds ? { for_s: seconds } : {}) });
    said("Problem muted");
    changed();
  });
}

export async function unmute({ id }: HealthProblem, changed: () => void): Promise<void> {
  await attempt(call("problems/mute", { problem: id, muted: false }), () => "Problem unmuted");
  changed();
}
