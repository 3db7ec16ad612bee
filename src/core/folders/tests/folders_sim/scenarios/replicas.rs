//! Members that sync only through an encrypted replica.

use kith_folders::entry::{Content, Kind};
use kith_folders::event::{Answer, Command};
use kith_folders::is_conflict;
use kith_folders::replica::archive::Moment;
use kith_folders::replica::code::RecoveryCode;
use kith_folders::replica::protocol::{Denial, ReplicaError};
use kith_folders::replica::record::ITEMS_MAX;
use kith_folders::replica::status::{ReplicaCommand, ReplicaTrouble};
use kith_folders::restore::{FolderRefusal, RestoreOptions, Select};

use super::{Files, members, synced};
use crate::for_seeds;
use crate::replica::CODE;
use crate::world::{KEY, SECOND, Setup, World, id_of, replica_id};

const SEEDS: u64 = 3;

pub fn apart(count: usize) -> Setup {
    Setup { replicas: 1, apart: true, ..members(count) }
}

/// Plays a scenario on direct and on relayed links.
pub fn play(setup: Setup, scenario: impl Fn(&mut World) + Send + Copy + 'static) {
    for_seeds(SEEDS, move |seed| {
        scenario(&mut synced(seed, Setup { relay: (seed % 3 == 0).then_some(8), ..setup }))
    });
}

fn restore(path: &str, select: Select) -> Command {
    Command::Restore(path.into(), RestoreOptions { select, to: None, dry_run: false })
}

impl World {
    /// The members sync one after the other, twice.
    pub(super) fn take_turns(&mut self) {
        for i in self.all().chain(self.all()) {
            self.command(i, Command::Rescan { verify: false });
            self.wait();
        }
    }

    pub(super) fn recovered_files(&mut self) -> Files {
        let kinds = self.recover(0).into_iter().map(|(path, entry)| (path, entry.kind));
        kinds.filter(|(_, kind)| kind.has_content()).collect()
    }

    pub(super) fn replica_troubles(&self, i: usize) -> Vec<ReplicaTrouble> {
        self.replica_status(i, 0).unwrap().replica.unwrap().troubles
    }

    pub(super) fn ask_replica(
        &mut self,
        i: usize,
        command: ReplicaCommand,
    ) -> Result<Answer, FolderRefusal> {
        self.ask(i, Command::Replica(replica_id(0), command))
    }

    fn replica_backlog(&self, i: usize) -> Option<u64> {
        self.replica_status(i, 0).unwrap().backlog
    }

    /// Saves a file with five pieces.
    fn write_long(&mut self, i: usize, path: &str) -> Kind {
        std::iter::repeat_with(|| self.write(i, path)).find(|kind| kind.bytes() == 600_000).unwrap()
    }

    fn come_online(&mut self, i: usize) {
        self.set_offline(i, false);
        self.meet_others(self.now, i);
        self.wait();
    }
}

#[test]
fn a_member_uploads_the_files_of_an_absent_author() {
    play(members(2), |world| {
        world.crash(0, 0);
        world.add_replica();
        world.wait();
        assert_eq!(world.recovered_files(), world.files(0));
        assert_eq!(world.replica_backlog(1), Some(0));
    });
}

#[test]
fn a_file_that_changes_during_its_upload_blocks_nothing() {
    play(apart(2), |world| {
        world.set_offline(0, true);
        world.write_long(0, "busy");
        let calm = world.write(0, "calm");
        world.wait();
        world.set_offline(0, false);
        world.meet_others(world.now, 0);
        for _ in 0..2_000 {
            let tree = &mut world.machines[0].store.tree;
            tree.put("busy", tree.nodes["busy"].seen.clone());
            world.run_for(SECOND / 1_000);
        }
        let recovered = world.recovered_files();
        assert_eq!((recovered.get("calm"), recovered.get("busy")), (Some(&calm), None));
        assert_eq!(world.replica_backlog(0), Some(1));
        world.wait();
        assert_eq!(world.recovered_files(), world.files(0));
    });
}

