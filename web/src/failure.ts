// Shows an error of the daemon: what failed, why, the remedy, and the candidates for an ambiguous name.

import { Refused } from "./api";
import { button, h, muted } from "./dom";
import { nameOf, short, visible } from "./words";

/** `pick` is called with the id of the chosen candidate. */
export function failureOf(error: unknown, pick?: (id: string) => void): HTMLElement {
  const box = h("div", { class: "failure" });
  if (!(error instanceof Refused)) {
    box.append(h("strong", {}, "Unexpected error in the web UI"), h("p", {}, visible(error, 300)));
    return box;
  }
  const { what, why, try: remedy, candidates } = error.problem;
  box.append(h("strong", {}, visible(what, 300)), h("p", {}, visible(why, 600)));
  if (remedy) box.append(muted(`Try: ${visible(remedy, 400)}`));
  if (candidates?.length) {
    const choices = candidates.map((one) => {
      const words = `${nameOf(one)} (${short(one.id)})`;
      return pick ? button(words, "small", () => pick(one.id)) : h("li", {}, words);
    });
    box.append(h(pick ? "div" : "ul", { class: "candidates" }, ...choices));
  }
  return box;
}
