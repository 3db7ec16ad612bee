//! A conversation with a replica: a greeting, then requests that are answered in order. No request deletes anything.

use kith_base::wire::bounded::{Blob, List, Text};
use kith_mesh::NodeId;
use kith_mesh::access::{Access, FolderRole};
use kith_pieces::names::NAME_BYTES_MAX;
use serde::{Deserialize, Serialize};

use super::cipher::{ObjectName, SEALED_BYTES_MAX};
use super::keys::{PublicKey, SecretKey, Signature, is_signed};
use super::record::{ITEMS_MAX, LogHead, LogRecord};
use crate::FolderId;

/// Maximum length of an encoded request or response.
pub const MESSAGE_BYTES_MAX: usize = SEALED_BYTES_MAX + (3 << 20);
/// Maximum length of an encoded greeting.
pub const GREETING_BYTES_MAX: usize = 1_024;
/// Once a page of records has this many bytes, no more are added.
pub(super) const PAGE_BYTES: usize = 256 << 10;
/// Maximum number of chunks of a file.
pub(super) const CHILDREN_MAX: usize = 65_536;
const PURPOSE: &str = "replica-greeting";

/// The first message. It has no answer; if it gives no right, each request is refused.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Greeting {
    /// The key of the folder's writers, of its readers, or of a recovery code. It identifies the folder.
    pub key: PublicKey,
    /// The name under which the folder is offered.
    pub name: Text<NAME_BYTES_MAX>,
    proof: Signature,
}

/// What ties a proof to a stream between two nodes.
pub fn binding(member: &NodeId, replica: &NodeId) -> Vec<u8> {
    [member.0, replica.0].concat()
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Right {
    /// Fetch whatever a failing disk still yields, even a record that a power failure would undo.
    Recover,
    /// Fetch records and objects.
    Read,
    /// Also add them.
    Write {
        /// The key that must sign its records.
        writers: PublicKey,
        /// The caller, which must sign them too.
        device: NodeId,
    },
}

impl Right {
    pub fn writes(self) -> bool {
        matches!(self, Right::Write { .. })
    }
}

impl Greeting {
    /// `binding` makes the proof useless to anyone else.
    pub fn new(key: &SecretKey, name: &str, binding: &[u8]) -> Greeting {
        Greeting {
            key: key.public(),
            name: Text::first_of(name),
            proof: key.sign(PURPOSE, binding),
        }
    }

    /// Whether the caller has the key.
    pub fn is_proved(&self, binding: &[u8]) -> bool {
        is_signed(&self.key, PURPOSE, binding, &self.proof)
    }

    /// The folder that a device asks for with a proved key, and what the member list lets it do on the replica `me`.
    pub fn right(
        &self,
        access: &Access,
        me: &NodeId,
        device: NodeId,
    ) -> Result<(FolderId, Right), Denial> {
        let mut own = access.replicas().filter(|(_, replica, _)| replica == me);
        let found = own.find(|(.., keys)| [keys.writers, keys.readers].contains(&self.key));
        let (folder, _, keys) = found.ok_or(Denial::NoAccess)?;
        let right = match access.folder_role(&folder, &device) {
            FolderRole::Excluded => return Err(Denial::NoAccess),
            _ if access.is_held(&device) => return Err(Denial::Busy),
            FolderRole::Write if self.key == keys.writers => {
                Right::Write { writers: self.key, device }
            }
            FolderRole::Write | FolderRole::Read => Right::Read,
        };
        Ok((FolderId(folder), right))
    }
}

/// An encrypted chunk, or the root of a file with several pieces.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Object {
    pub name: ObjectName,
    /// For a root, the names of the chunks. The replica keeps them as long as the root.
    pub children: List<ObjectName, CHILDREN_MAX>,
    pub sealed: Blob<SEALED_BYTES_MAX>,
}

