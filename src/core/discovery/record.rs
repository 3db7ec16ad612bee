//! What one device tells another through the DHT, and the keys that hide it from everybody else.
//!
//! All keys come from a secret that only the two devices share, and differ for each direction and
//! day. So nobody else can find, read or replace a record, or tell which records belong together.

use std::net::SocketAddr;

use aws_lc_rs::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use aws_lc_rs::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use aws_lc_rs::signature::{Ed25519KeyPair, KeyPair};
use hkdf::Hkdf;
use kith_base::wire::bounded::List;
use kith_mesh::NodeId;
use kith_mesh::record::domain_separated;
use serde::{Deserialize, Serialize};
use sha2::Sha256;

use crate::krpc::{DhtId, Item};

/// Maximum number of addresses in a record at which its writer listens.
pub const ADDRS_MAX: usize = 4;
/// Every record is padded to this length, which the longest one fits into.
const PLAIN_BYTES: usize = 160;
pub const DAY_MS: u64 = 24 * 60 * 60 * 1000;

/// Where a device is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AddressRecord {
    pub from: NodeId,
    /// Where it listens, or would if its router forwarded the port.
    pub addrs: List<SocketAddr, ADDRS_MAX>,
    /// Where its dials will seem to come from, for each IP version whose routers keep ports.
    pub punches_from: List<SocketAddr, 2>,
    /// The longest time between two of its looks at the reader's record, in seconds.
    pub looks_every_s: u16,
}

/// HKDF-SHA-256 without a salt.
pub(crate) fn derive<const N: usize>(secret: &[u8], purpose: &str, context: &[u8]) -> [u8; N] {
    let mut key = [0; N];
    let expanded =
        Hkdf::<Sha256>::new(None, secret).expand(&domain_separated(purpose, context), &mut key);
    expanded.expect("keys are short");
    key
}

/// The secret of two devices, as one of them has it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, derive_more::Debug)]
#[debug("Pairing")]
pub struct Pairing {
    secret: [u8; 32],
    /// The two devices must disagree about this.
    is_first: bool,
}

impl Pairing {
    /// `shared`: the result of X25519 with the keys of the two.
    pub fn of_members(shared: &[u8; 32], me: NodeId, peer: NodeId) -> Pairing {
        let ids = [me.min(peer).0, me.max(peer).0].concat();
        Pairing { secret: derive(shared, "discovery-members", &ids), is_first: me < peer }
    }

    /// For an inviter and a newcomer, which do not know each other's keys yet.
    pub fn of_invitation(secret: &[u8], is_inviter: bool) -> Pairing {
        Pairing { secret: derive(secret, "discovery-invitation", &[]), is_first: is_inviter }
    }

    /// The slots of this device and of the other one, on a day since 1970.
    pub(crate) fn slots(&self, day: u64) -> [Slot; 2] {
        [self.is_first, !self.is_first].map(|writer| {
            let context = [&day.to_be_bytes()[..], &[u8::from(writer)]].concat();
            Slot::new(derive(&self.secret, "discovery-slot", &context))
        })
    }
}

/// The place of one direction's records on one day.
#[derive(derive_more::Debug)]
#[debug("Slot")]
pub(crate) struct Slot {
    pub target: DhtId,
    secret: [u8; 32],
    signing: Ed25519KeyPair,
}

impl Slot {
    fn new(secret: [u8; 32]) -> Slot {
        let seed: [u8; 32] = derive(&secret, "discovery-signing", &[]);
        let signing = Ed25519KeyPair::from_seed_unchecked(&seed).expect("any 32 bytes are a seed");
        let target = digest(&SHA1_FOR_LEGACY_USE_ONLY, signing.public_key().as_ref());
        Slot { target: target.as_ref().try_into().expect("SHA-1 has 20 bytes"), secret, signing }
    }

    /// The number of a record that is written now. It grows across restarts, and does not show the
    /// writer's clock.
    pub fn seq_at(&self, unix_ms: u64) -> i64 {
        let base = u32::from_be_bytes(derive(&self.secret, "discovery-number", &[]));
        i64::from(base) + (unix_ms % DAY_MS / 1000).cast_signed()
    }

    fn cipher(&self) -> LessSafeKey {
        let key: [u8; 32] = derive(&self.secret, "discovery-encryption", &[]);
        LessSafeKey::new(UnboundKey::new(&CHACHA20_POLY1305, &key).expect("32 bytes"))
    }

    pub fn seal(&self, seq: i64, record: &AddressRecord) -> Item {
        let mut text = postcard::to_vec(record).expect("plain data always encodes");
        text.resize(PLAIN_BYTES, 0);
        // A restart may repeat a number, so the nonce depends on the text, too.
        let unique = [&seq.to_be_bytes()[..], &text].concat();
        let nonce: [u8; NONCE_LEN] = derive(&self.secret, "discovery-nonce", &unique);
        let sealed = self.cipher().seal_in_place_append_tag(
            Nonce::assume_unique_for_key(nonce),
            Aad::from(seq.to_be_bytes()),
            &mut text,
        );
        sealed.expect("the text is short");
        let value = [&nonce[..], &text].concat();
        Item {
            key: self.signing.public_key().as_ref().try_into().expect("a key has 32 bytes"),
            seq,
            signature: self.signing.sign(&Item::signed_bytes(seq, &value)).as_ref().to_vec(),
            value,
        }
    }

    /// None unless a holder of the secret has sealed this value, for this slot and with this
    /// number.
    pub fn open(&self, seq: i64, value: &[u8]) -> Option<AddressRecord> {
        let (nonce, sealed) = value.split_first_chunk()?;
        let (nonce, mut sealed) = (Nonce::assume_unique_for_key(*nonce), sealed.to_vec());
        let text = self.cipher().open_in_place(nonce, Aad::from(seq.to_be_bytes()), &mut sealed);
        postcard::take_from_bytes(text.ok()?).ok().map(|(record, _padding)| record)
    }
}
