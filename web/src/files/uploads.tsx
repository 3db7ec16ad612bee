// Files of the browser's computer that are handed over to kith, to be sent or shared.

import { type Signal, signal } from "@preact/signals";
import { createRef, type VNode } from "preact";
import { useEffect } from "preact/hooks";
import { post, put, Refused, remove } from "../api";
import { RecipientField, recipientIn } from "../devices/picker";
import { deviceName } from "../live";
import { call } from "../operations";
import { go } from "../route";
import type { Spooled } from "../shapes";
import { open } from "../ui/dialog";
import { FormDialog } from "../ui/form";
import { Bar, Button } from "../ui/parts";
import { attempt, failed, noted, said } from "../ui/toast";
import { count, size, visible } from "../words";
import { sendPath } from "./send";

/** The first part is short, because the way to kith may be slow. */
const PART_MIN = 64 << 10;
const PART_MAX = 1 << 20;
/** A part should take about this long; kith waits for 5 s. */
const PART_MS = 400;
/** How often a part is sent again after the connection broke. */
const TRIES_MAX = 6;

interface Upload {
  file: File;
  /** Who gets it; empty for every device with its ticket. */
  to: string;
  done: Signal<number>;
  /** The number of a public file at the daemon, once it has begun. */
  number?: number;
}

/** The first is under way. One that is no longer listed stops. */
const queue = signal<readonly Upload[]>([]);
const input = createRef<HTMLInputElement>();
let recipient = "";
let isRunning = false;

const isWanted = (one: Upload): boolean => queue.value.includes(one);
const drop = (one: Upload): void => void (queue.value = queue.value.filter((other) => other !== one));

async function putParts(one: Upload, putPart: (part: Blob) => Promise<unknown>): Promise<void> {
  const { file, done } = one;
  let length = PART_MIN;
  for (let tries = 0; done.value < file.size && isWanted(one);) {
    const begun = performance.now();
    try {
      const part = file.slice(done.value, done.value + length);
      await putPart(part);
      done.value += part.size;
      tries = 0;
      length = performance.now() - begun < PART_MS ? Math.min(length * 2, PART_MAX) : Math.max(length / 2, PART_MIN);
    } catch (error) {
      const isBroken = error instanceof Refused && error.problem.code === "unavailable";
      if (!isBroken || (tries += 1) > TRIES_MAX) throw error;
      await new Promise((wake) => setTimeout(wake, 500 * tries));
    }
  }
}

/** The daemon keeps a sent file apart from the downloads, and only until it is received. */
async function send(one: Upload): Promise<void> {
  const [number = 0n] = crypto.getRandomValues(new BigUint64Array(1));
  const append = (part: Blob): Promise<Spooled> => put(`spool?number=${number}&name=${encodeURIComponent(one.file.name)}&at=${one.done.value}`, part);
  await putParts(one, append);
  if (isWanted(one)) void attempt(sendPath(one.to, (await append(new Blob())).path));
}

async function share(one: Upload): Promise<void> {
  one.number = (await call("uploads", { name: one.file.name, bytes: one.file.size })).upload;
  await putParts(one, (part) => put(`uploads/${one.number}?at=${one.done.value}`, part));
  if (isWanted(one)) await post(`uploads/${one.number}/share`);
}

async function run(): Promise<void> {
  isRunning = true;
  for (let [one] = queue.value; one; [one] = queue.value) {
    try {
      await (one.to ? send(one) : share(one));
    } catch (error) {
      if (isWanted(one)) failed(error);
    }
    drop(one);
  }
  isRunning = false;
}

function enqueue(files: readonly File[], to: string): void {
  queue.value = [...queue.value, ...files.map((file) => ({ file, to, done: signal(0) }))];
  said(to ? `Sending ${count(files.length, "file")} to ${deviceName(to)}` : `Uploading ${count(files.length, "file")}`);
  go("files");
  if (!isRunning) void run();
}

function cancel(one: Upload): void {
  drop(one);
  if (one.number !== undefined) void attempt(remove(`uploads/${one.number}`), () => `Cancelled the upload of ${visible(one.file.name, 80)}`);
}

/** Without a recipient, it asks who gets them. */
function take(files: readonly File[], to: string): void {
  if (files.length === 0) return;
  if (to) return enqueue(files, to);
  const title = files.length === 1 ? `Send ${visible(files[0]?.name, 80)}` : `Send ${files.length} files`;
  const words = `${size(files.reduce((sum, file) => sum + file.size, 0))} will be uploaded to the device that runs kith.`;
  open(
    <FormDialog title={title} name="share files" words={words} action="Send" send={async (data) => enqueue(files, recipientIn(data))}>
      <RecipientField orEvery />
    </FormDialog>,
  );
}

export function chooseFiles(to = ""): void {
  recipient = to;
  input.current?.click();
}

function onChosen(): void {
  if (!input.current) return;
  take([...(input.current.files ?? [])], recipient);
  input.current.value = "";
}

function onDrag(event: DragEvent): void {
  if (!event.dataTransfer?.types.includes("Files")) return;
  event.preventDefault();
  document.body.classList.toggle("dropping", event.type === "dragover" || (event.type === "dragleave" && event.relatedTarget !== null));
  if (event.type !== "drop") return;
  const items = [...event.dataTransfer.items].filter((item) => item.kind === "file");
  const files = items.filter((item) => !item.webkitGetAsEntry()?.isDirectory).flatMap((item) => item.getAsFile() ?? []);
  if (files.length < items.length) noted("Directories cannot be uploaded. To send one, use “Send by path…” in Files.");
  take(files, "");
}

/** Lets files be chosen, or dropped anywhere on the page. */
export function FileChooser(): VNode {
  useEffect(() => {
    const stopper = new AbortController();
    for (const name of ["dragover", "dragleave", "drop"] as const) addEventListener(name, onDrag, { signal: stopper.signal });
    addEventListener("beforeunload", (event) => queue.value.length > 0 && event.preventDefault(), { signal: stopper.signal });
    return () => stopper.abort();
  }, []);
  return <input ref={input} type="file" name="files" multiple hidden onChange={onChosen} />;
}

function UploadCard({ one }: { one: Upload }): VNode {
  const { file, done } = one;
  const percent = file.size ? Math.floor((100 * done.value) / file.size) : 100;
  return (
    <article class="item upload" data-upload>
      <header><strong class="peer name">{visible(file.name, 80)}</strong><Button class="small stop" onClick={() => cancel(one)}>Cancel</Button></header>
      <Bar percent={percent} label={visible(file.name, 80)} />
      <p class="numbers">uploading · {percent} % · {size(done.value)} of {size(file.size)}</p>
    </article>
  );
}

export const Uploads = (): VNode | null =>
  (queue.value.length === 0 ? null : <div class="list uploads">{queue.value.map((one) => <UploadCard key={one} one={one} />)}</div>);
