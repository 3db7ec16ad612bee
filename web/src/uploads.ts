// Files of this computer that are handed over to kith, shared, and sent to somebody.

import { post, put, Refused, remove } from "./api";
import type { App } from "./app";
import { audienceField, recipientIn } from "./devices/picker";
import { formDialog } from "./dialog";
import { button, byId, h, keyed, partOf, setText } from "./dom";
import { bar, fillBar } from "./panels/parts";
import { sendPath } from "./send";
import type { Spooled, Upload } from "./shapes";
import { attempt, failed, noted, said } from "./toast";
import { count, size, visible } from "./words";

/** The first part is short, because the way to kith may be slow. */
const PART_MIN = 64 << 10;
const PART_MAX = 1 << 20;
/** A part should take about this long; kith waits for 5 s. */
const PART_MS = 400;
/** How often a part is sent again after the connection broke. */
const TRIES_MAX = 6;

interface Handed {
  number: number;
  file: File;
  /** Who gets it; empty: every device with its ticket. */
  to: string;
  done: number;
  /** The number of a public file at the daemon, once it has begun. */
  upload: number | null;
  stopped: boolean;
}

export class Uploads {
  readonly element = h("div", { class: "list uploads", hidden: true });
  #app: App | null = null;
  #waiting: Handed[] = [];
  #last = 0;
  #runs = false;
  #input = h("input", { type: "file", multiple: true, hidden: true, name: "files" });
  #chosen: (files: File[]) => void = () => undefined;

  constructor() {
    this.#input.addEventListener("change", () => {
      const files = Array.from(this.#input.files ?? []);
      this.#input.value = "";
      if (files.length) this.#chosen(files);
    });
    byId("panels").append(this.#input);
    addEventListener("beforeunload", (event) => this.#waiting.length > 0 && event.preventDefault());
  }

  begin(app: App): void {
    this.#app = app;
    this.#hearDrops();
  }

  /** Lets the user choose files. With a receiver they are sent at once, else it is asked who gets them. */
  choose(to = "", name = to): void {
    this.#chosen = (files) => (to ? this.#give(files, to, name) : this.#ask(files));
    this.#input.click();
  }

  #ask(files: readonly File[]): void {
    const app = this.#app as App;
    const title = files.length === 1 ? `Send ${visible(files[0]?.name, 80)}` : `Send ${files.length} files`;
    const words = `${size(files.reduce((sum, file) => sum + file.size, 0))} will be uploaded to the device that runs kith.`;
    formDialog(title, words, [audienceField(app)], "Send", async (data) => {
      const to = recipientIn(data);
      this.#give(files, to, app.devices().find(({ id }) => id === to)?.name ?? to);
    }, "share files");
  }

  #give(files: readonly File[], to: string, name: string): void {
    for (const file of files) this.#waiting.push({ number: (this.#last += 1), file, to, done: 0, upload: null, stopped: false });
    said(to ? `Sending ${count(files.length, "file")} to ${visible(name)}` : `Uploading ${count(files.length, "file")}`);
    this.#app?.showTab("files");
    this.#show();
    void this.#run();
  }

  async #run(): Promise<void> {
    if (this.#runs) return;
    this.#runs = true;
    for (let one = this.#waiting[0]; one; one = this.#waiting[0]) {
      try {
        await (one.to ? this.#send(one) : this.#share(one));
      } catch (error) {
        if (!one.stopped) failed(error);
      }
      this.#waiting = this.#waiting.filter((other) => other !== one);
      this.#show();
    }
    this.#runs = false;
  }

  /** The daemon keeps a sent file apart from the downloads, and only until it is received. */
  async #send(one: Handed): Promise<void> {
    const [number = 0n] = crypto.getRandomValues(new BigUint64Array(1));
    const append = (part: Blob): Promise<Spooled> => put(`spool?number=${number}&name=${encodeURIComponent(one.file.name)}&at=${one.done}`, part);
    await this.#putParts(one, append);
    if (one.stopped) return;
    const { path } = await append(new Blob());
    void attempt(sendPath(this.#app as App, one.to, path));
  }

  async #share(one: Handed): Promise<void> {
    const { upload } = await post<Upload>("uploads", { name: one.file.name, bytes: one.file.size });
    one.upload = upload;
    await this.#putParts(one, (part) => put(`uploads/${upload}?at=${one.done}`, part));
    if (!one.stopped) await post(`uploads/${upload}/share`);
  }

  async #putParts(one: Handed, putPart: (part: Blob) => Promise<unknown>): Promise<void> {
    const { file } = one;
    let length = PART_MIN;
    for (let tries = 0; one.done < file.size && !one.stopped; ) {
      const begun = performance.now();
      try {
        const part = file.slice(one.done, one.done + length);
        await putPart(part);
        one.done += part.size;
        tries = 0;
        const fast = performance.now() - begun < PART_MS;
        length = fast ? Math.min(length * 2, PART_MAX) : Math.max(length / 2, PART_MIN);
      } catch (error) {
        const broken = error instanceof Refused && error.problem.code === "unavailable";
        if (!broken || (tries += 1) > TRIES_MAX) throw error;
        await new Promise((wake) => setTimeout(wake, 500 * tries));
      }
      this.#show();
    }
  }

  #stop(one: Handed): void {
    one.stopped = true;
    if (one.upload !== null) void attempt(remove(`uploads/${one.upload}`), () => `Cancelled the upload of ${visible(one.file.name, 80)}`);
    if (one !== this.#waiting[0]) this.#waiting = this.#waiting.filter((other) => other !== one);
    this.#show();
  }

  #show(): void {
    this.element.hidden = this.#waiting.length === 0;
    keyed(this.element, this.#waiting, (one) => String(one.number), (one) =>
      h("article", { class: "item upload", "data-upload": one.number },
        h("header", {}, h("strong", { class: "peer name" }, visible(one.file.name, 80)), button("Cancel", "small stop", () => this.#stop(one))),
        bar(),
        h("p", { class: "numbers" })),
    (item, one) => {
      const percent = one.file.size ? Math.floor((100 * one.done) / one.file.size) : 100;
      fillBar(partOf(item, ".bar"), percent, visible(one.file.name, 80));
      setText(partOf(item, ".numbers"), `uploading · ${percent} % · ${size(one.done)} of ${size(one.file.size)}`);
    });
  }

  /** Files may be dropped anywhere on the page. */
  #hearDrops(): void {
    const hasFiles = (event: DragEvent): boolean => event.dataTransfer?.types.includes("Files") ?? false;
    const mark = (over: boolean): void => void document.body.classList.toggle("dropping", over);
    addEventListener("dragover", (event) => {
      if (!hasFiles(event)) return;
      event.preventDefault();
      mark(true);
    });
    addEventListener("dragleave", (event) => event.relatedTarget === null && mark(false));
    addEventListener("drop", (event) => {
      if (!hasFiles(event)) return;
      event.preventDefault();
      mark(false);
      const items = Array.from(event.dataTransfer?.items ?? []).filter((item) => item.kind === "file");
      const files = items.filter((item) => !item.webkitGetAsEntry()?.isDirectory).map((item) => item.getAsFile());
      if (files.length < items.length) noted("Directories cannot be uploaded. To send one, use “Send by path…” in Files.");
      const whole = files.filter((file) => file !== null);
      if (whole.length) this.#ask(whole);
    });
  }
}
