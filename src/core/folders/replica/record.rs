//! The records of a replica's log.

use kith_base::wire::bounded::{Blob, List, Text};
use kith_mesh::NodeId;
use kith_mesh::record::LABEL_BYTES_MAX;
use kith_pieces::names::{PATH_BYTES_MAX, check_path};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::cipher::{Cipher, KeyId, ObjectName, Sealer, StorageKey, Unsealer};
use super::keys::{KeyGrant, PublicKey, SecretKey, Signature, is_signed};
use super::{FORMAT, decode, encode};
use crate::FolderId;
use crate::attributes::Attributes;
use crate::entry::{Content, Entry};

/// Maximum length of each list in a record.
pub const ITEMS_MAX: usize = 4_096;
/// Maximum length of an encoded record.
pub const RECORD_BYTES_MAX: usize = 4 << 20;
const BODY_BYTES_MAX: usize = RECORD_BYTES_MAX / 2;
/// Once the changes of a record have this many bytes, no more are added.
pub const CHANGES_BYTES: usize = BODY_BYTES_MAX / 2;
/// The same for its attributes. Those of one path can take the rest of the body.
pub const ATTRIBUTES_BYTES: usize = BODY_BYTES_MAX / 4;
const PURPOSE: &str = "replica-record";

/// Whether the replica had all of a writer's index after its record with this digest.
pub fn is_finished(digest: u64) -> bool {
    digest | crate::copies::SHORT_DIGEST != u64::MAX
}

/// The end of a log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogHead {
    /// The number of the next record. The first has 0.
    pub next: u64,
    /// The hash of the last record; zeros if there is none, or it is damaged.
    pub last: [u8; 32],
}

impl LogHead {
    /// Whether this is another log of the same length.
    pub fn contradicts(&self, other: &LogHead) -> bool {
        let are_known = self.last != [0; 32] && other.last != [0; 32];
        self.next == other.next && are_known && self.last != other.last
    }
}

/// The part of a record that the replica can read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordHeader {
    /// From 1 to [`FORMAT`].
    pub format: u8,
    pub folder: FolderId,
    /// The log that this record continues.
    pub after: LogHead,
    /// The records from this number on describe the whole folder. Earlier ones are history.
    pub base: u64,
    /// The key that all writers of the folder share.
    pub writers: PublicKey,
    /// The device that wrote the record.
    pub device: PublicKey,
    /// The key of the body.
    pub key: KeyId,
    /// In a key record, that key for the recovery code and then for each device. Otherwise empty.
    pub grants: List<KeyGrant, ITEMS_MAX>,
    /// The root of each change that has stored content.
    pub roots: List<ObjectName, ITEMS_MAX>,
}

impl RecordHeader {
    /// The folder's `Write` key, sealed to the recovery code. It is a second grant in the name of
    /// the writing device, which version 0.4 ignores.
    pub fn sealed_folder_key(&self) -> Option<&KeyGrant> {
        self.grants.iter().filter(|grant| grant.recipient == self.device).nth(1)
    }
}

/// The encrypted part of a record.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordContent {
    /// In a key record, all storage keys so far.
    pub keys: List<StorageKey, ITEMS_MAX>,
    /// In a key record, the removed devices. A member that has missed a removal must not grant them the key.
    pub barred: List<NodeId, ITEMS_MAX>,
    /// New states of paths.
    pub changes: List<PathChange, ITEMS_MAX>,
    /// The digest of the writer's index, which tells other members how far it has come.
    pub digest: u64,
    /// The device whose attributes the replica keeps, if this record says so. Format 1 ends before
    /// this.
    pub recorder: Option<Recorder>,
    pub attributes: List<AttributeChange, ITEMS_MAX>,
}

/// The one device that records attributes. The owners and modes on other members are their own
/// business, so attributes never conflict.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recorder {
    pub id: NodeId,
    pub name: Text<LABEL_BYTES_MAX>,
}

/// A path, which may be the root, and its new attributes; none if it has none of its own any more.
pub type AttributeChange = (Text<PATH_BYTES_MAX>, Option<Attributes>);

/// A path and its new state.
pub type PathChange = (Text<PATH_BYTES_MAX>, StoredEntry);

/// The state of a path on a replica.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredEntry {
    pub entry: Entry,
    /// The key of its content.
    pub key: KeyId,
    /// What members do with it.
    pub condition: Condition,
}

/// What members do with an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Condition {
    /// They sync it.
    Sound,
    /// It comes from a device that may not write any more, so they take it only if a user says so.
    Unvouched,
    /// Its content is damaged. A member replaces it, unless its own version is older.
    Lost,
    /// The path has no state any more.
    Dropped,
}

impl StoredEntry {
    /// The content that the replica must keep for this state.
    pub fn content(&self) -> Option<Content> {
        let is_kept = matches!(self.condition, Condition::Sound | Condition::Unvouched);
        self.entry.kind.content().filter(|content| is_kept && content.bytes > 0)
    }
}

/// A record as it is sent and stored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogRecord {
    pub header: RecordHeader,
    body: Blob<BODY_BYTES_MAX>,
    /// By the writers' key, and by the device.
    signatures: [Signature; 2],
}

impl LogRecord {
    /// Encrypts and signs a record with the keys that its header names.
    pub fn new(
        header: RecordHeader,
        content: &RecordContent,
        cipher: &Cipher,
        signers: [&SecretKey; 2],
        sealer: &mut Sealer,
    ) -> LogRecord {
        let body = sealer.seal(cipher, &encode(&header), &encode(content));
        let body = Blob::new(body).expect("writers keep to CHANGES_BYTES");
        let hash = Sha256::digest(encode(&(&header, &body)));
        LogRecord { header, body, signatures: signers.map(|key| key.sign(PURPOSE, &hash)) }
    }

    pub fn number(&self) -> u64 {
        self.header.after.next
    }

    /// The end of the log after this record.
    pub fn head(&self) -> LogHead {
        let last = Sha256::digest(encode(&(&self.header, &self.body))).into();
        LogHead { next: self.number().saturating_add(1), last }
    }

    /// Whether it is well-formed, and signed by the keys that it names.
    pub fn is_valid(&self) -> bool {
        let hash = self.head().last;
        let mut signed =
            [&self.header.writers, &self.header.device].into_iter().zip(&self.signatures);
        (1..=FORMAT).contains(&self.header.format)
            && self.header.base <= self.number()
            && signed.all(|(key, signature)| is_signed(key, PURPOSE, &hash, signature))
    }

    /// Decrypts the body. None if that fails, or a change is invalid.
    pub fn open(&self, cipher: &Cipher, unsealer: &mut Unsealer) -> Option<RecordContent> {
        let mut plain = Vec::from(unsealer.open(cipher, &encode(&self.header), &self.body)?);
        if self.header.format == 1 {
            plain.extend(encode(&(None::<Recorder>, Vec::<AttributeChange>::new())));
        }
        let content: RecordContent = decode(&plain)?;
        let is_change =
            |(path, stored): &PathChange| check_path(path).is_ok() && stored.entry.is_valid();
        let are_attributes = |(path, attributes): &AttributeChange| {
            let is_root =
                path.is_empty() && attributes.as_ref().is_none_or(Attributes::is_directory);
            (is_root || check_path(path).is_ok())
                && attributes.as_ref().is_none_or(Attributes::is_valid)
        };
        let is_valid =
            content.changes.iter().all(is_change) && content.attributes.iter().all(are_attributes);
        is_valid.then_some(content)
    }
}
