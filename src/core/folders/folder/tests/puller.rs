//! Tests of what becomes of a member's entries.

use super::*;
use crate::folder::puller::rules::{self, Offer, Response, Start};
use crate::folder::wants::{Origin, Stage};
use crate::holder::Holder;
use crate::layout::Part;
use crate::member::Untaken;

#[test]
fn a_device_is_partial_if_it_ignores_a_file_but_not_for_a_lock_of_git() {
    let mut bench = Bench::new(0);
    let rules = Rules::parse(b"*.key").unwrap().into();
    let filter = Arc::new(Filter { rules, ..Filter::default() });
    bench.folder.conditions =
        Some(Arc::new(ScanConditions { filter, ..ScanConditions::default() }));
    for (path, is_partial) in [(".git/index.lock", false), ("id.key", true)] {
        let member = Holder::Member(NodeId([3; 32]));
        bench.change(|folder, turn| folder.offered(&member, path, row(file(1)).entry, turn));
        assert_eq!(
            (bench.folder.puller.declines, bench.folder.puller.wants.get(path).is_some()),
            (is_partial, false)
        );
    }
}

/// A third device's change of one of the bench's files.
fn later(seen: Seen) -> Entry {
    let entry = row(seen).entry;
    Entry { version: entry.version.changed_by(Author::new(&NodeId([4; 32]), 1), START_MS), ..entry }
}

#[test]
fn only_a_newer_entry_of_a_writer_or_an_invited_reader_is_wanted() {
    let concurrent = |n| Entry {
        version: Version::default().changed_by(Author::new(&NodeId([4; 32]), 1), START_MS),
        ..row(file(n)).entry
    };
    let [writer, reader, invited] = [(true, false), (false, false), (false, true)];
    let bench = Bench::new(2);
    for (entry, (is_trusted, is_invited), response, cause) in [
        (row(file(1)).entry, writer, Response::Nothing, Cause::Unchanged),
        (concurrent(0), writer, Response::Nothing, Cause::Superseded),
        (concurrent(5), writer, Response::Want, Cause::Conflict),
        (later(file(5)), writer, Response::Want, Cause::Newer),
        (later(Seen::deleted(0)), writer, Response::Want, Cause::DeletedElsewhere),
        (later(file(5)), reader, Response::Refuse(Some(Untaken::Orphan)), Cause::ReadOnlySender),
        (later(file(1)), invited, Response::Refuse(None), Cause::ReadOnlySender),
        (later(file(5)), invited, Response::Want, Cause::Newer),
        (later(Seen::deleted(0)), invited, Response::Resist, Cause::ReadOnlySender),
    ] {
        let folder = bench.folder.view();
        let from = Holder::Member(NodeId([3; 32]));
        let offer = Offer { path: "1", entry: &entry, from, is_trusted, is_invited };
        assert_eq!(rules::respond(&folder, offer, folder.judge("1", &entry)), (response, cause));
    }
}

#[test]
fn a_want_begins_unless_a_rule_says_why_not() {
    let overtaken: Setup =
        |bench| bench.folder.index.set("1".into(), Row::new(later(file(5)), None));
    let filled: Setup = |bench| bench.folder.index.set("d/a".into(), row(file(2)));
    let edited: Setup = |bench| {
        bench
            .folder
            .index
            .set("1".into(), Row { local_change: Some(Box::new(file(0))), ..row(file(1)) });
        bench.change(|folder, turn| folder.publisher.settle_again("1", &view!(folder), turn));
    };
    let table: &[(Setup, _, _, _)] = &[
        (overtaken, "1", Start::Drop, Cause::Superseded),
        (Bench::select, "a.key", Start::Drop, Cause::Ignored),
        (Bench::select, "private", Start::Drop, Cause::Excluded),
        (Bench::select, "other", Start::Drop, Cause::OnDemand),
        (Bench::select, "kept/a", Start::Proceed, Cause::Applying),
        (Bench::select, "1", Start::Proceed, Cause::Applying),
        (Bench::select, "1/a", Start::BelowFile("1".into()), Cause::BelowFile),
        (|bench| bench.distrust(HoldReason::Unmounted), "1/a", Start::Fail, Cause::Unmounted),
        (edited, "1", Start::Wait, Cause::Settling),
        (filled, "d", Start::AtDirectory, Cause::AtDirectory),
    ];
    for (setup, path, start, cause) in table.iter().cloned() {
        let mut bench = Bench::new(2);
        setup(&mut bench);
        bench.folder.puller.wants.insert(path.into(), later(file(5)), Vec::new(), Origin::Remote);
        let decided = bench.change(|folder, turn| {
            let want = folder.puller.wants.get(path).unwrap();
            folder.puller.start((path, want), false, &folder.publisher, &folder.view(), turn)
        });
        assert_eq!(decided, (start, cause), "{path}");
    }
}

#[test]
fn a_change_that_nobody_offers_any_more_is_dropped_instead_of_failing() {
    let member = Holder::Member(NodeId([3; 32]));
    for (holders, origin, is_kept) in [
        (vec![], Origin::Remote, false),
        (vec![member], Origin::Remote, true),
        (vec![], Origin::Revert, true),
    ] {
        let mut bench = Bench::new(2);
        let (path, entry) = (FolderPath::from("1"), later(file(5)));
        let content = entry.kind.content().unwrap();
        let wants = &mut bench.folder.puller.wants;
        wants.insert(path.clone(), entry, holders, origin);
        wants.set_stage(&path, Stage::Preparing);
        wants.update(&path, |want| want.mark_lacking(&member)).unwrap();
        bench.change(|folder, turn| {
            folder.prepared(&path, content, vec![Part::Piece(0)], turn);
            folder.request(turn)
        });
        match bench.folder.puller.wants.get(&path).map(|want| &want.stage) {
            Some(Stage::Waiting { why, .. }) if is_kept => assert!(why.contains("no connected")),
            stage => assert_eq!((stage.is_some(), is_kept), (false, false)),
        }
    }
}

#[test]
fn the_packed_references_of_an_older_version_are_withdrawn_but_not_its_work_trees() {
    let mut bench = Bench::new(0);
    let paths = [".git/packed-refs", ".git/worktrees/a/HEAD"];
    paths.iter().for_each(|path| bench.folder.index.set((*path).into(), row(file(1))));
    bench.folder.conditions = Some(Arc::default());
    for _ in 0..2 {
        bench.change(|folder, turn| {
            folder.park_left_out(turn);
            folder.retire_git_files(turn)
        });
        let [packed, linked] = paths.map(|path| bench.folder.index.get(path));
        assert!(packed.is_some_and(
            |new| new.is_tombstone() && new.entry.version > row(file(1)).entry.version
        ));
        assert_eq!(linked, Some(row(file(1))));
    }
}
