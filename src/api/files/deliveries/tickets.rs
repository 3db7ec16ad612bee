//! Finds the tickets in received messages, and remembers them until their conversation changes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::actors::messages::{ConversationLetter, ConversationWanted, Place, Pull};
use crate::actors::services::Services;
use crate::api::common::answers::ask;
use crate::api::common::failure::Failure;
use crate::api::messages::letters::{INBOX_BYTES, done};
use crate::mail::LetterId;
use crate::mail::rows::InLetter;
use crate::mesh::NodeId;
use crate::pieces::ticket::Ticket;
use crate::text::size;

/// Maximum number of conversations that are remembered.
pub(super) const CONVERSATIONS_MAX: usize = 100;
/// Maximum number of messages that are searched in one conversation, newest first.
const MESSAGES_MAX: usize = 1000;
pub(super) const UNREADABLE: &str = "cannot read the messages";

/// A ticket in a received message.
#[derive(Clone)]
pub(in crate::api) struct SentTicket {
    pub from: NodeId,
    pub message: LetterId,
    /// The message's place in the order of writing.
    pub order: u64,
    pub received_ms: u64,
    /// The name that the message gives the file, or else its short id.
    pub name: String,
    pub ticket: Ticket,
}

/// The result of searching one conversation.
struct Search {
    /// The number of received messages at that time.
    received: u64,
    /// The sequence number of the last of them.
    newest: Option<u64>,
    tickets: Vec<SentTicket>,
}

/// The last search of each conversation.
#[derive(Default)]
pub(in crate::api) struct TicketCache(Mutex<BTreeMap<NodeId, Arc<Search>>>);

impl TicketCache {
    /// The tickets in the recent messages from a node, in the order of arrival. Strangers' messages are left out.
    /// `received`: the present number of messages from that node.
    pub async fn tickets_from(
        &self,
        services: &Services,
        from: NodeId,
        received: u64,
    ) -> Result<Vec<SentTicket>, Failure> {
        let last = self.searches().get(&from).cloned();
        // Sequence numbers are never reused, so the same count and the same last message mean the same messages.
        if let Some(last) = last.filter(|last| last.received == received)
            && ends_with(services, from, last.newest).await?
        {
            return Ok(last.tickets.clone());
        }
        let search = Arc::new(search(services, from, received).await?);
        let mut searches = self.searches();
        searches.insert(from, Arc::clone(&search));
        if searches.len() > 2 * CONVERSATIONS_MAX {
            searches.clear();
        }
        Ok(search.tickets.clone())
    }

    fn searches(&self) -> MutexGuard<'_, BTreeMap<NodeId, Arc<Search>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Whether the last message from a node has this sequence number. A ban hides all its messages.
async fn ends_with(
    services: &Services,
    from: NodeId,
    newest: Option<u64>,
) -> Result<bool, Failure> {
    let after = newest.map_or(0, |seq| seq.saturating_sub(1));
    let pull = Pull { with: Some(from), peek: true, after, limit: 2, bytes_max: INBOX_BYTES };
    let last = done(UNREADABLE, ask("courier", &services.pull, pull).await?)?;
    Ok(last.letters.iter().map(|letter| letter.seq).eq(newest))
}

async fn search(services: &Services, with: NodeId, received: u64) -> Result<Search, Failure> {
    let wanted = ConversationWanted {
        with,
        before: Place::END,
        limit: MESSAGES_MAX,
        bytes_max: INBOX_BYTES,
    };
    let page = done(UNREADABLE, ask("courier", &services.conversation, wanted).await?)?;
    let mut search = Search { received, newest: None, tickets: Vec::new() };
    for letter in page.letters.into_iter().rev() {
        let ConversationLetter::Came(letter) = letter else { continue };
        search.newest = Some(letter.seq);
        if !letter.request {
            search.tickets.extend(tickets_in(&letter));
        }
    }
    Ok(search)
}

/// The tickets in a message, one for each file.
fn tickets_in(letter: &InLetter) -> Vec<SentTicket> {
    let mut found = Vec::new();
    let mut seen = BTreeSet::new();
    let mut previous = "";
    for line in std::str::from_utf8(&letter.body).unwrap_or_default().lines() {
        for ticket in Ticket::all_in(line).into_iter().filter(|ticket| seen.insert(ticket.file)) {
            // `send` writes "NAME (SIZE)" above each ticket.
            let name = previous.strip_suffix(&format!(" ({})", size(ticket.bytes)));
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