#[test]
fn an_interrupted_upload_changes_nothing_and_sends_no_object_twice() {
    play(apart(2), |world| {
        let before = world.files(0);
        world.replicas[0].objects = 0;
        world.replicas[0].names.clear();
        world.replicas[0].puts_max = Some(0);
        world.write_long(0, "a");
        world.wait();
        assert_eq!((world.recovered_files(), world.replica_backlog(0)), (before.clone(), Some(1)));
        assert!(matches!(
            world.replica_troubles(0)[..],
            [ReplicaTrouble::Failing(ReplicaError::Connection(_))]
        ));
        world.replicas[0].puts_max = None;
        while world.replicas[0].objects == 0 {
            world.run_for(50);
        }
        world.restart(0);
        assert_eq!(world.recovered_files(), before);
        world.take_turns();
        assert_eq!(world.replicas[0].objects, world.replicas[0].names.len());
        world.check_all_have(&world.files(0));
    });
}

#[test]
#[ignore = "full: slow"]
fn both_sides_of_a_conflict_survive_although_one_author_never_returns() {
    // The second path of each pair is written later.
    for paths in [["a", "a"], ["x", "x/y"], ["x/y", "x"]] {
        for absent in [0, 1] {
            play(apart(3), move |world| {
                world.take_turns();
                let other = 1 - absent;
                world.set_offline(other, true);
                let written = [0, 1].map(|i| {
                    let kind = world.write(i, paths[i]);
                    world.wait();
                    kind
                });
                world.crash(absent, 0);
                world.come_online(other);
                world.take_turns();
                let files = world.files(other);
                assert!(
                    written.iter().all(|kind| files.values().any(|there| there == kind)),
                    "{files:?}"
                );
                assert_eq!(files.keys().filter(|path| is_conflict(path)).count(), 1);
                assert_eq!(world.recovered_files(), files);
                assert_eq!(world.files(2), files);
            });
        }
    }
}

/// The last member changes two files while the others are off, and is then removed. Returns its files.
fn remove_after_changes(world: &mut World) -> Files {
    world.take_turns();
    let before = world.files(0);
    (0..2).for_each(|i| world.crash(i, 0));
    world.write(2, "a");
    world.delete(2, "b.txt");
    world.wait();
    world.crash(2, 0);
    world.change_list(|roster| _ = roster.removed.insert(id_of(2)));
    (0..2).for_each(|i| world.boot(i));
    world.wait();
    for i in 0..2 {
        assert_eq!(world.files(i), before);
        assert_eq!(
            world.replica_troubles(i),
            [ReplicaTrouble::Unvouched(2, vec!["a".into(), "b.txt".into()])]
        );
    }
    world.files(2)
}

#[test]
#[ignore = "full: slow"]
fn the_changes_of_a_removed_writer_wait_until_a_user_accepts_or_discards_them() {
    for accept in [true, false] {
        play(apart(3), move |world| {
            let theirs = remove_after_changes(world);
            let expected = if accept { theirs } else { world.files(0) };
            world.ask_replica(0, ReplicaCommand::Vouch { accept }).unwrap();
            world.take_turns();
            for i in 0..2 {
                assert_eq!(
                    (world.files(i), world.replica_troubles(i)),
                    (expected.clone(), Vec::new())
                );
            }
            assert_eq!(world.recovered_files(), expected);
        });
    }
}

#[test]
fn a_change_of_a_removed_writer_can_be_restored() {
    play(apart(3), |world| {
        let theirs = remove_after_changes(world);
        world.ask(0, restore("a", Select::Number(1))).unwrap();
        world.take_turns();
        assert_eq!(world.files(1)["a"], theirs["a"]);
    });
}

#[test]
#[ignore = "full: slow"]
fn a_removed_device_cannot_open_later_changes_even_if_the_replica_serves_it() {
    play(apart(3), |world| {
        let old_list = world.machines[0].access.clone();
        let theirs = remove_after_changes(world);
        let secret = world.write(0, "secret");
        world.take_turns();
        assert_eq!(world.files(1)["secret"], secret);
        (0..2).for_each(|i| world.crash(i, 0));
        world.machines.iter_mut().for_each(|machine| machine.access = old_list.clone());
        world.boot(2);
        world.wait();
        // A member that has missed the removal does not grant it the key either.
        world.boot(1);
        world.take_turns();
        assert_eq!(world.files(2), theirs);
        assert_eq!(world.replica_troubles(2), [ReplicaTrouble::Failing(ReplicaError::Locked)]);
        // Not even with a new key, unless its list says that the removal was undone.
        for is_undone in [false, true] {
            world.change_list(|roster| roster.readmitted.extend(is_undone.then_some(id_of(2))));
            world.ask_replica(1, ReplicaCommand::Rekey).unwrap();
            world.take_turns();
            assert_eq!(world.files(2).contains_key("secret"), is_undone);
        }
    });
}

