//! `send`, `share` and `include` of a directory hand out nothing that is held back below it.

use std::fs;
use std::path::Path;

use kith_store::folders::HeldBack;

use crate::common::wait_until;
use crate::folders::machine::{
    Machine, files_in, names, running, share, sharing, stopped, sync, walk,
};
use crate::folders::mounts::Disk;
use crate::folders::sharing::assert_refused;

/// A folder on the desk with an old version and each kind of file that is held back. Their names or
/// contents have the word `hush`.
fn desk_with_secrets() -> [Machine; 3] {
    let [desk, nas, friend] = running(["desk", "nas", "friend"]);
    desk.write(".kithignore", "*.key\n");
    desk.write("site/.kithignore", ".env\n");
    for path in ["readme", "site/index.html", "site/passport"] {
        desk.write(path, if path.ends_with("passport") { "hush" } else { "public" });
    }
    share(&[&desk, &nas]);
    desk.folder(&["exclude", "notes/site/hush-drafts"]);
    for path in ["site/hush.key", "site/.env", "site/hush-drafts/plan"] {
        desk.write(path, "hush");
    }
    desk.folder(&["rescan", "notes"]);
    nas.sh("rm notes/site/passport notes/site/.kithignore");
    sync(&[&nas, &desk]);
    desk.until("it is private", |status| status["withheld"] == serde_json::json!(["site/.env"]));
    [desk, nas, friend]
}

#[track_caller]
fn assert_has_no_secret(dir: &Path) {
    for (name, path) in walk(dir) {
        let content = fs::read(path).unwrap_or_default();
        assert!(!format!("{name}{}", String::from_utf8_lossy(&content)).contains("hush"), "{name}");
    }
}

#[test]
#[ignore = "full: slow"]
fn sending_or_sharing_a_folder_or_a_directory_around_or_in_it_leaves_out_what_it_holds_back() {
    let [desk, _nas, friend] = desk_with_secrets();
    desk.sh("ln -s notes alias");
    for (n, path) in ["notes", "notes/site", "alias/site"].into_iter().enumerate() {
        let shared = desk.node().ask(&["share", path]);
        for name in ["hush.key", ".env", "hush-drafts"] {
            assert!(shared.stderr.contains(name), "{path}: {shared:?}");
        }
        let out = format!("got{n}");
        let got = friend.node().ask(&["get", shared.stdout.trim(), "--out", &out]);
        assert!(got.code == Some(0) && !format!("{got:?}").contains("hush"), "{path}: {got:?}");
        assert!(names(&files_in(&friend.at(&out))).iter().any(|name| name.ends_with("index.html")));
        assert!(!friend.at(&out).join(".kith").exists());
        assert_has_no_secret(&friend.at(&out));
    }

    // Neither a paused folder nor a rule that no scan has read lets a file out.
    desk.folder(&["pause", "notes"]);
    desk.sh("mkdir notes/new; echo token > notes/new/.kithignore; echo hush > notes/new/token");
    desk.sh("mkdir all; mv notes all");
    desk.node().tell(&["send", "all", "--to", "friend"]);
    wait_until("it arrives", || {
        friend.node().ask(&["receive", "--out", "in"]);
        friend.at("in/all/notes/readme").exists()
    });
    assert_has_no_secret(&friend.at("in"));
    assert!(!friend.at("in/all/notes/.kith").exists());
}

#[test]
#[ignore = "full: slow"]
fn a_named_path_is_sent_despite_its_rule_unless_it_is_kiths_own() {
    let [desk, _nas, friend] = desk_with_secrets();
    desk.write("site/hush-drafts/deeper.key", "x");
    for (path, file) in [("notes/site/.env", "env"), ("notes/site/hush-drafts", "drafts/plan")] {
        let ticket = desk.node().tell(&["share", path]);
        let out = file.split('/').next().expect("a name");
        friend.node().tell(&["get", ticket.trim(), "--out", out]);
        assert_eq!(fs::read_to_string(friend.at(file)).expect("there"), "hush");
    }
    assert!(!friend.at("drafts/deeper.key").exists());
    for path in ["notes/.kith", "notes/.kith/trash", "state", "state/identity.key"] {
        assert_refused(desk.node().ask(&["share", path]), "hands out neither");
        assert_refused(desk.node().ask(&["share", path, "--link"]), "hands out neither");
    }

    let ticket = desk.node().tell(&["share", desk.at("").to_str().expect("text")]);
    friend.node().tell(&["get", ticket.trim(), "--out", "home"]);
    assert!(friend.at("home/notes/readme").exists() && !friend.at("home/state").exists());
}

