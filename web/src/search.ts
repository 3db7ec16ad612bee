// Searches nodes by label, id, address or tag. Highlights all matches and moves to the best one.

import type { App } from "./app";
import { h, setText } from "./dom";
import type { NodeRow } from "./shapes";
import { announce } from "./toast";
import { count, nameOf, stateName } from "./words";

/** What the search looks at. */
export type Searched = Pick<NodeRow, "id" | "label" | "addrs" | "tags"> & { state: string };

const NO_MATCH = 9;

/** A node's tags as `key=value`. */
export const tagsOf = (node?: Pick<NodeRow, "tags">): string[] => Object.entries(node?.tags ?? {}).map((tag) => tag.join("="));

/** Whether each word is a whole tag of the node, or `key=` for any value. */
function hasTags(node: Searched, wanted: string): boolean {
  const tags = tagsOf(node).map((tag) => tag.toLowerCase());
  return wanted.split(/[ ,]+/).every((word) => tags.some((tag) => (word.endsWith("=") ? tag.startsWith(word) : tag === word)));
}

/** How well a node matches a text in lower case: 0 is best. */
function rankOf(node: Searched, wanted: string): number {
  const label = node.label.toLowerCase();
  if (label === wanted) return 0;
  if (label.startsWith(wanted)) return 1;
  if (node.id.startsWith(wanted)) return 2;
  if (label.includes(wanted) || nameOf(node).toLowerCase().includes(wanted)) return 3;
  return hasTags(node, wanted) || node.addrs.some((addr) => addr.includes(wanted)) || [node.state, stateName(node.state)].includes(wanted) ? 4 : NO_MATCH;
}

/** Whether a node matches the text. All match an empty one. */
export function matches(node: Searched, words: string): boolean {
  const wanted = words.trim().toLowerCase();
  return !wanted || rankOf(node, wanted) < NO_MATCH;
}

/** Matching nodes, best first: labels that start with the text, then the others. */
export function search(nodes: Iterable<NodeRow>, words: string): NodeRow[] {
  const wanted = words.trim().toLowerCase();
  if (!wanted) return [];
  return [...nodes]
    .map((node) => ({ node, rank: rankOf(node, wanted) }))
    .filter((one) => one.rank < NO_MATCH)
    .sort((a, b) => a.rank - b.rank || (a.node.label < b.node.label ? -1 : 1))
    .map((one) => one.node);
}

export function searchBox(app: App): HTMLElement {
  const input = h("input", { type: "search", id: "search", name: "search", placeholder: "Find", "aria-label": "Find a device", autocomplete: "off", spellcheck: "false" });
  const words = h("span", { class: "found-words", "aria-hidden": "true" });
  let fits: NodeRow[] = [];
  let at = 0;
  const find = (): void => {
    fits = search(app.store.state.nodes.values(), input.value);
    at = 0;
    const asked = input.value.trim() !== "";
    app.find(input.value);
    setText(words, asked ? String(fits.length) : "");
    if (asked) announce(fits[0] ? `${count(fits.length, "device")}: ${nameOf(fits[0])}` : "No matching devices");
    if (fits[0]) app.picture?.view.centre(fits[0].id);
  };
  input.addEventListener("input", find);
  input.addEventListener("keydown", (event) => {
    if (event.key === "Enter" && fits.length) {
      const node = fits[at % fits.length];
      at += 1;
      if (!node) return;
      app.picture?.view.centre(node.id);
      app.choose(node.id);
    } else if (event.key === "Escape") {
      input.value = "";
      find();
      input.blur();
      event.stopPropagation();
    }
  });
  return h("span", { class: "search", role: "search" }, input, words);
}
