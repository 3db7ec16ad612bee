//! What is stored and sent about a delivery. Everything here is encoded with postcard, so new variants go to the end.

use kith_mesh::NodeId;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::FileId;

/// The id of the message that carries a ticket.
pub type MessageId = [u8; 16];

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum DeliveryDirection {
    Outgoing,
    Incoming,
}

/// Names a delivery. A file that is sent again is a new delivery, because it has another message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct DeliveryKey {
    pub direction: DeliveryDirection,
    /// The other end.
    pub peer: NodeId,
    pub file: FileId,
    /// The message with its ticket.
    pub message: MessageId,
}

/// Why the sender cannot serve a file. Each may pass, for example when a disk is connected again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DeliveryObstacle {
    /// The file has other content now.
    Changed,
    /// The file is missing or cannot be read.
    Missing,
    /// The sender has stopped sharing the file with the recipient.
    Withdrawn,
}

impl DeliveryObstacle {
    /// The reason, in words that suit both ends.
    pub fn as_str(self) -> &'static str {
        match self {
            DeliveryObstacle::Changed => "the file has changed since it was sent",
            DeliveryObstacle::Missing => {
                "the file was deleted or moved, or the sender cannot read it"
            }
            DeliveryObstacle::Withdrawn => "the sender has stopped sharing the file",
        }
    }
}

/// What the recipient did with a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DeliveryOutcome {
    /// The file is verified and in its place. This is final.
    Received,
    Failed,
    /// The user stopped the download.
    Stopped,
    /// The user deleted the message.
    Declined,
}

/// The sender's statement about a delivery.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileOffer {
    /// The message with the ticket.
    pub message: MessageId,
    pub file: FileId,
    /// Why the file cannot be downloaded; None if it can.
    pub obstacle: Option<DeliveryObstacle>,
}

/// The recipient's statement about a delivery.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileReceipt {
    /// The message with the ticket.
    pub message: MessageId,
    pub file: FileId,
    pub outcome: DeliveryOutcome,
}

/// Whether a file that is not received yet is in the recipient's holding area.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum HoldingState {
    /// It is on its way there.
    Fetching,
    /// It is verified and on the disk, so it can be received without the sender.
    Held,
    /// It exceeds what is left of the size limit.
    TooLarge,
    /// The disk has too little room.
    NoRoom,
    /// It is not fetched for another reason.
    Refused,
}

/// The recipient's statement about its holding area.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileHold {
    /// The message with the ticket.
    pub message: MessageId,
    pub file: FileId,
    /// None if it is not meant to be there.
    pub hold: Option<HoldingState>,
}

/// A delivery, as either end stores it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeliveryRecord {
    /// When the record was made, Unix milliseconds.
    pub at_ms: u64,
    /// What the sender said last.
    pub obstacle: Option<DeliveryObstacle>,
    /// What the recipient said last.
    pub outcome: Option<DeliveryOutcome>,
    /// At the sender: the name of the file.
    pub name: String,
    /// At the sender: bytes of the file.
    pub bytes: u64,
    /// Unused. It keeps its place in the stored record.
    pub pieces: u32,
    /// At the recipient: whether the sender has offered the file.
    pub offered: bool,
    /// At the recipient: whether a download for this delivery has begun and not ended.
    pub receiving: bool,
    /// At the recipient: whether the last download ended because the sender did not serve the file.
    pub refused: bool,
    /// At the recipient: why the last download failed. Hostile text until it is escaped.
    pub problem: String,
    /// What the recipient said last about its holding area. It is stored apart from the rest.
    #[serde(skip)]
    pub hold: Option<HoldingState>,
}

impl DeliveryRecord {
    /// Whether the file can be received without the sender.
    pub fn is_held(&self) -> bool {
        self.hold == Some(HoldingState::Held)
            && self.is_open()
            && self.obstacle != Some(DeliveryObstacle::Withdrawn)
    }

    /// Whether the recipient may still want the file.
    pub fn is_open(&self) -> bool {
        !matches!(self.outcome, Some(DeliveryOutcome::Received | DeliveryOutcome::Declined))
    }
}

/// The state of a file that was sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum DeliveryState {
    /// The recipient does not have it, and is not downloading it.
    Waiting,
    /// The recipient is downloading it.
    Transferring,
    /// The recipient has verified it and put it in its place. This is final.
    Received,
    /// It cannot be received; `why` has the reason. It waits again if the reason passes.
    Failed,
}

impl DeliveryState {
    /// Whether the file is received or has failed.
    pub fn is_over(self) -> bool {
        matches!(self, DeliveryState::Received | DeliveryState::Failed)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeliveryRow {
    pub key: DeliveryKey,
    pub record: DeliveryRecord,
    pub state: DeliveryState,
}

impl DeliveryRow {
    /// `moving`: whether the file is being downloaded.
    pub(super) fn new(key: DeliveryKey, record: &DeliveryRecord, moving: bool) -> DeliveryRow {
        let state = match record.outcome {
            Some(DeliveryOutcome::Received) => DeliveryState::Received,
            _ if moving => DeliveryState::Transferring,
            None if record.obstacle.is_none() || record.is_held() => DeliveryState::Waiting,
            _ => DeliveryState::Failed,
        };
        DeliveryRow { key, record: record.clone(), state }
    }
}