/// A record, and when the replica received it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DatedRecord {
    /// The replica's clock, Unix milliseconds.
    pub at_ms: u64,
    pub record: LogRecord,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReplicaRequest {
    /// Answered by `Summary`.
    Summary,
    /// The next few records. An empty answer means that there are no more.
    Records {
        /// The lowest number.
        from: u64,
        /// Whether only key records are wanted.
        only_keys: bool,
    },
    /// Whether each of these objects is stored, with all its children.
    Has(List<ObjectName, ITEMS_MAX>),
    /// Answered by `Objects`.
    Get(List<ObjectName, ITEMS_MAX>),
    /// Adds objects. One that is stored already stays as it is. Without objects, it says that
    /// a file was left out for lack of room.
    Put(List<Object, ITEMS_MAX>),
    /// Adds a record. The answer is `Summary` once everything is synced, or `Has` for its roots if one is missing.
    Append(Box<LogRecord>),
    /// Checks the checksums of the first pack at or after this position.
    Scrub(u64),
    /// Puts a lost record back. Answered by `Stored`.
    Refill(Box<DatedRecord>),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReplicaResponse {
    Summary(ReplicaSummary),
    /// Records in ascending order, without the damaged ones.
    Records(List<DatedRecord, ITEMS_MAX>),
    /// One answer for each name.
    Has(List<bool, ITEMS_MAX>),
    /// The encrypted bytes for each name, unless they are missing.
    Objects(List<Option<Blob<SEALED_BYTES_MAX>>, ITEMS_MAX>),
    /// The objects are written.
    Stored,
    /// Where the scrub goes on; none after the last pack.
    Scrubbed(Option<u64>),
    Denied(Denial),
}

/// What a replica says about itself.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaSummary {
    /// The number of its oldest record.
    pub first: u64,
    /// The base of its last record.
    pub base: u64,
    /// The end of its log.
    pub head: LogHead,
    /// Its clock, Unix milliseconds.
    pub now_ms: u64,
    /// How long it keeps history, seconds.
    pub keep_s: u64,
    /// The size of its packs and their parity.
    pub bytes: u64,
    /// Its quota.
    pub max_bytes: Option<u64>,
    /// How many more bytes of objects it takes.
    pub room: u64,
    /// Number of records and objects that it should have and lacks, history included.
    pub missing: u64,
    /// When damage was last found or undone, Unix milliseconds; 0 if it never was.
    pub damaged_ms: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Denial {
    /// The key or the device has no such right.
    #[error("it refuses access")]
    NoAccess,
    /// Its user has not answered the offer.
    #[error("it has not accepted the folder yet")]
    NotAccepted,
    /// Its user does not want the folder.
    #[error("it has declined or left the folder")]
    Declined,
    /// The caller should try again soon.
    #[error("it is busy")]
    Busy,
    /// The record does not continue the log.
    #[error("another device has written first")]
    Outdated,
    /// The quota or the disk has no room.
    #[error("it is full")]
    Full,
    /// No correct caller makes this request.
    #[error("it refuses the request as invalid")]
    Invalid,
    /// Untrusted text until it is escaped.
    #[error("it cannot use its storage: {}", &**.0)]
    Disk(Text<512>),
}

/// Why a conversation has failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReplicaError {
    /// The connection ended or timed out.
    #[error("the connection failed: {0}")]
    Connection(String),
    #[error(transparent)]
    Denied(#[from] Denial),
    /// The answer does not fit the request.
    #[error("it sent an invalid answer")]
    Protocol,
    /// The log is not the one that was read before.
    #[error("it was rolled back")]
    RolledBack,
    /// This device cannot open the current key record.
    #[error("no member has granted this device its key yet")]
    Locked,
    /// Records are missing, and this device has no copy of them.
    #[error(
        "a part of its list of files is missing or unreadable, so this device writes nothing to it. Repair its disk, put its packs back, or start the other members"
    )]
    Incomplete,
    /// Records are there, but do not decrypt.
    #[error(
        "this device cannot decrypt a part of its list of files, so it writes nothing to it. Start the other members"
    )]
    Undecryptable,
    /// A device that has lost access has made the recovery code, or a later one.
    #[error(
        "a device that has lost access knows its recovery code or has replaced it, so it gets no new data until it has a new code"
    )]
    ExposedCode,
    /// Content is missing, or does not decrypt.
    #[error("its data is damaged")]
    Damaged,
}

/// A conversation after its greeting. Several requests may be sent before the first answer is read.
pub trait ReplicaConversation {
    fn send(&mut self, request: ReplicaRequest) -> Result<(), ReplicaError>;
    /// Waits for the next answer.
    fn receive(&mut self) -> Result<ReplicaResponse, ReplicaError>;

    /// Whether the replica is a directory of this machine.
    fn is_local(&self) -> bool {
        false
    }
}

impl ReplicaResponse {
    /// The error for an answer that the caller did not hope for.
    pub(super) fn unexpected(self) -> ReplicaError {
        match self {
            ReplicaResponse::Denied(denial) => denial.into(),
            _ => ReplicaError::Protocol,
        }
    }
}

impl dyn ReplicaConversation + '_ {
    pub(super) fn call(
        &mut self,
        request: ReplicaRequest,
    ) -> Result<ReplicaResponse, ReplicaError> {
        self.send(request)?;
        self.receive()
    }

    pub(super) fn summary(&mut self) -> Result<ReplicaSummary, ReplicaError> {
        self.send(ReplicaRequest::Summary)?;
        self.receive_summary()
    }

    pub(super) fn receive_summary(&mut self) -> Result<ReplicaSummary, ReplicaError> {
        match self.receive()? {
            ReplicaResponse::Summary(summary) => Ok(summary),
            other => Err(other.unexpected()),
        }
    }

    pub(super) fn has(&mut self, names: &[ObjectName]) -> Result<Vec<bool>, ReplicaError> {
        self.send_has(names)?;
        self.receive_has(names)
    }

    pub(super) fn send_has(&mut self, names: &[ObjectName]) -> Result<(), ReplicaError> {
        let mut lists = names.chunks(ITEMS_MAX).map(|names| List::first_of(names.iter().copied()));
        lists.try_for_each(|names| self.send(ReplicaRequest::Has(names)))
    }

    pub(super) fn receive_has(&mut self, names: &[ObjectName]) -> Result<Vec<bool>, ReplicaError> {
        let mut all = Vec::new();
        for names in names.chunks(ITEMS_MAX) {
            match self.receive()? {
                ReplicaResponse::Has(has) if has.len() == names.len() => {
                    all.extend_from_slice(&has)
                }
                other => return Err(other.unexpected()),
            }
        }
        Ok(all)
    }
}