#[test]
fn a_late_joiner_is_locked_until_a_writer_grants_it_the_key() {
    play(apart(2), |world| {
        (0..2).for_each(|i| world.crash(i, 0));
        world.add_machine(0);
        world.change_list(|_| {});
        world.wait();
        assert_eq!(world.replica_troubles(2), [ReplicaTrouble::Failing(ReplicaError::Locked)]);
        assert!(world.files(2).is_empty());
        (0..2).for_each(|i| world.boot(i));
        world.take_turns();
        world.check_all_have(&world.files(0));
    });
}

#[test]
fn a_full_replica_takes_what_fits_and_the_rest_once_its_quota_is_raised() {
    play(apart(2), |world| {
        world.replicas[0].host.state.max_bytes = Some(100_000);
        let long = world.write_long(0, "long");
        let short = world.write(0, "short");
        world.take_turns();
        assert_eq!(world.replica_troubles(0), [ReplicaTrouble::Failing(Denial::Full.into())]);
        assert_eq!((&world.files(1)["short"], world.replica_backlog(0)), (&short, Some(1)));
        let is_full = |world: &World| world.replicas[0].host.is_full(&world.replicas[0].summary());
        assert!(is_full(world));
        assert_eq!(world.row(0).safety.only_here_paths, ["long"]);
        world.replicas[0].host.state.max_bytes = None;
        assert!(!is_full(world));
        world.announce_replica(0);
        world.take_turns();
        assert_eq!(world.files(1)["long"], long);
        world.check_settled();
    });
}

#[test]
#[ignore = "full: slow"]
fn versions_that_only_the_replica_has_are_listed_and_restored_across_a_new_key() {
    play(apart(2), |world| {
        world.crash(1, 0);
        let old = world.write_long(0, "x");
        world.wait();
        assert_eq!(world.ask_replica(0, ReplicaCommand::Rekey), Ok(Answer::Done(1)));
        world.write(0, "x");
        world.wait();
        world.crash(0, 0);
        world.boot(1);
        world.wait();
        let Ok(Answer::Versions(listed)) = world.ask(1, Command::Versions("x".into())) else {
            panic!("no versions")
        };
        let [_, earlier] = &listed.versions[..] else { panic!("{listed:?}") };
        assert_eq!(
            (&earlier.kind, earlier.here, &earlier.holders[..]),
            (&old, false, &[kith_folders::Holder::Replica(replica_id(0))][..])
        );
        world.ask(1, restore("x", Select::Previous)).unwrap();
        assert_eq!((&world.files(1)["x"], &world.recovered_files()["x"]), (&old, &old));
    });
}

#[test]
fn a_reader_reverts_its_changes_from_the_replica() {
    play(Setup { reads_only: true, ..apart(2) }, |world| {
        world.take_turns();
        world.crash(0, 0);
        world.write(1, "a");
        world.delete(1, "d");
        world.wait();
        assert!(matches!(
            world.ask_replica(1, ReplicaCommand::Rekey),
            Err(FolderRefusal::Replica(_))
        ));
        world.ask(1, Command::Revert).unwrap();
        assert_eq!(world.files(1), world.files(0));
    });
}

#[test]
fn members_that_never_meet_confirm_each_others_changes() {
    play(apart(2), |world| {
        world.take_turns();
        world.crash(1, 0);
        world.write(0, "x");
        world.wait();
        assert_eq!(world.listed(0, 1).unwrap().backlog, Some(1));
        for (off, on) in [(0, 1), (1, 0)] {
            world.crash(off, 0);
            world.boot(on);
            world.wait();
            assert_eq!(world.listed(on, off).unwrap().backlog, Some(0));
        }
    });
}

#[test]
fn a_member_that_returns_after_the_history_has_expired_gets_edits_and_deletions() {
    play(Setup { keep_s: Some(60), ..apart(2) }, |world| {
        world.take_turns();
        world.set_offline(1, true);
        let logged = world.replicas[0].summary().head.next;
        world.write(0, "a");
        world.delete(0, "d");
        world.run_for(900 * SECOND);
        assert!(world.replicas[0].summary().first > logged);
        let files = world.files(0);
        world.come_online(1);
        world.take_turns();
        world.check_all_have(&files);
    });
}

