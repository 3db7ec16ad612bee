//! A device that keeps a part: freeing, renames and explanations.

use kith_folders::cause::Cause;
use kith_folders::entry::{Content, Kind};
use kith_folders::explanation::Why;
use kith_folders::filter::Selection;
use kith_folders::replica::archive::Moment;

use super::{members, play, synced};
use crate::accidents::Accident;
use crate::world::{SECOND, Setup, World, id_of};

const NAS: usize = 0;
const LAPTOP: usize = 1;

impl World {
    fn names(&self, i: usize) -> Vec<String> {
        self.files(i).into_keys().collect()
    }

    fn selection(&self) -> &Selection {
        &self.machines[LAPTOP].store.db.selection
    }

    fn keep_only(&mut self, path: &str) {
        self.free(LAPTOP, "");
        self.wait();
        self.include(LAPTOP, path);
        self.wait();
    }

    /// Three projects in `p`, each with so many files of its own and the same `doc/licence`.
    fn write_projects(&mut self, files: usize) {
        let licence = self.write(NAS, "p/0/doc/licence");
        for project in 0..3 {
            self.save_file(NAS, &format!("p/{project}/doc/licence"), licence.clone());
            (0..files).for_each(|file| _ = self.write(NAS, &format!("p/{project}/{file}")));
        }
        self.wait();
    }

    /// The files below a directory that the laptop lacks.
    fn left_out(&self, directory: &str) -> Vec<String> {
        let here = self.files(LAPTOP);
        let is_left_out = |path: &String| path.starts_with(directory) && !here.contains_key(path);
        self.names(NAS).into_iter().filter(is_left_out).collect()
    }
}

#[test]
fn what_is_saved_or_moved_into_a_freed_directory_is_synced() {
    play(members(2), |world| {
        world.free(LAPTOP, "d");
        world.wait();
        assert_eq!(world.why(LAPTOP, "d/a"), Why::OnDemand);
        world.write(LAPTOP, "d/new");
        world.rename(LAPTOP, "a", "d/moved");
        world.write(NAS, "d/other");
        world.wait();
        assert_eq!(world.names(LAPTOP), ["b.txt", "d/moved", "d/new", "m/a", "m/b"]);
        assert_eq!(world.names(NAS).len(), 8);
    });
}

#[test]
fn a_refused_free_changes_no_rule_and_the_upload_goes_on() {
    play(members(2), |world| {
        world.crash(NAS, 0);
        world.write(LAPTOP, "d/new");
        world.wait();
        let files = world.files(LAPTOP);
        world.free(LAPTOP, "d");
        world.wait();
        assert_eq!(*world.selection(), Selection::default());
        world.boot(NAS);
        world.wait();
        world.check_all_have(&files);
    });
}

#[test]
fn a_free_that_is_scanned_paused_or_crashes_at_any_moment_deletes_nothing() {
    play(members(2), |world| {
        let files = world.files(NAS);
        for accident in [Accident::Crash, Accident::Pause] {
            world.free(LAPTOP, "");
            for _ in 0..world.rng.below(200) {
                files.keys().for_each(|path| world.notice(LAPTOP, path, 1));
                world.run_for(SECOND / 1_000);
            }
            world.suffer(LAPTOP, accident);
            assert!(
                world
                    .names(LAPTOP)
                    .iter()
                    .all(|path| matches!(world.why(LAPTOP, path), Why::Published(_)))
            );
            world.include(LAPTOP, "");
            world.wait();
        }
        world.check_all_have(&files);
    });
}

#[test]
fn an_include_follows_its_rename_on_either_device_with_the_rules_below_it() {
    for (renamer, absent) in [(NAS, None), (NAS, Some(LAPTOP)), (LAPTOP, None), (LAPTOP, Some(NAS))]
    {
        play(members(2), move |world| {
            world.keep_only("d");
            world.exclude_and_free(LAPTOP, "d/e");
            world.wait();
            absent.iter().for_each(|i| world.crash(*i, 0));
            world.rename(renamer, "d", "z");
            world.wait();
            absent.iter().for_each(|i| world.boot(*i));
            world.write(NAS, "z/new");
            world.wait();
            assert_eq!(world.names(LAPTOP), ["z/a", "z/new"], "{renamer} {absent:?}");
            assert_eq!(world.selection().included, ["z".into()].into());
        });
    }
}

#[test]
#[ignore = "full: slow"]
fn it_follows_through_a_replica() {
    play(Setup { replicas: 1, ..members(2) }, |world| {
        world.keep_only("d");
        world.crash(LAPTOP, 0);
        world.rename(NAS, "d", "z");
        world.wait();
        world.crash(NAS, 0);
        world.boot(LAPTOP);
        world.wait();
        assert_eq!(world.names(LAPTOP), ["z/a", "z/e/a"]);
        assert_eq!(world.selection().included, ["z".into()].into());
    });
}

