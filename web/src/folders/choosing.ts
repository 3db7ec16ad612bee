// The tree in which the user chooses what to keep of an offered folder.

import { get } from "../api";
import { button, h, setText } from "../dom";
import { failureOf } from "../failure";
import type { FolderListing, ListedEntry } from "../shapes";
import { size, visible } from "../words";
import type { Choice } from "./choice";
import { silentLine } from "./words";

const PAGE = 200;

/** Adds the tree to the dialog that accepts an offer. `directory` is the input for its place. */
export function addTree(box: HTMLElement, offer: string, directory: HTMLInputElement, choice: Choice): void {
  const boxes = new Map<string, HTMLInputElement>();
  const summary = h("p", { class: "advice", role: "status" }, "Asking for the size…");
  const top = h("ul", {});
  let whole: FolderListing | undefined;
  const list = (more: Record<string, string>): Promise<FolderListing> => get(`folders/listing?${new URLSearchParams({ offer, ...more })}`);

  function update(): void {
    for (const [path, input] of boxes) {
      input.checked = choice.has(path);
      input.indeterminate = choice.isMixed(path);
    }
    if (!whole) return;
    const chosen = choice.bytes(whole.bytes);
    const free = whole.free_bytes;
    const missing = free === null ? 0 : chosen - free;
    const known = whole.unasked.length === 0 || whole.files > 0;
    summary.classList.toggle("warning", missing > 0 || whole.unasked.length > 0);
    setText(summary, [
      known ? `${size(chosen)} of ${size(whole.bytes)} will be downloaded.` : "The size is unknown.",
      free !== null && `${size(free)} are free there${missing > 0 ? `: ${size(missing)} too little` : ""}.`,
      silentLine(whole.unasked),
    ].filter(Boolean).join(" "));
  }

  function check(path: string, bytes: number, ...label: (Node | string)[]): HTMLElement {
    const input = h("input", { type: "checkbox", checked: choice.has(path), "data-choose": visible(path, 4096) });
    input.addEventListener("change", () => {
      choice.set(path, input.checked, bytes);
      update();
    });
    boxes.set(path, input);
    return h("label", { class: "check" }, input, ...label);
  }

  function row({ relative, kind, bytes }: ListedEntry): HTMLElement {
    const name = visible(relative.slice(relative.lastIndexOf("/") + 1), 120);
    const below = h("ul", { hidden: true });
    const opener = button("", "icon opener", () => {
      below.hidden = !below.hidden;
      opener.setAttribute("aria-expanded", String(!below.hidden));
      if (!below.hidden && !below.querySelector("input")) void fill(below, relative);
    }, { "aria-label": `Open ${name}`, "aria-expanded": "false", disabled: kind !== "directory" });
    return h("li", {}, h("div", {}, opener, check(relative, bytes, h("span", { class: "peer" }, name), h("span", { class: "numbers" }, size(bytes)))), below);
  }

  async function fill(into: HTMLElement, dir: string, after = ""): Promise<void> {
    const last = h("li", { class: "muted" }, "Loading…");
    into.lastElementChild?.remove();
    into.append(last);
    try {
      const { entries, next } = await list({ dir, after, limit: `${PAGE}` });
      last.replaceWith(...entries.map(row), next ? h("li", {}, button("Show more", "small", () => fill(into, dir, next))) : "");
    } catch (error) {
      last.replaceChildren(failureOf(error));
    }
    update();
  }

  async function measure(): Promise<void> {
    const to = directory.value.trim();
    const answer = await list({ limit: "1", to: /^(~|\/|[a-z]:)/i.test(to) ? to : "~" }).catch(failureOf);
    if (to !== directory.value.trim()) return measure();
    if (answer instanceof HTMLElement) summary.replaceChildren(answer);
    else whole = answer;
    update();
  }

  box.append(check("", 0, "Keep everything on this device. What is not checked can still be browsed."), h("div", { class: "tree" }, top), summary);
  directory.addEventListener("change", () => void measure());
  void measure();
  void fill(top, "");
}
