//! What a device says about the copies of a folder, when others are off, partial or replaced.

use kith_folders::copies::{Completeness, CopiesMemo, FolderActivity, Reason};
use kith_folders::event::{Command, Event};
use kith_folders::frame::FolderFrame;
use kith_folders::problem::FolderProblem;
use kith_folders::replica::status::{ReplicaCommand, ReplicaTrouble};
use kith_mesh::access::FolderRole;

use super::replicas::{apart, play};
use super::{members, synced};
use crate::accidents::Accident;
use crate::replica::CODE;
use crate::world::{SECOND, Setup, World, id_of, replica_id};

const LAPTOP: usize = 0;
const DESK: usize = 1;
const NAS: usize = 2;
const RESCAN: Command = Command::Rescan { verify: false };

impl World {
    fn is_complete(&self, i: usize) -> bool {
        self.row(i).own_copy().reason().is_none()
    }

    fn backup_ms(&self, i: usize) -> Option<u64> {
        self.row(i).safety.backups[0].confirmed_ms
    }

    /// Runs until a machine has one more file than now.
    fn run_until_arrival(&mut self, i: usize) {
        let before = self.files(i).len();
        while self.files(i).len() == before {
            self.run_for(SECOND / 2_000);
        }
    }
}

#[test]
fn an_interrupted_download_is_remembered_across_a_crash_and_passed_on() {
    play(members(3), |world| {
        world.crash(NAS, 0);
        world.set_offline(LAPTOP, true);
        world.write_bulk(LAPTOP);
        world.wait();
        world.set_offline(LAPTOP, false);
        world.link(LAPTOP, DESK, true);
        world.run_until_arrival(DESK);
        world.crash(DESK, 0);
        world.crash(LAPTOP, 0);
        [DESK, NAS].into_iter().for_each(|i| world.boot(i));
        world.wait();
        for (i, other) in [(DESK, NAS), (NAS, DESK)] {
            let row = world.row(i);
            assert!(matches!(row.received(), Completeness::Lacks(Reason::Missing(..))), "{row:?}");
            assert_eq!(row.activity(), FolderActivity::Syncing);
            assert!(row.copies() <= 1 && !row.pending(&[id_of(other)]).is_empty());
        }
    });
}

#[test]
fn the_rest_may_come_from_another_member() {
    let mut world = World::new(1, members(3));
    world.all().for_each(|i| world.boot(i));
    world.wait();
    world.machines[DESK].is_full = true;
    world.write_bulk(LAPTOP);
    world.wait();
    world.crash(LAPTOP, 0);
    world.write(NAS, "later");
    world.machines[DESK].is_full = false;
    world.restart(DESK);
    world.wait();
    assert_eq!(world.row(DESK).pending(&[id_of(NAS)]), []);
    assert_eq!(
        (world.row(DESK).activity(), world.row(DESK).copies()),
        (FolderActivity::UpToDate, 2)
    );
}

#[test]
fn a_wait_succeeds_while_a_synced_member_is_off_also_after_an_upgrade() {
    play(members(2), |world| {
        world.crash(LAPTOP, 0);
        world.wait();
        for is_upgrade in [false, true] {
            world.crash(DESK, 0);
            if is_upgrade {
                world.machines[DESK].store.db.state.copies = CopiesMemo::default();
            }
            world.boot(DESK);
            assert_ne!(world.row(DESK).pending(&[]), [], "it has not scanned yet");
            world.ask(DESK, RESCAN).unwrap();
            let row = world.row(DESK);
            assert_eq!((row.pending(&[]), row.copies(), row.safety.only_here), (vec![], 2, 0));
        }
    });
}

#[test]
fn a_folder_from_version_0_2_is_up_to_date_while_a_member_is_off() {
    play(members(3), |world| {
        for i in world.all() {
            world.crash(i, 0);
            world.machines[i].store.db.state = Default::default();
        }
        [0, 1].into_iter().for_each(|i| world.boot(i));
        world.wait();
        assert_eq!(world.row(0).unreceived(), []);
    });
}