#[test]
fn a_file_that_is_sorted_into_a_larger_directory_stays_alone_and_can_be_freed() {
    play(members(2), |world| {
        ["big/1", "big/2"].into_iter().for_each(|path| _ = world.write(NAS, path));
        world.wait();
        world.keep_only("d/e");
        world.rename(NAS, "d/e/a", "big/a");
        world.delete(NAS, "d/e");
        world.wait();
        assert_eq!(world.names(LAPTOP), ["big/a"]);
        world.free(LAPTOP, "big/a");
        world.wait();
        assert_eq!(world.names(LAPTOP), [""; 0]);
    });
}

#[test]
fn a_rename_neither_downloads_a_freed_directory_nor_ends_an_exclusion() {
    play(members(2), |world| {
        world.free(LAPTOP, "d");
        world.wait();
        world.rename(NAS, "d", "z");
        world.wait();
        assert_eq!(world.names(LAPTOP), ["a", "b.txt", "m/a", "m/b"]);
        world.keep_only("z");
        world.exclude(LAPTOP, "private");
        world.write(LAPTOP, "private/key");
        world.rename(NAS, "z", "private");
        world.wait();
        assert_eq!(world.why(LAPTOP, "private/key"), Why::Excluded);
    });
}

#[test]
#[ignore = "full: slow"]
fn a_rule_does_not_spread_to_renamed_neighbours_that_share_a_file() {
    for (rule, files) in [("1", 3), ("1", 1), ("1", 0), ("1/doc", 3), ("1/doc/licence", 3)] {
        for (is_freed, is_off) in [(false, false), (false, true), (true, false)] {
            play(members(2), move |world| {
                world.write_projects(files);
                match is_freed {
                    true => _ = world.free(LAPTOP, &format!("p/{rule}")),
                    false => world.exclude(LAPTOP, &format!("p/{rule}")),
                }
                world.wait();
                if is_off {
                    world.crash(LAPTOP, 0);
                }
                world.rename(NAS, "p", "q");
                if is_off {
                    world.wait();
                    world.boot(LAPTOP);
                }
                world.wait();
                world.write(NAS, "q/0/doc/new");
                world.wait();
                let mut expected = world.names(NAS);
                expected.retain(|path| path.starts_with(&format!("q/{rule}")));
                // A freed copy of a kept file may pass for the kept one.
                expected.retain(|path| {
                    !is_freed
                        || !world.files(LAPTOP).contains_key(path)
                        || !path.ends_with("licence")
                });
                assert_eq!(world.left_out("q/"), expected, "{rule} {files} {is_freed} {is_off}");
            });
        }
    }
}

#[test]
fn a_new_directory_that_shares_a_file_with_a_deleted_exclusion_arrives() {
    for restarts in [false, true] {
        let mut world = synced(1, members(2));
        world.write_projects(3);
        world.exclude(LAPTOP, "p/1");
        world.wait();
        world.delete(NAS, "p/1");
        world.wait();
        let licence = world.files(NAS)["p/0/doc/licence"].clone();
        world.save_file(NAS, "new/doc/licence", licence);
        world.write(NAS, "new/work");
        if restarts {
            while world.row(LAPTOP).wanted == 0 {
                world.run_for(SECOND / 10);
            }
            world.restart(LAPTOP);
        }
        world.wait();
        assert_eq!(world.left_out("new/"), [""; 0], "{restarts}");
    }
}

#[test]
fn an_exclusion_follows_a_rename_after_earlier_deletions_and_some_edits() {
    let mut world = synced(1, members(2));
    world.exclude(LAPTOP, "d");
    for file in 0..8 {
        world.write(NAS, &format!("d/old/{file}"));
    }
    world.wait();
    world.delete(NAS, "d/old");
    world.run_for(120 * SECOND);
    world.crash(LAPTOP, 0);
    world.rename(NAS, "d", "z");
    world.wait();
    world.write(NAS, "z/a");
    world.boot(LAPTOP);
    world.wait();
    assert_eq!(world.left_out("z/"), ["z/a", "z/e/a"]);
}

