//! Golden tests of the values that version 0.3.0 stores or sends inside rows, journals and frames. JSON sets their
//! fields by name, so the order of fields and variants in postcard is tested, private ones included.

use std::fmt::Debug;

use kith_base::testing::notation;
use kith_folders::anchors::Anchors;
use kith_folders::event::Apply;
use kith_folders::sharing::ShareState;
use kith_folders::state::FolderState;
use kith_folders::status::{Action, HoldReason, LogEntry, Presence};
use kith_members::frame::Rejection;
use kith_members::presence::Enforcement;
use kith_members::statement::Statement;
use kith_mesh::access::FolderRole;
use kith_mesh::record;
use kith_pieces::Audience;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

#[track_caller]
fn check<T: Debug + PartialEq + Serialize + DeserializeOwned>(released: &str, fields: Value) {
    let value: T = serde_json::from_value(fields).unwrap();
    let bytes = notation::parse(released);
    assert_eq!(notation::format(&postcard::to_vec(&value).unwrap()), notation::format(&bytes));
    assert_eq!(postcard::from_bytes_exact(&bytes), Ok(value));
}

/// Checks that these variants have the numbers 0, 1, 2 and so on.
#[track_caller]
fn check_variants<T: Debug + PartialEq + Serialize + DeserializeOwned>(names: &str) {
    for (number, name) in names.split_whitespace().enumerate() {
        check::<T>(&format!("{number:02x}"), name.into());
    }
}

fn id(byte: u8) -> Value {
    json!(vec![byte; 32])
}

#[test]
fn variants_keep_their_numbers() {
    check_variants::<Action>("added modified deleted");
    check_variants::<Enforcement>("Enforcing NotAccepted Unsupported");
    check_variants::<FolderRole>("Excluded Read Write");
    check_variants::<HoldReason>("replaced restored unmounted mass_change");
    check_variants::<Presence>("offline online paused stopped connecting");
    check_variants::<Rejection>(
        "Unknown Expired Used Revoked NotAdmin Removed OtherList Offline Busy Full NotSaved Banned",
    );
    check_variants::<ShareState>("Queued Offered Full Accepted Declined Withdrawing Withdrawn");
}

#[test]
fn the_words_on_a_card_keep_their_spelling() {
    let words = [record::LIST_TAG, record::VERSION_TAG, record::LOW_POWER];
    assert_eq!(words.join(" "), "list v low-power");
}

#[test]
fn statements_keep_their_optional_fields() {
    check::<Statement>(
        "00 ac02 01 a1*32 01 b0*32 01 5d*16",
        json!({ "Charter": {
            "generation": 300, "admins": [id(0xa1)], "key_holder": id(0xb0), "kept": [vec![0x5d; 16]],
        } }),
    );
    check::<Statement>(
        "01 b0*32 036e6173 02 a1*32 01 c0*32",
        json!({ "Admit": {
            "id": id(0xb0), "name": "nas", "serial": 2, "invited_by": id(0xa1), "replaces": id(0xc0),
        } }),
    );
}

#[test]
fn the_audience_of_a_file_keeps_its_bytes() {
    check::<Audience>("00", json!("Public"));
    check::<Audience>(
        "01 02 a1*32 b0*32 01 c0*32",
        json!({ "Private": { "recipients": [id(0xa1), id(0xb0)], "sender": id(0xc0) } }),
    );
}

#[test]
fn the_state_of_a_folder_keeps_its_bytes() {
    check::<FolderState>(
        "01 e807 00 05 06 010e 00 01 08 09 0a 0b 046465736b 01",
        json!({
            "adopting": true, "tracked_since_ms": 1_000, "awaiting_confirmation": false,
            "changes": 5, "digest": 6, "horizon_ns": 7, "members": {},
            "mass_changes": [{
                "before_ms": 8, "until_ms": 9, "deleted": 10, "rewritten": 11, "by": "desk", "dismissed": true,
            }],
        }),
    );
    check::<Anchors>(
        "01 012a 0106 01 046469736b 012b 00 01 046469736b 02",
        json!({
            "root": { "inode": 42, "created_ns": 3 },
            "mounts": { "disk": { "inode": 43, "created_ns": null } },
            "unverified": { "disk": "unmounted" },
        }),
    );
    check::<LogEntry>(
        "e807 03612f62 01 046465736b ac02",
        json!({ "at_ms": 1_000, "path": "a/b", "action": "modified", "by": "desk", "bytes": 300 }),
    );
}

#[test]
fn a_change_in_the_journal_of_a_folder_keeps_its_bytes() {
    let row = |kind: &str| {
        let entry = json!({ "kind": kind, "modified_ns": 1, "by": "desk", "version": [[3, 4]] });
        json!({ "entry": entry, "stamp": null, "local_change": null })
    };
    check::<Apply>(
        "f0*16 0178 00 02 046465736b 010304 0000 012a 01 01 0179 01 02 046465736b 010304 0000 03 e807 00",
        json!({
            "folder": vec![0xf0; 16], "path": "x", "row": row("Deleted"), "known": 42, "old": "Directory",
            "keep": ["y", row("Directory")], "fate": "Conflict", "at_ms": 1_000, "export": null,
        }),
    );
}
