// Shows a file of a folder. The browser decodes pictures, sound and video; all else is plain text.

import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { lasting, useQuery } from "../query";
import { open, Sheet } from "../ui/dialog";
import { Loaded } from "../ui/failure";
import { Button, Muted } from "../ui/parts";
import { size, visible, visibleLines } from "../words";
import { addressOfContent, download, keyOf, type Readable, readContent } from "./content";

const TEXT_BYTES = 100_000;

export interface Previewed extends Readable {
  name: string;
  about: () => string;
  bytes: number;
  modified_ms: number;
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

const Text = ({ file }: { file: Previewed }): VNode => (
  <Loaded query={useQuery(null, async () => textOf(await beginning(file, TEXT_BYTES)), lasting)}>
    {(text) => (text === null ? <Muted>There is no preview of this kind of file. Download it instead.</Muted> : (
      <>
        <pre class="peer" tabIndex={0}>{visibleLines(text)}</pre>
        <Muted>{file.bytes > TEXT_BYTES ? `Only the first ${size(TEXT_BYTES)} are shown.` : !text && "The file is empty."}</Muted>
      </>
    ))}
  </Loaded>
);

/** An element does not say why it has failed, but a request does. */
const Undecoded = ({ file }: { file: Previewed }): VNode => (
  <Loaded query={useQuery(null, async () => (await beginning(file, 1)).byteLength, lasting)}>
    {() => <Muted>This browser cannot show the file. Download it instead.</Muted>}
  </Loaded>
);

function Media({ file, src }: { file: Previewed; src: string }): VNode {
  const hasFailed = useSignal(false);
  const element = useRef<HTMLVideoElement>(null);
  // A player that is only removed from the page keeps its connection.
  useLayoutEffect(() => {
    const player = element.current;
    return () => {
      player?.removeAttribute("src");
      player?.load();
    };
  }, []);
  const onError = (): void => void (hasFailed.value = true);
  if (hasFailed.value) return <Undecoded file={file} />;
  if (file.media_type?.startsWith("image/")) return <img src={src} alt={visible(file.name, 300)} onError={onError} />;
  const Player = (file.media_type?.startsWith("audio/") ? "audio" : "video") as "video";
  return <Player ref={element} src={src} controls preload="metadata" onError={onError} />;
}

const Content = ({ folder, file }: { folder: string; file: Previewed }): VNode =>
  <Loaded query={useQuery(folder, () => keyOf(folder), lasting)}>{(key) => <Media file={file} src={addressOfContent(file, key)} />}</Loaded>;

function Preview({ folder, first, all }: { folder: string; first: string; all: () => readonly Previewed[] }): VNode {
  const name = useSignal(first);
  const files = all();
  const at = files.findIndex((one) => one.name === name.value);
  const file = files[at];
  const turn = (step: number): void => void (name.value = files.at((at + step) % files.length)?.name ?? name.value);
  function onKeyDown({ key, target }: KeyboardEvent): void {
    const step = { ArrowLeft: -1, ArrowRight: 1 }[key];
    if (step && !(target instanceof HTMLMediaElement)) turn(step);
  }
  const buttons = (
    <>
      {files.length > 1 && <Button name="previous-file" onClick={() => turn(-1)}>Previous</Button>}
      {files.length > 1 && <Button name="next-file" onClick={() => turn(1)}>Next</Button>}
      {file && <Button name="download" onClick={() => download(folder, [file])}>Download</Button>}
    </>
  );
  return (
    <div onKeyDown={onKeyDown}>
      <Sheet title={visible(name.value, 300)} style="preview" buttons={buttons}>
        <Muted>{file?.about() ?? "This file is no longer in the list."}</Muted>
        {file && (
          <div key={JSON.stringify([file.path, file.content, file.bytes, file.modified_ms])} class="stage">
            {file.media_type ? <Content folder={folder} file={file} /> : <Text file={file} />}
          </div>
        )}
      </Sheet>
    </div>
  );
}

/** Opens the file with the name `first`. The arrow keys lead to the others. */
export const openPreview = (folder: string, first: string, all: () => readonly Previewed[]): void =>
  open(<Preview folder={folder} first={first} all={all} />);
