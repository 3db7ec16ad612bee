//! Tests with full disks, damaged files and killed daemons.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::os::unix::fs::PermissionsExt;
use std::process::{Command, Stdio};

use ChangeOutcome::{Done, Duplicate};

use super::*;
use crate::database::whole_checks;
use crate::tests::{SmallDisk, ThinDisk};

#[test]
#[ignore = "system: needs root, to mount a disk"]
fn system_a_full_disk_is_said_and_nothing_is_lost_by_it() {
    let Some(disk) = SmallDisk::mount("8m") else { return };
    let store = opened(disk.0.path(), LIMITS);
    store.commit(&[receive(1, 1), write(1, 1), keep(1, 1, 10)]).unwrap();
    let large = |n| MailChange::Receive(InLetter { body: vec![1; 100_000], ..came(n, 1) });
    let (mut safe, mut refused) = (1, 0);
    while refused < 3 {
        let batch = [large(safe + 1), large(safe + 2), receive(safe + 3, 1)];
        match store.commit(&batch) {
            Ok(_) => safe += 3,
            Err(error) => {
                assert!(error.is_full(), "{error:?}");
                refused += 1;
            }
        }
        assert!(safe < 1_000, "the disk is never full");
    }
    let expected: Vec<_> = (1..=safe).map(|n| (n, id(n))).collect();
    assert_eq!(all_came(&store), expected, "all of a batch, or nothing of it");
    assert_eq!(store.unread(), safe);
    counts_are_right(&store);

    let disk_is_larger = Command::new("mount")
        .args(["-o", "remount,size=64m"])
        .arg(disk.0.path())
        .status()
        .is_ok_and(|status| status.success());
    assert!(disk_is_larger);
    let batch = [receive(safe, 1), large(safe + 1), update(1, 1, LetterState::Delivered)];
    assert_eq!(store.commit(&batch).unwrap(), [Duplicate, Done, Done]);
    counts_are_right(&store);
    drop(store);
    let store = opened(disk.0.path(), LIMITS);
    assert_eq!(all_came(&store).len() as u64, safe + 1);
    assert_eq!(store.recall().unwrap().outbox, []);
    counts_are_right(&store);
}

#[test]
#[ignore = "system: needs root, to mount a disk"]
fn system_letters_said_to_be_safe_are_there_after_a_sync_that_failed_and_a_restart() {
    let Some(disk) = ThinDisk::mount() else { return };
    let store = opened(&disk.dir, LIMITS);
    let large = |n| MailChange::Receive(InLetter { body: vec![1; 60_000], ..came(n, 1) });
    let (mut safe, mut refused) = (Vec::new(), 0);
    for n in 0..60 {
        match n {
            20 => disk.fill(),
            40 => disk.free(),
            _ => {}
        }
        match store.commit(&[large(n)]) {
            Ok(_) => safe.push(id(n)),
            Err(_) => refused += 1,
        }
    }
    assert!(refused > 0, "the disk was full");
    let there = |store: &LetterStore| {
        let found: Vec<_> = all_came(store).into_iter().map(|(_, id)| id).collect();
        safe.iter().filter(|id| found.contains(id)).count()
    };
    assert_eq!(there(&store), safe.len());
    drop(store);
    disk.mount_anew();
    let store = opened(&disk.dir, LIMITS);
    assert_eq!(there(&store), safe.len());
    counts_are_right(&store);
}

#[test]
#[ignore = "system: needs root, to mount a disk"]
fn system_a_full_disk_delays_the_erasing_and_loses_nothing() {
    let Some(disk) = SmallDisk::mount("16m") else { return };
    let (dir, text) = (disk.0.path(), b"a text that is nowhere else");
    let store = opened(dir, LIMITS);
    store.commit(&[MailChange::Receive(InLetter { body: text.to_vec(), ..came(1, 1) })]).unwrap();
    store
        .commit(&[MailChange::Receive(InLetter { body: vec![2; 500_000], ..came(2, 1) })])
        .unwrap();
    let ballast = dir.join("ballast");
    let mut file = fs::File::create(&ballast).unwrap();
    // The disk is filled until there is room for a deletion, but not for a copy of the file.
    while check_room(&ballast, 300_000).is_ok() {
        file.write_all(&[1; 100_000]).unwrap();
    }
    assert_eq!(store.delete_came(&[(node(1), id(1))]).unwrap(), 1);
    let is_in_file = || {
        let bytes = fs::read(dir.join(LETTERS_FILE)).unwrap();
        bytes.windows(text.len()).any(|part| part == text)
    };
    assert!(store.erase().unwrap_err().is_full());
    assert!(is_in_file());
    assert_eq!(all_came(&store), [(2, id(2))]);
    fs::remove_file(ballast).unwrap();
    drop((file, store));
    let store = opened(dir, LIMITS);
    store.erase().unwrap();
    assert!(!is_in_file());
    assert_eq!(all_came(&store), [(2, id(2))]);
    counts_are_right(&store);
}

