//! Answers a request to shout when the core has sent or refused the shout.

use std::collections::BTreeMap;

use actix::{Context, Handler, ResponseFuture};
use tokio::sync::oneshot;

use super::Topology;
use crate::actors::messages::{Refused, Shout};
use crate::hooks;
use crate::mesh::shouts::TooManyShouts;
use crate::mesh::topology::Event;
use crate::wire::bounded::Text;

type Outcome = Result<usize, TooManyShouts>;

/// The shouts that wait in the core, which limits their number.
#[derive(Default)]
pub(super) struct PendingShouts {
    by_ticket: BTreeMap<u64, (hooks::Event, oneshot::Sender<Outcome>)>,
    last_ticket: u64,
}

impl PendingShouts {
    /// Answers the caller. Returns the event for this node's own hooks if the shout was sent.
    pub fn finish(&mut self, ticket: u64, outcome: Outcome) -> Option<hooks::Event> {
        let (event, caller) = self.by_ticket.remove(&ticket)?;
        if caller.send(outcome).is_err() {
            log::debug!("the sender of a broadcast has stopped waiting");
        }
        outcome.is_ok().then_some(event)
    }
}

impl Handler<Shout> for Topology {
    type Result = ResponseFuture<Result<usize, Refused>>;

    fn handle(&mut self, Shout { text }: Shout, ctx: &mut Context<Self>) -> Self::Result {
        let text = match Text::new(text) {
            Ok(text) => text,
            Err(error) => {
                let why = format!("the text is too long: {error} (bytes)");
                return Box::pin(async { Err(Refused { why }) });
            }
        };
        let me = self.ports.hooks.node(self.core.graph().me());
        let (caller, outcome) = oneshot::channel();
        self.shouts.last_ticket += 1;
        let ticket = self.shouts.last_ticket;
        self.shouts.by_ticket.insert(ticket, (hooks::Event::broadcast(&me, &text), caller));
        self.handle_event(Event::Shout { ticket, text }, ctx);
        Box::pin(async {
            let outcome = outcome.await.map_err(|_| Refused { why: "kith is stopping".into() })?;
            outcome.map_err(|refusal| Refused { why: refusal.to_string() })
        })
    }
}
