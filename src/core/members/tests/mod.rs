//! Tests of the member list.

mod commands;
mod global_discovery;
mod golden;
mod invitations;
mod partitions;
mod replicas;
mod statements;
mod succession;
mod world;

use kith_mesh::NodeId;
use kith_mesh::record::Crypto;

use super::statement::Name;
use super::{Command, OwnerKey};

fn key(n: usize) -> OwnerKey {
    let mut seed = [1; 32];
    seed[..8].copy_from_slice(&(n as u64).to_le_bytes());
    OwnerKey::from_seed(seed)
}

fn owner() -> OwnerKey {
    OwnerKey::from_seed([0xee; 32])
}

fn id(n: usize) -> NodeId {
    NodeId::of_key(&key(n).key())
}

fn name(text: &str) -> Name {
    Name::new(text).unwrap()
}

fn remove(n: usize) -> Command {
    Command::Remove {
        id: id(n),
        key: None,
        since_ms: None,
        keep_invitations: false,
        dry_run: false,
    }
}

fn remove_with_code(n: usize, since_ms: Option<u64>) -> Command {
    Command::Remove {
        id: id(n),
        key: Some(owner()),
        since_ms,
        keep_invitations: false,
        dry_run: false,
    }
}

fn set_admin(n: usize, admin: bool) -> Command {
    Command::SetAdmin { id: id(n), admin, key: Some(owner()) }
}

fn add(n: usize) -> Command {
    Command::Add { id: id(n), name: name(&format!("n{n}")) }
}

/// The bytes of a frame on a link, which it must fit. A golden test of kith-core pins this header.
fn framed(frame: &super::frame::MemberFrame) -> Vec<u8> {
    let payload = postcard::to_vec(frame).unwrap();
    assert!(payload.len() <= kith_base::wire::PAYLOAD_BYTES_MAX, "it does not fit");
    [&(1 + payload.len() as u32).to_be_bytes()[..], &[14], &payload].concat()
}