/// A panic inside a transaction changes nothing. The panic stands for a damaged file, which can make redb panic.
#[test]
fn a_change_that_fails_half_way_is_not_made_at_all() {
    let tmp = tempfile::tempdir().unwrap();
    let store = opened(tmp.path(), LIMITS);
    store.commit(&[receive(1, 1), write(1, 1)]).unwrap();
    let half = |batch: &mut Batch<'_>| {
        batch.make(&receive(2, 1))?;
        batch.make(&update(1, 1, LetterState::Failed))?;
        batch.make(&keep(1, 1, 10))
    };
    let failed = store.change::<()>(|batch| {
        half(batch)?;
        Err(std::io::Error::from(std::io::ErrorKind::StorageFull).into())
    });
    assert!(failed.unwrap_err().is_full());
    let broken = store.change::<()>(|batch| {
        half(batch)?;
        panic!("as redb could");
    });
    assert!(matches!(broken, Err(DbError::Broken(_))));
    assert_eq!(all_came(&store), [(1, id(1))]);
    assert_eq!(store.recall().unwrap().outbox, [out(1, 1, LetterState::Queued)]);
    assert_eq!((store.unread(), store.kept_counts()), (1, vec![]));
    counts_are_right(&store);
    store.commit(&[receive(3, 1)]).unwrap();
    assert_eq!(all_came(&store), [(1, id(1)), (2, id(3))]);
}

#[test]
fn a_damaged_file_is_set_aside_and_said_to_be() {
    let tmp = tempfile::tempdir().unwrap();
    let file = tmp.path().join(LETTERS_FILE);
    let store = opened(tmp.path(), LIMITS);
    store.commit(&(0..500).map(|n| receive(n, 1)).collect::<Vec<_>>()).unwrap();
    drop(store);
    assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o600);
    let whole = fs::read(&file).unwrap();
    let mut torn = whole.clone();
    torn.iter_mut().skip(8_192).step_by(4_096).for_each(|byte| *byte ^= 0x55);
    for damaged in [torn, whole[..whole.len() / 2].to_vec(), b"no database".to_vec()] {
        fs::write(&file, &damaged).unwrap();
        let (store, aside) = LetterStore::open(Some(tmp.path()), LIMITS).unwrap();
        let aside = aside.unwrap();
        assert!(aside.starts_with("the message store could not be read"), "{aside}");
        assert!(aside.contains("letters.redb.set-aside-") && aside.contains("are lost"));
        assert_eq!(all_came(&store), []);
        assert_eq!(store.commit(&[receive(1, 1)]).unwrap(), [Done]);
        drop(store);
        assert_eq!(all_came(&opened(tmp.path(), LIMITS)).len(), 1);
    }
    // Each damaged file was renamed. Its new name has the time in milliseconds, so two files may have got the same
    // name.
    let kept = fs::read_dir(tmp.path()).unwrap().count();
    assert!((2..=4).contains(&kept), "{kept}");
}

#[test]
#[ignore = "system: needs root, to mount a disk"]
fn system_letters_on_a_disk_that_takes_no_writes_can_be_read_and_are_kept_again_later() {
    let Some(disk) = SmallDisk::mount("8m") else { return };
    let store = opened(disk.0.path(), LIMITS);
    store.commit(&[receive(1, 1), write(2, 1)]).unwrap();
    store.close();
    disk.remount("ro");
    let again = opened(disk.0.path(), LIMITS);
    for store in [&store, &again] {
        assert_eq!((all_came(store), all_sent(store)), (vec![(1, id(1))], vec![id(2)]));
        let refused = store.commit(&[receive(3, 1)]).unwrap_err();
        assert!(refused.to_string().contains("read-only"), "{refused}");
        assert_eq!(all_came(store), [(1, id(1))]);
    }
    drop(store);
    disk.remount("rw");
    assert_eq!(again.commit(&[receive(3, 1)]).unwrap(), [Done]);
    counts_are_right(&again);
    drop(again);
    assert_eq!(all_came(&opened(disk.0.path(), LIMITS)), [(1, id(1)), (2, id(3))]);
}

