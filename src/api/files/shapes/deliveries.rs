//! JSON of the files that were sent in messages.

use kith_pieces::deliveries::DeliveryState;
use serde::{Deserialize, Serialize};

use crate::base::shapes::{HexFile, HexId, HexLetter};

/// Response to `GET deliveries`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Deliveries {
    /// The files that this node has sent, oldest first.
    pub sent: Vec<Delivery>,
    /// The files that were sent to this node in the last 30 days, oldest first.
    pub incoming: Vec<Delivery>,
    /// The download directory; null if the daemon has none.
    pub download_dir: Option<String>,
}

/// One file in one message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Delivery {
    /// The recipient of a sent file, or the sender of an incoming file.
    pub with: HexId,
    /// That node's name; empty if it is unknown, and hostile text until escaped.
    pub label: String,
    /// Whether that node is online.
    pub online: bool,
    /// Whether that node was removed from the network, so that no file can pass between the two.
    pub removed: bool,
    /// The message with the ticket.
    pub message: HexLetter,
    /// When the message was sent or has arrived, Unix milliseconds.
    pub at_ms: u64,
    /// The file.
    pub file_id: HexFile,
    /// Its name, only for display; hostile text until escaped.
    pub name: String,
    /// Bytes of the file.
    pub bytes: u64,
    /// Bytes that are transferred. For a sent file, they count from the start of the daemon.
    pub bytes_done: u64,
    /// Its state.
    pub state: DeliveryState,
    /// Why it waits or has failed; may be empty. Hostile text until escaped.
    pub why: String,
    /// Whether the last download of an incoming file ended because its sender did not serve it.
    pub refused: bool,
    /// Whether the recipient has it in its holding area, so that it can be received without the sender.
    pub held: bool,
    /// Whether it is expected there soon, if both devices stay online.
    pub arriving: bool,
    /// Whether a later message has taken its place.
    pub superseded: bool,
    /// The ticket of an incoming file.
    pub ticket: Option<String>,
}

/// Body of `POST deliveries/receive`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskReceive {
    /// The sender of the message.
    pub from: HexId,
    /// The message.
    pub message: HexLetter,
    /// The ticket in the message.
    pub ticket: String,
    /// The absolute path of an existing directory. By default the download directory.
    #[serde(default)]
    pub out: Option<String>,
    /// Whether to overwrite an existing file, instead of choosing another name.
    #[serde(default)]
    pub force: bool,
}
