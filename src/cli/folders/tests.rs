//! Tests of the folder commands against the API with a fake actor.

use kith_api::testing::Fake;

use super::args::{FolderMode, OneFolder, RestoreArgs, WaitArgs};
use super::*;
use crate::cli::base::client::tests::daemon;
use crate::cli::base::error::Exit;

const MODE: FolderMode =
    FolderMode { receive_only: false, confirm_deletes: false, gitignore: false, on_demand: false };

fn client(fake: &Fake) -> Client {
    Client::to(daemon(fake).0)
}

fn asked(fake: &Fake) -> Vec<String> {
    let mut asked = std::mem::take(&mut *fake.asked.lock().unwrap());
    asked.retain(|what| !["folders", "folder offers", "hosted"].contains(&what.as_str()));
    asked
}

#[test]
fn adding_a_missing_directory_changes_nothing() {
    let fake = Fake::default();
    let home = tempfile::tempdir().unwrap();
    let error = membership::add(&client(&fake), &home.path().join("typo"), MODE).unwrap_err();
    assert!(error.in_short().ends_with("it does not exist"), "{error:?}");
    assert_eq!(asked(&fake), [""; 0]);
}

#[test]
fn a_folder_that_only_the_daemon_sees_is_left_again() {
    let fake = Fake::default();
    let home = tempfile::tempdir().unwrap();
    let error = membership::add(&client(&fake), home.path(), MODE).unwrap_err();
    assert!(error.in_short().contains("PrivateTmp"), "{error:?}");
    assert_eq!(asked(&fake).last().unwrap(), &format!("leave folder {}", home.path().display()));
}

#[test]
fn an_unknown_name_or_an_impossible_date_reaches_no_folder() {
    let fake = Fake::default();
    let client = client(&fake);
    let one = OneFolder { folder: "nots".into(), json: false };
    assert_eq!(control::revert(&client, &one, false, true).unwrap_err().exit(), Exit::Usage);
    assert_eq!(membership::leave(&client, "nots", false).unwrap_err().exit(), Exit::Failed);
    let args = RestoreArgs {
        id: None,
        from_read_only: false,
        path: Some("/srv/notes".into()),
        removed: false,
        version: None,
        at: Some("2026-02-30".into()),
        to: None,
        dry_run: false,
        json: false,
    };
    assert_eq!(history::restore(&client, &args, false).unwrap_err().exit(), Exit::Usage);
    assert_eq!(asked(&fake), [""; 0]);
}

#[test]
fn a_wait_that_times_out_says_who_lacks_how_much() {
    let fake = Fake::default();
    fake.change_folder(|shown| shown.row.members[0].backlog = Some(3));
    let args = WaitArgs {
        folder: None,
        members: Vec::new(),
        timeout_ms: 1,
        allow_only_here: false,
        json: false,
    };
    let error = wait::wait(&client(&fake), &args).unwrap_err();
    assert_eq!(error.exit(), Exit::TimedOut);
    assert!(error.in_short().contains("notes: bob lacks 3 changes"), "{error:?}");
}

#[test]
fn a_folder_name_stands_for_its_root_in_a_restore() {
    let client = client(&Fake::default());
    assert_eq!(naming::path_or_name(&client, "notes".as_ref()).unwrap(), "/srv/notes");
    assert_eq!(naming::path_or_name(&client, "/mnt/notes".as_ref()).unwrap(), "/mnt/notes");
}
