//! Listing and restoring versions, on the machine where the mistake was made.

use kith_folders::event::{Answer, Command};
use kith_folders::restore::{FolderRefusal, PathSet, RestoreOptions, RestoreReport, Select};

use super::{Files, members, play};
use crate::accidents::Accident;
use crate::people::BULK;
use crate::world::{Setup, World, id_of};

fn options(select: Select) -> RestoreOptions {
    RestoreOptions { select, to: None, dry_run: false }
}

fn restore(
    world: &mut World,
    paths: impl Into<PathSet>,
    options: RestoreOptions,
) -> Result<RestoreReport, FolderRefusal> {
    world.ask(0, Command::Restore(paths.into(), options)).map(|answer| match answer {
        Answer::Restored(report) => report,
        other => panic!("not a report: {other:?}"),
    })
}

#[test]
#[ignore = "full: slow"]
fn after_overwriting_and_deleting_everything_one_command_brings_it_back() {
    play(Setup { skewed: true, ..members(3) }, |world| {
        world.write_bulk(0);
        world.wait();
        let files = world.files(0);
        files.keys().for_each(|path| drop(world.write(0, path)));
        world.wait();
        files.keys().for_each(|path| world.delete(0, path));
        world.wait();
        let alert = world.row(0).alerts.pop().expect("the first alert");
        let report = restore(world, "", options(Select::At(alert.before_ms))).expect("a report");
        assert_eq!(
            (report.restored, report.approximate, report.failed),
            (files.len() as u64, 0, 0)
        );
        world.check_all_have(&files);
    });
}

#[test]
fn any_moment_of_a_random_history_can_be_restored_exactly() {
    play(Setup { skewed: true, ..members(2) }, |world| {
        let mut moments: Vec<(u64, Files)> = Vec::new();
        for _ in 0..6 {
            moments.push((world.unix_ms(0), world.files(0)));
            world.wait();
            let i = world.rng.index(2);
            (0..4).for_each(|_| world.change(i));
            world.wait();
        }
        let current = world.files(0);
        let (at_ms, files) = moments.swap_remove(world.rng.index(moments.len()));
        let to = Some("/restored".to_owned());
        let export = RestoreOptions { to, ..options(Select::At(at_ms)) };
        let report = restore(world, "", export);
        assert!(report.is_ok() || files.is_empty(), "{report:?}");
        let mut exported = world.machines[0].exported.clone();
        exported.retain(|_, kind| kind.has_content());
        assert_eq!(exported, files);
        world.check_all_have(&current);
    });
}

fn several(paths: &[&str]) -> PathSet {
    PathSet::new(paths[0].into(), paths[1..].iter().map(|&path| path.into()))
}

#[test]
fn several_paths_are_planned_as_each_alone_would_be() {
    play(members(2), |world| {
        let mut selects = vec![Select::Previous];
        for _ in 0..4 {
            selects.push(Select::At(world.unix_ms(0)));
            world.wait();
            let i = world.rng.index(2);
            (0..4).for_each(|_| world.change(i));
            world.wait();
        }
        let paths = ["a", "d/a", "d/e", "e", "m/b", "never"];
        for select in selects {
            let dry_run = RestoreOptions { dry_run: true, ..options(select) };
            let (mut files, mut unchanged, mut failed) = (Vec::new(), 0, 0);
            for path in paths {
                let refused = RestoreReport { failed: 1, ..RestoreReport::default() };
                let alone = restore(world, path, dry_run.clone()).unwrap_or(refused);
                files.extend(alone.files);
                unchanged += alone.unchanged;
                failed += alone.failed;
            }
            let all = restore(world, several(&paths), dry_run).expect("a plan");
            assert_eq!((all.files, all.unchanged, all.failed), (files, unchanged, failed));
        }
    });
}

