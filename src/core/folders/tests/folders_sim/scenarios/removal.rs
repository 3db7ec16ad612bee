//! What a removed node changes through a member that has missed the removal.

use std::sync::Arc;

use kith_folders::event::{Answer, Command};
use kith_folders::restore::{FolderRefusal, RestoreOptions, RestoreReport, Select};
use kith_mesh::access::{Access, DatedRemoval, Roster};

use super::{members, play};
use crate::world::{SECOND, World, id_of};

const ADMIN: usize = 0;
const NAS: usize = 1;
const STOLEN: usize = 2;
const YEAR_MS: i64 = 365 * 86_400_000;

/// The admin removes a node while the others are off, and is then switched off itself. They start again.
fn remove_unnoticed(world: &mut World, skew_ms: i64) {
    remove(world, skew_ms);
    world.boot(NAS);
    world.boot(STOLEN);
    world.wait();
}

/// Leaves all machines off.
fn remove(world: &mut World, skew_ms: i64) {
    world.crash(NAS, 0);
    world.crash(STOLEN, 0);
    world.boot(ADMIN);
    world.wait();
    let removal = DatedRemoval { at_ms: world.unix_ms(ADMIN), names: vec![format!("m{STOLEN}")] };
    let roster = Roster {
        members: [0, 1, 3].map(|i| (id_of(i), format!("m{i}"))).into(),
        removed: [id_of(STOLEN)].into(),
        dated_removals: [(id_of(STOLEN), removal)].into(),
        ..Roster::default()
    };
    world.set_access(ADMIN, Access { roster: Some(Arc::new(roster)), ..Access::default() });
    world.wait();
    world.crash(ADMIN, 0);
    world.machines[STOLEN].skew_ms = skew_ms;
}

fn admin_returns(world: &mut World) {
    admin_boots(world);
    world.wait();
}

fn admin_boots(world: &mut World) {
    world.wait();
    world.crash(STOLEN, 0);
    world.set_access(NAS, (*world.machines[ADMIN].access).clone());
    world.boot(ADMIN);
}

fn reported(world: &World, i: usize) -> Vec<String> {
    let reports = world.row(i).after_removal.into_iter();
    reports.flat_map(|report| report.paths).map(|(path, _)| path).collect()
}

#[track_caller]
fn check_reported(world: &World, paths: &[&str]) {
    for i in [ADMIN, NAS] {
        assert_eq!(reported(world, i), paths, "member {i}");
    }
}

fn undo(world: &mut World, i: usize, dry_run: bool) -> Result<RestoreReport, FolderRefusal> {
    let options = RestoreOptions { select: Select::BeforeRemoval, to: None, dry_run };
    world.ask(i, Command::Restore("".into(), options)).map(|answer| match answer {
        Answer::Restored(report) => report,
        other => panic!("not a report: {other:?}"),
    })
}

#[test]
#[ignore = "full: slow"]
fn any_member_undoes_exactly_the_late_changes_whatever_the_removed_clock_says() {
    for (skew_ms, undoer) in [(0, ADMIN), (-YEAR_MS, ADMIN), (YEAR_MS, NAS)] {
        play(members(3), move |world| {
            // These come before the removal, but reach the admin after it.
            world.crash(ADMIN, 0);
            world.write(STOLEN, "early");
            world.write(STOLEN, "b.txt");
            world.delete(STOLEN, "m/b");
            world.wait();
            let mut files = world.files(NAS);
            remove_unnoticed(world, skew_ms);
            world.delete(STOLEN, "a");
            world.rename(STOLEN, "d/a", "d/b");
            for path in ["b.txt", "m/a", "planted", "brief", "b.txt"] {
                world.write(STOLEN, path);
                world.wait();
            }
            world.delete(STOLEN, "brief");
            files.insert("m/a".into(), world.write(NAS, "m/a"));
            admin_returns(world);
            let late = ["a", "b.txt", "brief", "d/a", "d/b", "planted"];
            check_reported(world, &late);
            world.restart(ADMIN);
            world.restart(NAS);
            world.wait();
            let before = world.files(undoer);
            let plan = undo(world, undoer, true).expect("a plan");
            check_reported(world, &late);

            let report = undo(world, undoer, false).expect("a report");
            for done in [&plan, &report] {
                assert_eq!(
                    (done.restored, done.deleted, done.unchanged, done.failed),
                    (3, 2, 1, 0)
                );
                assert_eq!(done.edited_paths, ["m/a"]);
            }
            assert_eq!((world.files(ADMIN), world.files(NAS)), (files.clone(), files));
            check_reported(world, &[]);
            let again = undo(world, undoer, false).expect("a report");
            assert_eq!(
                (again.restored, again.deleted, again.unchanged, again.failed),
                (0, 0, 0, 0)
            );
            assert_eq!(again.edited_paths, ["m/a"]);

            let back =
                RestoreOptions { select: Select::At(report.undo_ms), to: None, dry_run: false };
            world.ask(undoer, Command::Restore("".into(), back)).expect("a report");
            assert!(before.iter().all(|(path, kind)| world.files(undoer).get(path) == Some(kind)));
        });
    }
}

