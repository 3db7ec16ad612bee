//! A replica whose storage fails or is tampered with.

use kith_folders::event::{Answer, Command};
use kith_folders::replica::packs::PackItem;
use kith_folders::replica::protocol::ReplicaError;
use kith_folders::replica::status::{Incident, ReplicaCommand, ReplicaTrouble, VerifyReport};
use kith_folders::restore::FolderRefusal;

use super::replicas::{apart, play};
use crate::world::{SECOND, Setup, World, id_of};

const DATA: &str = "data-00000000.pack";
const LOG: &str = "log-00000000.pack";

impl World {
    /// Damages a pack beyond the help of its parity.
    fn tamper(&mut self, file: &str, change: impl FnOnce(&mut Vec<u8>)) {
        self.replicas[0].is_tampered = true;
        self.replicas[0].disk.lock().files.remove(&file.replace(".pack", ".parity"));
        change(&mut self.replicas[0].disk.lock().files.get_mut(file).unwrap().bytes);
    }

    /// Changes the items of a pack, and gives them matching checksums.
    fn forge(&mut self, file: &str, change: impl FnOnce(&mut Vec<PackItem>)) {
        self.tamper(file, |pack| {
            let mut items = Vec::new();
            while let Ok(item) = PackItem::read(pack) {
                pack.drain(..item.bytes() as usize);
                items.push(item);
            }
            change(&mut items);
            items.iter().for_each(|item| item.write(pack));
        });
        self.replicas[0].reopen();
    }

    fn verify(&mut self) -> VerifyReport {
        match self.ask_replica(0, ReplicaCommand::Verify { all: true }) {
            Ok(Answer::Verified(report)) => report,
            other => panic!("{other:?}"),
        }
    }
}

/// The damage is reported and repaired, and no file changes. A member that was off all the time then gets everything.
fn check_repair(damage: impl Fn(&mut World) + Send + Copy + 'static) {
    play(apart(2), move |world| {
        let late = world.add_stranger();
        world.change_list(|_| {});
        world.take_turns();
        damage(world);
        let files = world.files(0);
        assert_eq!(world.verify().lost, 0);
        world.take_turns();
        let troubles = [0, 1].map(|i| world.replica_troubles(i)).concat();
        assert!(matches!(troubles[..], [ReplicaTrouble::Incident(_), ..]), "{troubles:?}");
        let report = world.verify();
        assert_eq!(
            (report.files, report.repaired, report.lost, report.log_repaired),
            (files.len() as u64, 0, 0, false)
        );
        (0..2).for_each(|i| _ = world.ask(i, Command::Dismiss).unwrap());
        world.join(late, Some(0));
        world.take_turns();
        world.check_all_have(&files);
    });
}

#[test]
#[ignore = "full: slow"]
fn an_altered_byte_is_repaired() {
    for file in [DATA, LOG] {
        check_repair(move |world| {
            let at = world.rng.index(1 << 30);
            world.tamper(file, |pack| {
                let at = at % pack.len();
                pack[at] ^= 1;
            });
            // A key record has a second copy.
            world.tamper("keys-00000000.pack", |pack| pack.fill(0));
        });
    }
}

#[test]
#[ignore = "full: slow"]
fn a_truncated_pack_is_repaired() {
    for file in [DATA, LOG] {
        check_repair(move |world| world.tamper(file, |pack| pack.truncate(pack.len() / 2)));
    }
}

#[test]
#[ignore = "full: slow"]
fn swapped_items_are_repaired() {
    for file in [DATA, LOG] {
        check_repair(move |world| {
            let at = world.rng.index(1 << 30);
            world.forge(file, |items| {
                let at = at % (items.len() - 1);
                let [a, b] = items.get_disjoint_mut([at, at + 1]).unwrap();
                std::mem::swap(&mut a.data, &mut b.data);
            })
        });
    }
}

#[test]
#[ignore = "full: slow"]
fn a_forged_item_is_repaired() {
    for file in [DATA, LOG] {
        check_repair(move |world| {
            let at = world.rng.index(1 << 30);
            world.forge(file, |items| {
                let at = at % items.len();
                *items[at].data.last_mut().unwrap() ^= 1;
            })
        });
    }
}

#[test]
#[ignore = "full: slow"]
fn wiped_storage_is_filled_again() {
    check_repair(|world| {
        world.replicas[0].is_tampered = true;
        world.replicas[0].disk.lock().files.clear();
    });
}

#[test]
#[ignore = "full: slow"]
fn storage_that_is_rolled_back_undoes_no_edit_and_no_deletion() {
    check_repair(|world| {
        let backup = world.replicas[0].disk.lock().clone();
        world.write(0, "a");
        world.delete(0, "d");
        world.ask_replica(0, ReplicaCommand::Rekey).unwrap();
        world.take_turns();
        world.replicas[0].is_tampered = true;
        *world.replicas[0].disk.lock() = backup;
    });
}

