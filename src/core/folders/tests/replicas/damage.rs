//! Every single fault of a small replica, followed by its housekeeping.

use kith_folders::replica::SECTOR;
use kith_folders::replica::host::HostState;
use kith_folders::replica::protocol::{ReplicaRequest, ReplicaResponse};
use kith_folders::replica::testing::bench::{Bench, Files, KEEP_S, PIECE, noise};
use kith_folders::replica::testing::memory::Directory;

const DAY_S: u32 = 86_400;

/// A replica with history, a rekey and a checkpoint, and some of its states.
struct Sweep {
    bench: Bench,
    sound: (Directory, HostState),
    states: Vec<(Option<u64>, Files)>,
}

impl Sweep {
    fn new() -> Sweep {
        Sweep::keeping(365 * DAY_S)
    }

    /// Its first state expires while it is damaged.
    fn expiring() -> Sweep {
        let mut sweep = Sweep::keeping(20 * DAY_S);
        sweep.states.remove(0);
        sweep
    }

    fn keeping(keep_s: u32) -> Sweep {
        let mut bench = Bench::new();
        bench.host.state.keep_s = keep_s;
        // A small disk gets small packs, so there are several, and the finished ones have indexes.
        bench.disk.lock().capacity = Some(4_000_000);
        let mut states = Vec::new();
        for (step, length) in (0..).zip([PIECE + 9, PIECE, 1, 9_000, 300, 0, 70]) {
            bench.pass(10).unwrap();
            match step {
                2 => bench.rekey().unwrap(),
                4 => bench.checkpoint().unwrap(),
                _ => {}
            }
            bench.save(&format!("file{}", step % 3), &noise(step, length)).unwrap();
            // Every version is in one of these states or in the last.
            states.extend((step % 3 == 2).then(|| (Some(bench.unix_ms), bench.files.clone())));
        }
        states.push((None, bench.files.clone()));
        assert!(bench.disk.lock().files.contains_key("data-00000001.index"));
        let sound = (bench.disk.lock().clone(), bench.host.state);
        Sweep { bench, sound, states }
    }

    /// As version 0.4 has left it.
    fn of_release() -> Sweep {
        let mut sweep = Sweep::new();
        sweep.sound.0.files.retain(|name, _| name.ends_with(".pack"));
        sweep
    }

    /// Each file with the start of each of its sectors, and an offset in that.
    fn sectors(&self) -> Vec<(String, usize, usize)> {
        let sectors = self.sound.0.files.iter().flat_map(|(name, file)| {
            let length = file.bytes.len();
            let starts = (0..length).step_by(SECTOR);
            starts.map(move |start| {
                (name.clone(), start, start + (start / 7 + 5) % (length - start).min(SECTOR))
            })
        });
        sectors.collect()
    }

    /// `restarts`: whether the replica was stopped at the time.
    fn damage(&mut self, restarts: bool, fault: impl FnOnce(&mut Directory)) {
        (*self.bench.disk.lock(), self.bench.host.state) = self.sound.clone();
        self.bench.transcript.clear();
        self.bench.reopen();
        fault(&mut self.bench.disk.lock());
        if restarts {
            self.bench.reopen();
        }
    }

    #[track_caller]
    fn check_all(&mut self) {
        self.states.iter().for_each(|(at_ms, files)| self.bench.check_recovers(*at_ms, files));
    }

    #[track_caller]
    fn check_honest(&mut self) {
        for (at_ms, expected) in &self.states {
            if let Ok((files, true)) = self.bench.recover(*at_ms) {
                assert!(files.keys().eq(expected.keys()), "{at_ms:?}");
                let is_named = |bytes: &[u8]| bytes.windows(7).any(|part| part == b"damaged");
                assert!(
                    files.iter().all(|(path, bytes)| *bytes == expected[path] || is_named(bytes))
                );
            }
        }
    }

    fn check_each_sector(&mut self) {
        for (name, start, at) in self.sectors() {
            for (flips, restarts) in [(true, true), (true, false), (false, true), (false, false)] {
                println!("{name} at {at}: flips {flips}, restarts {restarts}");
                self.damage(restarts, |disk| match flips {
                    true => disk.files.get_mut(&name).unwrap().bytes[at] ^= 16,
                    false => {
                        disk.unreadable.push((name.clone(), start as u64..(start + SECTOR) as u64))
                    }
                });
                let damaged = self.bench.disk.lock().files[&name].bytes.clone();
                if restarts {
                    self.check_all();
                }
                self.bench.pass(50 * DAY_S).unwrap();
                let disk = self.bench.disk.lock().clone();
                assert_eq!((disk.unreadable.len(), self.bench.summary().missing), (0, 0));
                assert!(!flips || disk.files.values().all(|file| file.bytes != damaged));
                self.check_all();
            }
        }
    }
}