#[test]
fn a_copy_of_several_paths_keeps_their_places_below_their_directory() {
    play(members(2), |world| {
        let [_, a, b] = ["x/other", "x/y/a", "x/z/a"].map(|path| world.write(0, path));
        world.wait();
        let to = Some("/restored".to_owned());
        let export = RestoreOptions { to, ..options(Select::At(world.unix_ms(0))) };
        restore(world, several(&["x/y/a", "x/z"]), export).expect("a report");
        let expected = Files::from([("y/a".into(), a), ("z/a".into(), b)]);
        assert_eq!(world.machines[0].exported, expected);
    });
}

#[test]
fn a_restore_removes_nothing_and_can_be_undone() {
    play(members(2), |world| {
        let mut files = world.files(0);
        let at_ms = world.unix_ms(0);
        world.wait();
        world.write(0, "d/a");
        files.insert("d/new".into(), world.write(0, "d/new"));
        world.wait();
        let later = world.files(0);
        let dry_run = RestoreOptions { dry_run: true, ..options(Select::At(at_ms)) };
        assert_eq!(restore(world, "d", dry_run).map(|plan| plan.replaced), Ok(1));
        assert_eq!(world.files(0), later);
        let report = restore(world, "d", options(Select::At(at_ms))).expect("a report");
        assert_eq!(world.files(1), files);
        restore(world, "d", options(Select::At(report.undo_ms))).expect("a report");
        world.check_all_have(&later);
    });
}

#[test]
#[ignore = "full: slow"]
fn a_directory_gets_back_its_deleted_files_but_not_the_moved_ones() {
    play(members(2), |world| {
        world.write_bulk(0);
        world.wait();
        world.rename(0, "bulk/0", "moved");
        let files = world.files(0);
        world.wait();
        world.delete(0, "bulk");
        world.wait();
        let report = restore(world, "bulk", options(Select::Previous)).expect("a report");
        assert_eq!(report.restored, BULK as u64 - 1);
        world.check_all_have(&files);
    });
}

#[test]
fn versions_are_numbered_from_the_newest_and_restored_by_number() {
    play(members(2), |world| {
        let mut saves = vec![world.files(0)["a"].clone()];
        for i in [0, 1, 0] {
            saves.insert(0, world.write(i, "a"));
            world.wait();
        }
        let Ok(Answer::Versions(listed)) = world.ask(0, Command::Versions("a".into())) else {
            panic!("no versions");
        };
        let listed = listed.versions.into_iter().map(|version| (version.number, version.kind));
        assert_eq!(listed.collect::<Vec<_>>(), (0..).zip(saves.clone()).collect::<Vec<_>>());
        restore(world, "a", options(Select::Number(3))).expect("a report");
        assert_eq!(world.files(1)["a"], saves[3]);
    });
}

#[test]
fn a_version_that_only_an_absent_member_has_is_reported_as_missing() {
    play(members(2), |world| {
        let at_ms = world.unix_ms(0);
        world.wait();
        world.write(0, "a");
        world.wait();
        let files = world.files(0);
        world.begin(1, Accident::Crash);
        let report = restore(world, "a", options(Select::At(at_ms))).expect("a report");
        assert_eq!((report.restored, report.failed, report.unasked), (0, 1, vec![id_of(1)]));
        assert_eq!(world.files(0), files);
    });
}

#[test]
fn an_impossible_restore_is_refused_and_changes_nothing() {
    play(members(2), |world| {
        let files = world.files(0);
        world.exclude(0, "e");
        let advice = format!(
            "run this on {}, or use kith folder include PATH first",
            crate::world::id_of(1).short()
        );
        for (path, select, refusal) in [
            ("mistyped", Select::Previous, FolderRefusal::NoVersion),
            ("a", Select::Number(7), FolderRefusal::NoSuchNumber(7)),
            ("d", Select::Number(1), FolderRefusal::NumberOfDirectory),
            ("d", Select::At(1_000), FolderRefusal::NothingAtThatTime),
            ("mistyped", Select::At(world.unix_ms(0)), FolderRefusal::NothingAtThatTime),
            (".kith/a", Select::Previous, FolderRefusal::Ignored),
            ("e/a", Select::Previous, FolderRefusal::NotKept(advice)),
        ] {
            assert_eq!(restore(world, path, options(select)), Err(refusal), "{path}");
        }
        world.check_all_have(&files);
    });
}
