//! The signed statements that make up a member list.

use std::str::FromStr;

use data_encoding::{HEXLOWER, HEXLOWER_PERMISSIVE};
use kith_base::wire::bounded::{Blob, List, Text};
use kith_mesh::NodeId;
use kith_mesh::access::FolderRole;
use kith_mesh::record::{Crypto, LABEL_BYTES_MAX, domain_separated};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

pub const ADMINS_MAX: usize = 32;
/// Maximum number of statements of former admins that a charter keeps. A charter must fit into one frame.
pub const KEPT_MAX: usize = 3_800;
/// Maximum length of a statement's body: a full charter.
const BODY_BYTES_MAX: usize = 62 * 1024;
/// Separates these signatures from all others made with the same keys.
const PURPOSE: &str = "members";

pub type Name = Text<LABEL_BYTES_MAX>;
/// Identifies a statement: a hash of its signer and body.
pub type StatementId = [u8; 16];

/// Identifies a member list: a hash of its owner key. People compare it as 32 hex digits.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, derive_more::Display,
)]
#[display("{}", HEXLOWER.encode_display(_0))]
pub struct ListId(pub [u8; 16]);

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the id of a member list is 32 hex digits")]
pub struct BadListId;

impl ListId {
    /// The list that belongs to this public key.
    pub fn of_key(key: &[u8; 32]) -> ListId {
        ListId(hash(&[&domain_separated("member-list", key)]))
    }
}

impl FromStr for ListId {
    type Err = BadListId;

    fn from_str(text: &str) -> Result<ListId, BadListId> {
        let bytes = HEXLOWER_PERMISSIVE.decode(text.as_bytes()).map_err(|_| BadListId)?;
        bytes.try_into().map(ListId).map_err(|_| BadListId)
    }
}

/// The first `N` bytes of the SHA-256 of these parts.
pub(super) fn hash<const N: usize>(parts: &[&[u8]]) -> [u8; N] {
    let digest = parts.iter().fold(Sha256::new(), Sha256::chain_update).finalize();
    *digest.first_chunk().expect("no caller needs more than 32 bytes")
}

/// Says who the admins are. Only the owner key signs it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Charter {
    /// The highest generation counts.
    pub generation: u64,
    pub admins: List<NodeId, ADMINS_MAX>,
    /// The node that has the owner key on its disk.
    pub key_holder: Option<NodeId>,
    /// Statements of former admins that still count, sorted. Their other statements are void.
    pub kept: List<StatementId, KEPT_MAX>,
}

/// Makes a key a member under a name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Admit {
    pub id: NodeId,
    pub name: Name,
    /// Of several statements about a member, the highest serial gives the current name.
    pub serial: u32,
    /// The admin that let it in.
    pub invited_by: NodeId,
    /// A removed node whose name, grants and forwards pass to this member.
    pub replaces: Option<NodeId>,
}

/// One claim about the network.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Statement {
    Charter(Charter),
    Admit(Admit),
    /// A key is removed permanently. This overrides every `Admit`, but only the owner key can remove an admin.
    Remove {
        id: NodeId,
        /// Whether all admins revoke their open invitations, because the node may have copies.
        revokes: bool,
    },
    /// Limits what a member may do in a folder, whatever ticket it has. With serial 0, it is the mark of an invitation or
    /// the time of a removal.
    Folder {
        folder: [u8; 16],
        id: NodeId,
        /// The highest serial counts. On a tie, the lower role does.
        serial: u32,
        /// The limit.
        role: FolderRole,
    },
    /// Turns global discovery on or off, for the devices whose settings leave that open.
    GlobalDiscovery {
        /// The highest serial counts.
        serial: u32,
        is_on: bool,
    },
}

/// A statement as it is stored and sent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Signed {
    pub key: [u8; 32],
    /// The postcard encoding of the [`ListId`] and the [`Statement`].
    pub body: Blob<BODY_BYTES_MAX>,
    /// The Ed25519 signature.
    pub sig: Blob<64>,
}

impl Signed {
    pub fn new(list: ListId, statement: &Statement, signer: &dyn Crypto) -> Signed {
        let body = postcard::to_vec(&(list, statement)).expect("plain data always encodes");
        let sig = signer.sign(&domain_separated(PURPOSE, &body));
        Signed {
            key: signer.key(),
            body: Blob::new(body).expect("the largest charter fits"),
            sig: Blob::new(sig.to_vec()).expect("a signature has 64 bytes"),
        }
    }

    pub fn id(&self) -> StatementId {
        hash(&[&self.key, &self.body])
    }

    /// An upper bound of the encoded length.
    pub fn size(&self) -> usize {
        self.body.len() + 100
    }

    /// The statement, if it is well-formed, belongs to this list and has a valid signature.
    pub fn open(&self, list: ListId, crypto: &dyn Crypto) -> Option<Statement> {
        let ((named, statement), []) =
            postcard::take_from_bytes::<(ListId, Statement)>(&self.body).ok()?
        else {
            return None;
        };
        // Postcard accepts padded integers, which would give one statement many ids.
        let canonical =
            postcard::to_vec(&(named, &statement)).is_ok_and(|bytes| bytes == *self.body);
        let valid = canonical
            && named == list
            && crypto.verify(&self.key, &domain_separated(PURPOSE, &self.body), &self.sig);
        valid.then_some(statement)
    }
}
