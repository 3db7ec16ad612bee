//! Nothing stays stuck, and "up to date" is true.

use kith_base::wire::bounded::Text;
use kith_folders::entry::Kind;
use kith_folders::status::{MemberStatus, PATHS_SHOWN, Presence};

use super::{A_WHILE, members, play, synced};
use crate::accidents::Accident;
use crate::world::{Operation, SECOND, Setup, World, id_of};

fn member(world: &World, at: usize, other: usize) -> MemberStatus {
    let mut members = world.row(at).members.into_iter();
    members.find(|member| member.id == id_of(other)).expect("a known member")
}

#[test]
#[ignore = "full: slow"]
fn requests_move_from_a_hung_member_to_another() {
    play(members(3), |world| {
        world.begin(2, Accident::Crash);
        world.write_bulk(0);
        world.wait();
        world.begin(0, Accident::Stall);
        world.boot(2);
        world.wait();
        assert_eq!(world.files(2), world.files(0));
    });
}

#[test]
#[ignore = "full: slow"]
fn a_failing_disk_shows_at_both_members_until_it_works_again() {
    play(members(2), |world| {
        world.machines[1].failing.extend([Operation::Prepare, Operation::Store, Operation::Apply]);
        world.write_bulk(0);
        world.wait();
        let status = member(world, 0, 1);
        assert!(status.backlog > Some(0) && status.failing > 0, "{status:?}");
        assert!(!world.row(1).troubles.is_empty());
        world.end(1, Accident::FailingDisk);
        world.wait();
        world.check_all_have(&world.files(0));
    });
}

#[test]
#[ignore = "full: slow"]
fn all_failing_changes_are_counted_although_only_the_first_are_listed() {
    for relay in [None, Some(16)] {
        let mut world = synced(1, Setup { relay, submounts: true, ..members(2) });
        world.begin(0, Accident::UnmountSubmount);
        world.wait();
        for number in 0..PATHS_SHOWN + 50 {
            world.write(1, &format!("m/{number}"));
        }
        for _ in 0..10 {
            world.wait();
            let row = world.row(0);
            assert_eq!((row.failing, row.troubles.len()), (PATHS_SHOWN + 50, PATHS_SHOWN));
        }
    }
}

#[test]
fn the_backlog_of_an_absent_member_grows_and_survives_a_restart() {
    play(members(2), |world| {
        world.begin(1, Accident::Pause);
        world.wait();
        assert_eq!(member(world, 0, 1).backlog, Some(0));
        world.write(0, "a");
        world.delete(0, "b.txt");
        world.wait();
        world.suffer(0, Accident::Crash);
        let status = member(world, 0, 1);
        assert_eq!(status.presence, Presence::Paused);
        assert!(status.backlog >= Some(2), "{status:?}");
    });
}

#[test]
fn a_file_that_its_only_holder_excludes_is_not_waited_for() {
    play(members(2), |world| {
        world.begin(0, Accident::Stall);
        world.write(0, "e/a");
        world.wait();
        assert_eq!(world.row(1).wanted, 1);
        world.exclude(0, "e");
        world.end(0, Accident::Stall);
        world.wait();
        world.wait();
        world.check_settled();
    });
}

#[test]
fn a_renamed_file_keeps_its_old_version_until_its_last_edit_has_arrived() {
    play(members(2), |world| {
        let before = world.files(1);
        world.begin(0, Accident::Stall);
        world.write(0, "a");
        for (from, to) in [("a", "second"), ("second", "third")] {
            world.wait();
            world.rename(0, from, to);
            world.wait();
            assert_eq!(world.files(1), before, "renamed to {to}");
        }
        world.end(0, Accident::Stall);
        world.wait();
        world.wait();
        world.check_all_have(&world.files(0));
    });
}

/// Runs until the second member's disk has something at a path, or has not.
fn run_until_there(world: &mut World, path: &str, is_there: bool) {
    let deadline = world.now + A_WHILE;
    while has(world, 1, path) != is_there {
        assert!(world.now < deadline, "{path} has not changed");
        world.run_for(SECOND / 1_000);
    }
}

fn has(world: &World, i: usize, path: &str) -> bool {
    world.machines[i].store.tree.kind(path).is_some()
}

#[test]
fn a_renamed_directory_goes_with_its_last_file_even_if_that_is_not_moved() {
    // A symbolic link is deleted and recreated after the moves.
    play(members(2), |world| {
        world.write(0, "old/file");
        world.save_file(0, "old/link", Kind::Link { target: Text::first_of("file") });
        world.wait();
        world.rename(0, "old", "new");
        for (path, is_there) in [("new/file", true), ("new/link", true), ("old/link", false)] {
            run_until_there(world, path, is_there);
        }
        world.run_for(SECOND / 10);
        assert!(!has(world, 1, "old"));
    });
}

#[test]
fn an_interrupted_rename_or_deletion_does_not_bring_its_directories_back() {
    play(members(2), |world| {
        for (is_rename, is_crash) in [(true, true), (true, false), (false, true), (false, false)] {
            // A new directory with the old name is the user's, even if it is made meanwhile.
            world.crash(1, 0);
            world.machines[1].store.tree.make_directory("old");
            world.boot(1);
            world.wait();
            assert!(has(world, 0, "old") && has(world, 1, "old"));

            world.write(0, "old/inner/file");
            world.wait();
            if is_rename {
                world.rename(0, "old", &format!("new-{is_crash}"));
            } else {
                world.delete(0, "old");
            }
            run_until_there(world, "old/inner/file", false);
            world.run_for(SECOND / 100);
            if is_crash {
                world.crash(1, 0);
                world.boot(1);
            } else {
                world.begin(1, Accident::Pause);
                world.wait();
                world.end(1, Accident::Pause);
            }
            world.wait();
            assert!(!has(world, 0, "old") && !has(world, 1, "old"), "{is_rename} {is_crash}");
        }
    });
}

#[test]
#[ignore = "full: slow"]
fn a_full_disk_stays_one_problem_between_retries_and_links() {
    use kith_folders::problem::FolderProblem;
    for relay in [None, Some(16)] {
        let mut world = synced(1, Setup { relay, ..members(2) });
        world.machines[1].is_full = true;
        world.write_bulk(0);
        world.wait();
        for _ in 0..3_000 {
            world.run_for(SECOND / 20);
            let problems = world.row(1).problems(None);
            assert!(matches!(problems[..], [FolderProblem::DiskFull(..)]), "{problems:?}");
        }
        world.machines[1].is_full = false;
        world.wait();
        world.wait();
        assert_eq!(world.row(1).problems(None), []);
    }
}