#[test]
fn a_wider_selection_voids_the_evidence_and_a_narrower_one_does_not() {
    play(members(2), |world| {
        world.exclude_and_free(DESK, "d");
        world.wait();
        world.crash(LAPTOP, 0);
        world.exclude(DESK, "m");
        world.wait();
        assert_eq!(world.row(DESK).received().reason(), None);
        world.crash(DESK, 0);
        world.include(DESK, "d");
        world.boot(DESK);
        world.wait();
        assert_eq!(
            world.row(DESK).received(),
            Completeness::Unknown(Reason::Uncompared(id_of(LAPTOP)))
        );
    });
}

#[test]
fn an_exclusion_or_a_rule_that_leaves_out_no_file_of_the_folder_costs_no_copy() {
    play(members(2), |world| {
        world.exclude(DESK, "scratch");
        world.write_rules(LAPTOP, "d/\n");
        world.write(LAPTOP, "new");
        world.wait();
        for row in [LAPTOP, DESK].map(|i| world.row(i)) {
            assert_eq!((row.copies(), row.safety.only_here), (2, 0), "{row:?}");
        }
    });
}

#[test]
fn a_partial_device_confirms_a_backup_only_on_the_word_of_one_with_the_files() {
    let mut world = synced(1, members(2));
    world.exclude_and_free(LAPTOP, "d");
    world.wait();
    world.crash(DESK, 0);
    world.add_replica();
    world.meet_others(world.now, LAPTOP);
    world.wait();
    assert_eq!(world.backup_ms(LAPTOP), None);
    assert_eq!(world.row(LAPTOP).copies_of(&world.listed(LAPTOP, DESK).unwrap()), []);

    world.boot(DESK);
    world.wait();
    world.crash(DESK, 0);
    let vouched_ms = world.unix_ms(LAPTOP);
    world.pass_days(10);
    let backup = world.row(LAPTOP).safety.backups[0];
    assert!(backup.confirmed_ms.unwrap().abs_diff(vouched_ms) < 60_000, "it has the word's age");
    assert!(backup.since_ms.abs_diff(world.unix_ms(LAPTOP)) < 60_000, "it is not overdue");
}

#[test]
fn an_unfinished_upload_shows_to_a_member_that_meets_only_the_replica() {
    let mut world = synced(1, apart(2));
    world.take_turns();
    world.all().for_each(|i| world.set_offline(i, false));
    world.all().for_each(|i| world.meet_others(world.now, i));
    world.wait();
    assert!(world.is_complete(DESK));
    // The last versions of a busy file wait, while another file is uploaded.
    for _ in 0..5 {
        while world.write(LAPTOP, "a").bytes() < 300_000 {}
        world.run_for(SECOND);
    }
    world.write(LAPTOP, "other");
    world.run_until_arrival(DESK);
    world.crash(LAPTOP, 0);
    world.wait();
    assert_eq!(world.row(DESK).received().reason(), Some(Reason::Uncompared(id_of(LAPTOP))));
}

#[test]
fn a_holiday_costs_no_copy_and_months_of_silence_do_whoever_wrote_the_files() {
    play(members(2), |world| {
        world.crash(LAPTOP, 0);
        world.pass_days(45);
        assert_eq!((world.row(DESK).copies(), world.row(DESK).safety.only_here), (2, 0));
        world.pass_days(45);
        let row = world.row(DESK);
        assert_eq!((row.copies(), row.safety.only_here), (1, 6));
        assert!(row.now_ms - row.safety.only_here_since_ms.unwrap() > 89 * 86_400_000);
        assert_eq!(row.pending(&[]), [Reason::Silent(id_of(LAPTOP))]);
    });
}

#[test]
fn members_that_are_never_on_together_hear_of_each_other_through_a_third() {
    let mut world = synced(1, members(3));
    world.crash(DESK, 0);
    world.pass_days(100);
    world.run_for(400 * SECOND);
    world.crash(LAPTOP, 0);
    world.boot(DESK);
    world.wait();
    assert_eq!(world.row(DESK).copies(), 3);
}

