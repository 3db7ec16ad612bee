//! Shares, copies, and disk operations that are tried again.

use std::time::Duration;

use super::alone::{Alone, asks, have};
use super::*;
use crate::event::{DownloadError, Effect, Event, Hindrance, SharedFile, StoreOutcome, TransferId};
use crate::frame::HeldPieces;
use crate::rows::{TransferPhase, TransferRow};

const FILE: FileId = FileId([1; 32]);

fn copy(transfer: TransferId) -> Event {
    Event::Copy { transfer, file: FILE, name: "copy".into(), hints: Hints::default() }
}

fn copied(transfer: TransferId) -> Event {
    Event::Copied { transfer, result: Ok(Some(file(1, 3, Bitmap::all(3)))) }
}

fn local(alone: &Alone, transfer: TransferId) -> TransferRow {
    let rows = alone.core.local_rows(alone.now);
    rows.into_iter().find(|row| row.transfer == transfer).expect("it is shown")
}

fn trouble() -> DownloadError {
    DownloadError { why: "it is locked".into(), remedy: String::new(), full: false }
}

#[test]
fn a_share_is_hashed_then_served_and_takes_the_place_of_what_was_there() {
    let mut alone = Alone::new(0);
    alone.tell(Event::Serve(file(2, 3, Bitmap::all(3))));
    let out = alone.tell(Event::Share { transfer: 1, name: "x".into() });
    assert!(out.contains(&Effect::Hash { transfer: 1 }));
    alone.now = alone.now + Duration::from_secs(2);
    alone.tell(Event::Hashing { transfer: 1, done: 2 * MIB, total: 3 * MIB });
    let row = local(&alone, 1);
    assert_eq!((row.phase, row.bytes_done, row.bytes), (TransferPhase::Hashing, 2 * MIB, 3 * MIB));
    assert_eq!((row.elapsed_ms, row.bytes_per_second), (2000, MIB));
    let shared = SharedFile {
        known: file(1, 3, Bitmap::all(3)),
        left_out: Vec::new(),
        missed: 0,
        same: None,
        replaced: vec![FileId([2; 32])],
    };
    alone.tell(Event::Shared { transfer: 1, result: Ok(shared) });
    let row = local(&alone, 1);
    assert_eq!((row.phase, row.file, &row.name[..]), (TransferPhase::Done, Some(FILE), "file1"));
    let served: Vec<FileId> = alone.core.file_rows().iter().map(|row| row.file).collect();
    assert_eq!(served, [FILE]);
}

#[test]
fn a_copy_waits_for_the_download_of_its_file() {
    let (mut alone, _) = Alone::fetching(1, 3);
    let begins = Effect::Copy { transfer: 2 };
    assert!(!alone.tell(copy(2)).contains(&begins));
    assert_eq!(local(&alone, 2).phase, TransferPhase::Waiting);
    assert!(alone.tell(Event::Stop { transfer: 1 }).contains(&begins));
    assert_eq!(local(&alone, 2).phase, TransferPhase::Hashing);
    alone.tell(copied(2));
    assert_eq!(local(&alone, 2).phase, TransferPhase::Done);
    assert_eq!(alone.core.refuses_stop(2).expect("it is over"), "transfer 2 has ended");
}

#[test]
fn a_file_that_is_not_complete_after_all_is_downloaded_once_and_other_copies_wait() {
    let mut alone = Alone::new(1);
    (2..=3).for_each(|transfer| _ = alone.tell(copy(transfer)));
    (2..=3).for_each(|transfer| _ = alone.tell(Event::Copied { transfer, result: Ok(None) }));
    assert_eq!(alone.core.download_of(&FILE), Some(2));
    assert_eq!((alone.row().transfer, alone.row().phase), (2, TransferPhase::Seeking));
    assert_eq!(local(&alone, 3).phase, TransferPhase::Waiting);
    alone.tell(Event::Forget { file: FILE });
    assert_eq!(
        (alone.row().phase, local(&alone, 3).phase),
        (TransferPhase::Stopped, TransferPhase::Failed)
    );
}

#[test]
fn only_so_many_files_are_hashed_at_once_and_a_stop_is_not_the_end_of_one() {
    let mut alone = Alone::new(0);
    for transfer in 1..=64 {
        assert_eq!(alone.core.refuses_local(), None);
        alone.tell(Event::Share { transfer, name: "x".into() });
    }
    alone.tell(Event::Stop { transfer: 1 });
    assert!(alone.core.refuses_local().is_some(), "it is still being hashed");
    alone.tell(Event::Shared { transfer: 1, result: Err("stopped".into()) });
    assert_eq!(alone.core.refuses_local(), None);
    assert_eq!(&local(&alone, 1).problem, "stopped");
}

#[test]
fn a_commit_is_tried_three_times() {
    let (mut alone, out) = Alone::fetching(1, 200);
    let (peer, request, piece) = asks(&out)[0];
    alone.tell(Event::Received { peer, request });
    alone.tell(Event::Stored { transfer: 1, piece, outcome: StoreOutcome::Good });
    let commits = |out: Vec<Effect>| out.contains(&Effect::Commit { transfer: 1 });
    assert!(commits(alone.wait(Duration::from_secs(3))));
    let failed = || Event::Hindered { transfer: 1, by: Hindrance::Database, trouble: trouble() };
    for _ in 0..2 {
        alone.tell(failed());
        assert!(!commits(alone.wait(Duration::from_millis(900))));
        assert!(commits(alone.wait(Duration::from_millis(200))));
    }
    alone.tell(failed());
    assert_eq!(
        (alone.row().phase, &alone.row().problem[..]),
        (TransferPhase::Failed, "it is locked")
    );
}

#[test]
fn a_download_gives_up_its_path_only_if_nobody_holds_it_or_it_may_be_overwritten() {
    for (force, holder_stays) in [(false, true), (false, false), (true, true)] {
        let (mut alone, _) = Alone::fetching(1, 20);
        alone.tell(Event::Get { transfer: 2, file: FileId([2; 32]), hints: Hints::default() });
        if !holder_stays {
            alone.hear(1, have(1, HeldPieces::Nothing));
            alone.tell(Event::LinkDown { peer: id(1) });
        }
        let by = Hindrance::PathTaken { file: FILE, path: "/x".into(), force };
        alone.tell(Event::Hindered { transfer: 2, by, trouble: trouble() });
        let phases = alone.core.rows().into_iter().map(|row| row.phase).collect::<Vec<_>>();
        if holder_stays && !force {
            assert_eq!(phases, [TransferPhase::Fetching, TransferPhase::Failed]);
        } else {
            assert_eq!(phases, [TransferPhase::Failed, TransferPhase::Seeking]);
            let again = Effect::PrepareAgain { transfer: 2 };
            assert!(alone.wait(Duration::from_millis(200)).contains(&again));
        }
    }
}