#[test]
#[ignore = "full: slow"]
fn no_bad_sector_and_no_flipped_bit_costs_anything_and_the_replica_repairs_each_alone() {
    Sweep::new().check_each_sector();
}

#[test]
#[ignore = "full: slow"]
fn neither_costs_anything_while_history_expires() {
    let mut sweep = Sweep::expiring();
    sweep.check_each_sector();
    assert!(sweep.bench.summary().first > 0);
}

#[test]
#[ignore = "full: slow"]
fn a_directory_of_the_last_release_gains_the_same_parity_without_a_change_of_its_packs() {
    let mut sweep = Sweep::of_release();
    sweep.damage(true, |_| {});
    sweep.check_all();
    sweep.bench.pass(1).unwrap();
    let upgraded = sweep.bench.disk.lock().files.clone();
    for (name, file) in Sweep::new().sound.0.files {
        assert!(upgraded[&name].bytes == file.bytes || name.starts_with("contents"), "{name}");
    }
}

#[test]
#[ignore = "full: slow"]
fn a_removed_or_truncated_file_is_no_success_and_can_be_put_back() {
    check_each_length(Sweep::new());
}

#[test]
#[ignore = "full: slow"]
fn it_can_also_be_put_back_while_history_expires() {
    check_each_length(Sweep::expiring());
}

fn check_each_length(mut sweep: Sweep) {
    for (name, start, at) in sweep.sectors() {
        let lengths = [Some(start), Some(at)].into_iter().chain((start == 0).then_some(None));
        for (length, restarts) in lengths.flat_map(|length| [(length, true), (length, false)]) {
            println!("{name} cut to {length:?}, restarts {restarts}");
            sweep.damage(restarts, |disk| match length {
                Some(length) => disk.files.get_mut(&name).unwrap().bytes.truncate(length),
                None => _ = disk.files.remove(&name),
            });
            sweep.check_honest();
            sweep.bench.pass(50 * DAY_S).unwrap();
            sweep.bench.upload(b"later").unwrap();
            sweep.check_honest();
            sweep.bench.disk.lock().files.insert(name.clone(), sweep.sound.0.files[&name].clone());
            sweep.bench.pass(DAY_S).unwrap();
            sweep.check_all();
            assert_eq!(sweep.bench.summary().missing, 0);
        }
    }
}

#[test]
#[ignore = "full: slow"]
fn nothing_is_deleted_while_the_whole_log_is_missing() {
    for mut sweep in [Sweep::new(), Sweep::of_release()] {
        sweep.damage(true, |disk| disk.files.retain(|name, _| !name.starts_with("log")));
        sweep.bench.pass(50 * DAY_S).unwrap();
        assert!(sweep.bench.host.report().lacks_recent && !sweep.bench.recover(None).unwrap().1);
        let log =
            sweep.sound.0.files.clone().into_iter().filter(|(name, _)| name.starts_with("log"));
        sweep.bench.disk.lock().files.extend(log);
        sweep.check_all();
    }
}

#[test]
#[ignore = "full: slow"]
fn damage_from_before_the_upgrade_is_read_around_and_reported() {
    let mut sweep = Sweep::of_release();
    for (name, start, _) in sweep.sectors() {
        sweep.damage(true, |disk| {
            disk.unreadable.push((name, start as u64..(start + SECTOR) as u64))
        });
        sweep.bench.pass(1).unwrap();
        assert!(sweep.bench.recover(None).is_ok());
        sweep.check_honest();
    }
    sweep.damage(true, |disk| {
        *disk.files.get_mut("log-00000000.pack").unwrap().bytes.last_mut().unwrap() ^= 1
    });
    assert!(!sweep.bench.recover(None).unwrap().1);
}