#[test]
fn a_paced_save_is_missed_by_the_members_and_sent_for_their_wait_or_a_stop() {
    for (relay, is_stop) in [(None, false), (Some(16), false), (None, true)] {
        let mut world = synced(1, Setup { relay, ..members(2) });
        let last = world.pace(LAPTOP).expect("a version waits");
        if relay.is_none() {
            assert_eq!(world.row(DESK).pending(&[]), [Reason::Unpublished(Some(id_of(LAPTOP)))]);
            assert_eq!([LAPTOP, DESK].map(|i| world.row(i).copies()), [1, 1]);
        }
        match is_stop {
            true => world.tell(LAPTOP, Event::Flush),
            false => _ = world.command(DESK, RESCAN),
        }
        let has_ended = (0..200).any(|_| {
            world.run_for(SECOND / 100);
            world.row(DESK).pending(&[]).is_empty()
        });
        assert!(has_ended);
        assert_eq!(world.files(DESK)["database0"], last);
    }
}

#[test]
fn a_pause_keeps_its_age_across_a_restart() {
    let mut world = synced(1, members(2));
    world.begin(DESK, Accident::Pause);
    let since_ms = world.row(DESK).paused_ms.expect("it is paused");
    world.wait();
    world.restart(DESK);
    assert_eq!(world.row(DESK).paused_ms, Some(since_ms));
    world.end(DESK, Accident::Pause);
    world.wait();
    assert_eq!(world.row(DESK).paused_ms, None);
}

#[test]
fn a_replacement_takes_the_files_of_a_read_only_copy_only_when_the_user_says_so() {
    for (reads_only, command) in
        [(true, Command::TakeOrphans), (false, Command::TakeOrphans), (true, Command::Dismiss)]
    {
        let mut world = synced(1, Setup { reads_only, ..members(2) });
        let files = world.files(LAPTOP);
        world.set_role(DESK, FolderRole::Read);
        world.write(DESK, "its own");
        world.replace(LAPTOP, LAPTOP);
        world.wait();
        let new = 2;
        assert_eq!(world.row(new).problems(None), [FolderProblem::Orphans(6)]);
        assert!(world.files(new).is_empty() && !world.is_complete(new));
        assert_eq!(world.row(DESK).safety.only_here, 7);

        world.ask(new, command.clone()).unwrap();
        world.restart(new);
        world.wait();
        assert_eq!(world.files(new) == files, command == Command::TakeOrphans);
        assert!(
            world.is_complete(new) && world.row(new).problems(None).is_empty(),
            "{:?}",
            world.row(new)
        );
    }
}

#[test]
fn only_the_last_day_of_a_replaced_device_is_suspect_on_a_replica_even_after_a_checkpoint() {
    for keep_s in [None, Some(400)] {
        let mut world = synced(1, Setup { keep_s, ..apart(1) });
        world.write(LAPTOP, "a");
        world.wait();
        let files = world.files(LAPTOP);
        world.pass_days(10);
        world.write(LAPTOP, "late");
        world.wait();
        assert_eq!(world.replicas[0].summary().base > 0, keep_s.is_some());
        world.replace(LAPTOP, LAPTOP);
        let new = 1;
        world.wait();
        world.ask(new, Command::Replica(replica_id(0), ReplicaCommand::Unlock(*CODE))).unwrap();
        world.restart(new);
        world.wait();
        assert_eq!(world.files(new), files);
        let troubles = world.replica_status(new, 0).unwrap().replica.unwrap().troubles;
        assert_eq!(troubles, [ReplicaTrouble::Unvouched(1, vec!["late".into()])]);
        assert_eq!(world.row(new).pending(&[]), [Reason::Uncompared(replica_id(0))]);
        assert_eq!(world.row(new).after_removal, []);
        world
            .ask(new, Command::Replica(replica_id(0), ReplicaCommand::Vouch { accept: true }))
            .unwrap();
        assert_eq!(
            (world.files(new), world.row(new).problems(None)),
            (world.files(LAPTOP), vec![])
        );
    }
}

#[test]
fn a_replacement_that_has_recovered_an_earlier_state_keeps_it_until_the_user_decides() {
    let mut world = synced(1, apart(1));
    let earlier = world.files(LAPTOP);
    world.delete(LAPTOP, "a");
    world.write(LAPTOP, "a.locked");
    world.wait();
    world.pass_days(10);
    world.replace(LAPTOP, LAPTOP);
    let new = 1;
    earlier.iter().for_each(|(path, kind)| world.save_file(new, path, kind.clone()));
    world.wait();
    for step in [ReplicaCommand::Unlock(*CODE), ReplicaCommand::Vouch { accept: false }] {
        world.ask(new, Command::Replica(replica_id(0), step)).unwrap();
        assert_eq!(world.files(new), earlier);
    }
    assert_eq!(world.recovered_files(), earlier);
}

