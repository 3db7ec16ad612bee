//! Answers a request to shout when the core knows the outcome.

use std::collections::BTreeMap;

use actix::{Context, Handler, ResponseFuture};
use kith_base::wire::bounded::Text;
use kith_mesh::shouts::TooManyShouts;
use kith_mesh::topic::addressed_to;
use kith_mesh::topology::Event;
use tokio::sync::oneshot;

use super::Topology;
use crate::hooks;
use crate::messages::{Refused, Shout, ShoutReport};

type Outcome = Result<ShoutReport, TooManyShouts>;

/// The shouts that wait in the core, by ticket. The core limits their number.
#[derive(Default)]
pub(super) struct PendingShouts {
    unsent: BTreeMap<u64, (Option<hooks::Event>, oneshot::Sender<Outcome>)>,
    unanswered: BTreeMap<u64, oneshot::Sender<Outcome>>,
    last_ticket: u64,
}

impl PendingShouts {
    /// Returns the event for this node's own hooks, unless the shout was refused or is for others.
    pub fn sent(
        &mut self,
        ticket: u64,
        outcome: Result<(), TooManyShouts>,
    ) -> Option<hooks::Event> {
        let (event, caller) = self.unsent.remove(&ticket)?;
        match outcome {
            Ok(()) => {
                self.unanswered.insert(ticket, caller);
                event
            }
            Err(refusal) => {
                reply(caller, Err(refusal));
                None
            }
        }
    }

    pub fn answer(&mut self, ticket: u64, links: usize, confirmed: bool) {
        if let Some(caller) = self.unanswered.remove(&ticket) {
            reply(caller, Ok(ShoutReport { links, confirmed }));
        }
    }
}

fn reply(caller: oneshot::Sender<Outcome>, outcome: Outcome) {
    if caller.send(outcome).is_err() {
        log::debug!("the sender of a broadcast has stopped waiting");
    }
}

impl Handler<Shout> for Topology {
    type Result = ResponseFuture<Result<ShoutReport, Refused>>;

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
        let own =
            addressed_to(self.core.tags(), &text).map(|text| hooks::Event::broadcast(&me, text));
        self.shouts.unsent.insert(ticket, (own, caller));
        self.handle_event(Event::Shout { ticket, text }, ctx);
        Box::pin(async {
            let outcome = outcome.await.map_err(|_| Refused { why: "kith is stopping".into() })?;
            outcome.map_err(|refusal| Refused { why: refusal.to_string() })
        })
    }
}