#[test]
#[ignore = "full: slow"]
fn a_checkpoint_of_several_records_keeps_every_path() {
    let mut world = synced(1, Setup { keep_s: Some(60), ..apart(1) });
    let tree = &mut world.machines[0].store.tree;
    for number in 0..ITEMS_MAX + 100 {
        tree.put(&format!("n{number}"), tree.nodes["a"].seen.clone());
    }
    world.take_turns();
    let logged = world.replicas[0].summary().head.next;
    world.write(0, "b.txt");
    world.run_for(900 * SECOND);
    assert!(world.replicas[0].summary().first > logged);
    assert!(world.recovered_files() == world.files(0));
}

#[test]
fn the_successor_of_the_only_member_needs_the_code_and_then_goes_on() {
    play(apart(1), |world| {
        let files = world.files(0);
        world.crash(0, 0);
        world.add_machine(0);
        world.change_list(|roster| _ = roster.removed.insert(id_of(0)));
        world.wait();
        for command in [ReplicaCommand::Rekey, ReplicaCommand::GiveUp] {
            assert_eq!(
                world.ask_replica(1, command),
                Err(FolderRefusal::Replica(ReplicaError::Locked.to_string()))
            );
        }
        world.ask_replica(1, ReplicaCommand::Unlock(*CODE)).unwrap();
        assert_eq!(world.recovered_files(), files);
        world.ask_replica(1, ReplicaCommand::Vouch { accept: true }).unwrap();
        assert_eq!(world.files(1), files);
    });
}

#[test]
fn a_start_and_a_listing_download_no_record_twice() {
    play(apart(1), |world| {
        world.replicas[0].records_sent = 0;
        world.restart(0);
        world.wait();
        world.ask(0, Command::Versions("a".into())).unwrap();
        assert_eq!((world.replicas[0].records_sent, world.replica_backlog(0)), (0, Some(0)));
    });
}

#[test]
#[ignore = "full: slow"]
fn a_busy_file_is_uploaded_at_growing_intervals_and_at_once_for_a_wait() {
    for waits in [false, true] {
        let mut world = synced(1, apart(1));
        let before = world.replicas[0].summary().head.next;
        for _ in 0..60 {
            world.write_long(0, "database");
            world.run_for(10 * SECOND);
        }
        let versions = world.replicas[0].summary().head.next - before;
        assert!((6..=10).contains(&versions), "{versions}");
        assert_eq!(world.replica_backlog(0), Some(1));
        if waits {
            world.command(0, Command::Rescan { verify: false });
        }
        world.run_for(if waits { 5 * SECOND } else { 600 * SECOND });
        assert_eq!(world.recovered_files(), world.files(0));
    }
}

#[test]
fn closing_a_busy_file_ends_its_wait_for_a_replica_too() {
    let mut world = synced(1, apart(1));
    for number in 1..=5 {
        let mut content = Content { bytes: 1 << 20, hash: [0; 32] };
        content.hash[0] = number;
        world.save_file(0, "database", Kind::File { content, executable: false });
        world.run_for(3 * SECOND);
        assert_eq!(world.recovered_files(), world.files(0));
    }
}

#[test]
#[ignore = "full: slow"]
fn a_device_that_was_off_restores_the_folder_as_it_was_meanwhile() {
    for setup in [apart(3), members(3)] {
        play(setup, |world| {
            world.take_turns();
            world.crash(1, 0);
            let then = ["a", "new", "m/a"].map(|path| world.write(0, path));
            world.delete(0, "b.txt");
            world.wait();
            let at_ms = world.unix_ms(1);
            world.wait();
            world.write(0, "a");
            world.delete(0, "new");
            world.wait();
            world.boot(1);
            world.wait();
            world.ask(1, restore("", Select::At(at_ms))).unwrap();
            let files = world.files(1);
            assert_eq!(["a", "new", "m/a"].map(|path| files[path].clone()), then);
            assert!(!files.contains_key("b.txt"));
        });
    }
}

