// A conversation: received and sent letters, and the form for the next one.

import { get, post } from "../api";
import type { App } from "../app";
import { detailOf, followDeliveries, receive, stateOf } from "../deliveries";
import { formDialog } from "../dialog";
import { alertBox, button, externalLink, h, keyed, partOf, setAttr, setText } from "../dom";
import { failureOf } from "../failure";
import { icon } from "../icons";
import { splitLinks } from "../messages/links";
import { inWrittenOrder } from "../order";
import { save } from "../save";
import { joinFolder } from "../join";
import type { Polled } from "../poll";
import { replace } from "../route";
import { type FolderTicket, type Split, type Ticket, Tickets } from "../tickets";
import type { Correspondence, Deleted, Deliveries, Delivery, Inbox, Letter, OutboxEvent, Pushed, Received } from "../shapes";
import { copy, failed, noted, said } from "../toast";
import { count, nameOf, size, time, visible, visibleLines } from "../words";

/** Most letters that are shown; the newest ones. */
const SHOWN_MAX = 200;
/** Most successive requests, so that the newest letters are included. */
const ASKED_MAX = 20;
/** Most files of a letter that are shown as boxes. */
const FILES_MAX = 20;

/** What is shown of a letter that was sent. */
type Sent = Pick<Letter, "id" | "state" | "why" | "created_ms"> & Partial<Pick<Letter, "hops">>;
/** What is shown of one that came. */
type Came = Pick<Received, "id" | "created_ms" | "received_ms" | "order" | "request"> & Partial<Pick<Received, "text" | "body_base64">>;

interface Line {
  key: string;
  mine: boolean;
  /** When it was written. */
  at: number;
  /** Its place in the conversation: when it was written here, or when it arrived. */
  place: number;
  text: string;
  state: string;
  note: string;
}

export class Thread {
  readonly element = h("section", { class: "thread", hidden: true });
  #who = "";
  #title = h("h2", { class: "peer" });
  #lines = h("ol", { class: "letters", "aria-live": "polite", "aria-label": "Messages", tabindex: 0 });
  #problem = alertBox();
  #text = h("textarea", { name: "text", rows: 3, required: true, maxlength: 1_000_000, placeholder: "Write a message", "aria-label": "Message", "aria-describedby": "letter-keys", enterkeyhint: "send" });
  #send = h("button", { type: "submit", class: "primary" }, "Send");
  #received = new Map<string, Came>();
  #sent = new Map<string, Sent>();
  /** The letters that were there when the conversation was opened are known. */
  #whole = false;
  #tickets = new Tickets(() => this.show());
  #deliveries: Polled<Deliveries> | null = null;
  #asking = false;
  #again = false;

