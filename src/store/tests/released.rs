//! Golden tests of the state files of version 0.3.0. Each is read, and written again with the same bytes.

use std::fs;
use std::num::NonZeroU16;
use std::sync::Arc;

use kith_base::testing::notation;
use kith_folders::FolderId;
use kith_folders::sharing::ShareState;
use kith_members::presence::Enforcement;
use kith_members::{ListId, ListSetting, OwnerKey};
use kith_mesh::NodeId;
use sha2::{Digest, Sha256};
use tempfile::TempDir;

use super::golden::restore;
use crate::book_db::BookDb;
use crate::folders::OffersFile;
use crate::forwards::ForwardsFile;
use crate::members::MemberStore;
use crate::state_dir::StateDir;
use crate::web_grants::{WebGrants, WebGrantsFile};
use crate::web_sessions::WebSessions;

const ALICE: NodeId = NodeId([0xa1; 32]);
const BOB: NodeId = NodeId([0xb0; 32]);

/// A state directory with one file.
struct Released {
    dir: TempDir,
    state: Arc<StateDir>,
    name: &'static str,
    bytes: Vec<u8>,
}

impl Released {
    fn new(name: &'static str, bytes: impl Into<Vec<u8>>) -> Released {
        let dir = tempfile::tempdir().unwrap();
        let state = Arc::new(StateDir::open(dir.path()).unwrap());
        let bytes = bytes.into();
        fs::write(dir.path().join(name), &bytes).unwrap();
        Released { dir, state, name, bytes }
    }

    #[track_caller]
    fn assert_written_by(&self, write: impl FnOnce()) {
        let path = self.dir.path().join(self.name);
        fs::remove_file(&path).unwrap();
        write();
        let written = fs::read(path).unwrap();
        assert_eq!(written.escape_ascii().to_string(), self.bytes.escape_ascii().to_string());
    }
}

#[test]
fn the_member_list_keeps_its_file() {
    let body = notation::parse(
        "01 11*16  01 12*16  01 13*16
         01 21*32 04626f6479 40 22*64 e807
         01 77*32
         01 05*16 0102 0109 01027069 01 b0*32 d00f 01 a1*32 01
         01 a1*32 b817 05302e332e30 01",
    );
    let bytes = [b"kith members 1\n", &body[..], &Sha256::digest(&body)].concat();
    let file = Released::new("members.bin", bytes);
    let store = MemberStore::new(Some(file.state.clone()), ListSetting::Stored);
    let saved = store.load().unwrap();
    assert_eq!(saved.list, Some(ListId([0x11; 16])));
    assert_eq!(saved.configured, Some(ListId([0x12; 16])));
    assert_eq!(saved.retired, [ListId([0x13; 16])]);
    let (statement, seen_ms) = &saved.statements[0];
    assert_eq!((statement.key, &statement.body[..], *seen_ms), ([0x21; 32], &b"body"[..], 1_000));
    assert_eq!(saved.owner_keys, [OwnerKey::from_seed([0x77; 32])]);
    let issued = &saved.invitations[0];
    let terms = &issued.terms;
    assert_eq!((terms.uses, terms.lifetime_ms), (Some(2), Some(9)));
    assert_eq!((terms.name.as_deref(), terms.replaces), (Some("pi"), Some(BOB)));
    assert_eq!((issued.created_ms, &issued.used_by, issued.revoked), (2_000, &vec![ALICE], true));
    let contact = &saved.contacts[&ALICE];
    assert_eq!((contact.seen_ms, &*contact.version), (3_000, "0.3.0"));
    assert_eq!(contact.enforcement, Enforcement::NotAccepted);
    file.assert_written_by(|| store.save(&saved).unwrap());
}

#[test]
fn folder_offers_keep_their_file() {
    let book = notation::parse("01 a1*32 f0*16 ac02 01 03 00");
    let file = Released::new("folder-offers", [b"kith folder offers 1\n", &book[..]].concat());
    let offers = OffersFile(Some(file.state.clone()));
    let book = offers.read().unwrap();
    let share = &book.sent[&(ALICE, FolderId([0xf0; 16]))];
    assert_eq!((share.number, share.read_only, share.state), (300, true, ShareState::Accepted));
    file.assert_written_by(|| offers.write(&book).unwrap());
}

#[test]
fn saved_forwards_keep_their_file() {
    let text = format!(
        "# Written by `kith offer` and `kith forward --save`. Read when kith starts.\n\
         offer = [\"22 for {ALICE}\", \"80=127.0.0.1:8080 for desk\"]\n\
         open = [\"2222 {BOB}:22\"]\n\n\
         [keys]\ndesk = \"{BOB}\"\n"
    );
    let file = Released::new("forwards.toml", text);
    let (forwards, saved) = ForwardsFile::open(file.state.clone()).unwrap();
    assert_eq!(saved.offer.iter().map(|offer| offer.port()).collect::<Vec<_>>(), [22, 80]);
    file.assert_written_by(|| forwards.write(1, &saved).unwrap());
}

#[test]
fn web_grants_keep_their_file() {
    let text = format!(
        "# Written by `kith open --grant`. Read when kith starts.\n[grants]\n{ALICE} = -7\n"
    );
    let file = Released::new("web-grants.toml", text);
    let (grants_file, grants) = WebGrantsFile::open(file.state.clone()).unwrap();
    assert_eq!(grants, WebGrants::from([(ALICE, -7)]));
    file.assert_written_by(|| grants_file.write(1, &grants).unwrap());
}

#[test]
fn web_sessions_keep_their_file() {
    let text = concat!(
        r#"{"port":8200,"keys":[{"hash":"aa","created_ms":1,"grant":null}],"#,
        r#""sessions":[{"cookie":{"hash":"bb","created_ms":2,"grant":"g"},"page_hash":"cc"}],"#,
        r#""hosts":[{"name":"nas.localhost","node":"dd"}]}"#,
    );
    let file = Released::new("web-sessions.json", text);
    let sessions = WebSessions::read(&file.state).unwrap();
    assert_eq!(sessions.sessions[0].cookie.grant.as_deref(), Some("g"));
    assert_eq!(sessions.hosts[0].name, "nas.localhost");
    sessions.write(&file.state).unwrap();
    assert_eq!(WebSessions::read(&file.state).unwrap(), sessions);
}

#[test]
fn the_forwarded_port_is_read_from_the_address_book() {
    let dir = tempfile::tempdir().unwrap();
    let row = "book.meta.1 | 0e666f727761726465642d706f7274 | cb8703";
    restore(&dir.path().join("kith.redb"), row);
    let (_, book, aside) = BookDb::open(&StateDir::open(dir.path()).unwrap()).unwrap();
    assert_eq!((book.forwarded_port, aside), (NonZeroU16::new(50_123), None));
}