#[test]
fn why_follows_a_file_from_its_save_to_its_deletion() {
    play(members(2), |world| {
        world.crash(NAS, 0);
        world.write(LAPTOP, "new");
        assert_eq!(world.why(LAPTOP, "new"), Why::Unscanned);
        world.wait();
        let nas = [id_of(NAS)];
        assert!(matches!(world.why(LAPTOP, "new"), Why::Published(all) if all.awaited == nas));
        assert!(matches!(world.why(LAPTOP, "a"), Why::Published(all) if all.confirmed == nas));
        world.boot(NAS);
        world.delete(LAPTOP, "a");
        world.wait();
        assert!(matches!(world.why(LAPTOP, "new"), Why::Published(all) if all.confirmed == nas));
        assert_eq!(world.why(NAS, "a"), Why::Absent(Some("m1".into())));
        world.pace(LAPTOP).expect("a version waits");
        assert!(
            matches!(world.why(LAPTOP, "database1"), Why::Paced(until) if until > world.row(LAPTOP).now_ms)
        );
        world.set_role(LAPTOP, kith_mesh::access::FolderRole::Read);
        world.write(LAPTOP, "d/a");
        world.wait();
        assert_eq!(world.why(LAPTOP, "d"), Why::Withheld(Cause::ReceiveOnly));
    });
}

#[test]
fn rules_follow_a_rename_across_a_restart_and_nothing_leaks_meanwhile() {
    for (renamer, on_demand) in [(NAS, false), (NAS, true), (LAPTOP, true)] {
        play(members(2), move |world| {
            if on_demand {
                world.keep_only("d");
            }
            world.exclude(LAPTOP, "d/private");
            world.wait();
            world.rename(renamer, "d", "z");
            while world.all().any(|i| !world.files(i).contains_key("z/a")) {
                world.run_for(SECOND / 10);
            }
            world.restart(LAPTOP);
            if renamer == LAPTOP {
                world.wait();
            }
            world.write(LAPTOP, "z/private/key");
            world.write(NAS, "z/new");
            world.wait();
            assert!(world.files(LAPTOP).contains_key("z/new"), "{renamer} {on_demand}");
            assert!(!world.files(NAS).contains_key("z/private/key"), "{renamer} {on_demand}");
        });
    }
}

/// ownCloud client issues 6716 and 7316: a new file is lost with its deselected directory.
#[test]
fn a_file_that_is_saved_during_a_pause_outlives_the_deletion_of_its_freed_directory() {
    play(members(2), |world| {
        world.free(LAPTOP, "d");
        world.wait();
        world.begin(LAPTOP, Accident::Pause);
        world.delete(NAS, "d");
        world.write(LAPTOP, "d/new");
        world.wait();
        world.end(LAPTOP, Accident::Pause);
        world.wait();
        for i in world.all() {
            assert_eq!(world.names(i), ["a", "b.txt", "d/new", "m/a", "m/b"]);
        }
    });
}

/// ownCloud client issues 6936 and 6876: a change to files on demand deletes what is being
/// deselected, and the change back downloads nothing.
#[test]
fn a_free_during_an_exclusion_deletes_nothing_and_both_can_be_undone() {
    play(members(2), |world| {
        let files = world.files(NAS);
        world.exclude_and_free(LAPTOP, "d");
        let time = world.rng.below(SECOND / 10);
        world.run_for(time);
        world.free(LAPTOP, "");
        world.wait();
        assert_eq!(world.names(LAPTOP), [""; 0]);
        ["", "d"].into_iter().for_each(|path| world.include(LAPTOP, path));
        world.wait();
        world.check_all_have(&files);
    });
}

#[test]
#[ignore = "full: slow"]
fn an_exclusion_follows_a_rename_through_a_replica_but_not_the_move_of_one_file() {
    for (excluded, from, to, is_rename) in
        [("d", "d", "z", true), ("d/e", "d", "z", true), ("d", "d/a", "z/a", false)]
    {
        play(Setup { replicas: 1, ..members(2) }, move |world| {
            world.exclude(LAPTOP, excluded);
            world.wait();
            world.crash(LAPTOP, 0);
            world.rename(NAS, from, to);
            world.wait();
            world.crash(NAS, 0);
            world.boot(LAPTOP);
            world.wait();
            assert_eq!(world.row(LAPTOP).wanted, 0);
            world.write(LAPTOP, "z/e/key");
            world.boot(NAS);
            world.wait();
            assert_eq!(world.files(NAS).contains_key("z/e/key"), !is_rename, "{excluded} {from}");
        });
    }
}

#[test]
#[ignore = "full: slow"]
fn only_the_best_match_is_excluded_through_a_replica_also_across_a_restart() {
    for restart_after in [0, 1, 3, 20] {
        play(Setup { replicas: 1, ..members(2) }, move |world| {
            world.write_projects(3);
            world.exclude(LAPTOP, "p/1");
            world.wait();
            world.crash(LAPTOP, 0);
            world.rename(NAS, "p/0", "first");
            world.rename(NAS, "p/1", "second");
            world.wait();
            world.crash(NAS, 0);
            world.boot(LAPTOP);
            world.run_for(restart_after * SECOND);
            world.restart(LAPTOP);
            world.wait();
            let counts = ["first/", "second/"].map(|path| world.left_out(path).len());
            assert_eq!(counts, [0, 4], "{restart_after}");
        });
    }
}