#[test]
#[ignore = "full: slow"]
fn a_link_offers_no_held_back_file_even_while_kith_is_stopped() {
    let [mut desk, ..] = desk_with_secrets();
    desk.stop();
    let whole = kith_store::archive::ZipArchive::of(&desk.at("notes")).expect("readable").bytes();
    let link = kith::link::Shared::new(&desk.at("notes"), &[]).expect("readable");
    let root = kith_os::canonical(desk.at("notes")).expect("there");
    let paths = link.held_back.iter().map(|line| line.split_once(": ").expect("a reason").0);
    let paths = Vec::from_iter(paths.map(|path| Path::new(path).strip_prefix(&root).expect("in")));
    assert_eq!(paths, [".kith", "site/.env", "site/hush-drafts", "site/hush.key"].map(Path::new));
    assert!(link.bytes < whole);

    // Rules that cannot be read let nothing out.
    fs::write(desk.path(".kith/private"), "damaged").expect("written");
    assert!(HeldBack::below(&desk.path("site"), &[]).is_err());
}

/// Saves an ignored file as an editor does, renames things, and shares before any scan.
fn share_after_unseen_renames([desk, friend]: &mut [Machine; 2]) {
    desk.write(".kithignore", "/site/key\n/site/notes\n/drafts\n");
    for path in ["site/key", "site/notes", "drafts/plan"] {
        desk.write(path, format!("hush in {path}"));
    }
    desk.write("site/index.html", "public");
    desk.start();
    friend.start();
    desk.add(&[]);
    desk.folder(&["rescan", "notes"]);
    desk.folder(&["pause", "notes"]);
    desk.sh("cd notes; echo hush, again >draft; mv draft site/key");
    desk.sh("cd notes; mv site/notes plain; mv site old; mv drafts old/texts");
    for (path, public) in [("notes", "old/index.html"), ("notes/old", "index.html")] {
        let ticket = desk.node().tell(&["share", path]);
        friend.node().tell(&["get", ticket.trim(), "--out", "got"]);
        assert!(friend.at("got").join(public).exists());
        assert_has_no_secret(&friend.at("got"));
        friend.sh("rm -r got");
    }
}

#[test]
#[ignore = "full: slow"]
fn a_rename_that_no_scan_has_seen_hands_out_nothing() {
    share_after_unseen_renames(&mut stopped(["desk", "friend"]));
}

#[test]
#[ignore = "system: needs root, to mount a disk"]
fn system_the_same_holds_on_a_disk_without_creation_times() {
    let mut machines = stopped(["desk", "friend"]);
    let Some(_disk) = Disk::stick(&machines[0].at("notes")) else { return };
    share_after_unseen_renames(&mut machines);
}

#[test]
fn a_link_offers_no_settings_that_are_kept_in_an_unusual_place() {
    let home = tempfile::tempdir().expect("a directory");
    fs::create_dir_all(home.path().join("project/mine/network")).expect("made");
    fs::write(home.path().join("project/mine/network/default.toml"), "# hush").expect("written");
    fs::write(home.path().join("project/readme"), "public").expect("written");
    // The limit ends the command before it listens.
    let args = ["-c", "project/mine", "share", "project", "--link", "--max-size", "1B"];
    let done = crate::common::run(home.path(), &args);
    assert!(done.stderr.contains("network: it belongs to kith"), "{done:?}");
}

#[test]
#[ignore = "full: slow"]
fn including_a_directory_sends_nothing_below_it_that_is_excluded_or_private() {
    let [desk, nas, _friend] = desk_with_secrets();
    desk.folder(&["exclude", "notes/site"]);
    for path in ["notes/site", "notes"] {
        let done = desk.try_folder(&["include", path]);
        assert!(done.code == Some(0) && done.stderr.contains(".env"), "{done:?}");
    }
    desk.write("site/new", "public");
    nas.until_has("site/new", "public");
    sync(&[&desk, &nas]);
    assert_has_no_secret(&nas.path("site"));

    desk.folder(&["include", "notes/site/.env", "notes/site/hush-drafts"]);
    nas.until_has("site/.env", "hush");
    nas.until_has("site/hush-drafts/plan", "hush");
}

#[test]
#[ignore = "full: slow"]
fn a_folder_without_rules_is_sent_whole() {
    let [desk, nas] = sharing(["desk", "nas"]);
    desk.sh("cd notes; mkdir .git; echo refs > .git/packed-refs; echo x > .DS_Store");
    let ticket = desk.node().tell(&["share", "notes"]);
    nas.node().tell(&["get", ticket.trim(), "--out", "got"]);
    assert!(nas.at("got/.git/packed-refs").exists() && nas.at("got/.DS_Store").exists());
}