#[test]
#[ignore = "full: slow"]
fn a_sector_that_is_unreadable_during_the_upgrade_expires_no_history() {
    let mut sweep = Sweep::of_release();
    for (name, start, _) in sweep.sectors() {
        println!("{name} at {start}");
        sweep.damage(true, |disk| {
            disk.unreadable.push((name, start as u64..(start + SECTOR) as u64))
        });
        sweep.bench.pass(50 * DAY_S).unwrap();
        sweep.bench.disk.lock().unreadable.clear();
        sweep.bench.pass(DAY_S).unwrap();
        sweep.check_all();
    }
}

#[test]
#[ignore = "full: slow"]
fn a_shorter_policy_waits_although_an_unfinished_upload_has_kept_the_contents_from_being_written() {
    let mut sweep = Sweep::of_release();
    sweep.damage(true, |_| {});
    sweep.bench.host.state.age_s += 1;
    sweep.bench.upload(b"unfinished").unwrap();
    sweep.bench.pass(1).unwrap();
    assert!(!sweep.bench.disk.lock().files.contains_key("contents-0"));
    sweep.bench.host.record_policy().unwrap();
    sweep.bench.host.state.keep_s = 1;
    sweep.bench.reopen();
    assert_eq!(sweep.bench.host.report().grace_s, Some(DAY_S));
    sweep.bench.rekey().unwrap();
    sweep.bench.pass(DAY_S - 1).unwrap();
    sweep.check_all();
}

#[test]
fn parity_that_has_not_fitted_is_added_once_there_is_room() {
    let mut sweep = Sweep::of_release();
    sweep.damage(true, |disk| disk.capacity = Some(400_000));
    for (capacity, is_protected) in [(400_000, false), (4_000_000, true)] {
        sweep.bench.disk.lock().capacity = Some(capacity);
        sweep.bench.pass(DAY_S).unwrap();
        let files = &sweep.bench.disk.lock().files;
        assert_eq!(files.contains_key("data-00000000.parity"), is_protected);
    }
}

#[test]
#[ignore = "full: slow"]
fn contents_from_before_a_downgrade_do_not_hide_a_damaged_end() {
    let mut older = Bench::new().disk.lock().files.clone();
    older.retain(|name, _| !name.ends_with(".pack"));
    let mut sweep = Sweep::of_release();
    for flip in [0, 1] {
        sweep.damage(true, |disk| {
            disk.files.extend(older.clone());
            *disk.files.get_mut("log-00000000.pack").unwrap().bytes.last_mut().unwrap() ^= flip;
        });
        sweep.bench.pass(1).unwrap();
        assert_eq!(sweep.bench.recover(None).unwrap().1, flip == 0);
    }
}

#[test]
fn larger_damage_costs_only_the_files_in_it_and_stops_expiry() {
    let mut bench = Bench::new();
    for (seed, path) in (0..).zip(["a", "a", "b", "c"]) {
        bench.save(path, &noise(seed, 5 * SECTOR)).unwrap();
    }
    bench.checkpoint().unwrap();
    bench.disk.lock().files.get_mut("data-00000000.pack").unwrap().bytes[12 * SECTOR..14 * SECTOR]
        .fill(0);
    bench.files.insert("b".into(), b"damaged".into());
    bench.reopen();
    bench.pass(2 * KEEP_S).unwrap();
    bench.check_recovers(None, &bench.files.clone());
    assert_eq!((bench.summary().first, bench.summary().missing), (0, 1));
}

#[test]
#[ignore = "full: slow"]
fn a_read_only_disk_is_read_and_refuses_changes() {
    let mut sweep = Sweep::new();
    sweep.damage(true, |disk| disk.changes_left = Some(0));
    assert!(sweep.bench.pass(1).is_err() && sweep.bench.host.obstacle().is_some());
    assert!(matches!(sweep.bench.ask(ReplicaRequest::Scrub(0)), ReplicaResponse::Denied(_)));
    sweep.check_all();
}

#[test]
#[ignore = "full: slow"]
fn parity_takes_little_room_even_for_small_changes() {
    let mut bench = Bench::new();
    (0..300).for_each(|seed| bench.save("a", &noise(seed, 3_000)).unwrap());
    let disk = bench.disk.lock();
    let bytes = |ending| {
        disk.files
            .iter()
            .filter(|(name, _)| name.ends_with(ending))
            .map(|(_, file)| file.bytes.len())
            .sum::<usize>()
    };
    assert!(bytes("") * 100 < bytes(".pack") * 103, "{} for {}", bytes(""), bytes(".pack"));
}
