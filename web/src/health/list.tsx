// Lists problems: on the dashboard, and on the cards of devices and folders.

import type { VNode } from "preact";
import { choose } from "../devices/selection";
import { Fixes } from "../folders/fixes";
import { me } from "../live";
import { change } from "../query";
import { go } from "../route";
import type { HealthProblem } from "../shapes";
import { open } from "../ui/dialog";
import { type Choices, FormDialog, Select, textIn } from "../ui/form";
import { Button } from "../ui/parts";
import { attempt, said } from "../ui/toast";
import { capitalized, visible } from "../words";
import { destinationOf, isNote, timesOf, titleOf } from "./problems";

const ROWS_MAX = 200;
const TEXT_MAX = 600;
/** In seconds. */
const DURATIONS: Choices = [["", "Until it ends"], ["86400", "For a day"], ["604800", "For a week"], ["2592000", "For 30 days"]];

/** Where a list stands. It has no button that leads there. */
type Place = "dashboard" | "device" | "folder";

function mute(problem: HealthProblem): void {
  const words = `${titleOf(problem)}: ${visible(problem.summary, 200)}. It stays listed, but this device no longer warns about it.`;
  async function send(data: FormData): Promise<void> {
    await change("problems/mute", { problem: problem.id, muted: true, for_s: Number(textIn(data, "for")) || null });
    said("Problem muted");
  }
  open(
    <FormDialog title="Mute problem" name="mute problem" words={words} action="Mute" send={send}>
      <Select name="for" label="Duration" choices={DURATIONS} />
    </FormDialog>,
  );
}

const unmute = ({ id }: HealthProblem): unknown => attempt(change("problems/mute", { problem: id, muted: false }), () => "Problem unmuted");

function Row({ problem, place }: { problem: HealthProblem; place: Place }): VNode {
  const to = destinationOf(problem, me.value);
  const show = (): void => ("device" in to ? choose(to.device) : go(to.view, to.query));
  return (
    <li data-problem={problem.kind} data-severity={problem.muted ? "muted" : problem.severity}>
      <div class="what">
        <p><strong class="peer">{titleOf(problem)}</strong> <span class="numbers">{timesOf(problem)}</span></p>
        <p class="text peer">{capitalized(visible(problem.text, TEXT_MAX))}</p>
        {problem.remedy && <p class="remedy peer">{capitalized(visible(problem.remedy, TEXT_MAX))}</p>}
        <Fixes all={problem.fixes} folder={problem.folder?.path ?? ""} />
      </div>
      <div class="buttons">
        {place !== ("device" in to ? "device" : "folder") && <Button class="small" data-fix="view" onClick={show}>{to.label}</Button>}
        {problem.muted
          ? <Button class="small unmute" onClick={() => unmute(problem)}>Unmute</Button>
          : problem.id && !isNote(problem) && <Button class="small mute" onClick={() => mute(problem)}>Mute…</Button>}
      </div>
    </li>
  );
}

export function Problems({ all, place }: { all: readonly HealthProblem[]; place: Place }): VNode {
  // Several rows can share an ID.
  const uses = new Map<string, number>();
  const keyOf = ({ id }: HealthProblem): string => `${id} ${uses.set(id, (uses.get(id) ?? 0) + 1).get(id)}`;
  return <ul class="problems">{all.slice(0, ROWS_MAX).map((problem) => <Row key={keyOf(problem)} problem={problem} place={place} />)}</ul>;
}
