//! The tickets that were found in each conversation, so that each message is read once.

use std::collections::BTreeMap;

use kith_mail::LetterId;
use kith_mesh::NodeId;
use kith_pieces::deliveries::{DeliveryDirection, DeliveryKey};
use kith_pieces::ticket::Ticket;
use parking_lot::Mutex;

const CONVERSATIONS_MAX: usize = 4096;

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
pub(crate) struct Search {
    /// The number of messages that were searched.
    pub messages: u64,
    /// The sequence number of the last of them.
    pub newest: Option<u64>,
    /// Whether it was from a stranger.
    pub is_request: bool,
    pub tickets: Vec<SentTicket>,
}

/// The last search of each conversation.
#[derive(Default)]
pub(crate) struct TicketCache(Mutex<BTreeMap<NodeId, Search>>);

impl TicketCache {
    pub fn last_search(&self, from: &NodeId) -> Search {
        self.0.lock().get(from).cloned().unwrap_or_default()
    }

    pub fn remember(&self, from: NodeId, search: Search) {
        let mut searches = self.0.lock();
        if searches.len() >= CONVERSATIONS_MAX {
            searches.clear();
        }
        searches.insert(from, search);
    }
}
