//! Transfers send little more than what has changed, and the savings never cost correctness.

use std::fs::{self, File};
use std::io::Write;
use std::os::unix::fs::{FileExt, MetadataExt};

use crate::common::wait_until;
use crate::folders::machine::{
    Machine, converge, disk_use, noise, running, share, sharing, stopped,
};
use crate::folders::mounts::Disk;

const KIB: usize = 1 << 10;
const MIB: usize = 1 << 20;

/// The bytes that cross the links of a machine, in both directions, while a function runs.
pub fn traffic(machine: &Machine, run: impl FnOnce()) -> usize {
    let total = || {
        let series = |direction| format!("kith_link_bytes_total{{direction=\"{direction}\"}}");
        machine.node().metric(&series("in")) + machine.node().metric(&series("out"))
    };
    let before = total();
    run();
    (total() - before) as usize
}

/// Writes small files, each incompressible, that have most of their bytes in common.
fn write_similar_files(machine: &Machine, count: u64) {
    for n in 0..count {
        machine.write(&format!("src/{n}"), [noise(0, 4 * KIB), noise(n + 1, 100)].concat());
    }
}

fn with_insertion(bytes: &[u8]) -> Vec<u8> {
    [&bytes[..1_000], b"one more line\n", &bytes[1_000..]].concat()
}

#[test]
#[ignore = "full: slow"]
fn small_files_compress_together_and_a_rename_sends_and_copies_no_content() {
    let [desk, nas] = running(["desk", "nas"]);
    write_similar_files(&desk, 400);
    let sent = traffic(&nas, || share(&[&desk, &nas]));
    assert!(sent < 1_000 * KIB, "{sent}; compressed one by one, they take 1,640 KiB");

    let inode = |path| fs::metadata(nas.path(path)).expect("there").ino();
    let before = inode("src/399");
    desk.sh("mv notes/src notes/moved");
    assert_eq!(converge(&[&desk, &nas]).len(), 400);
    assert_eq!(inode("moved/399"), before);
    assert!(disk_use(&nas.path(".kith")) < 64 * KIB as u64);
}

#[test]
#[ignore = "full: slow"]
fn identical_files_that_arrive_together_are_fetched_once() {
    let [desk, nas] = running(["desk", "nas"]);
    (0..5).for_each(|n| desk.write(&format!("copy{n}"), noise(1, MIB + 1)));
    let sent = traffic(&nas, || share(&[&desk, &nas]));
    assert!(sent < 2 * MIB, "{sent}");
    assert_eq!(converge(&[&desk, &nas]).len(), 5);
}

#[test]
#[ignore = "full: slow"]
fn a_folder_can_be_waited_for_while_its_index_is_being_read() {
    let [mut desk, nas] = sharing(["desk", "nas"]);
    desk.fill("docs", 1_500);
    desk.wait_for(&[&nas]);
    desk.stop();
    desk.start();
    desk.wait_for(&[&nas]);
}

#[test]
#[ignore = "full: slow"]
fn a_shared_file_is_compressed_unless_the_sender_has_turned_that_off() {
    let text = String::from_iter((0..100_000).map(|line| format!("line {line} of the log\n")));
    for (compression, expected) in [(true, 0..text.len() / 5), (false, text.len()..usize::MAX)] {
        let [mut desk, mut nas] = stopped(["desk", "nas"]);
        desk.settings.push(format!("network.link.compression={compression}"));
        desk.start();
        nas.start();
        fs::write(desk.at("log"), &text).expect("written");
        let ticket = desk.node().tell(&["share", "log"]);
        let sent = traffic(&nas, || drop(nas.node().tell(&["get", ticket.trim(), "--out", "log"])));
        assert!(expected.contains(&sent), "compression {compression}: {sent}");
        assert!(fs::read_to_string(nas.at("log")).expect("there") == text);
    }
}

