//! Tables of what becomes of a scan's findings.

use super::*;
use crate::explanation::{OnDisk, Why};
use crate::folder::publisher::{Action, Scanned, Triage};
use crate::scan::{ScanReport, ScanTarget, Scope};

fn settle_deletion(bench: &mut Bench) {
    let local_change = Some(Box::new(Seen::deleted(0)));
    bench.folder.index.set("1".into(), Row { local_change, ..row(file(1)) });
}

fn ripen_deletion(bench: &mut Bench) {
    settle_deletion(bench);
    bench.change(|folder, turn| _ = folder.publisher.ripen(&view!(folder), turn));
}

#[test]
fn only_a_current_finding_at_a_synced_path_is_a_change() {
    let restamp = |bench: &mut Bench| {
        bench
            .folder
            .index
            .set("1".into(), Row { stamp: Some(crate::index::Stamp(1)), ..row(file(1)) })
    };
    let table: &[(Setup, _, _, _, _)] = &[
        (restamp, "1", file(1), Triage::ScanAgain, Cause::OutdatedScan),
        (|_| {}, "1", file(1), Triage::Restamp, Cause::Unchanged),
        (|_| {}, "new", Seen::deleted(0), Triage::Restamp, Cause::Unchanged),
        (settle_deletion, "1", Seen::deleted(0), Triage::Restamp, Cause::Unchanged),
        (ripen_deletion, "1", Seen::deleted(0), Triage::Publish { is_move: false }, Cause::Deleted),
        (Bench::select, "private/a.key", file(5), Triage::Park, Cause::Ignored),
        (Bench::select, "private/a", file(5), Triage::Park, Cause::Excluded),
        (Bench::select, "on demand", file(5), Triage::Decide, Cause::Saved),
    ];
    for (setup, path, seen, triage, cause) in table {
        let mut bench = Bench::new(2);
        setup(&mut bench);
        let row = bench.folder.index.get(path);
        let change =
            Scanned { path, seen, row: row.as_ref(), known: None, stamp: None, parked: None };
        assert_eq!(
            bench.folder.publisher.triage(change, &bench.folder.view()),
            (*triage, cause.clone()),
            "{path}"
        );
    }
}

#[test]
fn a_change_that_two_scans_find_needs_no_third() {
    let stamp = |number| Some(crate::index::Stamp(number));
    let restamp = |bench: &mut Bench| {
        let stamp = Some(crate::index::Stamp(2));
        bench.folder.index.set("1".into(), Row { stamp, ..row(file(1)) })
    };
    let table: &[(Setup, _, _, _)] = &[
        (restamp, file(1), stamp(2), Triage::Repeat),
        (restamp, file(1), stamp(3), Triage::ScanAgain),
        (restamp, file(5), stamp(2), Triage::ScanAgain),
        (restamp, Seen::deleted(0), None, Triage::ScanAgain),
        (settle_deletion, Seen::deleted(0), None, Triage::Repeat),
        (ripen_deletion, Seen::deleted(0), None, Triage::ScanAgain),
    ];
    for (setup, seen, found, triage) in table {
        let mut bench = Bench::new(2);
        setup(&mut bench);
        let row = bench.folder.index.get("1");
        let (row, known) = (row.as_ref(), stamp(1));
        let change = Scanned { path: "1", seen, row, known, stamp: *found, parked: None };
        let (decided, _) = bench.folder.publisher.triage(change, &bench.folder.view());
        assert_eq!(decided, *triage, "{seen:?} {found:?}");
    }
}