#[test]
fn a_wait_finds_out_that_the_disk_of_a_member_is_gone() {
    let mut world = synced(1, members(2));
    world.machines[DESK].store.tree.missing = true;
    world.command(LAPTOP, RESCAN);
    for _ in 0..300 {
        world.run_for(SECOND / 100);
        assert_ne!(world.row(LAPTOP).pending(&[]), []);
    }
    assert_eq!(world.row(LAPTOP).pending(&[]), [Reason::Halted(Some(id_of(DESK)))]);
}

#[test]
fn an_author_that_is_off_does_not_lack_its_own_files_which_came_through_another() {
    play(members(3), |world| {
        world.crash(DESK, 0);
        world.write_bulk(LAPTOP);
        world.wait();
        world.crash(LAPTOP, 0);
        world.boot(DESK);
        world.wait();
        assert_eq!((world.row(DESK).pending(&[]), world.row(DESK).copies()), (vec![], 3));
    });
}

#[test]
fn a_replacement_that_can_only_read_is_told_of_the_step_and_its_wait_ends() {
    let mut world = synced(1, Setup { reads_only: true, ..members(2) });
    world.replace(LAPTOP, LAPTOP);
    let new = 2;
    world.machines[new].reads_only = true;
    world.restart(new);
    world.wait();
    world.take_from_read_only_copies(new);
    assert_eq!((world.files(new), world.row(new).pending(&[])), (world.files(DESK), vec![]));
}

#[test]
fn a_paced_save_stays_only_here_during_a_pause() {
    let mut world = synced(1, members(2));
    let last = world.pace(LAPTOP).expect("a version waits");
    world.begin(LAPTOP, Accident::Pause);
    world.wait();
    assert_eq!(world.row(LAPTOP).safety.only_here_paths, ["database0"]);
    assert_eq!([LAPTOP, DESK].map(|i| world.row(i).copies()), [1, 1]);
    world.end(LAPTOP, Accident::Pause);
    world.wait();
    assert_eq!((world.row(LAPTOP).copies(), &world.files(DESK)["database0"]), (2, &last));
}

#[test]
fn a_deletion_that_only_a_read_only_copy_has_got_is_undone_by_the_restore() {
    let mut world = synced(1, members(3));
    world.set_role(NAS, FolderRole::Read);
    world.write(LAPTOP, "letter");
    world.wait();
    world.crash(DESK, 0);
    world.delete(LAPTOP, "letter");
    world.wait();
    world.remove(LAPTOP);
    world.boot(DESK);
    world.wait();
    assert_eq!(world.row(DESK).safety.only_here_paths, ["letter"]);
    world.take_from_read_only_copies(DESK);
    assert!(world.files(NAS).contains_key("letter"));
    assert_eq!((world.files(DESK), world.row(DESK).copies()), (world.files(NAS), 2));
}

#[test]
fn a_report_does_not_name_each_file_of_a_missing_directory() {
    let changes: [fn(&mut World); 2] =
        [|world| world.rename(LAPTOP, "bulk", "moved"), |world| world.delete(LAPTOP, "bulk")];
    let mut most = 0;
    for change in changes {
        let mut world = synced(1, members(2));
        world.write_bulk(LAPTOP);
        world.wait();
        world.machines.iter_mut().for_each(|machine| machine.recorded = Some(Vec::new()));
        change(&mut world);
        world.wait();
        for frame in world.machines.iter().flat_map(|machine| machine.recorded.iter().flatten()) {
            if let FolderFrame::Report { statement, .. } = frame {
                most = most.max(statement.gaps.len());
            }
        }
        assert_eq!([LAPTOP, DESK].map(|i| world.row(i).copies()), [2, 2]);
    }
    assert!((1..=3).contains(&most), "{most} gaps");
}
