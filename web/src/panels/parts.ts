// Small elements that several panels use.

import { button, h, keyed, setAttr, setText } from "../dom";
import type { Verdict } from "../health/verdict";
import type { FileRow } from "../shapes";
import { copy } from "../toast";
import { nameOf, short, size, visible } from "../words";

/** Shows a node's name with its short id. */
export function fillNode(cell: HTMLElement, id: string, label: string): void {
  if (!cell.firstElementChild) cell.append(h("span", { class: "peer" }), h("span", { class: "id" }));
  setText(cell.children[0] as Element, nameOf({ id, label }));
  setText(cell.children[1] as Element, short(id));
}

/** Shows a word in a coloured pill. */
export function fillPill(cell: HTMLElement, word: string, kind = word): void {
  if (!cell.firstElementChild) cell.append(h("span", { class: "pill" }));
  const pill = cell.firstElementChild as Element;
  setText(pill, word);
  setAttr(pill, "data-kind", kind);
}

export const fillVerdict = (cell: HTMLElement, { words, tone }: Verdict): void => fillPill(cell, words, tone);

/** Shows where a file lies, with a way to copy it. */
export function fillPlace(element: HTMLElement, path: string): void {
  if (!element.firstElementChild) {
    element.append(h("span", { class: "peer" }), button("Copy", "small copy-place", () => void copy(element.title, "Path")));
  }
  element.hidden = path === "";
  element.title = path;
  setText(element.firstElementChild as Element, visible(path, 400));
}

/** Shows who got something of a file from here, and how fast. */
export function fillReceivers(list: HTMLElement, receivers: FileRow["receivers"]): void {
  keyed(list, receivers, ({ id }) => id, () => h("li"), (item, { id, label, bytes, bytes_per_second: rate }) =>
    setText(item, `to ${nameOf({ id, label })}: ${size(bytes)}${rate ? `, ${size(rate)}/s` : ""}`));
}

/** A progress bar; `fillBar` sets its value. */
export const bar = (): HTMLElement => h("div", { class: "bar", role: "progressbar", "aria-valuemin": 0, "aria-valuemax": 100 }, h("div"));

export function fillBar(element: Element, percent: number, label: string): void {
  (element.firstElementChild as HTMLElement).style.width = `${percent}%`;
  setAttr(element, "aria-valuenow", String(percent));
  setAttr(element, "aria-label", label);
}

export const hint = (words: string): HTMLElement => h("p", { class: "muted hint" }, words);
