//! With `mail.files_dir`, each file of a pinned sender arrives once, whatever interrupts it.

use std::fs;
use std::path::{Path, PathBuf};

use crate::common::{Node, Setup, node, preloadable, text, wait_for_full_mesh, wait_until};
use crate::pieces::files::{MIB, file, percent, share, str, wait_transfer};

/// Moves each file to `moved`, marked if its sender is known. Kills the daemon if `armed` exists,
/// and waits while `busy` exists.
const HOOK: &str = r#"[[hooks]]
event = 'file-received'
command = '''mv "$KITH_FILE_PATH" "moved/${KITH_FILE_PATH##*/}.${KITH_NODE_ID:+named}.$$"
if rm armed; then kill -9 $PPID; fi
while [ -e busy ] && kill -0 $PPID; do sleep 0.05; done'''"#;

/// A sender, and a recipient with a slow disk.
struct Pair {
    alice: Node,
    bob: Node,
}

fn recipient(alice: &Node) -> Setup {
    let library = preloadable("slow_disk", alice.home.path());
    let inbox = format!("mail.files_dir={}", alice.home.path().join("inbox").display());
    node("bob").configured(HOOK).env("LD_PRELOAD", str(&library)).set(&inbox).joins(alice.addr)
}

/// The names of the files below a directory.
fn names(dir: &Path) -> Vec<String> {
    let paths = fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path());
    let name = |path: &Path| path.file_name().unwrap().to_str().unwrap().to_owned();
    paths.flat_map(|path| if path.is_dir() { names(&path) } else { vec![name(&path)] }).collect()
}

impl Pair {
    fn new(sender: Setup) -> Pair {
        let alice = sender.start();
        let bob = recipient(&alice).start();
        let nodes = [alice, bob];
        wait_for_full_mesh(&nodes);
        let [alice, bob] = nodes;
        fs::create_dir(bob.home.path().join("moved")).unwrap();
        bob.tell(&["pin", "alice"]);
        Pair { alice, bob }
    }

    fn restarted(self) -> Pair {
        let bob = recipient(&self.alice).at(self.bob.kill()).start();
        Pair { bob, ..self }
    }

    /// Sends files with these names and sizes in one message.
    fn send<'a>(&self, files: impl IntoIterator<Item = (&'a str, usize)>) {
        let paths: Vec<PathBuf> =
            files.into_iter().map(|(name, bytes)| file(&self.alice, name, bytes).0).collect();
        let mut args = vec!["send", "--to", "bob"];
        args.extend(paths.iter().map(|path| str(path)));
        self.alice.tell(&args);
    }

    fn moved(&self) -> Vec<String> {
        names(&self.bob.home.path().join("moved"))
    }

    fn wait_for_receipts(&self) {
        wait_until("the receipts", || {
            let all = self.alice.json("transfers");
            let mut sent = all["sent"].as_array().unwrap().iter();
            sent.all(|file| file["state"] == "received" || file["name"] == "stopped")
        });
    }

    /// Waits until the sender has a receipt for each file, and the hook has moved a later file.
    fn settle(&self, later: &str) {
        self.wait_for_receipts();
        self.send([(later, 5)]);
        wait_until("the later file", || self.moved().iter().any(|name| name.starts_with(later)));
    }

    /// The sent names of all files that have arrived, moved or not.
    fn arrived(&self) -> Vec<String> {
        let all = self.moved().into_iter().chain(names(&self.alice.home.path().join("inbox")));
        let whole = all.filter(|name| !name.ends_with(".part"));
        let mut all = Vec::from_iter(whole.map(|name| name.split('.').next().unwrap().to_owned()));
        all.sort();
        all
    }
}

const TWELVE: [&str; 12] = ["a", "b", "c", "d", "e", "f", "g", "h", "i", "j", "k", "l"];

#[test]
#[ignore = "full: slow"]
fn an_empty_file_arrives_with_the_rest_of_its_message() {
    let pair = Pair::new(node("alice"));
    pair.send([("empty", 0), ("full", 9)]);
    pair.settle("x");
    assert_eq!(pair.arrived(), ["empty", "full", "x"]);
}

#[test]
#[ignore = "full: slow"]
fn a_crash_after_the_first_file_of_a_message_neither_repeats_nor_omits_a_file() {
    let mut pair = Pair::new(node("alice"));
    fs::write(pair.bob.home.path().join("armed"), "").unwrap();
    pair.send(TWELVE.map(|name| (name, 3000)));
    pair.bob.end();
    let pair = pair.restarted();
    pair.settle("x");
    let pair = pair.restarted();
    pair.settle("y");
    assert_eq!(pair.arrived(), [&TWELVE[..], &["x", "y"]].concat());
}

#[test]
#[ignore = "full: slow"]
fn a_stop_while_files_are_being_placed_leaves_none_without_its_hook() {
    let mut pair = Pair::new(node("alice"));
    let names = Vec::from_iter((0..60).map(|number| format!("f{number:02}")));
    pair.send(names.iter().map(|name| (name.as_str(), 3000)));
    for _ in 0..3 {
        let before = pair.arrived().len();
        wait_until("another file", || pair.arrived().len() > before || before == names.len());
        pair.bob.signal("TERM");
        assert!(pair.bob.end().success());
        pair = pair.restarted();
    }
    pair.settle("x");
    assert_eq!(pair.arrived(), [names, vec!["x".into()]].concat());
    assert_eq!(pair.moved().len(), 61);
}

