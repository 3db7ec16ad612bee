//! Sent and received letters, conversations, and relays.

pub(crate) mod requests;

use std::collections::BTreeMap;

use kith_actors::messages::{self, ConversationLetter};
use kith_mail::rows::{self, InLetter, LetterState, OutLetter};
use kith_mesh::NodeId;
use serde::{Deserialize, Serialize};

use crate::base::shapes::{HexId, HexLetter};

/// A message sent from this node: the response to `GET letters/{letter}`, and a row of [`Letters`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Letter {
    /// Its id.
    pub id: HexLetter,
    /// Its recipient.
    pub to: HexId,
    /// The recipient's label, hostile text until escaped; empty if unknown.
    pub label: String,
    /// Its state.
    pub state: LetterState,
    /// Why it failed or waits; may be empty. Hostile text until escaped.
    pub why: String,
    /// Bytes of its text.
    pub bytes: u32,
    /// How often it was sent.
    pub tries: u32,
    /// The relays of the last path in order, without the recipient.
    pub hops: Vec<HexId>,
    /// The paths of the fragments, if the message was sent in several fragments.
    pub paths: Vec<Vec<HexId>>,
    /// The number of relays that its writer asked for; none if the settings decide.
    pub wanted_hops: Option<u8>,
    /// Fragments needed to restore it, and fragments sent (`3/5`); none if its length decides.
    pub shards: Option<String>,
    /// Unix milliseconds when it was written.
    pub created_ms: u64,
    /// Unix milliseconds when it was first sent; none if it was not sent yet.
    pub sent_ms: Option<u64>,
    /// Unix milliseconds when a mailbox confirmed it.
    pub stored_ms: Option<u64>,
    /// Unix milliseconds when the recipient confirmed it.
    pub delivered_ms: Option<u64>,
    /// Unix milliseconds when it was read.
    pub read_ms: Option<u64>,
    /// Unix milliseconds when it expires.
    pub expires_ms: u64,
}

impl Letter {
    /// Makes the shape of a letter. `label` is the label of its reader.
    pub fn of(letter: &OutLetter, label: String) -> Letter {
        let at = |ms: u64| (ms != 0).then_some(ms);
        let path = |path: &Vec<NodeId>| path.iter().copied().map(HexId).collect::<Vec<_>>();
        Letter {
            id: HexLetter(letter.id),
            to: HexId(letter.reader),
            label,
            state: letter.state,
            why: letter.why.clone(),
            bytes: letter.bytes,
            tries: letter.tries,
            hops: letter.paths.last().map(path).unwrap_or_default(),
            paths: letter.paths.iter().map(path).collect(),
            wanted_hops: letter.hops,
            shards: letter.shards.map(|shards| format!("{}/{}", shards.k, shards.n)),
            created_ms: letter.created_ms,
            sent_ms: at(letter.sent_ms),
            stored_ms: at(letter.stored_ms),
            delivered_ms: at(letter.delivered_ms),
            read_ms: at(letter.read_ms),
            expires_ms: letter.expires_ms,
        }
    }
}

/// Response to `POST letters`. The message is on disk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Pushed {
    /// The message.
    #[serde(flatten)]
    pub letter: Letter,
    /// Warnings for the sender, especially if the identity of the recipient is uncertain. May contain hostile text.
    pub warnings: Vec<String>,
}

/// Response to `GET letters`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Letters {
    /// The messages sent from this node, newest first.
    pub letters: Vec<Letter>,
    /// The conversations, newest first.
    pub conversations: Vec<Conversation>,
}

/// A summary of the messages from and to one other node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Conversation {
    /// The other node.
    pub with: HexId,
    /// The other node's label, hostile text until escaped; empty when unknown.
    pub label: String,
    /// Number of messages from the other node that are kept here.
    pub received: u64,
    /// Number of unread messages from the other node.
    pub unread: u64,
    /// Number of messages to the other node that are kept here.
    pub sent: u64,
    /// Number of messages to the other node that are still pending.
    pub waiting: u64,
    /// Unix milliseconds of the newest message.
    pub last_ms: u64,
}

impl Conversation {
    /// Makes the shape of a conversation. `label` is the label of the other node.
    pub fn of(row: &rows::Conversation, label: String) -> Conversation {
        Conversation {
            with: HexId(row.with),
            label,
            received: row.received,
            unread: row.unread,
            sent: row.sent,
            waiting: row.waiting,
            last_ms: row.last_ms,
        }
    }
}