  constructor(
    readonly app: App,
    readonly back: () => void,
    readonly changed: () => void,
  ) {
    const attach = h("button", { type: "button", name: "attach", onclick: () => this.app.uploads.choose(this.#who, this.#name()) }, "Send a file…");
    const form = h("form", { name: "letter", class: "compose" }, this.#text, h("div", { class: "buttons" }, this.#send, attach),
      h("p", { id: "letter-keys", class: "muted" }, "Enter to send, Shift+Enter for a new line."), this.#problem);
    form.addEventListener("submit", (event) => {
      event.preventDefault();
      void this.#push();
    });
    this.#text.addEventListener("keydown", (event) => {
      // While a word is being composed, as in Japanese, Enter ends the word.
      if (event.key !== "Enter" || event.shiftKey || event.isComposing) return;
      event.preventDefault();
      if (!this.#send.disabled) form.requestSubmit();
    });
    this.element.append(
      h("header", {}, h("button", { type: "button", class: "small back", onclick: this.back }, "← All"), this.#title,
        h("button", { type: "button", class: "small delete-all", onclick: () => this.#delete(null, true) }, "Delete…")),
      this.#lines,
      form,
    );
  }

  open(who: string, sent: readonly Letter[]): void {
    this.#who = who;
    this.#received.clear();
    this.#sent.clear();
    this.#whole = false;
    this.#follow(who);
    this.element.hidden = false;
    this.#problem.replaceChildren();
    this.sent(sent);
    this.came();
    this.#text.focus();
  }

  #follow(who: string): void {
    const shown = (): boolean => this.#deliveries === polled && !document.hidden && this.element.offsetParent !== null;
    const polled: Polled<Deliveries> = followDeliveries(`deliveries?with=${encodeURIComponent(who)}`, (all) => [...all.sent, ...all.incoming], shown, () => this.#draw());
    this.#deliveries = polled;
  }

  close(): void {
    this.#who = "";
    this.element.hidden = true;
  }

  /** Updates the sent letters. */
  sent(letters: readonly Letter[]): void {
    for (const letter of letters) if (letter.to === this.#who) this.#sent.set(letter.id, letter);
    this.show();
  }

  turned(outbox: ReadonlyMap<string, OutboxEvent>): void {
    for (const [id, { state, why }] of outbox) {
      const letter = this.#sent.get(id);
      if (letter) this.#sent.set(id, { ...letter, state, why });
    }
    this.show();
  }

  /** Fetches new letters: they are lent by the daemon, shown, and only then acknowledged. */
  came(): void {
    // Letters that nobody can see are neither fetched nor acknowledged.
    if (!/^[0-9a-f]{64}$/.test(this.#who) || document.hidden) return;
    if (this.#asking) {
      this.#again = true;
      return;
    }
    this.#asking = true;
    void this.#read().finally(() => {
      this.#asking = false;
      if (this.#again) this.came();
      this.#again = false;
    });
  }

  async #read(): Promise<void> {
    const who = this.#who;
    try {
      if (!this.#whole) await this.#recall(who);
      const fresh = await this.#collect(who);
      if (fresh.length === 0 || who !== this.#who) return;
      await post("inbox/ack", { letters: fresh.map(({ id, from }) => ({ id, from })) });
      this.changed();
    } catch (error) {
      failed(error);
    }
  }

  /** Fetches what both sides have written. Unread letters are only shown when they are lent, so that no two readers show
   * them. */
  async #recall(who: string): Promise<void> {
    const { letters } = await get<Correspondence>(`conversation/${who}?limit=${SHOWN_MAX}`);
    if (who !== this.#who) return;
    this.#whole = true;
    for (const { id, sent, at_ms, created_ms = at_ms, order = 0, text, body_base64, state, why, read, request } of letters) {
      if (sent) {
        if (typeof text === "string") this.app.written.keep(id, text);
        if (!this.#sent.has(id)) this.#sent.set(id, { id, state: state ?? "sent", why, created_ms: at_ms });
      } else if (read) this.#received.set(`${who} ${id}`, { id, created_ms, received_ms: at_ms, order, request, ...(text != null && { text }), ...(body_base64 != null && { body_base64 }) });
    }
    this.show();
  }

  /** Fetches new letters and shows them. */
  async #collect(who: string): Promise<Received[]> {
    const all: Received[] = [];
    let after = 0;
    for (let asked = 0; asked < ASKED_MAX; asked += 1) {
      const { letters } = await get<Inbox>(`inbox?peek=false&after=${after}&limit=${SHOWN_MAX}&with=${who}`);
      if (who !== this.#who) return [];
      for (const letter of letters) this.#received.set(`${letter.from} ${letter.id}`, letter);
      all.push(...letters);
      after = letters.at(-1)?.seq ?? after;
      if (letters.length === 0 || all.length >= SHOWN_MAX) break;
    }
    const surplus = [...this.#received.keys()].slice(0, -SHOWN_MAX);
    for (const key of surplus) this.#received.delete(key);
    this.show();
    return all;
  }

  /** Letters were deleted somewhere: begins anew. */
  again(): void {
    if (!this.#who) return;
    this.#received.clear();
    this.#sent.clear();
    this.#whole = false;
    this.came();
  }

  /** Asks before a letter is deleted, or all of them. */
  #delete(ids: string[] | null, mine: boolean): void {
    const name = this.#name();
    const [title, words] = ids
      ? ["Delete this message?", "It is deleted on this device, with any of its files that you have not saved. A pending message is not sent."]
      : [`Delete the conversation with ${name}?`, "All sent and received messages are deleted on this device, with any received files that you have not saved."];
    const fields = mine ? [{ name: "everywhere", label: `Also delete on ${name}, if unread`, kind: "check" } as const] : [];
    const who = this.#who;
    const dialog = formDialog(title, words, fields, "Delete", async (data) => {
      const done = await post<Deleted>("letters/delete", { with: who, ...(ids && { letters: ids }), everywhere: data.get("everywhere") !== null });
      said(`${count(done.deleted, "message")} deleted${done.asked ? `; deletion requested on ${name}` : ""}`);
      if (ids) this.again();
      else this.back();
      this.changed();
    }, "delete letters");
    setAttr(partOf(dialog, "[type=submit]"), "class", "danger");
  }

  async #push(): Promise<void> {
    const text = this.#text.value;
    this.#send.disabled = true;
    this.#problem.replaceChildren();
    try {
      const letter = await post<Pushed>("letters", { to: this.#who, text });
      this.app.written.keep(letter.id, text);
      if (this.#who && this.#who !== letter.to) this.open(letter.to, []);
      replace("letters", { with: this.#who });
      this.#sent.set(letter.id, letter);
      this.#text.value = "";
      for (const warning of letter.warnings) noted(visible(warning, 300));
      this.show();
      this.changed();
    } catch (error) {
      const pick = (id: string): void => {
        this.#who = id;
        this.#follow(id);
        setText(this.#title, this.#name());
        void this.#push();
      };
      this.#problem.replaceChildren(failureOf(error, pick));
    } finally {
      this.#send.disabled = false;
    }
  }

  #name(): string {
    const node = this.app.store.state.nodes.get(this.#who);
    return node || /^[0-9a-f]{64}$/.test(this.#who) ? nameOf(node, this.#who) : visible(this.#who);
  }

  /** The reason for its state, or its relays. */
  #note({ why, hops }: Sent): string {
    const { nodes } = this.app.store.state;
    return why || (hops?.length ? `via ${hops.map((hop) => nameOf(nodes.get(hop), hop)).join(", ")}` : "");
  }

  show(): void {
    this.#draw();
    if (this.#lines.querySelector("[data-shared]")) this.#deliveries?.stale();
  }

  #file(box: HTMLElement, line: Line, ticket: Ticket): void {
    const all = this.#deliveries?.value;
    const delivery = (line.mine ? all?.sent : all?.incoming)?.find(({ message, file_id }) => message === idOf(line) && file_id === ticket.file_id);
    changeFile(this.app, box, line, ticket, delivery);
    partOf(box, ".download").onclick = () => void receive(this.#who, idOf(line), ticket.ticket);
  }

  #draw(): void {
    if (!this.#who) return;
    setText(this.#title, this.#name());
    const lines: Line[] = [];
    for (const { key, letter, place } of inWrittenOrder(this.#received)) {
      const text = letter.text ?? `(${size(((letter.body_base64?.length ?? 0) * 3) / 4)} of binary data)`;
      const note = letter.request ? "from an unknown device" : "";
      lines.push({ key, mine: false, at: Math.min(letter.created_ms, letter.received_ms), place, text, state: "", note });
    }
    for (const [key, letter] of this.#sent) {
      const text = this.app.written.get(key) ?? "(Text not stored on this device.)";
      lines.push({ key, mine: true, at: letter.created_ms, place: letter.created_ms, text, state: letter.state, note: this.#note(letter) });
    }
    lines.sort((a, b) => a.place - b.place);
    const before = this.#lines.childElementCount;
    keyed(this.#lines, lines.slice(-SHOWN_MAX), (line) => line.key, makeLine, (item, line) => changeLine(item, line, this.#tickets.of(line.text), (box, ticket) => this.#file(box, line, ticket), () => this.#delete([idOf(line)], line.mine)));
    if (this.#lines.childElementCount > before) this.#lines.scrollTop = this.#lines.scrollHeight;
  }
}

const idOf = (line: Line): string => line.key.split(" ").at(-1) ?? "";

function makeLine(line: Line): HTMLLIElement {
  return h("li", { class: line.mine ? "mine" : "theirs", "data-letter": idOf(line) },
    h("p", { class: "text peer" }), h("div", { class: "shared" }), h("div", { class: "shared folders" }), h("p", { class: "numbers" }, h("span"), h("span", { class: "pill" }), h("span"),
      button(icon("copy"), "icon copy", undefined, { "aria-label": "Copy this message", title: "Copy this message" }),
      h("button", { type: "button", class: "icon delete", "aria-label": "Delete this message", title: "Delete this message" }, icon("close"))));
}

function fillText(element: HTMLElement, text: string): void {
  if (element.textContent === text) return;
  element.replaceChildren(...splitLinks(text).map((part) => (typeof part === "string" ? part : externalLink(part.href, part.text))));
}

function changeLine(item: HTMLLIElement, line: Line, found: Split, fillFile: (box: HTMLElement, ticket: Ticket) => void, remove: () => void): void {
  partOf(item, ".delete").onclick = remove;
  // As it is shown, so that no hidden control character reaches a terminal.
  partOf(item, ".copy").onclick = () => void copy(visibleLines(found.rest || line.text, Infinity), "Message");
  fillText(partOf(item, ".text"), visibleLines(found.rest));
  const shared = partOf(item, ".shared");
  keyed(shared, found.files.slice(0, FILES_MAX), (ticket) => ticket.file_id, makeFile, fillFile);
  keyed(partOf(item, ".folders"), found.folders.slice(0, FILES_MAX), ({ ticket }) => ticket, makeFolder, () => undefined);
  const [at, pill, note] = Array.from(item.querySelectorAll(".numbers > span")) as [Element, Element, Element];
  setText(at, time(line.at));
  setText(pill, line.state);
  setAttr(pill, "data-kind", line.state || null);
  setText(note, visible(line.note, 300));
  setAttr(item, "data-state", line.state || null);
}

/** A folder whose ticket is in a letter. */
const makeFolder = (ticket: FolderTicket): HTMLElement =>
  h("div", { "data-shared-folder": visible(ticket.name, 80) }, h("strong", {}, "Shared folder"), h("span", { class: "muted peer" }, visible(ticket.name, 80)),
    h("button", { type: "button", class: "small", onclick: () => joinFolder(ticket) }, "Join…"));

/** A file whose ticket is in a letter. */
function makeFile({ file_id: file, bytes }: Ticket): HTMLElement {
  return h("div", { "data-shared": file },
    h("strong", { class: "peer name" }), h("span", {}, bytes ? size(bytes) : ""), h("span", { class: "pill" }), h("span", { class: "muted" }),
    h("button", { type: "button", class: "small download" }, "Download"),
    h("button", { type: "button", class: "small save", hidden: true }, "Download in browser"));
}

/** Without a delivery, nothing is claimed: the message is old, or passes on another device's ticket. */
function changeFile(app: App, box: HTMLElement, { mine }: Line, { file_id: file }: Ticket, delivery?: Delivery): void {
  const { files, transfers } = app.store.state;
  const row = files.get(file);
  const here = row !== undefined && row.served && !row.unfinished;
  const running = [...transfers.values()].some((one) => one.file_id === file && !["done", "failed", "stopped"].includes(one.phase));
  const pill = partOf(box, ".pill");
  pill.hidden = !delivery;
  setText(pill, delivery ? stateOf(delivery) : "");
  setAttr(pill, "data-kind", pill.textContent || null);
  setText(partOf(box, ".name"), visible(row?.name || delivery?.name, 80) || "File");
  setText(partOf(box, ".muted"), delivery ? detailOf(delivery) : "");
  partOf(box, ".download").hidden = mine || running || (here && (delivery?.state ?? "received") === "received");
  const keep = partOf(box, ".save");
  keep.hidden = !here;
  keep.onclick = () => void save(row?.path ?? "", visible(row?.name, 80));
}