#[test]
#[ignore = "full: slow"]
fn insertions_appends_and_rewritten_pages_send_little_to_every_member() {
    let [desk, nas, lap] = sharing(["desk", "nas", "lap"]);
    let all = [&desk, &nas, &lap];
    let old = noise(1, 6 * MIB + 100_000);
    desk.write("data", &old);
    converge(&all);
    let open = |append| File::options().write(true).append(append).open(desk.path("data"));
    let insert = || desk.write_atomically("data", with_insertion(&old));
    let append = || open(true).and_then(|mut file| file.write_all(b"more\n")).expect("written");
    let rewrite = || {
        let file = open(false).expect("there");
        (1..6).for_each(|n| file.write_all_at(&noise(n + 1, 4 * KIB), n << 20).expect("written"));
    };
    for (change, most) in [(&insert as &dyn Fn(), 160), (&append, 40), (&rewrite, 200)] {
        let sent = traffic(&lap, || {
            change();
            converge(&all);
        });
        // The third member may fetch from this one, too.
        assert!(sent < 2 * most * KIB, "{sent}, expected {most} KiB");
    }
}

#[test]
#[ignore = "full: slow"]
fn a_delta_transfer_survives_a_crash_of_the_receiver() {
    let [mut desk, mut nas] = sharing(["desk", "nas"]);
    let old = noise(1, 4 * MIB);
    desk.write("data", &old);
    converge(&[&desk, &nas]);
    desk.stop();
    desk.settings.push("pieces.upload_bytes_per_second=100000".into());
    let with_gaps =
        old.chunks(100 * KIB).zip(2..).map(|(old, n)| [old, &noise(n, 10 * KIB)].concat());
    desk.write("data", with_gaps.collect::<Vec<_>>().concat());
    desk.start();
    nas.until_downloading();
    nas.crash();
    assert!(fs::read(nas.path("data")).expect("there") == old);
    nas.start();
    let sent = traffic(&nas, || drop(converge(&[&desk, &nas])));
    assert!(sent < MIB, "{sent}");
}

#[test]
#[ignore = "full: slow"]
fn a_small_edit_overtakes_many_large_files() {
    let [mut desk, mut nas] = stopped(["desk", "nas"]);
    desk.settings.push("pieces.upload_bytes_per_second=200000".into());
    desk.start();
    nas.start();
    share(&[&desk, &nas]);
    // More files than are fetched at once. They are holes, except for the first piece.
    fs::create_dir(desk.at("photos")).expect("made");
    for n in 0..300 {
        let file = File::create(desk.at(&format!("photos/{n}"))).expect("made");
        file.write_all_at(&noise(n, 128 * KIB), 0).expect("written");
        file.set_len(9 * 128 * KIB as u64).expect("long");
    }
    desk.sh("mv photos notes/photos");
    let arrived = || fs::read_dir(nas.path("photos")).map_or(0, Iterator::count);
    nas.until("all photos are wanted", |status| {
        status["wanted"].as_u64() > Some(256) && arrived() > 0
    });
    let before = arrived();
    desk.write("todo", "milk");
    nas.until_has("todo", "milk");
    assert!(arrived() < before + 12, "{} photos came first", arrived() - before);
}

#[test]
#[ignore = "full: slow"]
fn a_file_that_cannot_be_read_does_not_hold_back_its_bundle() {
    let [mut desk, mut nas] = stopped(["desk", "nas"]);
    desk.drop_privileges();
    desk.start();
    nas.start();
    write_similar_files(&desk, 50);
    desk.add(&[]);
    desk.until("the files are scanned", |status| status["files"] == 50);
    desk.sh("chmod 0 notes/src/25");
    nas.join(&desk, &[]);
    let arrived = || fs::read_dir(nas.path("src")).map_or(0, Iterator::count);
    wait_until("the other files arrive", || arrived() == 49);
    desk.sh("chmod 644 notes/src/25");
    assert_eq!(converge(&[&desk, &nas]).len(), 50);
}

#[test]
#[ignore = "system: needs root, to mount a disk"]
fn system_versions_and_copies_share_disk_blocks_where_the_file_system_can() {
    let [desk, nas] = running(["desk", "nas"]);
    let Some(disk) = Disk::xfs(&nas.at("notes")) else { return };
    let old = noise(1, 8 * MIB);
    desk.write("image", &old);
    share(&[&desk, &nas]);
    let free = disk.free_bytes();
    desk.write_atomically("copy", &old);
    converge(&[&desk, &nas]);
    let file = File::options().write(true).open(desk.path("image")).expect("there");
    file.write_all_at(&vec![0; 300 * KIB], MIB as u64).expect("written");
    drop(file);
    converge(&[&desk, &nas]);
    let taken = free.saturating_sub(disk.free_bytes());
    assert!(taken < 4 * MIB as u64, "the copy and the new version take {taken} bytes");
    assert!(fs::read(nas.path("copy")).expect("there") == old);
}