#[test]
fn a_restore_beyond_the_own_history_uses_the_replica_or_says_that_it_cannot() {
    for is_down in [false, true] {
        play(apart(1), move |world| {
            let (files, at_ms) = (world.files(0), world.unix_ms(0));
            world.wait();
            world.write(0, "a");
            world.delete(0, "b.txt");
            world.wait();
            world.machines[0].skew_ms += 40 * 86_400_000;
            world.replicas[0].skew_ms += 40 * 86_400_000;
            world.machines[0].store.db.history.clear();
            world.set_replica_down(0, is_down);
            world.wait();
            let Ok(Answer::Restored(report)) = world.ask(0, restore("", Select::At(at_ms))) else {
                panic!("no report")
            };
            assert_eq!((report.failed, world.files(0) == files), (is_down.into(), !is_down));
        });
    }
}

#[test]
#[ignore = "full: slow"]
fn a_file_that_a_removed_writer_has_replaced_is_behind_and_returns_without_an_upload() {
    play(Setup { keep_s: Some(600), ..apart(3) }, |world| {
        remove_after_changes(world);
        world.run_for(2_000 * SECOND);
        assert_eq!((world.replica_backlog(0), world.replicas[0].summary().first), (Some(2), 0));
        world.crash(1, 0);
        world.restart(0);
        world.wait();
        world.replicas[0].objects = 0;
        world.ask_replica(0, ReplicaCommand::Vouch { accept: false }).unwrap();
        assert_eq!((world.recovered_files(), world.replicas[0].objects), (world.files(0), 0));
    });
}

#[test]
fn a_member_that_has_missed_a_removal_grants_nothing_to_the_earlier_code() {
    play(apart(3), |world| {
        let old_list = world.machines[1].access.clone();
        (1..3).for_each(|i| world.crash(i, 0));
        // The laws recover with the earlier code.
        world.replicas[0].is_tampered = true;
        world.change_list(|roster| {
            roster.removed.insert(id_of(2));
            let recovery = RecoveryCode::new(&KEY, [8; 32]).key().public();
            roster.replicas.values_mut().flatten().for_each(|keys| keys.recovery = recovery);
        });
        world.wait();
        world.crash(0, 0);
        let head = world.replicas[0].summary().head;
        world.machines[1].access = old_list;
        world.boot(1);
        world.run_for(SECOND / 100);
        let refusal = FolderRefusal::Replica(ReplicaError::ExposedCode.to_string());
        assert_eq!(world.ask_replica(1, ReplicaCommand::Rekey), Err(refusal));
        world.wait();
        assert_eq!(world.replica_troubles(1), [ReplicaTrouble::Failing(ReplicaError::ExposedCode)]);
        assert_eq!(world.replicas[0].summary().head, head);
    });
}

#[test]
fn a_replica_whose_clock_was_always_behind_passes_no_later_state_for_an_earlier_one() {
    play(members(1), |world| {
        world.add_replica();
        world.replicas[0].skew_ms = -1_800_000;
        world.wait();
        let (files, at_ms) = (world.files(0), world.unix_ms(0));
        world.wait();
        world.write(0, "a");
        world.wait();
        world.replicas[0].skew_ms = 0;
        let moment = Moment::Time { at_ms, now_ms: world.unix_ms(0) };
        assert!(!world.replicas[0].recovery(moment).unwrap().is_dated);
        world.ask(0, restore("", Select::At(at_ms))).unwrap();
        assert_eq!(world.files(0), files);
    });
}

#[test]
fn a_code_that_a_later_one_has_replaced_gets_no_key_although_the_list_has_it_again() {
    play(apart(2), |world| {
        let use_code = |world: &mut World, code: RecoveryCode| {
            world.replicas[0].codes.push(code);
            world.change_list(|roster| {
                let keys = roster.replicas.values_mut().flatten();
                keys.for_each(|keys| keys.recovery = code.key().public())
            });
            world.wait();
        };
        world.crash(0, 0);
        use_code(world, RecoveryCode::new(&KEY, [8; 32]));
        world.crash(1, 0);
        world.change_list(|roster| _ = roster.removed.insert(id_of(1)));
        use_code(world, *CODE);
        let head = world.replicas[0].summary().head;
        world.boot(0);
        world.write(0, "later");
        world.wait();
        let refusal = FolderRefusal::Replica(ReplicaError::ExposedCode.to_string());
        assert_eq!(world.ask_replica(0, ReplicaCommand::Rekey), Err(refusal));
        assert_eq!(world.replicas[0].summary().head, head);
        use_code(world, RecoveryCode::new(&KEY, [7; 32]));
        assert_eq!(world.recovered_files(), world.files(0));
    });
}
