//! Golden tests: the bytes that nodes send, print and store.
//!
//! `released.txt` has the bytes, and the tests have the values that they stand for. Tickets and
//! whatever is signed or stored must stay as released: fix the code, not the fixture. Other frames
//! may change until their protocol is released. To pin a new format, add a case and copy the line
//! that the failing test prints.
//!
//! Database rows are pinned beside their stores, and receipts in `mail/courier/tests/golden.rs`. Onion packets are
//! pinned in `mail/tests/onion.rs`.

mod browsing;
mod copies;
mod files;
mod folders;
mod frames;
mod mail;
mod protocol;
mod queries;
mod records;
mod replicas;
mod shouts;
mod tickets;

use std::fmt::Debug;
use std::net::SocketAddr;

use aws_lc_rs::signature::{ED25519, Ed25519KeyPair, KeyPair, UnparsedPublicKey};
use kith_base::testing::notation;
use kith_base::wire::bounded::{Blob, List, Text};
use kith_core::wire::{self, Frame};
use kith_mesh::NodeId;
use kith_mesh::record::Crypto;
use serde::Serialize;
use serde::de::DeserializeOwned;

const RELEASED: &str = include_str!("released.txt");

const ALICE: NodeId = NodeId([0xa1; 32]);
const BOB: NodeId = NodeId([0xb0; 32]);
const NOW_MS: u64 = 1_800_000_000_000;

/// The names and bytes of a group, from the lines `GROUP/NAME BYTES`.
fn released(group: &str) -> Vec<(&'static str, Vec<u8>)> {
    notation::lines(RELEASED)
        .filter_map(|line| line.strip_prefix(group)?.strip_prefix('/')?.split_once(' '))
        .map(|(name, bytes)| (name, notation::parse(bytes)))
        .collect()
}

/// Checks that the group consists of exactly these names and bytes.
#[track_caller]
fn check_bytes(group: &str, cases: &[(&str, Vec<u8>)]) {
    let to_lines = |cases: &[(&str, Vec<u8>)]| -> String {
        cases
            .iter()
            .map(|(name, bytes)| format!("{group}/{name} {}\n", notation::format(bytes)))
            .collect()
    };
    let expected = to_lines(&released(group));
    let actual = to_lines(cases);
    assert!(actual == expected, "released:\n{expected}\nencoded now:\n{actual}");
}

/// Checks that each value encodes to its released bytes, and that these bytes decode to the value.
#[track_caller]
fn check<T: Debug + PartialEq>(
    group: &str,
    cases: &[(&str, T)],
    encode: impl Fn(&T) -> Vec<u8>,
    decode: impl Fn(&[u8]) -> T,
) {
    let encoded: Vec<_> = cases.iter().map(|(name, value)| (*name, encode(value))).collect();
    check_bytes(group, &encoded);
    for ((name, bytes), (_, value)) in released(group).iter().zip(cases) {
        assert_eq!(&decode(bytes), value, "{group}/{name}");
    }
}

/// [`check`] for whole frames, with length and kind. `wrap` makes the frame of a message.
#[track_caller]
fn check_frames<T: Clone>(group: &str, wrap: impl Fn(T) -> Frame, cases: &[(&str, T)]) {
    let frames: Vec<_> = cases.iter().map(|(name, value)| (*name, wrap(value.clone()))).collect();
    check(group, &frames, |frame| wire::encode(frame).unwrap().to_vec(), decode_frame);
}

fn decode_frame(bytes: &[u8]) -> Frame {
    wire::decode(frame_body(bytes)).unwrap()
}

/// The kind and payload of a frame, whose announced length must be right.
fn frame_body(bytes: &[u8]) -> &[u8] {
    let (length, body) = bytes.split_first_chunk().unwrap();
    assert_eq!(wire::frame_len(*length, wire::LINK_BYTES_MAX), Ok(body.len()));
    body
}

/// [`check`] for values that are plain postcard.
#[track_caller]
fn check_postcard<T>(group: &str, cases: &[(&str, T)])
where
    T: Debug + PartialEq + Serialize + DeserializeOwned,
{
    check(group, cases, |value| postcard::to_vec(value).unwrap(), from_postcard);
}

fn from_postcard<T: DeserializeOwned>(bytes: &[u8]) -> T {
    let (value, rest) = postcard::take_from_bytes(bytes).unwrap();
    assert!(rest.is_empty(), "{} bytes are left over", rest.len());
    value
}

fn text<const MAX: usize>(text: &str) -> Text<MAX> {
    Text::new(text).unwrap()
}

fn blob<const MAX: usize>(bytes: &[u8]) -> Blob<MAX> {
    Blob::new(bytes.to_vec()).unwrap()
}

fn list<T, const MAX: usize>(items: impl Into<Vec<T>>) -> List<T, MAX> {
    List::new(items.into()).unwrap()
}

fn v4() -> SocketAddr {
    "192.0.2.7:8100".parse().unwrap()
}

fn v6() -> SocketAddr {
    "[2001:db8::1]:8101".parse().unwrap()
}

/// Real Ed25519 with a fixed key. Its signatures are deterministic.
struct Signer(Ed25519KeyPair);

impl Signer {
    fn new(seed: u8) -> Signer {
        Signer(Ed25519KeyPair::from_seed_unchecked(&[seed; 32]).unwrap())
    }

    fn id(&self) -> NodeId {
        NodeId::of_key(&self.key())
    }
}

impl Crypto for Signer {
    fn key(&self) -> [u8; 32] {
        self.0.public_key().as_ref().try_into().unwrap()
    }

    fn sign(&self, message: &[u8]) -> [u8; 64] {
        self.0.sign(message).as_ref().try_into().unwrap()
    }

    fn verify(&self, key: &[u8; 32], message: &[u8], sig: &[u8]) -> bool {
        UnparsedPublicKey::new(&ED25519, key).verify(message, sig).is_ok()
    }
}
