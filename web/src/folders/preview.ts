// Shows a file of a folder. The browser decodes pictures, sound and video; all else is shown as plain text.

import { sheet } from "../dialog";
import { button, h, muted, partOf, setText } from "../dom";
import { failureOf } from "../failure";
import { size, visible, visibleLines } from "../words";
import { addressOfContent, download, keyOf, type Readable, readContent } from "./content";

const TEXT_BYTES = 100_000;

export interface Previewed extends Readable {
  name: string;
  about: string;
  bytes: number;
  media_type?: string | null;
}

/** The first bytes of a file. */
const beginning = (file: Previewed, bytes: number): Promise<ArrayBuffer> => readContent(file, file.bytes > bytes ? `0-${bytes - 1}` : "");

/** The text of these bytes; null if they are none. The last character may be cut. */
function textOf(bytes: ArrayBuffer): string | null {
  try {
    const text = new TextDecoder("utf-8", { fatal: true }).decode(bytes, { stream: true });
    return text.includes("\0") ? null : text;
  } catch {
    return null;
  }
}

async function asText(file: Previewed): Promise<HTMLElement[]> {
  const text = textOf(await beginning(file, TEXT_BYTES));
  if (text === null) return [muted("There is no preview of this kind of file. Download it instead.")];
  const note = file.bytes > TEXT_BYTES ? `Only the first ${size(TEXT_BYTES)} are shown.` : text ? "" : "The file is empty.";
  return [h("pre", { class: "peer", tabindex: 0 }, visibleLines(text)), muted(note)];
}

async function asMedia(folder: string, file: Previewed, type: string, show: (work: Promise<HTMLElement[]>) => void): Promise<HTMLElement[]> {
  const src = addressOfContent(file, await keyOf(folder));
  // An element does not say why it has failed, but a request does.
  const onerror = (): void => show(beginning(file, 1).then(() => [muted("This browser cannot show the file. Download it instead.")]));
  if (type.startsWith("image/")) return [h("img", { src, alt: visible(file.name, 300), onerror })];
  return [h(type.startsWith("audio/") ? "audio" : "video", { src, controls: true, preload: "metadata", onerror })];
}

/** Opens one of these files. The arrow keys lead to the others. */
export function openPreview(folder: string, files: readonly Previewed[], first: number): void {
  let at = first;
  const about = muted();
  const stage = h("div", { class: "stage" });
  const back = button("Previous", "", () => turn(-1), { name: "previous-file", hidden: files.length < 2 });
  const forward = button("Next", "", () => turn(1), { name: "next-file", hidden: files.length < 2 });
  const dialog = sheet("", about, stage);
  dialog.classList.add("preview");
  partOf(dialog, ".buttons").prepend(back, forward, button("Download", "", () => download(folder, files[at] as Previewed), { name: "download" }));

  /** A player that is only removed from the page keeps its connection. */
  function clear(): void {
    const player = stage.querySelector<HTMLMediaElement>("audio, video");
    player?.removeAttribute("src");
    player?.load();
    stage.replaceChildren(muted("Loading…"));
  }

  function turn(step: number): void {
    at = (at + step + files.length) % files.length;
    const file = files[at] as Previewed;
    const show = (work: Promise<HTMLElement[]>): void =>
      void work.catch((error: unknown) => [failureOf(error)]).then((shown) => dialog.open && file === files[at] && stage.replaceChildren(...shown));
    setText(partOf(dialog, "h2"), visible(file.name, 300));
    setText(about, file.about);
    clear();
    show(file.media_type ? asMedia(folder, file, file.media_type, show) : asText(file));
  }

  dialog.addEventListener("keydown", (event) => {
    const step = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
    if (step && files.length > 1 && !(event.target instanceof HTMLMediaElement)) turn(step);
  });
  dialog.addEventListener("close", clear);
  turn(0);
}
