//! The JSON of requests to send, acknowledge and delete messages.

use serde::{Deserialize, Serialize};

use crate::base::shapes::{HexId, HexLetter};

/// Body of `POST letters`. It must have either `text` or `body_base64`, and that field must not be empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskPush {
    /// The recipient: id, prefix of an id, label, IP or `IP:port`.
    pub to: String,
    /// The text: 1 byte to 1 MiB. The setting `mail.body_bytes_max` may allow less.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub text: Option<String>,
    /// The content in base64 (RFC 4648, with padding), if it is not UTF-8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub body_base64: Option<String>,
    /// Number of relays, 0 to 4. By default the settings decide.
    #[cfg_attr(test, schema(maximum = 4))]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hops: Option<u8>,
    /// Fragments needed to restore the message, and fragments sent: `3/5`. By default its length decides.
    #[cfg_attr(test, schema(pattern = "^[0-9]+/[0-9]+$", example = "3/5"))]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shards: Option<String>,
    /// Lifetime in seconds, 1 to 2592000. By default the settings decide.
    #[cfg_attr(test, schema(minimum = 1, maximum = 2592000))]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ttl_s: Option<u32>,
    /// The caller's own name for the message, 1 to 128 bytes. A second request with the same name sends nothing.
    #[cfg_attr(test, schema(min_length = 1, max_length = 128))]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
}

/// Body of `POST inbox/ack`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskAcknowledge {
    /// The messages that have been read.
    pub letters: Vec<Came>,
}

/// Identifies a received message. Messages of different senders may have the same id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct Came {
    /// The message.
    pub id: HexLetter,
    /// Its sender.
    pub from: HexId,
}

/// Response to `inbox/ack`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Acknowledged {
    /// How many of the messages were unread.
    pub acknowledged: usize,
}

/// Body of `POST letters/delete`. `with` alone deletes a whole conversation, and `letters` alone deletes single
/// messages. If both are given, only messages of this conversation match.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskDelete {
    /// The other node: id, prefix of an id, label or `IP:port`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub with: Option<String>,
    /// The ids of sent or received messages, or the first 8 or more digits of each id; at most 1000 messages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub letters: Option<Vec<String>>,
    /// Whether to also ask the recipients to delete delivered messages that nobody has read.
    #[serde(default)]
    pub everywhere: bool,
}

/// Response to `letters/delete`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Deleted {
    /// How many messages were deleted here.
    pub deleted: u64,
    /// How many of the deleted messages had not been sent. They will never be sent.
    pub withdrawn: u64,
    /// Number of deleted messages that the recipients are asked to delete, too. These nodes keep messages that somebody
    /// has read.
    pub asked: u64,
    /// Number of deleted messages that stay on their recipients' nodes, or may still arrive there. These nodes are not
    /// asked to delete the messages.
    pub there: u64,
}