/// Response to `GET conversation/{who}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Correspondence {
    /// The other node.
    pub with: HexId,
    /// The other node's label, hostile text until escaped; empty when unknown.
    pub label: String,
    /// The messages in both directions, oldest first.
    pub letters: Vec<Exchanged>,
    /// Send this as `before` to get earlier messages; none if there are no earlier messages.
    pub older: Option<String>,
}

/// A message of a conversation. It has `text` or `body_base64`, or neither if its text is not kept.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Exchanged {
    /// Its id. Messages of different senders may have the same id.
    pub id: HexLetter,
    /// Whether this node sent it.
    pub sent: bool,
    /// Unix milliseconds when a sent message was written, or when a received message arrived.
    pub at_ms: u64,
    /// Unix milliseconds when it was written, according to its sender.
    pub created_ms: u64,
    /// Of two received messages, the one that was written later has the higher number; 0 for a sent message.
    pub order: u64,
    /// Its text, hostile until escaped.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub text: Option<String>,
    /// Its content in base64, if the content is not UTF-8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub body_base64: Option<String>,
    /// The state of a sent message; none for a received message.
    pub state: Option<LetterState>,
    /// Why it failed or waits; may be empty. Hostile text until escaped.
    pub why: String,
    /// Whether it has been read. A received message is read on this node, a sent message on the other node.
    pub read: bool,
    /// Whether its sender was a stranger: a node that this node had neither seen in the network nor written to.
    pub request: bool,
}

/// The content of a letter as text, or as base64 if it is not UTF-8.
fn text_or_base64(body: Vec<u8>) -> (Option<String>, Option<String>) {
    match String::from_utf8(body) {
        Ok(text) => (Some(text), None),
        Err(odd) => (None, Some(data_encoding::BASE64.encode(odd.as_bytes()))),
    }
}

impl From<ConversationLetter> for Exchanged {
    fn from(letter: ConversationLetter) -> Exchanged {
        match letter {
            ConversationLetter::Sent { letter, body } => {
                let body = body.map(|body| text_or_base64(body.to_vec()));
                let (text, body_base64) = body.unwrap_or_default();
                Exchanged {
                    id: HexLetter(letter.id),
                    sent: true,
                    at_ms: letter.created_ms,
                    created_ms: letter.created_ms,
                    order: 0,
                    text,
                    body_base64,
                    state: Some(letter.state),
                    why: letter.why,
                    read: letter.state == rows::LetterState::Read,
                    request: false,
                }
            }
            ConversationLetter::Came(letter) => {
                let (text, body_base64) = text_or_base64(letter.body);
                Exchanged {
                    id: HexLetter(letter.id),
                    sent: false,
                    at_ms: letter.received_ms,
                    created_ms: letter.created_ms,
                    order: letter.order,
                    text,
                    body_base64,
                    state: None,
                    why: String::new(),
                    read: letter.read,
                    request: letter.request,
                }
            }
        }
    }
}

/// Response to `GET inbox`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Inbox {
    /// The messages, oldest first.
    pub letters: Vec<Received>,
    /// Number of all unread messages, including the messages in this response and those leased to other callers.
    pub unread: u64,
    /// Number of unread messages that are not leased, so that the next request gets them. If the request names a node
    /// in `with`, only messages from that node count.
    pub more: u64,
    /// Number of unread messages that are leased to other callers. If the request names a node in `with`, only messages
    /// from that node count.
    pub lent: u64,
}

/// A received message. It has either `text` or `body_base64`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Received {
    /// Its id. Messages of different senders may have the same id.
    pub id: HexLetter,
    /// Its sender.
    pub from: HexId,
    /// The sender's label, hostile text until escaped; empty when unknown.
    pub label: String,
    /// Its text, hostile until escaped.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub text: Option<String>,
    /// Its content in base64, if the content is not UTF-8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub body_base64: Option<String>,
    /// Unix milliseconds when it was written, according to its sender.
    pub created_ms: u64,
    /// Of two messages of one sender, the one that was written later has the higher number, whatever the clocks say.
    pub order: u64,
    /// Unix milliseconds when it was received.
    pub received_ms: u64,
    /// Its number among all received messages.
    pub seq: u64,
    /// Whether it was already read.
    pub read: bool,
    /// Whether its sender was a stranger: a node that this node had neither seen in the network nor written to.
    pub request: bool,
}