#[test]
fn a_change_is_published_unless_a_rule_says_why_not() {
    let receive_only: Setup = |bench| bench.folder.rights.never_publishes = true;
    let restored: Setup = |bench| bench.distrust(HoldReason::Restored);
    let mass: Setup = |bench| bench.folder.state.awaiting_confirmation = true;
    let emptied: Setup = |bench| bench.folder.upkeep.emptied("d", Time(0));
    let directory = Seen { kind: Kind::Directory, modified_ns: 0 };
    let touched = Seen { modified_ns: 9, ..file(1) };
    // No action stands for one that publishes the finding.
    let table: &[(Setup, _, _, _, _)] = &[
        (|_| {}, "new", file(5), None, Cause::Saved),
        (|_| {}, "1", file(5), None, Cause::Saved),
        (|_| {}, "1", touched.clone(), None, Cause::Touched),
        (|_| {}, "1", file(0), Some(Action::Withhold), Cause::Settling),
        (|_| {}, "1", Seen::deleted(0), Some(Action::Withhold), Cause::Settling),
        (|_| {}, "1/a", file(5), Some(Action::ScanWith("1".into())), Cause::OutdatedScan),
        (|_| {}, "parked", file(5), None, Cause::UnknownOrigin),
        (emptied, "d", directory, Some(Action::Skip), Cause::Emptied),
        (settle_deletion, "1", file(1), Some(Action::Agree), Cause::Undone),
        (receive_only, "parked", file(7), None, Cause::Undone),
        (receive_only, "new", file(5), Some(Action::Withhold), Cause::ReceiveOnly),
        (receive_only, "1", file(5), Some(Action::Withhold), Cause::ReceiveOnly),
        (restored, "1", touched, Some(Action::Agree), Cause::Undone),
        (restored, "1", file(0), Some(Action::Withhold), Cause::Unverified),
        (restored, "1", file(5), None, Cause::Saved),
        (mass, "1", Seen::deleted(0), Some(Action::Withhold), Cause::MassChange),
    ];
    for (setup, path, seen, action, cause) in table {
        let mut bench = Bench::new(2);
        setup(&mut bench);
        let parked = (*path == "parked").then(|| row(file(7)).entry);
        let row = bench.folder.index.get(path);
        let change = Scanned {
            path,
            seen,
            row: row.as_ref(),
            known: None,
            stamp: None,
            parked: parked.as_ref(),
        };
        let (decided, why) = bench.change(|folder, turn| {
            folder.publisher.decide(change, (&folder.alerts, &folder.upkeep), &folder.view(), turn)
        });
        let decided = match decided {
            Action::Publish(entry) | Action::Rewrite(entry) if seen.is_as(&entry) => None,
            other => Some(other),
        };
        assert_eq!((&decided, &why), (action, cause), "{path}");
    }
}

#[test]
fn a_file_that_a_program_is_writing_is_explained_before_its_older_hold() {
    let mut bench = Bench::new(2);
    settle_deletion(&mut bench);
    bench.distrust(HoldReason::Replaced);
    let why = |bench: &Bench| {
        bench.folder.status().explain("1", &OnDisk::default(), Time(0), START_MS).why
    };
    assert_eq!(why(&bench), Why::Withheld(Cause::Unverified));
    let moving = vec![ScanTarget { path: "1".into(), notice: Default::default(), force: false }];
    bench.folder.schedule.add(1, Scope::Paths(moving.clone()), Time(0));
    bench.folder.schedule.end(1, ScanReport { moving, ..ScanReport::default() }, Time(0));
    assert_eq!(why(&bench), Why::Open);
}

#[test]
fn a_folder_is_not_scanning_once_all_its_deletions_have_turned_out_to_be_moves() {
    let mut bench = Bench::new(2);
    bench.folder.schedule.begin(1, Time(0));
    bench.folder.schedule.end(1, ScanReport::default(), Time(0));
    let is_scanning = |bench: &Bench| bench.folder.status().row(Time(0), START_MS).scanning;
    settle_deletion(&mut bench);
    bench.change(|folder, turn| folder.publisher.await_move(&"1".into(), &row(file(1)), turn));
    assert!(is_scanning(&bench));
    bench.folder.index.set("1".into(), row(Seen::deleted(0)));
    assert!(!is_scanning(&bench));
}