#[test]
fn a_lost_conflict_or_an_old_tombstone_does_not_hide_the_other_changes() {
    play(members(3), |world| {
        world.delete(STOLEN, "m/b");
        world.wait();
        world.crash(STOLEN, 0);
        world.write(NAS, "b.txt");
        world.wait();
        remove(world, 0);
        world.boot(STOLEN);
        world.wait();
        world.delete(STOLEN, "a");
        world.wait();
        world.write(STOLEN, "m/b");
        world.wait();
        world.delete(STOLEN, "m/b");
        world.delete(STOLEN, "b.txt");
        world.wait();
        world.boot(NAS);
        admin_returns(world);
        check_reported(world, &["a", "m/b"]);
    });
}

#[test]
fn a_dismissal_reaches_all_members_and_a_newcomer_reports_the_same_as_they_do() {
    play(members(3), |world| {
        world.write(STOLEN, "early");
        world.wait();
        remove_unnoticed(world, 0);
        world.write(STOLEN, "planted");
        admin_returns(world);
        let newcomer = world.add_stranger();
        world.set_access(newcomer, (*world.machines[ADMIN].access).clone());
        world.join(newcomer, Some(ADMIN));
        world.wait();
        assert_eq!(reported(world, newcomer), ["planted"]);
        world.crash(ADMIN, 0);
        assert_eq!(world.ask(NAS, Command::Dismiss), Ok(Answer::Done(1)));
        world.boot(ADMIN);
        world.wait();
        check_reported(world, &[]);
        assert!(reported(world, newcomer).is_empty() && world.files(ADMIN).contains_key("planted"));
    });
}

#[test]
#[ignore = "full: slow"]
fn an_undo_ends_the_alerts_on_all_members_and_raises_none() {
    play(members(3), |world| {
        let paths = Vec::from_iter((0..30).map(|n| format!("note{n}")));
        paths.iter().for_each(|path| drop(world.write(ADMIN, path)));
        world.wait();
        let files = world.files(ADMIN);
        remove_unnoticed(world, 0);
        paths.iter().for_each(|path| drop(world.write(STOLEN, path)));
        admin_returns(world);
        assert_eq!(world.row(NAS).alerts.len(), 1);
        undo(world, ADMIN, false).expect("a report");
        world.wait();
        assert_eq!(world.files(NAS), files);
        assert_eq!((world.row(ADMIN).alerts, world.row(NAS).alerts), (vec![], vec![]));
    });
}

#[test]
#[ignore = "full: slow"]
fn an_undo_before_a_burst_is_over_leaves_no_alert() {
    play(members(3), |world| {
        let paths = Vec::from_iter((0..30).map(|n| format!("note{n}")));
        paths.iter().for_each(|path| drop(world.write(ADMIN, path)));
        world.wait();
        remove_unnoticed(world, 0);
        for path in &paths {
            world.delete(STOLEN, path);
        }
        admin_boots(world);
        let has_all = (0..450).any(|_| {
            world.run_for(SECOND / 10);
            world.status(ADMIN).is_some() && reported(world, ADMIN).len() == paths.len()
        });
        assert!(has_all);
        assert_eq!(undo(world, ADMIN, false).expect("a report").restored, 30);
        assert_eq!((world.row(ADMIN).alerts, world.row(NAS).alerts), (vec![], vec![]));
    });
}

#[test]
fn an_edit_of_a_late_change_is_named_but_not_an_edit_after_its_undo() {
    play(members(3), |world| {
        assert_eq!(undo(world, ADMIN, false), Ok(RestoreReport::default()));
        remove_unnoticed(world, 0);
        world.write(STOLEN, "a");
        world.write(STOLEN, "b.txt");
        world.wait();
        world.write(NAS, "a");
        admin_returns(world);
        undo(world, ADMIN, false).expect("a report");
        world.write(NAS, "b.txt");
        world.wait();
        for i in [ADMIN, NAS] {
            assert_eq!(undo(world, i, true).expect("a plan").edited_paths, ["a"], "member {i}");
        }
    });
}