#[test]
#[ignore = "full: slow"]
fn the_files_that_wait_for_a_hook_and_its_interrupted_run_outlast_two_crashes() {
    let pair = Pair::new(node("alice"));
    let busy = pair.bob.home.path().join("busy");
    fs::write(&busy, "").unwrap();
    pair.send(TWELVE.map(|name| (name, 3000)));
    pair.wait_for_receipts();
    let queue = pair.bob.state.join("hook-queue");
    wait_until("the first run", || pair.moved().len() == 1 && names(&queue).len() == 12);
    // This answer comes once the deliveries are saved.
    pair.bob.tell(&["forget", &share(&pair.bob, &file(&pair.bob, "other", 5).0)]);
    let pair = pair.restarted();
    wait_until("its repetition", || pair.bob.json("hooks")["hooks"][0]["queued"] == 11);
    let home = pair.bob.kill();
    fs::remove_file(busy).unwrap();
    let pair = Pair { bob: recipient(&pair.alice).at(home).start(), ..pair };
    pair.settle("x");
    assert_eq!(pair.arrived(), [&TWELVE[..], &["x"]].concat());
    assert_eq!(pair.moved().iter().filter(|name| name.contains(".named.")).count(), 13);
    wait_until("13 runs", || pair.bob.json("hooks")["hooks"][0]["runs"] == 13);
}

#[test]
#[ignore = "full: slow"]
fn a_message_that_was_half_downloaded_continues_and_its_hook_learns_the_sender() {
    let pair = Pair::new(node("alice").set("pieces.upload_bytes_per_second=4194304"));
    pair.send(TWELVE.map(|name| (name, MIB + 1)));
    let inbox = pair.alice.home.path().join("inbox");
    wait_until("a partial file", || !names(&inbox).is_empty());
    let pair = pair.restarted();
    pair.settle("x");
    assert_eq!(pair.arrived(), [&TWELVE[..], &["x"]].concat());
    assert!(pair.moved().iter().all(|name| name.contains(".named.")), "{:?}", pair.moved());
}

#[test]
#[ignore = "full: slow"]
fn a_download_that_was_stopped_or_forgotten_does_not_begin_again() {
    for words in [&["transfers", "--stop", "1"][..], &["forget", "stopped"]] {
        let pair = Pair::new(node("alice").set("pieces.upload_bytes_per_second=1048576"));
        pair.send([("stopped", 32 * MIB)]);
        wait_transfer(&pair.bob, "a piece", |transfer| percent(transfer) > 0);
        pair.bob.tell(words);
        let pair = pair.restarted();
        pair.settle("x");
        let all = pair.bob.json("transfers");
        assert_eq!(all["transfers"].as_array().unwrap().len(), 1, "{words:?}: {all:#}");
    }
}

#[test]
#[ignore = "full: slow"]
fn the_directory_of_a_received_message_does_not_come_back() {
    let pair = Pair::new(node("alice"));
    pair.settle("x");
    let inbox = pair.alice.home.path().join("inbox");
    fs::remove_dir_all(&inbox).unwrap();
    let pair = pair.restarted();
    pair.settle("y");
    assert_eq!(pair.arrived(), ["x", "y"]);
    assert_eq!(fs::read_dir(inbox).unwrap().count(), 1);
}

#[test]
#[ignore = "full: slow"]
fn a_failed_download_is_retried_at_the_next_start_without_a_second_directory() {
    let pair = Pair::new(node("alice"));
    let (tree, inbox) = (pair.alice.home.path().join("tree"), pair.alice.home.path().join("inbox"));
    fs::create_dir(&tree).unwrap();
    fs::write(tree.join("a"), "1").unwrap();
    fs::write(tree.join("b"), "2").unwrap();
    fs::write(&inbox, "in the way").unwrap();
    pair.alice.tell(&["send", str(&tree), "--to", "bob"]);
    let sent = || pair.alice.json("transfers")["sent"][0].clone();
    wait_until("the failure", || sent()["state"] == "failed");
    // This answer comes once the failure is saved.
    pair.bob.tell(&["forget", &share(&pair.bob, &file(&pair.bob, "other", 5).0)]);

    // What a download leaves if the disk refuses one of its names.
    let part = inbox.join(format!("alice-{}/tree", &text(&sent()["message"])[..8]));
    fs::remove_file(&inbox).unwrap();
    fs::create_dir_all(&part).unwrap();
    fs::write(part.join("a"), "1").unwrap();
    let pair = pair.restarted();
    pair.settle("x");
    assert_eq!(pair.arrived(), ["a", "b", "x"]);
}

#[test]
#[ignore = "full: slow"]
fn downloads_whose_directory_is_gone_begin_again_at_the_next_start() {
    let pair = Pair::new(node("alice").set("pieces.upload_bytes_per_second=4194304"));
    pair.send(TWELVE.map(|name| (name, MIB + 1)));
    let inbox = pair.alice.home.path().join("inbox");
    wait_until("some files", || names(&inbox).len() + pair.moved().len() >= 6);
    let home = pair.bob.kill();
    fs::rename(inbox, home.path().join("moved/inbox")).unwrap();
    let pair = Pair { bob: recipient(&pair.alice).at(home).start(), ..pair };
    pair.settle("x");
    // A file that was taken away before its delivery was saved comes again.
    let mut arrived = pair.arrived();
    arrived.dedup();
    assert_eq!(arrived, [&TWELVE[..], &["x"]].concat());
}