#[test]
fn damage_that_a_download_meets_is_repaired_without_a_command() {
    play(apart(2), |world| {
        world.crash(1, 0);
        let new = world.write(0, "x");
        world.wait();
        world.tamper(DATA, |pack| *pack.last_mut().unwrap() ^= 1);
        world.boot(1);
        world.run_for(700 * SECOND);
        assert_eq!(world.files(1).get("x"), Some(&new));
    });
}

#[test]
fn the_monthly_scrub_repairs_what_nobody_reads() {
    play(apart(1), |world| {
        world.forge(DATA, |items| items.iter_mut().for_each(|item| item.data[0] ^= 1));
        for (days, troubles) in
            [(29, Vec::new()), (31, vec![ReplicaTrouble::Incident(Incident::Damaged)])]
        {
            world.machines[0].skew_ms = days * 86_400_000;
            world.run_for(400 * SECOND);
            assert_eq!(world.replica_troubles(0), troubles);
        }
        let report = world.verify();
        assert_eq!((report.files, report.repaired, report.lost), (6, 0, 0));
    });
}

#[test]
#[ignore = "full: slow"]
fn a_member_that_cannot_know_the_lost_records_writes_nothing_until_they_are_back_or_given_up() {
    for gives_up in [false, true] {
        play(apart(2), move |world| {
            world.take_turns();
            world.crash(1, 0);
            let known = world.replicas[0].disk.lock().files[LOG].bytes.len();
            world.write(0, "unseen");
            world.wait();
            world.crash(0, 0);
            let sound = world.replicas[0].disk.lock().files[LOG].clone();
            world.tamper(LOG, |pack| pack.truncate(known));
            let head = world.replicas[0].summary().head;
            // The removal makes the decision begin with a new key.
            if gives_up {
                world.change_list(|roster| _ = roster.removed.insert(id_of(0)));
            }
            world.boot(1);
            world.write(1, "new");
            world.wait();
            for command in [ReplicaCommand::Rekey, ReplicaCommand::Verify { all: true }] {
                let refusal = FolderRefusal::Replica(ReplicaError::Incomplete.to_string());
                assert_eq!(world.ask_replica(1, command), Err(refusal));
            }
            world.ask(1, Command::Dismiss).unwrap();
            assert_eq!(world.replicas[0].summary().head, head);
            if gives_up {
                world.ask_replica(1, ReplicaCommand::GiveUp).unwrap();
            } else {
                world.replicas[0].disk.lock().files.insert(LOG.into(), sound);
            }
            world.run_for(700 * SECOND);
            assert_eq!(world.recovered_files(), world.files(1));
            assert_eq!(world.files(1).contains_key("unseen"), !gives_up);
        });
    }
}

#[test]
fn a_gap_and_lost_files_are_given_up_one_after_the_other() {
    play(apart(2), |world| {
        world.take_turns();
        world.exclude(1, "d");
        world.wait();
        world.crash(1, 0);
        let known = world.replicas[0].disk.lock().files[LOG].bytes.len();
        world.write(0, "unseen");
        world.wait();
        world.crash(0, 0);
        world.tamper(LOG, |pack| pack.truncate(known));
        world.tamper(DATA, Vec::clear);
        world.boot(1);
        world.wait();
        for is_last in [false, true] {
            world.ask_replica(1, ReplicaCommand::Verify { all: false }).unwrap_err();
            assert_eq!(world.ask_replica(1, ReplicaCommand::GiveUp).is_ok(), is_last);
            let troubles = world.replica_troubles(1);
            let is_named = |trouble| matches!(trouble, &ReplicaTrouble::Lost(2, _));
            assert_eq!(troubles.iter().any(is_named), !is_last, "{troubles:?}");
        }
        world.restart(1);
        let new = world.write(1, "new");
        world.wait();
        assert_eq!(world.recovered_files()["new"], new);
    });
}

#[test]
fn excluded_files_outlast_the_history_while_their_pack_is_away() {
    play(Setup { keep_s: Some(60), ..apart(1) }, |world| {
        let files = world.files(0);
        world.exclude(0, "d");
        world.wait();
        let sound = world.replicas[0].disk.lock().files[DATA].clone();
        world.tamper(DATA, Vec::clear);
        assert_eq!(world.verify().lost_paths, ["d/a", "d/e/a"]);
        world.run_for(900 * SECOND);
        assert!(matches!(world.replica_troubles(0)[..], [ReplicaTrouble::Lost(2, _)]));
        world.replicas[0].disk.lock().files.insert(DATA.into(), sound);
        world.run_for(900 * SECOND);
        assert_eq!(world.recovered_files(), files);
    });
}

#[test]
fn a_member_puts_lost_records_back_with_their_history() {
    play(apart(1), |world| {
        world.write(0, "a");
        world.wait();
        world.tamper(LOG, Vec::clear);
        let report = world.verify();
        assert_eq!((report.missing, world.replicas[0].summary().first), (0, 0));
    });
}
