//! The smaller JSON types: bodies of POST requests and their answers.

use std::net::SocketAddr;

use kith_actors::alarms::Topic;
use kith_actors::messages::SettingRow;
use serde::{Deserialize, Serialize};

pub use super::forwards::shapes::*;
use super::shapes::{HexFile, HexId, HexLetter};

/// Body of the requests that act on one node: `ping`, `disconnect`, `pin`, `unpin`, `ban` and `unban`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskWho {
    /// Id, prefix of an id, label or `IP:port`.
    pub who: String,
}

/// Body of `POST connect`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskConnect {
    /// `IP:port` or `host:port`.
    #[cfg_attr(
        test,
        schema(max_length = 260, pattern = "^[^ ]+:[0-9]{1,5}$", example = "127.0.0.1:9002")
    )]
    pub addr: String,
}

/// Body of `POST shout`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskShout {
    /// The text, at most 16 KiB.
    #[cfg_attr(test, schema(max_length = 16384))]
    pub text: String,
    /// A topic that hooks can select. It counts towards the length, and lets the text be empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub topic: Option<String>,
    /// Only nodes with all these tags show it and run their hooks: `key=value`, or `key` for any
    /// value. The others still pass it on. The tags count towards the length.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tags: Vec<String>,
}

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

/// Response to `ping`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Ping {
    /// The node that answered.
    pub id: HexId,
    /// The round trip, microseconds.
    pub rtt_us: u32,
    /// The number of links on the way.
    pub hops: usize,
}

/// Response to `connect`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Connected {
    /// The node at the address.
    pub id: HexId,
    /// The address that was connected to.
    #[cfg_attr(test, schema(value_type = String, example = "127.0.0.1:9001"))]
    pub addr: SocketAddr,
}

/// Response to `disconnect`, `pin`, `unpin`, `ban` and `unban`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Steered {
    /// The node; none if only a label was unpinned.
    pub id: Option<HexId>,
}

/// Response to `stop` and `restart`: the daemon has begun to stop.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Stopping {
    /// Always true.
    pub stopping: bool,
}

/// Response to `leave`: the daemon has begun to stop.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Leaving {
    /// Always true.
    pub stopping: bool,
    /// How the node gets back into the network at its next start. Null if the settings files have errors.
    pub rejoin: Option<Rejoin>,
}

/// How a node that has left gets back into the network. Even if it connects to nobody, former peers that have its
/// address can connect to it, until its `network.secret` or `network.name` is changed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Rejoin {
    /// The settings that make it connect to other nodes.
    pub dials: Vec<SettingOrigin>,
    /// Where the network's secret is set; null if there is no secret.
    pub secret_origin: Option<String>,
}

/// A setting, and where it is set.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct SettingOrigin {
    /// Its full key.
    pub key: String,
    /// A file with its line, an environment variable or a flag.
    pub origin: String,
}

/// Response to `config`: the effective settings, in the order of `default.toml`, secrets redacted.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Config {
    /// The settings.
    pub settings: Vec<SettingRow>,
}

impl Config {
    /// Makes the shape of `rows`. `with_origin` includes where each value comes from.
    pub fn of(rows: Vec<SettingRow>, with_origin: bool) -> Config {
        let setting =
            |row: SettingRow| SettingRow { origin: row.origin.filter(|_| with_origin), ..row };
        Config { settings: rows.into_iter().map(setting).collect() }
    }
}

/// The result of `node check`, which works without a daemon.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Checked {
    /// Whether there are no errors.
    pub good: bool,
    /// The number of settings if there are no errors.
    pub settings: Option<usize>,
    /// All errors, in the order in which the layers of settings are read.
    pub problems: Vec<Wrong>,
    /// Warnings about settings that are probably mistakes but harmless.
    pub warnings: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Wrong {
    /// The dotted key; `None` if the error is about a whole file or argument.
    pub key: Option<String>,
    /// The value as written in TOML, shortened, or `(secret)`.
    pub value: Option<String>,
    /// The expected range.
    pub range: Option<String>,
    /// Where it was written: a file with line number, an environment variable, or a flag.
    pub layer: Option<String>,
    /// The whole message.
    pub text: String,
}

impl From<&kith_settings::SettingProblem> for Wrong {
    fn from(problem: &kith_settings::SettingProblem) -> Wrong {
        let kith_settings::ProblemParts { key, value, range, layer } = problem.parts();
        Wrong { key, value, range, layer, text: problem.to_string() }
    }
}

/// Body of `POST share`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskShare {
    /// The absolute path of the file or directory.
    pub path: String,
    /// The recipient: id, prefix of an id, label, IP or `IP:port`. The file is served only to its recipients, unless it
    /// is public already. Without a recipient, the file becomes public.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// Whether the recipient may read the file although it is an encrypted replica.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub plain: bool,
}

/// Response to `share`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct ShareBegun {
    /// The number of the transfer. `GET transfers/{transfer}` shows its progress.
    pub transfer: u64,
    /// The node that `to` names. Address the message with the ticket to this id.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recipient: Option<HexId>,
    /// Why the recipient may not be the intended node; hostile text until escaped.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

/// Body of `POST get`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskGet {
    /// A ticket or a file id.
    pub ticket: String,
    /// Where to save the file: the absolute path of an existing directory, or the new path of the file. By default the
    /// download directory in the settings.
    #[serde(default)]
    pub out: Option<String>,
    /// Whether to overwrite existing files.
    #[serde(default)]
    pub force: bool,
}

/// Body of `POST forget`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskFile {
    /// File id, its first 8 or more digits, a ticket, or the exact name.
    pub file: String,
    /// Whether to also delete the copy that a browser uploaded. The request is refused if there is no such copy.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub delete: bool,
}

/// Response to `GET pieces/{file}/upload`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct UploadedCopy {
    /// The path of the copy that a browser uploaded. None if the copy is missing, was changed or moved, or is used by
    /// another share or a folder.
    pub path: Option<String>,
}

/// Response to `get` and `transfers/{transfer}/stop`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Begun {
    /// The number of the transfer. `GET transfers/{transfer}` shows its progress.
    pub transfer: u64,
}

/// Response to `forget`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Forgotten {
    /// The file.
    pub file_id: HexFile,
    /// Its name, hostile text until escaped; empty if it was not known.
    pub name: String,
}

/// Response to `/readyz`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Ready {
    /// Always true. A daemon that is not ready answers with an error instead.
    pub ready: bool,
    /// What does not work. `kith status` says why; this response does not name paths or peers, because it needs no
    /// token.
    pub impaired: Vec<Topic>,
}

/// Response to `POST session/link`: a link that opens one browser session.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[cfg_attr(test, schema(as = Link))]
pub struct SessionLink {
    /// The address to open in a browser on this machine.
    pub url: String,
    /// Seconds until the link expires.
    pub expires_s: u64,
}

/// Body of `POST session`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskSession {
    /// The text after the `#` of the link.
    pub key: String,
}

/// Response to `POST session`, which also sets a cookie.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Session {
    /// The key that every later request must send in the header `X-Kith-Page`, together with the cookie.
    pub page_key: String,
    /// Never send this. A restart ends the page key. The next one is the HMAC-SHA-256, in
    /// lower-case hex digits and with this text as the key, of the header `X-Kith-Run` of the 401
    /// response.
    pub seed: String,
    /// The node that the web UI shows.
    pub id: HexId,
    /// The label of that node.
    pub label: String,
}