impl Received {
    /// Makes the shape of a letter. `label` is the label of its sender.
    pub fn of(letter: InLetter, label: String) -> Received {
        let (text, body_base64) = text_or_base64(letter.body);
        Received {
            id: HexLetter(letter.id),
            from: HexId(letter.from),
            label,
            text,
            body_base64,
            created_ms: letter.created_ms,
            order: letter.order,
            received_ms: letter.received_ms,
            seq: letter.seq,
            read: letter.read,
            request: letter.request,
        }
    }
}

/// Response to `GET relays`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Relays {
    /// Whether this node forwards packets for others.
    pub volunteer: bool,
    /// Whether this node stores messages for offline nodes.
    pub mailbox: bool,
    /// All other nodes that are alive, sorted by id.
    pub nodes: Vec<Relay>,
    /// Nodes that agreed to store messages for this node.
    pub mailboxes: Vec<Mailbox>,
    /// How many messages this node keeps for offline nodes.
    pub kept: Kept,
    /// Counters of packets and messages, by name.
    pub counters: BTreeMap<String, u64>,
}

/// A node, and what this node knows about it as a relay.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Relay {
    /// The node.
    pub id: HexId,
    /// The node's label, hostile text until escaped; empty when unknown.
    pub label: String,
    /// Whether it volunteers to forward packets.
    pub volunteer: bool,
    /// Whether it volunteers to keep messages.
    pub mailbox: bool,
    /// `ready` if messages can go through it; otherwise the reason: `no key` or `quarantined`.
    pub state: String,
    /// Whether it is a guard: one of the few nodes that this node uses as first relays for a long time.
    pub guard: bool,
    /// Number of paths through it that led to a receipt.
    pub delivered: u64,
    /// Number of paths through it that timed out.
    pub silent: u64,
}

/// A node that stores messages for this node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Mailbox {
    /// The node.
    pub id: HexId,
    /// The node's label, hostile text until escaped; empty when unknown.
    pub label: String,
}

/// How many messages this node keeps for offline nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Kept {
    /// Number of offline nodes for which this node stores messages.
    pub readers: u64,
    /// Number of messages that this node keeps for offline nodes.
    pub letters: u64,
}

impl Relays {
    /// Makes the shape of `relays`. `label` returns the label of a node.
    pub fn of(relays: messages::Relays, label: impl Fn(&NodeId) -> String) -> Relays {
        let relay = |row: &messages::RelayStanding| Relay {
            id: HexId(row.id),
            label: label(&row.id),
            volunteer: row.volunteer,
            mailbox: row.mailbox,
            state: row.state.into(),
            guard: row.guard,
            delivered: row.delivered,
            silent: row.silent,
        };
        let mailbox = |id: &NodeId| Mailbox { id: HexId(*id), label: label(id) };
        Relays {
            volunteer: relays.volunteer,
            mailbox: relays.mailbox,
            nodes: relays.nodes.iter().map(relay).collect(),
            mailboxes: relays.mailboxes.iter().map(mailbox).collect(),
            kept: Kept { readers: relays.kept.0, letters: relays.kept.1 },
            counters: relays.counters.into_iter().map(|(name, n)| (name.into(), n)).collect(),
        }
    }
}

/// The event `letter`: a message was received and is on disk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct CameEvent {
    /// The message.
    pub id: HexLetter,
    /// Its sender.
    pub from: HexId,
    /// When it was received, Unix milliseconds.
    pub at_ms: u64,
}

/// The event `deleted`: messages from or to another node were deleted on this node. Either a user of this node deleted
/// them, or the other node withdrew them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct DeletedEvent {
    /// The other node.
    pub with: HexId,
    /// When the messages were deleted, Unix milliseconds.
    pub at_ms: u64,
}

/// The event `outbox`: the state of a sent message has changed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct OutboxEvent {
    /// The message.
    pub id: HexLetter,
    /// Its recipient.
    pub to: HexId,
    /// Its new state.
    pub state: LetterState,
    /// The reason; may be empty. Hostile text until escaped.
    pub why: String,
    /// When the state changed, Unix milliseconds.
    pub at_ms: u64,
}

/// The event `missed`: this stream was read too slowly, and some events about messages were lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Missed {
    /// The number of lost events.
    pub count: u64,
}
