// The view of messages: the conversations, the search in them, or one open conversation.

import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { letters } from "../data";
import { RecipientField } from "../devices/picker";
import { letterNews } from "../live";
import { read } from "../operations";
import { useQuery } from "../query";
import { addressOf, go, parameter, replace } from "../route";
import type { Conversation } from "../shapes";
import { Loaded } from "../ui/failure";
import { Form, textIn } from "../ui/form";
import { Button, Hint, More, SearchField } from "../ui/parts";
import { ago, count, nameOf, time, visibleLines } from "../words";
import { excerpt, findMessages, type Hit, HITS_MAX } from "./find";
import { Newest } from "./newest";
import { NoticesSwitch } from "./notices";
import { Thread } from "./thread";

const CONTEXT_CHARACTERS = 200;
const CONVERSATIONS_MAX = 300;

function HitCard({ hit, wanted }: { hit: Hit; wanted: string }): VNode {
  // A conversation opens at its latest messages, so an old one must be readable here.
  const context = useSignal(CONTEXT_CHARACTERS);
  const [before, match, after] = excerpt(hit.text, wanted, context.value);
  return (
    <article class="item hit">
      <header>
        <a class="peer name" href={addressOf("letters", { with: hit.with })}>{hit.sent ? "To" : "From"} {nameOf({ id: hit.with, label: hit.label })}</a>
        <span class="numbers">{time(hit.atMs)}</span>
      </header>
      <p class="text peer">{visibleLines(before)}<mark>{visibleLines(match)}</mark>{visibleLines(after)}</p>
      {before + match + after !== hit.text && <Button class="small" onClick={() => (context.value = Infinity)}>Show all</Button>}
    </article>
  );
}

function Hits({ wanted }: { wanted: string }): VNode {
  const find = async (stopped: AbortSignal): Promise<Hit[]> => findMessages((await read("letters", { limit: 1 })).conversations, wanted, stopped);
  return (
    <div id="hits">
      <Loaded query={useQuery(wanted, find, () => letterNews.value)} waiting="Searching…">
        {(hits) => (
          <>
            <p class="muted summary" role="status">
              {hits.length > HITS_MAX ? `Showing the newest ${HITS_MAX} matches` : `${count(hits.length, "message")} found`}
            </p>
            <div class="list">{hits.slice(0, HITS_MAX).map((hit) => <HitCard key={`${hit.with} ${hit.id}`} hit={hit} wanted={wanted} />)}</div>
          </>
        )}
      </Loaded>
    </div>
  );
}

const ConversationCard = ({ one }: { one: Conversation }): VNode => (
  <Button class="item conversation" data-with={one.with} data-unread={one.unread > 0 || undefined} onClick={() => go("letters", { with: one.with })}>
    <strong class="peer">{nameOf({ id: one.with, label: one.label })}</strong>
    <span class="badge">{one.unread > 0 && `${one.unread} new`}</span>
    <span class="preview peer"><Newest conversation={one} /></span>
    <span class="muted">{one.received} received, {one.sent} sent{one.waiting > 0 && `, ${one.waiting} pending`} · {ago(one.last_ms)} ago</span>
  </Button>
);

function Conversations(): VNode {
  const all = letters.value?.conversations;
  return (
    <>
      {all?.length === 0 && <Hint>No messages yet. Messages are end-to-end encrypted, and are delivered when an offline device returns.</Hint>}
      <div class="list">{all?.slice(0, CONVERSATIONS_MAX).map((one) => <ConversationCard key={one.with} one={one} />)}</div>
      <More all={all?.length ?? 0} shown={CONVERSATIONS_MAX} />
    </>
  );
}

const search = (text: string): void => replace("letters", { search: text });

export function MessagesView(): VNode {
  const who = parameter("with");
  const wanted = parameter("search");
  return who ? <Thread key={who} who={who} /> : (
    <div>
      <div class="toolbar">
        <Form name="write-to" style="inline" action="Write" look="" send={async (data) => go("letters", { with: textIn(data, "to") })}>
          <RecipientField label="New message to" />
        </Form>
        <SearchField name="message-search" label="Search messages" value={wanted} onSearch={search} />
      </div>
      {wanted ? <Hits wanted={wanted} /> : <Conversations />}
      <NoticesSwitch />
    </div>
  );
}
