//! Handles requests from the API about letters.

use std::time::Instant;

use actix::{
    ActorFutureExt, Context, Handler, MessageResult, ResponseActFuture, ResponseFuture, WrapFuture,
};
use kith_base::text::variant_name;
use kith_mail::event::{AskId, Event, PushError};
use kith_mail::rows::OutLetter;
use kith_store::database::DbError;
use kith_store::letters::LetterStore;
use tokio::sync::oneshot;

use super::super::messages::{
    Acknowledge, ConversationLetter, ConversationPage, ConversationWanted, FiguresWanted,
    LetterWanted, Letters, LettersWanted, MailFigures, Portion, Pull, Push, Refused, Relays,
    RelaysWanted, Wanted,
};
use super::{Courier, wall_clock};

const CONVERSATIONS_MAX: usize = 1000;

pub(super) fn refused(why: impl ToString) -> Refused {
    Refused { why: why.to_string() }
}

pub(super) fn gone() -> Refused {
    refused("the message service is restarting; try again")
}

pub(super) fn unreadable(error: &DbError) -> Refused {
    refused(format!("cannot read the messages: {error}"))
}

impl Courier {
    /// Answers the caller of a `push`: the letter is on the disk, or was refused.
    pub(super) fn pushed(
        &mut self,
        ask: AskId,
        result: Result<OutLetter, PushError>,
        ctx: &mut Context<Self>,
    ) {
        let Some(asker) = self.askers.remove(&ask) else { return };
        match result {
            Err(PushError::Before(id)) => {
                let call = move |store: &LetterStore| store.letter(&id);
                self.ports.reader.run(ctx, call, |_, found, _| {
                    let answer = match found {
                        Ok(Some(letter)) => Ok(letter),
                        Ok(None) => {
                            Err(refused("it was already sent, and is no longer in the history"))
                        }
                        Err(error) => Err(unreadable(&error)),
                    };
                    // The caller may have stopped waiting.
                    let _ = asker.send(answer);
                });
            }
            result => {
                let _ = asker.send(result.map_err(refused));
            }
        }
    }
}

impl Handler<Push> for Courier {
    type Result = ResponseFuture<Result<OutLetter, Refused>>;

    fn handle(&mut self, Push(draft): Push, ctx: &mut Context<Self>) -> Self::Result {
        let (asker, answer) = oneshot::channel();
        self.next_ask += 1;
        let ask = self.next_ask;
        self.askers.insert(ask, asker);
        // The machine may have slept, or its clock may have been set, since the last reading.
        self.handle_event(wall_clock(), ctx);
        self.handle_event(Event::Push { ask, draft }, ctx);
        Box::pin(async { answer.await.unwrap_or_else(|_| Err(gone())) })
    }
}

impl Handler<LettersWanted> for Courier {
    type Result = ResponseActFuture<Self, Result<Letters, Refused>>;

    fn handle(&mut self, message: LettersWanted, _: &mut Context<Self>) -> Self::Result {
        let LettersWanted { with, limit } = message;
        let refresh = self.begin_read();
        let asked = self.ports.reader.call(move |store| {
            let sent = store.sent(with.as_ref(), limit)?;
            let mut conversations = store.conversations(CONVERSATIONS_MAX);
            conversations.retain(|talk| with.is_none_or(|with| talk.with == with));
            Ok((sent, conversations))
        });
        let asked = asked.into_actor(self);
        Box::pin(asked.map(move |found, courier: &mut Courier, _| {
            let (mut sent, conversations) =
                found.map_err(|_| gone())?.map_err(|e: DbError| unreadable(&e))?;
            sent.iter_mut().for_each(|letter| refresh(courier, letter));
            Ok(Letters { sent, conversations })
        }))
    }
}

impl Handler<ConversationWanted> for Courier {
    type Result = ResponseActFuture<Self, Result<ConversationPage, Refused>>;

