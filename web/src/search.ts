// Searches nodes by label, id, address or tag.

import type { NodeRow } from "./shapes";
import { nameOf, stateName } from "./words";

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
