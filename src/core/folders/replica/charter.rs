//! What a replica on a disk says about itself, in place of the member list.
//!
//! Whoever has the disk can write anything to it. So a member believes a charter only if the
//! folder's writers and a trusted device have signed it, and a recovery only if the code vouches
//! for it. Otherwise a planted directory could get the folder encrypted to a stranger's key.

use hmac::{Hmac, KeyInit, Mac};
use kith_base::wire::bounded::{List, Text};
use kith_mesh::NodeId;
use kith_pieces::names::NAME_BYTES_MAX;
use serde::{Deserialize, Serialize};
use sha2::Sha256;

use super::code::RecoveryCode;
use super::keys::{PublicKey, SecretKey, Signature, is_signed};
use super::packs::Storage;
use super::protocol::Denial;
use super::{decode, encode};
use crate::{FolderId, FolderKey};

/// The two copies. They are written one after the other.
const FILES: [&str; 2] = ["charter-0", "charter-1"];
const MAGIC: &[u8] = b"krd1";
const BYTES_MAX: u64 = 4_096;
/// Maximum number of codes that vouch for a charter. Beyond it, the oldest one is forgotten.
const VOUCHERS_MAX: usize = 64;
const PURPOSE: &str = "replica-charter";

/// What a device keeps of a recovery code: enough to add a folder to its disk, but nothing that
/// decrypts.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, derive_more::Debug)]
#[debug("CodeKeys")]
pub struct CodeKeys {
    pub recovery: PublicKey,
    vouching: [u8; 32],
}

impl CodeKeys {
    pub fn of(code: &RecoveryCode) -> CodeKeys {
        CodeKeys { recovery: code.key().public(), vouching: code.vouching_key() }
    }

    fn voucher(&self, writers: &PublicKey) -> [u8; 32] {
        let mac = Hmac::<Sha256>::new_from_slice(&self.vouching).expect("any length is allowed");
        mac.chain_update(writers).finalize().into_bytes().into()
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Terms {
    /// Of two charters of a replica, the one with the higher number counts.
    pub generation: u64,
    /// Stands in for a device's id.
    pub id: NodeId,
    pub folder: FolderId,
    /// The folder's name. Untrusted text.
    pub name: Text<NAME_BYTES_MAX>,
    /// The key of the current recovery code, and the device that has made that code.
    pub recovery: PublicKey,
    pub made_by: NodeId,
    /// How long history stays, in seconds.
    pub keep_s: u32,
    pub max_bytes: Option<u64>,
    /// One for each code that the replica has had.
    vouchers: List<[u8; 32], VOUCHERS_MAX>,
    writers: PublicKey,
    device: PublicKey,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Charter {
    terms: Terms,
    /// By the writers' key, and by the device.
    signatures: [Signature; 2],
}

/// Who signs a charter: the holder of a folder's `Write` key, on a device.
#[derive(Clone, Copy)]
pub struct Signer<'a> {
    pub folder: &'a FolderKey,
    pub device: &'a SecretKey,
}

impl Signer<'_> {
    pub fn id(&self) -> NodeId {
        NodeId::of_key(&self.device.public())
    }

    fn sign(&self, terms: Terms) -> Charter {
        let writers = SecretKey::of_folder(self.folder);
        let terms = Terms { writers: writers.public(), device: self.device.public(), ..terms };
        let signatures = [&writers, self.device].map(|key| key.sign(PURPOSE, &encode(&terms)));
        Charter { terms, signatures }
    }
}

impl Charter {
    /// The first charter of a replica. `id` must be random.
    pub fn new(
        id: NodeId,
        name: &str,
        code: &CodeKeys,
        (keep_s, max_bytes): (u32, Option<u64>),
        signer: Signer,
    ) -> Charter {
        let writers = SecretKey::of_folder(signer.folder).public();
        signer.sign(Terms {
            generation: 0,
            id,
            folder: signer.folder.id(),
            name: Text::first_of(name),
            recovery: code.recovery,
            made_by: signer.id(),
            keep_s,
            max_bytes,
            vouchers: List::first_of([code.voucher(&writers)]),
            writers,
            device: signer.device.public(),
        })
    }