/// Opens a copy of the file as a kill at this moment would leave it. Returns how often the copy was fully checked.
fn checks_after_a_kill(dir: &Path, letters: usize) -> u64 {
    let other = tempfile::tempdir().unwrap();
    fs::copy(dir.join(LETTERS_FILE), other.path().join(LETTERS_FILE)).unwrap();
    let before = whole_checks();
    assert_eq!(all_came(&opened(other.path(), LIMITS)).len(), letters);
    whole_checks() - before
}

#[test]
#[ignore = "full: slow"]
fn a_large_file_is_checked_whole_only_after_a_kill_in_the_midst_of_writing() {
    let tmp = tempfile::tempdir().unwrap();
    let store = opened(tmp.path(), LIMITS);
    let large = |n| MailChange::Receive(InLetter { body: vec![1; 500_000], ..came(n, 1) });
    for batch in 0..5 {
        store.commit(&(0..8).map(|n| large(8 * batch + n)).collect::<Vec<_>>()).unwrap();
    }
    assert!(fs::metadata(tmp.path().join(LETTERS_FILE)).unwrap().len() > 16 << 20);
    assert_eq!(checks_after_a_kill(tmp.path(), 40), 1);
    store.settle().unwrap();
    assert_eq!(checks_after_a_kill(tmp.path(), 40), 0);
    store.commit(&[receive(100, 1)]).unwrap();
    assert_eq!(checks_after_a_kill(tmp.path(), 41), 1);
    store.close();
    assert_eq!(checks_after_a_kill(tmp.path(), 41), 0);
    assert_eq!(store.commit(&[receive(101, 1)]).unwrap(), [Done], "closing is no end");
}

#[test]
fn reads_go_on_while_commits_are_made() {
    let tmp = tempfile::tempdir().unwrap();
    let store = opened(tmp.path(), LIMITS);
    std::thread::scope(|scope| {
        for sender in 0..3 {
            let store = store.clone();
            scope.spawn(move || {
                for n in 0..30 {
                    assert_eq!(store.commit(&[receive(n, sender)]).unwrap(), [Done]);
                }
            });
        }
        let store = store.clone();
        scope.spawn(move || {
            let mut before = 0;
            while before < 90 {
                let now = store.unread();
                let read = all_came(&store).len() as u64;
                assert!(before <= now && now <= read, "{before} {now} {read}");
                before = now;
            }
        });
    });
    counts_are_right(&store);
}

const CHILD: &str = "KITH_TEST_LETTERS_DIR";

/// The process that the test below kills. It commits batches of letters, and prints the number of each batch after the
/// commit.
#[test]
#[ignore = "full: is started, and killed, by the test below"]
fn a_daemon_that_will_be_killed() {
    let Some(dir) = std::env::var_os(CHILD) else { return };
    let store = opened(Path::new(&dir), LIMITS);
    let first = all_sent(&store).len() as u64;
    for n in first.. {
        let (one, two) = (receive(2 * n, 1), receive(2 * n + 1, 1));
        assert_eq!(store.commit(&[one, write(n, 1), two]).unwrap(), [Done; 3]);
        println!("safe {n}");
    }
}

#[test]
#[ignore = "full: slow"]
fn a_kill_leaves_whole_commits_and_all_that_were_said_to_be_safe() {
    let tmp = tempfile::tempdir().unwrap();
    let mut safe = 0;
    for round in 0..6 {
        let name = "letters::tests::failing::a_daemon_that_will_be_killed";
        let mut child = Command::new(std::env::current_exe().unwrap())
            .args(["--exact", name, "--ignored", "--nocapture", "--test-threads=1"])
            .env(CHILD, tmp.path())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let mut said = lines.filter_map(|line| {
            line.unwrap().rsplit_once("safe ").map(|(_, n)| n.parse::<u64>().unwrap())
        });
        // The child's first line also has the name of the test.
        let first = said.next().unwrap();
        let last = said.by_ref().take(3 + 7 * round).last().unwrap_or(first);
        child.kill().unwrap();
        safe = said.last().unwrap_or(last);
        child.wait().unwrap();
        let store = opened(tmp.path(), LIMITS);
        let written = all_sent(&store).len() as u64;
        assert!(written > safe, "{written} {safe}");
        let letters: Vec<_> = (0..2 * written).map(|n| (n + 1, id(n))).collect();
        assert_eq!(all_came(&store), letters);
        counts_are_right(&store);
    }
    assert!(safe > 50, "the children did their work: {safe}");
}
