// The search field of Messages, and its results.

import { button, h, setText } from "../dom";
import { failureOf } from "../failure";
import { read } from "../operations";
import { addressOf, replace } from "../route";
import { count, nameOf, time, visibleLines } from "../words";
import { excerpt, findMessages, type Hit, HITS_MAX } from "./find";

/** The pause in typing after which the search starts. */
const TYPING_MS = 250;
const CONTEXT_CHARACTERS = 200;

function hitCard(hit: Hit, wanted: string): HTMLElement {
  const text = h("p", { class: "text peer" });
  const fill = (context: number): void => {
    const [before, match, after] = excerpt(hit.text, wanted, context);
    text.replaceChildren(visibleLines(before), h("mark", {}, visibleLines(match)), visibleLines(after));
  };
  // A conversation shows only its latest messages, so an old one must be readable here.
  const expand = button("Show all", "small", () => {
    fill(Infinity);
    expand.remove();
  });
  fill(CONTEXT_CHARACTERS);
  return h("article", { class: "item hit" },
    h("header", {},
      h("a", { class: "peer name", href: addressOf("letters", { with: hit.with }) }, `${hit.sent ? "To" : "From"} ${nameOf({ id: hit.with, label: hit.label })}`),
      h("span", { class: "numbers" }, time(hit.atMs))),
    text, excerpt(hit.text, wanted, CONTEXT_CHARACTERS).join("") !== hit.text && expand);
}

export class MessageSearch {
  readonly input = h("input", { type: "search", name: "message-search", maxlength: 256, placeholder: "Search messages", "aria-label": "Search messages" });
  #status = h("p", { class: "muted summary", role: "status" });
  #hits = h("div", { class: "list" });
  readonly results = h("div", { id: "hits", hidden: true }, this.#status, this.#hits);
  #running = new AbortController();

  /** `replaced` is hidden while there is a search text. */
  constructor(readonly replaced: HTMLElement) {
    this.input.addEventListener("input", () => {
      replace("letters", { search: this.input.value.trim() });
      this.run();
    });
  }

  run(): void {
    const wanted = this.input.value.trim();
    this.#running.abort();
    this.#running = new AbortController();
    const { signal } = this.#running;
    this.results.hidden = !wanted;
    this.replaced.hidden = Boolean(wanted);
    this.#hits.replaceChildren();
    setText(this.#status, "Searching…");
    if (wanted) setTimeout(() => signal.aborted || this.#find(wanted, signal), TYPING_MS);
  }

  async #find(wanted: string, signal: AbortSignal): Promise<void> {
    try {
      const { conversations } = await read("letters", { limit: 1 });
      const hits = await findMessages(conversations, wanted, signal);
      if (signal.aborted) return;
      setText(this.#status, hits.length > HITS_MAX ? `Showing the newest ${HITS_MAX} matches` : `${count(hits.length, "message")} found`);
      this.#hits.replaceChildren(...hits.slice(0, HITS_MAX).map((hit) => hitCard(hit, wanted)));
    } catch (error) {
      if (signal.aborted) return;
      setText(this.#status, "The search failed");
      this.#hits.replaceChildren(failureOf(error));
    }
  }
}