    pub fn terms(&self) -> &Terms {
        &self.terms
    }

    /// The charter that follows this one.
    pub fn amended(&self, signer: Signer, change: impl FnOnce(&mut Terms)) -> Charter {
        let mut terms = self.terms.clone();
        change(&mut terms);
        signer.sign(Terms { generation: self.terms.generation.saturating_add(1), ..terms })
    }

    /// The same, with a new recovery code. The earlier codes still open the earlier data.
    pub fn with_code(&self, code: &CodeKeys, signer: Signer) -> Charter {
        self.amended(signer, |terms| {
            let earlier = terms.vouchers.iter().copied();
            terms.vouchers =
                List::first_of([code.voucher(&terms.writers)].into_iter().chain(earlier));
            terms.recovery = code.recovery;
            terms.made_by = signer.id();
        })
    }

    /// The device that has signed it last.
    pub fn signed_by(&self) -> NodeId {
        NodeId::of_key(&self.terms.device)
    }

    /// Whether the writers of this folder have signed it.
    pub fn is_of(&self, folder: &FolderKey) -> bool {
        self.terms.folder == folder.id()
            && self.terms.writers == SecretKey::of_folder(folder).public()
    }

    /// Whether this is its current recovery code.
    pub fn has_code(&self, code: &CodeKeys) -> bool {
        self.terms.recovery == code.recovery && self.is_vouched_by(code)
    }

    fn is_vouched_by(&self, code: &CodeKeys) -> bool {
        self.terms.vouchers.contains(&code.voucher(&self.terms.writers))
    }

    /// A disk's code as that of this folder, if it is or was one.
    pub fn admit(&self, code: RecoveryCode) -> Option<RecoveryCode> {
        self.is_vouched_by(&CodeKeys::of(&code)).then(|| code.anchored(&self.terms.writers))
    }

    fn to_bytes(&self) -> Vec<u8> {
        [MAGIC, &encode(self)].concat()
    }

    /// None unless the bytes are a charter whose signatures fit the keys in it.
    pub(super) fn from_bytes(bytes: &[u8]) -> Option<Charter> {
        let charter: Charter = decode(bytes.strip_prefix(MAGIC)?)?;
        let signed = encode(&charter.terms);
        let keys = [charter.terms.writers, charter.terms.device];
        let mut pairs = keys.iter().zip(&charter.signatures);
        pairs.all(|(key, signature)| is_signed(key, PURPOSE, &signed, signature)).then_some(charter)
    }

    /// A copy that cannot be read counts as none, because that is what the other one is for.
    fn read_copy(storage: &dyn Storage, file: &str) -> Option<Charter> {
        let length = storage.length(file).ok()??.min(BYTES_MAX);
        Charter::from_bytes(&storage.read(file, 0, length as usize).ok()?)
    }

    /// The latest sound copy in a directory.
    pub fn read(storage: &dyn Storage) -> Option<Charter> {
        let copies = FILES.into_iter().filter_map(|file| Charter::read_copy(storage, file));
        copies.max_by_key(|copy| copy.terms.generation)
    }

    /// Replaces the copies that differ. A sound one is replaced last, so one is left at all times.
    pub fn write(&self, storage: &dyn Storage) -> Result<(), Denial> {
        let mut copies = FILES.map(|file| (Charter::read_copy(storage, file), file));
        copies.sort_by_key(|(copy, _)| copy.as_ref().map(|copy| copy.terms.generation));
        for (_, file) in copies.into_iter().filter(|(copy, _)| copy.as_ref() != Some(self)) {
            storage.remove(file)?;
            storage.write(file, 0, &self.to_bytes())?;
            storage.sync(file)?;
        }
        Ok(())
    }
}
