//! Finds the tickets in received messages, and remembers them, so that each message is read once.

use std::collections::{BTreeMap, BTreeSet};

use kith_actors::messages::Pull;
use kith_mail::LetterId;
use kith_mail::rows::InLetter;
use kith_mesh::NodeId;
use kith_pieces::deliveries::{DeliveryDirection, DeliveryKey};
use kith_pieces::ticket::Ticket;
use parking_lot::{Mutex, MutexGuard};

use crate::common::context::ApiContext;
use crate::common::failure::Failure;
use crate::files::attachments::name_in;
use crate::messages::letters::{INBOX_BYTES, done};

const CONVERSATIONS_MAX: usize = 4096;
/// Number of messages that are read at once.
const PAGE_MESSAGES: usize = 1000;
pub(super) const UNREADABLE: &str = "cannot read the messages";

/// A ticket in a received message.
#[derive(Clone)]
pub(crate) struct SentTicket {
    pub from: NodeId,
    pub message: LetterId,
    /// The message's place in the order of writing.
    pub order: u64,
    pub received_ms: u64,
    /// The name that the message gives the file, or else its short id.
    pub name: String,
    pub ticket: Ticket,
}

impl SentTicket {
    pub fn key(&self) -> DeliveryKey {
        DeliveryKey {
            direction: DeliveryDirection::Incoming,
            peer: self.from,
            file: self.ticket.file,
            message: self.message.0,
        }
    }
}

/// The result of searching one conversation.
#[derive(Clone, Default)]
struct Search {
    /// The number of messages that were searched.
    messages: u64,
    /// The sequence number of the last of them.
    newest: Option<u64>,
    /// Whether it was from a stranger.
    is_request: bool,
    tickets: Vec<SentTicket>,
}

impl Search {
    /// Searches the messages that have come since. Returns false if the last one that was searched
    /// has changed: it is deleted, a ban hides it, or its sender is no stranger any more.
    async fn advance(&mut self, context: &ApiContext, from: NodeId) -> Result<bool, Failure> {
        if let Some(newest) = self.newest {
            let last = read(context, from, newest.saturating_sub(1), 1).await?;
            if last.first().is_none_or(|last| (last.seq, last.request) != (newest, self.is_request))
            {
                return Ok(false);
            }
        }
        loop {
            let page = read(context, from, self.newest.unwrap_or(0), PAGE_MESSAGES).await?;
            let Some(last) = page.last() else { return Ok(true) };
            self.newest = Some(last.seq);
            self.is_request = last.request;
            self.messages += page.len() as u64;
            self.tickets.extend(page.iter().filter(|letter| !letter.request).flat_map(tickets_in));
        }
    }
}

/// The last search of each conversation.
#[derive(Default)]
pub(crate) struct TicketCache(Mutex<BTreeMap<NodeId, Search>>);

impl TicketCache {
    /// The tickets that a node has sent since a time, in the order of arrival. Strangers' messages
    /// are left out. `received`: the present number of messages from that node.
    pub async fn tickets_from(
        &self,
        context: &ApiContext,
        from: NodeId,
        received: u64,
        since_ms: u64,
    ) -> Result<Vec<SentTicket>, Failure> {
        let mut search = self.searches().get(&from).cloned().unwrap_or_default();
        // Sequence numbers are never reused, so only a deletion or a race gives another count.
        let was_searched = search.newest.is_some();
        if !search.advance(context, from).await? || was_searched && search.messages != received {
            search = Search::default();
            search.advance(context, from).await?;
        }
        let recent = search.tickets.iter().filter(|sent| sent.received_ms >= since_ms);
        let recent = recent.cloned().collect();
        let mut searches = self.searches();
        if searches.len() >= CONVERSATIONS_MAX {
            searches.clear();
        }
        searches.insert(from, search);
        Ok(recent)
    }

    fn searches(&self) -> MutexGuard<'_, BTreeMap<NodeId, Search>> {
        self.0.lock()
    }
}

/// The messages from a node after a sequence number, oldest first.
async fn read(
    context: &ApiContext,
    from: NodeId,
    after: u64,
    limit: usize,
) -> Result<Vec<InLetter>, Failure> {
    let pull = Pull { with: Some(from), peek: true, after, limit, bytes_max: INBOX_BYTES };
    Ok(done(UNREADABLE, context.ask(pull).await?)?.letters)
}

/// The tickets in a message, one for each file.
fn tickets_in(letter: &InLetter) -> Vec<SentTicket> {
    let mut found = Vec::new();
    let mut seen = BTreeSet::new();
    let mut previous = "";
    for line in std::str::from_utf8(&letter.body).unwrap_or_default().lines() {
        for ticket in Ticket::all_in(line).into_iter().filter(|ticket| seen.insert(ticket.file)) {
            let name = name_in(previous, &ticket);
            found.push(SentTicket {
                from: letter.from,
                message: letter.id,
                order: letter.order,
                received_ms: letter.received_ms,
                name: name.map_or_else(|| ticket.file.short(), str::to_owned),
                ticket,
            });
        }
        previous = line;
    }
    found
}
