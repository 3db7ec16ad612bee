// The addresses at which a browser reads the files of a folder, also those that only other devices have.

import { Refused, send } from "../api";
import { startDownload } from "../files/save";
import { call } from "../operations";
import type { Here } from "../shapes";
import { attempt } from "../ui/toast";

/** A browser drops downloads that follow each other too closely. */
const PAUSE_MS = 200;

/** A file. Without `content`, it is the current version. */
export interface Readable {
  path?: string | null;
  content?: string | null;
}

/** A file on this disk is read as it is there. */
export const readable = (path: string, { content, here }: { content: string | null; here?: Here }): Readable =>
  ({ path, content: here && here !== "none" ? null : content });

/** The request for a file, as `send` takes it. */
const contentRequest = ({ path, content }: Readable): string =>
  `folders/content?${new URLSearchParams({ path: path ?? "", ...(content ? { content } : {}) })}`;

/** Reads a range of a file, such as "0-99"; all of it if the range is empty. */
export async function readContent(file: Readable, range: string, signal: AbortSignal | null = null): Promise<ArrayBuffer> {
  const answer = await send(contentRequest(file), { signal, headers: range ? { Range: `bytes=${range}` } : {} });
  if (!answer.ok) throw new Refused((await answer.json()).error);
  return answer.arrayBuffer();
}

/** A key for addresses. Pictures and downloads are requested without the page key. */
export const keyOf = async (folder: string): Promise<string> => (await call("folders/key", { folder })).key;

export const addressOfContent = (file: Readable, key: string, inline = true): string =>
  `/api/v1/${contentRequest(file)}&inline=${inline}&key=${encodeURIComponent(key)}`;

export async function download(folder: string, files: readonly Readable[]): Promise<void> {
  const key = await attempt(keyOf(folder));
  if (key) files.forEach((file, at) => setTimeout(() => startDownload(addressOfContent(file, key, false)), at * PAUSE_MS));
}
