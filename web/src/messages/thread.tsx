// A conversation, and the form for its next message.

import { signal, useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useEffect, useLayoutEffect, useRef } from "preact/hooks";
import { chooseFiles } from "../files/uploads";
import { letterNews, nodes } from "../live";
import { read } from "../operations";
import { change, isVisible, useQuery, writes } from "../query";
import { go, replace } from "../route";
import type { Exchanged } from "../shapes";
import { parseTickets, type Split } from "../tickets";
import { Alert } from "../ui/failure";
import { Button } from "../ui/parts";
import { useTask } from "../ui/task";
import { attempt, noted } from "../ui/toast";
import { nameOf, size, visible } from "../words";
import { askToDelete, Message } from "./message";

/** How many messages are shown at first, and how many each click adds. */
const PAGE = 200;
const SHOWN_MAX = 10_000;
/** Within this distance of the end, the newest message is in view. */
const END_PIXELS = 30;

/** What was typed and not sent, for each conversation. It lasts until the page is closed. */
const drafts = signal(new Map<string, string>());

const draftOf = (who: string): string => drafts.value.get(who) ?? "";
const setDraft = (who: string, text: string): void => void (drafts.value = new Map(drafts.value).set(who, text));
const isId = (who: string): boolean => /^[0-9a-f]{64}$/.test(who);

function textOf({ text, sent, body_base64: body }: Exchanged): string {
  return text ?? (sent && !body ? "(Text not stored on this device.)" : `(${size(((body?.length ?? 0) * 3) / 4)} of binary data)`);
}

interface Loaded {
  label: string;
  messages: { message: Exchanged; parts: Split }[];
  hasOlder: boolean;
}

/** A typed name has no conversation until a message has been sent to it. */
async function load(who: string, limit: number): Promise<Loaded> {
  if (!isId(who)) return { label: who, messages: [], hasOlder: false };
  const { label, letters, older } = await read("conversation/{who}", { who, limit });
  const splits = await parseTickets(letters.map(textOf));
  const messages = letters.map((message, at) => ({ message, parts: splits[at] as Split }));
  return { label, messages, hasOlder: Boolean(older) && letters.length === limit && limit < SHOWN_MAX };
}

function Compose({ who, onSent }: { who: string; onSent: () => void }): VNode {
  const task = useTask();
  const field = useRef<HTMLTextAreaElement>(null);
  useLayoutEffect(() => field.current?.focus(), []);

  async function send(to: string): Promise<void> {
    const text = draftOf(who);
    const sent = await change("letters", { to, text });
    // What was typed meanwhile stays.
    const rest = draftOf(who).startsWith(text) ? draftOf(who).slice(text.length) : draftOf(who);
    setDraft(who, rest);
    for (const warning of sent.warnings) noted(visible(warning, 300));
    if (sent.to !== who) replace("letters", { with: sent.to });
    onSent();
  }

  function onSubmit(event: Event): void {
    event.preventDefault();
    void task.run(() => send(who));
  }

  function onKeyDown(event: KeyboardEvent): void {
    // While a word is being composed, as in Japanese, Enter ends the word.
    if (event.key !== "Enter" || event.shiftKey || event.isComposing) return;
    event.preventDefault();
    field.current?.form?.requestSubmit();
  }

  return (
    <form name="letter" class="compose" onSubmit={onSubmit}>
      <textarea ref={field} name="text" rows={3} required maxLength={1_000_000} placeholder="Write a message" aria-label="Message"
        aria-describedby="letter-keys" enterkeyhint="send" value={draftOf(who)} onInput={(event) => setDraft(who, event.currentTarget.value)}
        onKeyDown={onKeyDown} />
      <div class="buttons">
        <button type="submit" class="primary" disabled={task.isBusy}>Send</button>
        <Button name="attach" onClick={() => chooseFiles(who)}>Send a file…</Button>
      </div>
      <p id="letter-keys" class="muted">Enter to send, Shift+Enter for a new line.</p>
      <Alert error={task.error} pick={(id) => task.run(() => send(id))} />
    </form>
  );
}

export function Thread({ who }: { who: string }): VNode {
  const limit = useSignal(PAGE);
  const query = useQuery(who, () => load(who, limit.value), () => [letterNews.value, writes.value, limit.value]);
  const { label = "", messages = [], hasOlder } = query.value ?? {};
  const name = isId(who) ? nameOf(nodes.value.get(who) ?? { id: who, label }) : visible(who);
  // The list is laid out from its end, so it stays there by itself, and scrolls to negative values.
  const scroller = useRef<HTMLDivElement>(null);
  const isAtEnd = useSignal(true);
  const acknowledged = useRef(new Set<string>());

  const isSeen = isVisible.value && isAtEnd.value;
  useEffect(() => {
    const unread = messages.map(({ message }) => message).filter((one) => !one.sent && !one.read && !acknowledged.current.has(one.id));
    if (!isSeen || unread.length === 0) return;
    for (const { id } of unread) acknowledged.current.add(id);
    void attempt(change("inbox/ack", { letters: unread.map(({ id }) => ({ id, from: who })) }));
  }, [query.value, isSeen]);

  return (
    <section class="thread">
      <header>
        <Button class="small back" onClick={() => go("letters")}>← All</Button>
        <h2 class="peer">{name}</h2>
        <Button class="small delete-all" onClick={() => askToDelete({ who, name })}>Delete…</Button>
      </header>
      <Alert error={query.error} />
      <div ref={scroller} class="scroller" role="log" aria-label="Messages" tabIndex={0}
        onScroll={(event) => (isAtEnd.value = event.currentTarget.scrollTop > -END_PIXELS)}>
        <ol class="letters">
          {messages.map(({ message, parts }) => <Message key={`${message.sent} ${message.id}`} who={who} name={name} message={message} parts={parts} />)}
        </ol>
        {hasOlder && <Button class="small earlier" onClick={() => (limit.value += PAGE)}>Show earlier messages</Button>}
      </div>
      <Compose who={who} onSent={() => scroller.current?.scrollTo(0, 0)} />
    </section>
  );
}
