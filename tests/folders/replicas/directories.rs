//! Backups of directories that could not be synced, and `backup --dry-run`.

use std::fs;

use super::{CODE, STORE, directory, on_a_list, recover};
use crate::folders::machine::{Machine, names, running, share};
use crate::folders::sharing::until_offered;

const TAG: &str = "Signature: 8a477f597d28d172789f06886806bc55\n";

/// Backs a directory up, and keeps the code.
fn back_up(laptop: &Machine, dir: &str, server: &Machine, options: &[&str]) {
    let said = laptop.node().tell(&[&["backup", dir, &server.id], options].concat());
    fs::write(laptop.at(CODE), said).expect("written");
    until_offered(server, 1);
    server.folder(&["accept", dir.rsplit('/').next().expect("a name"), STORE]);
}

fn backed_up(laptop: &Machine, dir: &str, server: &Machine) -> Vec<String> {
    laptop.folder(&["wait", dir, "--for", &server.id, "--timeout", "60"]);
    names(&recover(laptop, &directory(server), &[])).into_iter().map(Into::into).collect()
}

/// Moves the folder `notes` of a machine into the directory `home`.
fn move_into_home(laptop: &Machine) {
    laptop.sh("mkdir home; echo rc >home/.bashrc");
    laptop.folder(&["move", "notes", "home/notes"]);
}

#[test]
#[ignore = "full: slow"]
fn a_backup_may_contain_a_synced_folder_and_is_then_never_shared() {
    let [laptop, desk, server] = running(["laptop", "desk", "server"]);
    on_a_list(&laptop, &[&desk, &server]);
    share(&[&laptop, &desk]);
    move_into_home(&laptop);
    laptop.sh("echo 'notes/*.log' >home/.kithignore");
    back_up(&laptop, "home", &server, &[]);
    desk.write("a", "from the desk");
    desk.write("b.log", "only synced");
    desk.wait_for(&[&laptop]);
    assert_eq!(backed_up(&laptop, "home", &server), [".bashrc", ".kithignore", "notes/a"]);
    assert!(laptop.at("home/notes/b.log").exists());
    for command in [&["share", "home", "--with", &desk.id][..], &["ticket", "home"]] {
        let refused = laptop.try_folder(command);
        assert!(
            refused.code == Some(1) && refused.stderr.contains("can only be backed up"),
            "{refused:?}"
        );
    }
    // A path means the innermost folder.
    assert!(
        laptop
            .folder(&["why", "home/notes/b.log"])
            .lines()
            .all(|line| !line.contains("is ignored"))
    );
    laptop.folder(&["leave", "home"]);
    laptop.sh("echo later >home/notes/c");
    desk.until_has("c", "later\n");
}

#[test]
#[ignore = "full: slow"]
fn a_backup_may_lie_in_a_synced_folder() {
    let [laptop, desk, server] = running(["laptop", "desk", "server"]);
    on_a_list(&laptop, &[&desk, &server]);
    share(&[&laptop, &desk]);
    laptop.write("taxes/a", "1");
    laptop.write("other", "2");
    back_up(&laptop, "notes/taxes", &server, &[]);
    assert_eq!(backed_up(&laptop, "taxes", &server), ["a"]);
    laptop.folder(&["wait", "notes", "--for", &desk.id]);
    assert_eq!(names(&desk.files()), ["other", "taxes/a"]);
}

#[test]
#[ignore = "full: slow"]
fn a_directory_in_a_backup_can_be_synced_later() {
    let [laptop, desk, server] = running(["laptop", "desk", "server"]);
    on_a_list(&laptop, &[&desk, &server]);
    laptop.sh("mkdir -p home/notes; echo 1 >home/notes/a");
    back_up(&laptop, "home", &server, &[]);
    assert_eq!(backed_up(&laptop, "home", &server), ["notes/a"]);
    laptop.node().tell(&["sync", "home/notes", &desk.id]);
    desk.node().tell(&["sync", "notes"]);
    desk.until_has("a", "1\n");
    assert_eq!(backed_up(&laptop, "home", &server), ["notes/a"]);
    assert_eq!(laptop.try_folder(&["ticket", "home"]).code, Some(1));
}

#[test]
#[ignore = "system: needs root"]
#[cfg(target_os = "linux")]
fn system_a_read_only_directory_is_backed_up_and_its_absence_deletes_nothing() {
    if !crate::common::namespace::Machine::allowed() {
        return;
    }
    let [mut laptop, mut server] = crate::folders::machine::stopped(["laptop", "server"]);
    laptop.sh("mkdir live snapshot; echo 1 >live/a");
    let mount = "mount --bind -o ro live snapshot && exec \"$@\"";
    laptop.within = vec!["unshare", "--mount", "sh", "-c", mount, "sh"];
    laptop.start();
    server.start();
    on_a_list(&laptop, &[&server]);
    back_up(&laptop, "snapshot", &server, &[]);
    laptop.sh("echo 2 >live/b");
    assert_eq!(backed_up(&laptop, "snapshot", &server), ["a", "b"]);
    assert!(!laptop.at("live/.kith").exists());
    assert_eq!(laptop.try_folder(&["ticket", "snapshot"]).code, Some(1));
    laptop.stop();
    laptop.within.clear();
    laptop.start();
    laptop.until_state("missing");
    assert_eq!(names(&recover(&laptop, &directory(&server), &[])), ["a", "b"]);
}

#[test]
fn a_dry_run_shows_what_a_backup_then_has_and_leaves_out() {
    let [laptop, server] = running(["laptop", "server"]);
    on_a_list(&laptop, &[&server]);
    laptop.write(".kithignore", "*.iso\n");
    laptop.write("big.iso", [0; 3_000]);
    laptop.write("target/CACHEDIR.TAG", TAG);
    laptop.write("target/deep/object", [0; 5_000]);
    laptop.write("doc/CACHEDIR.TAG", "text");
    let said = laptop.node().tell(&["backup", "notes", "--dry-run", "--exclude-caches"]);
    let expected = [
        "would back up 2 files (10 B)",
        "would leave out 2 paths (7.8 KiB):",
        "4.9 KiB  target: it is a cache",
        "2.9 KiB  big.iso: it is ignored by line 1 of .kithignore: *.iso",
    ];
    assert_eq!(Vec::from_iter(said.lines().map(str::trim)), expected);
    assert!(!laptop.path(".kith").exists());
    back_up(&laptop, "notes", &server, &["--exclude-caches"]);
    assert_eq!(backed_up(&laptop, "notes", &server), [".kithignore", "doc/CACHEDIR.TAG"]);
    laptop.folder(&["set", "notes", "--exclude-caches", "false"]);
    assert_eq!(backed_up(&laptop, "notes", &server).len(), 4);
}

#[test]
fn the_cache_of_the_home_directory_needs_no_tag_and_odd_names_are_readable() {
    let [laptop] = running(["laptop"]);
    laptop
        .sh("mkdir -p .cache work/.cache; touch .cache/a work/.cache/b CON; echo CON >.kithignore");
    let said = laptop.node().tell(&["backup", ".", "--dry-run", "--exclude-caches"]);
    let caches = Vec::from_iter(said.lines().filter(|line| line.ends_with("it is a cache")));
    assert!(matches!(caches[..], [only] if only.ends_with("  .cache: it is a cache")), "{said}");
    assert!(
        said.contains("  CON: it is ignored") && said.contains("  state: it is ignored"),
        "{said}"
    );
}