    fn handle(&mut self, message: ConversationWanted, _: &mut Context<Self>) -> Self::Result {
        let ConversationWanted { with, mut before, limit, bytes_max } = message;
        if self.core.banned().contains(&with) {
            // Letters of banned nodes are not shown.
            before.came = 0;
        }
        let refresh = self.begin_read();
        let call = move |store: &LetterStore| store.conversation(&with, before, limit, bytes_max);
        let asked = self.ports.reader.call(call).into_actor(self);
        Box::pin(asked.map(move |found, courier: &mut Courier, _| {
            let mut page = found.map_err(|_| gone())?.map_err(|e: DbError| unreadable(&e))?;
            for letter in &mut page.letters {
                if let ConversationLetter::Sent { letter, .. } = letter {
                    refresh(courier, letter);
                }
            }
            Ok(page)
        }))
    }
}

impl Handler<LetterWanted> for Courier {
    type Result = ResponseFuture<Result<Option<OutLetter>, Refused>>;

    fn handle(&mut self, LetterWanted(id): LetterWanted, _: &mut Context<Self>) -> Self::Result {
        if let Some(letter) = self.newest(&id).cloned() {
            return Box::pin(async { Ok(Some(letter)) });
        }
        let asked = self.ports.reader.call(move |store| store.letter(&id));
        Box::pin(async move { asked.await.map_err(|_| gone())?.map_err(|e| unreadable(&e)) })
    }
}

impl Handler<Pull> for Courier {
    type Result = ResponseFuture<Result<Portion, Refused>>;

    fn handle(&mut self, message: Pull, _: &mut Context<Self>) -> Self::Result {
        let Pull { with, peek, after, limit, bytes_max } = message;
        let but = self.core.banned().clone();
        let wanted = Wanted { with, but, after, limit, bytes_max };
        let asked = self.ports.reader.call(move |store| match peek {
            true => store.peek(&wanted, Instant::now()),
            false => store.lend(&wanted, Instant::now()),
        });
        Box::pin(async move { asked.await.map_err(|_| gone())?.map_err(|e| unreadable(&e)) })
    }
}

impl Handler<Acknowledge> for Courier {
    type Result = ResponseActFuture<Self, Result<usize, Refused>>;

    fn handle(&mut self, message: Acknowledge, _: &mut Context<Self>) -> Self::Result {
        let Acknowledge(letters) = message;
        let call = self.with_alarm(move |store| store.mark_read(&letters));
        let asked = self.ports.writer.call(call);
        let asked = asked.into_actor(self);
        Box::pin(asked.map(move |marked, courier: &mut Courier, ctx| {
            let marked = marked.map_err(|_| gone())?;
            let marked = marked.map_err(|e| refused(format!("cannot store it: {e}")))?;
            let count = marked.len();
            courier.handle_event(Event::Shown(marked), ctx);
            courier.count_unread(ctx);
            Ok(count)
        }))
    }
}

impl Handler<RelaysWanted> for Courier {
    type Result = MessageResult<RelaysWanted>;

    fn handle(&mut self, _: RelaysWanted, _: &mut Context<Self>) -> Self::Result {
        let (now, core) = (self.now(), &self.core);
        MessageResult(Relays {
            volunteer: self.volunteer,
            mailbox: self.mailbox,
            hops: core.hops(),
            nodes: core.standings(now),
            mailboxes: core.mailboxes(),
            kept: core.kept(),
            counters: core.counters(),
        })
    }
}

impl Handler<FiguresWanted> for Courier {
    type Result = MessageResult<FiguresWanted>;

    fn handle(&mut self, _: FiguresWanted, _: &mut Context<Self>) -> Self::Result {
        let core = &self.core;
        let standings = core.standings(self.now());
        let standing = |(name, state)| {
            let such = standings.iter().filter(|row| row.volunteer && row.state == state);
            (name, such.count() as u64)
        };
        let states = [("ready", "ready"), ("quarantined", "quarantined"), ("no_key", "no key")];
        let under_way = core.under_way_by_state();
        MessageResult(MailFigures {
            volunteer: self.volunteer,
            mailbox: self.mailbox,
            relays: states.map(standing).to_vec(),
            mailboxes: core.mailboxes().len() as u64,
            kept: core.kept(),
            under_way: under_way.iter().map(|(state, n)| (variant_name(state), *n)).collect(),
            packets_waiting: core.packets_waiting() as u64,
            amounts: self.store.amounts(),
            counters: core.counters(),
        })
    }
}
