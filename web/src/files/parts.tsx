// What the cards of files and of transfers share.

import type { VNode } from "preact";
import { change } from "../query";
import type { FileRow } from "../shapes";
import { Button } from "../ui/parts";
import { attempt, copy } from "../ui/toast";
import { nameOf, size, visible } from "../words";

/** Where a file lies, with a way to copy that. */
export const Place = ({ path }: { path: string | undefined }): VNode | null => (!path ? null : (
  <p class="place" title={path}>
    <span class="peer">{visible(path, 400)}</span>
    <Button class="small copy-place" onClick={() => copy(path, "Path")}>Copy</Button>
  </p>
));

/** Who has got something of a file from here, and how fast. */
export const Receivers = ({ all }: { all: FileRow["receivers"] }): VNode => (
  <ul class="receivers">
    {all.map(({ id, label, bytes, bytes_per_second: rate }) => <li key={id}>to {nameOf({ id, label })}: {size(bytes)}{rate > 0 && `, ${size(rate)}/s`}</li>)}
  </ul>
);

/** Goes on with a download that was stopped. What has arrived is still there. */
export const resume = (ticket: string, out: string, name: string): unknown =>
  attempt(change("get", { ticket, out: out || null }), () => `Resumed ${name}`);