/// The NAS is switched off when the replica has new paths of a change, and the old ones, too.
fn upload_half(world: &mut World, excluded: &str, from: &str, to: &str) {
    world.exclude(LAPTOP, excluded);
    world.wait();
    world.crash(LAPTOP, 0);
    world.set_replica_down(0, true);
    // Large files keep the upload unfinished, as thousands of renamed ones would.
    for number in 0..4 {
        let mut content = Content { bytes: 9 << 20, hash: [0; 32] };
        content.hash[0] = number;
        world.save_file(NAS, &format!("large{number}"), Kind::File { content, executable: false });
    }
    let old = world.machines[NAS].store.tree.clone().remove(from);
    world.rename(NAS, from, to);
    for (path, node) in old {
        world.machines[NAS].store.tree.put(&path, node.seen);
    }
    world.wait();
    world.set_replica_down(0, false);
    let stored = |world: &mut World| world.replicas[0].recovery(Moment::Latest).unwrap();
    while !stored(world).paths().any(|(path, _)| path.starts_with("z/e")) {
        world.run_for(SECOND / 1000);
    }
    world.crash(NAS, 0);
    world.delete(NAS, from);
    let recovery = stored(world);
    assert!(recovery.was_ever_finished && !recovery.is_finished);
    world.boot(LAPTOP);
    world.wait();
}

#[test]
#[ignore = "full: slow"]
fn an_exclusion_waits_for_the_end_of_an_interrupted_upload() {
    for (seed, excluded, from, is_rename) in [
        (1, "d", "d", true),
        (2, "d/private", "d", true),
        (3, "d/e", "d", true),
        (4, "d", "d/e", false),
    ] {
        let world = &mut synced(seed, Setup { replicas: 1, ..members(2) });
        upload_half(world, excluded, from, &from.replacen('d', "z", 1));
        assert!(world.row(LAPTOP).wanted > 0, "{seed}: the upload was not interrupted");
        let key = excluded.replacen('d', "z", 1) + "/key";
        world.write(LAPTOP, &key);
        world.restart(LAPTOP);
        world.wait();
        if seed % 2 == 0 {
            // The two never meet until the rename is decided.
            world.crash(LAPTOP, 0);
            world.boot(NAS);
            world.wait();
            world.crash(NAS, 0);
            world.boot(LAPTOP);
            world.wait();
            assert_eq!(world.row(LAPTOP).wanted, 0, "{seed}");
        }
        world.boot(NAS);
        world.wait();
        assert_eq!(world.files(NAS).contains_key(&key), !is_rename, "{seed}");
        assert_eq!(world.row(LAPTOP).wanted, 0, "{seed}");
    }
}

#[test]
#[ignore = "full: slow"]
fn a_recovery_knows_that_the_first_upload_has_not_finished() {
    let mut world = World::new(1, Setup { replicas: 1, ..members(1) });
    world.set_replica_down(0, true);
    world.boot(NAS);
    world.write(NAS, "small");
    let content = Content { bytes: 9 << 20, hash: [0; 32] };
    world.save_file(NAS, "large", Kind::File { content, executable: false });
    world.wait();
    world.set_replica_down(0, false);
    while world.replicas[0].summary().head.next < 2 {
        world.run_for(SECOND / 1000);
    }
    let recovery = world.replicas[0].recovery(Moment::Latest).unwrap();
    assert_eq!((recovery.paths().count(), recovery.was_ever_finished), (1, false));

    // The other file is never uploaded, and so is no longer missing.
    let has_large = recovery.paths().any(|(path, _)| &*path == "large");
    world.crash(NAS, 0);
    world.set_replica_down(0, true);
    world.boot(NAS);
    world.wait();
    world.exclude(NAS, if has_large { "small" } else { "large" });
    world.wait();
    world.set_replica_down(0, false);
    world.wait();
    let recovery = world.replicas[0].recovery(Moment::Latest).unwrap();
    assert_eq!((recovery.paths().count(), recovery.is_finished), (1, true));
}

#[test]
fn a_blocked_change_is_given_up_as_soon_as_its_author_leaves_the_path_out() {
    play(members(2), |world| {
        world.exclude(LAPTOP, "n/a");
        world.wait();
        world.write(NAS, "n/a");
        world.write(LAPTOP, "n");
        world.wait();
        assert_eq!(world.row(NAS).wanted, 1);
        world.exclude(LAPTOP, "n");
        world.wait();
        assert_eq!(world.row(NAS).wanted, 0);
    });
}
