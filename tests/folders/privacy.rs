//! Private stays private: kith's own files, ignored files, permissions, and everything outside the folder.

use std::fs;
use std::os::unix::fs::MetadataExt;

use crate::common::skipped;
use crate::folders::machine::{
    Machine, converge, files_in, list, mentions, names, running, share, sharing, stopped, sync,
};
use crate::folders::mounts::Disk;

fn mode(machine: &Machine, path: &str) -> u32 {
    fs::symlink_metadata(machine.path(path)).expect("there").mode() & 0o7777
}

#[test]
#[ignore = "full: slow"]
fn state_and_configuration_inside_a_folder_are_neither_sent_nor_overwritten() {
    let [mut desk, mut nas] = stopped(["desk", "nas"]);
    desk.sh("mkdir -pm 700 notes/var/kith notes/etc/network; ln -s notes/var/kith state");
    desk.sh("mkdir .config; ln -s ../notes/etc .config/kith");
    desk.write("etc/network/default.toml", "# mine\n");
    desk.write("var/other", "shared");
    desk.start();
    nas.start();
    share(&[&desk, &nas]);
    assert_eq!(names(&nas.files()), ["var/other"]);

    let key = fs::read(desk.at("state/identity.key")).expect("there");
    for path in ["var/kith/identity.key", "var/kith/planted", "etc/network/default.toml"] {
        nas.write(path, "from the nas");
    }
    sync(&[&nas, &desk]);
    assert_eq!(fs::read(desk.at("state/identity.key")).expect("there"), key);
    assert_eq!(desk.read("var/kith/planted"), None);
    assert_eq!(desk.read("etc/network/default.toml").as_deref(), Some("# mine\n"));
}

#[test]
#[ignore = "full: slow"]
fn the_history_of_a_former_folder_that_is_moved_into_a_folder_is_not_synced() {
    let [desk, nas] = sharing(["desk", "nas"]);
    desk.sh(
        "mkdir -p old/.kith/trash/1 old/.KITH; echo x | tee old/.kith/trash/1/diary old/.KITH/f",
    );
    desk.sh("echo x >old/public; mv old notes");
    desk.wait_for(&[&nas]);
    assert_eq!(names(&nas.files()), ["old/public"]);
}

#[test]
#[ignore = "full: slow"]
fn rules_apply_to_files_that_are_written_with_them_and_to_files_of_other_members() {
    let [desk, nas] = sharing(["desk", "nas"]);
    for n in 0..5 {
        let rules: String = (0..=n).map(|n| format!("token{n}\n")).collect();
        desk.write(".kithignore", format!("/.kithignore\n*.iso\n{rules}"));
        desk.write(&format!("deep/token{n}"), "secret");
        desk.folder(&["rescan", "notes"]);
    }
    nas.write("linux.iso", "large");
    nas.write("readme", "small");
    sync(&[&desk, &nas]);
    assert_eq!(names(&nas.files()), ["linux.iso", "readme"]);
    assert_eq!((desk.read("linux.iso"), desk.read("readme")), (None, Some("small".into())));
}

#[test]
#[ignore = "full: slow"]
fn the_rules_of_a_folder_arrive_before_a_joining_member_publishes_anything() {
    let [desk, lap] = running(["desk", "lap"]);
    desk.write(".kithignore", "*.pem\n");
    lap.write("server.pem", "secret");
    lap.write("readme", "public");
    desk.write("app/.kithignore", ".env\n");
    lap.write("app/.env", "secret");
    share(&[&desk, &lap]);
    assert_eq!(names(&desk.files()), [".kithignore", "app/.kithignore", "readme"]);
}

#[test]
#[ignore = "full: slow"]
fn rules_mean_what_they_mean_to_git_in_each_encoding_of_notepad() {
    let rules = "ключ\r\nbuild/\r\n!build/keep\r\n{a,b}\r\nv[[:digit:]]\r\n/.kithignore\r\n";
    let utf16 = |bytes: fn(u16) -> [u8; 2]| {
        format!("\u{feff}{rules}").encode_utf16().flat_map(bytes).collect::<Vec<u8>>()
    };
    let cp1251_comment = [b"# \xea\xeb\xfe\xf7\r\n", rules.as_bytes()].concat();
    let utf8 = format!("\u{feff}{rules}").into_bytes();
    let [desk, nas] = sharing(["desk", "nas"]);
    for (n, bytes) in
        [utf16(u16::to_be_bytes), utf16(u16::to_le_bytes), cp1251_comment, utf8].iter().enumerate()
    {
        fs::write(desk.at("rules"), bytes).expect("written");
        desk.sh("mv rules notes/.kithignore");
        for name in ["ключ", "build/keep", "{a,b}", "v1", "a"] {
            desk.write(&format!("{n}/{name}"), "text");
        }
        desk.wait_for(&[&nas]);
    }
    assert_eq!(names(&nas.files()), ["0/a", "1/a", "2/a", "3/a"]);
}

#[test]
#[ignore = "full: slow"]
fn rules_that_cannot_be_read_stop_the_folder_until_they_are_repaired() {
    let [mut desk, mut nas] = stopped(["desk", "nas"]);
    desk.drop_privileges();
    desk.start();
    nas.start();
    desk.write(".kithignore", "/.kithignore\nwallet\n");
    desk.write("wallet", "secret");
    desk.sh("cp notes/.kithignore good");
    share(&[&desk, &nas]);
    for (n, damage) in ["printf 'w\\0a\\0' >bad", "cp good bad; chmod 0 bad"].iter().enumerate() {
        desk.sh(&format!("{damage}; mv bad notes/.kithignore"));
        desk.until("it stops", |status| status["stopped"] == "rules");
        desk.write(&n.to_string(), "while it was stopped");
        assert_ne!(desk.try_wait_for(&[&nas], 5).code, Some(0));
        desk.sh("cp good new; mv -f new notes/.kithignore");
        nas.until_has(&n.to_string(), "while it was stopped");
    }
    assert_eq!(names(&nas.files()), ["0", "1"]);
}

#[test]
#[ignore = "full: slow"]
fn a_member_that_deletes_the_rules_gets_no_file_that_they_ignored_here() {
    let [mut desk, guest] = running(["desk", "guest"]);
    desk.write(".kithignore", "private/\n");
    desk.write("private/diary", "secret");
    share(&[&desk, &guest]);
    guest.sh("rm notes/.kithignore");
    sync(&[&guest, &desk]);
    desk.crash();
    desk.start();
    desk.write("private/later", "secret, too");
    sync(&[&desk, &guest]);
    assert_eq!(names(&guest.files()), [""; 0]);
    assert!(mentions(&desk.status()["withheld"], "private"));

    desk.folder(&["include", "notes/private"]);
    assert_eq!(names(&converge(&[&desk, &guest])), ["private/diary", "private/later"]);
}

#[test]
#[ignore = "system: needs root, to mount a disk"]
fn system_replaced_rules_follow_a_renamed_directory_on_a_disk_without_creation_times() {
    let [mut desk, mut guest] = stopped(["desk", "guest"]);
    let Some(_disk) = Disk::stick(&desk.at("notes")) else { return };
    // The unreadable rules keep every scan from being complete, so nothing is withheld before the rename.
    for (path, text) in [("d/.kithignore", "key"), ("d/e/key", "1"), ("bad/.kithignore", "k\0")] {
        desk.write(path, text);
    }
    desk.write("d/a", "public");
    desk.start();
    guest.start();
    share(&[&desk, &guest]);
    guest.sh("rm notes/d/.kithignore");
    sync(&[&guest, &desk]);
    desk.stop();
    desk.sh("cd notes; mv d x; echo edited >x/a; rm -r bad");
    desk.start();
    desk.until("it is withheld", |status| mentions(&status["withheld"], "x/e/key"));
    sync(&[&desk, &guest]);
    assert_eq!(names(&guest.files()), ["x/a"]);
}

#[test]
#[ignore = "system: needs root, to mount a disk"]
fn system_a_private_path_that_is_itself_renamed_stays_private_on_a_disk_without_creation_times() {
    let [mut desk, mut guest] = stopped(["desk", "guest"]);
    let Some(disk) = Disk::stick(&desk.at("notes")) else { return };
    let private = ["key", "a/env", "b/env", "diary", "taxes", "draft"];
    let files =
        ["key", "a/env", "b/env", "diary/1", "diary/2", "taxes/form", "blank/form", "draft"];
    files.into_iter().for_each(|path| desk.write(path, "secret"));
    desk.write("readme", "public");
    desk.write(".kithignore", private.map(|path| format!("/{path}\n")).concat());
    // All files have one size and one date, and all but one have the same content.
    desk.sh("find notes -type f -exec touch -d 2020-01-01 {} +");
    desk.start();
    guest.start();
    share(&[&desk, &guest]);
    guest.sh("rm notes/.kithignore");
    sync(&[&guest, &desk]);
    desk.until("all are withheld", |status| list(&status["withheld"]).len() == private.len());

    desk.stop();
    desk.sh("cd notes; mv key key2; mv readme about; mv b/env b/env2; rm -r taxes");
    desk.sh("cd notes; mv diary journal; echo new | tee journal/0 journal/2");
    desk.sh("cd notes; mv draft draft.bak; echo new >draft");
    disk.unplug();
    disk.plug_in();
    desk.start();
    sync(&[&desk, &guest]);
    assert_eq!(names(&guest.files()), ["about", "blank/form"]);

    desk.write("blank/form", "edited");
    desk.folder(&["include", "notes/journal"]);
    sync(&[&desk, &guest]);
    // It may be any of the private files that look the same and have left their paths.
    assert_eq!(guest.read("journal/1"), None);
    desk.folder(&["include", "notes/journal/1"]);
    sync(&[&desk, &guest]);
    let all = ["about", "blank/form", "journal/0", "journal/1", "journal/2"];
    assert_eq!(names(&guest.files()), all);
    assert_eq!(guest.read("blank/form").as_deref(), Some("edited"));
}

#[test]
#[ignore = "system: needs root, to mount a disk"]
fn system_a_rename_that_only_changes_the_case_publishes_nothing_on_a_disk_that_ignores_it() {
    let [mut desk, mut guest] = stopped(["desk", "guest"]);
    let Some(_disk) = Disk::stick(&desk.at("notes")) else { return };
    desk.start();
    guest.start();
    share(&[&desk, &guest]);
    for path in ["tax", "private", "parent/key"] {
        desk.folder(&["exclude", &format!("notes/{path}")]);
    }
    for path in ["tax", "private/diary", "parent/key", "parent/readme"] {
        desk.write(path, path);
    }
    sync(&[&desk, &guest]);
    desk.stop();
    desk.sh("cd notes; for name in Tax Private Parent; do mv $name t; mv t $name; done");
    desk.start();
    sync(&[&desk, &guest]);
    assert_eq!(names(&guest.files()), ["Parent/readme"]);

    for path in ["Tax", "Private", "Parent/key"] {
        desk.folder(&["include", &format!("notes/{path}")]);
    }
    assert_eq!(converge(&[&desk, &guest]).len(), 4);
}

#[test]
#[ignore = "system: needs root, to mount a disk"]
fn system_public_copies_of_private_files_stay_synced_when_their_parent_is_renamed_on_a_stick() {
    let [desk, guest] = running(["desk", "guest"]);
    let Some(_disk) = Disk::stick(&desk.at("notes")) else { return };
    share(&[&desk, &guest]);
    for path in ["work/key", "work/private"] {
        desk.folder(&["exclude", &format!("notes/{path}")]);
    }
    desk.write("work/key", "template");
    desk.write("work/private/licence", "text");
    desk.sh("cd notes/work; cp -p key sample; cp -pr private public; echo secret >private/diary");
    sync(&[&desk, &guest]);
    for (from, to) in [("work", "old"), ("old", "older")] {
        desk.sh(&format!("cd notes; mv {from} {to}"));
        sync(&[&desk, &guest]);
        assert_eq!(names(&guest.files()), [format!("{to}/public/licence"), format!("{to}/sample")]);
    }
}

#[test]
#[ignore = "full: slow"]
fn rules_that_go_missing_here_publish_no_file_that_they_ignored() {
    for while_stopped in [false, true] {
        let [mut desk, guest] = running(["desk", "guest"]);
        desk.write(".kithignore", "private/\n");
        desk.write("private/diary", "secret");
        share(&[&desk, &guest]);
        if while_stopped {
            desk.stop();
        }
        desk.sh("mv notes/.kithignore rules");
        if while_stopped {
            desk.start();
        }
        desk.until("it is withheld", |status| mentions(&status["withheld"], "private"));
        sync(&[&desk, &guest]);
        assert_eq!(names(&guest.files()), [""; 0]);

        desk.folder(&["include", "notes/private"]);
        assert_eq!(names(&converge(&[&desk, &guest])), ["private/diary"]);
    }
}

#[test]
#[ignore = "full: slow"]
fn permissions_do_not_widen_when_files_and_directories_are_replaced() {
    let [desk, nas] = sharing(["desk", "nas"]);
    desk.sh(
        "cd notes; mkdir inbox was-dir; echo 1 | tee inbox/a kept was-dir/f; ln -s kept was-link",
    );
    converge(&[&desk, &nas]);
    nas.sh("chmod 640 notes/kept; chmod 710 notes/inbox; chmod 777 notes/was-dir");
    desk.sh(
        "cd notes; mv inbox/a inbox/b; rm -r was-dir was-link; echo 2 | tee kept was-dir was-link",
    );
    desk.sh("chmod 666 notes/kept notes/was-link");
    converge(&[&desk, &nas]);
    let modes =
        ["kept", "inbox", "was-dir", "was-link"].map(|path| format!("{:o}", mode(&nas, path)));
    assert_eq!(modes, ["640", "710", "600", "600"]);
}

#[test]
#[ignore = "system: needs root"]
fn system_setgid_and_default_acls_grant_reading_and_no_more_under_the_umask_of_the_system_unit() {
    if !rustix::process::geteuid().is_root() {
        return skipped("only root can give a directory to any group");
    }
    let [mut desk, mut nas] = stopped(["desk", "nas"]);
    let unit = include_str!("../../dist/systemd/kith.service");
    let umask = unit.lines().find_map(|line| line.strip_prefix("UMask=")).expect("a umask");
    nas.within = vec!["sh", "-c", "umask $0; exec \"$@\"", umask];
    desk.start();
    nas.start();
    nas.sh("install -d -g 4321 -m 2750 notes/team; mkdir notes/web; setfacl -d -m o::rX notes/web");
    share(&[&desk, &nas]);
    desk.fill("team/sub", 1);
    desk.fill("web/sub", 1);
    desk.wait_for(&[&nas]);
    assert_eq!(fs::metadata(nas.path("team/sub/0")).expect("there").gid(), 4321);
    assert_eq!((mode(&nas, "team/sub") & 0o77, mode(&nas, "team/sub/0") & 0o77), (0o50, 0o40));
    assert_eq!((mode(&nas, "web/sub") & 0o7, mode(&nas, "web/sub/0") & 0o7), (0o5, 0o4));
}

#[test]
#[ignore = "full: slow"]
fn neither_syncing_nor_restoring_follows_a_link_out_of_the_folder() {
    let [desk, nas] = sharing(["desk", "nas"]);
    desk.fill("docs", 2);
    converge(&[&desk, &nas]);
    nas.folder(&["pause", "notes"]);
    nas.sh("mkdir outside; echo mine | tee outside/0 outside/1 outside/secret");
    nas.sh("rm -r notes/docs; ln -s ../outside notes/docs");
    let outside = files_in(&nas.at("outside"));
    desk.sh("cd notes/docs; echo changed >0; rm 1; echo new >2");
    nas.folder(&["resume", "notes"]);
    let files = converge(&[&desk, &nas]);
    assert!(!files.values().any(|text| text == "mine\n"), "{files:#?}");

    desk.sh("rm -r notes/docs; ln -s ../outside notes/docs");
    assert_eq!(converge(&[&desk, &nas])["docs"], "-> ../outside");
    assert_ne!(nas.try_folder(&["restore", "notes/docs/0"]).code, Some(0));
    nas.try_folder(&["restore", "notes"]);
    assert_eq!(files_in(&nas.at("outside")), outside);
}

#[test]
#[ignore = "system: needs root, to mount a disk"]
fn system_a_folder_goes_on_after_a_cleaner_has_removed_its_own_directory() {
    let [desk, nas] = running(["desk", "nas"]);
    // The folder waits while any files are being removed from its disk.
    let Some(_disk) = Disk::in_memory(&desk.at("disk"), 16) else { return };
    desk.sh("mkdir disk/notes; rm -rf notes; ln -s disk/notes notes");
    desk.fill("docs", 2);
    share(&[&desk, &nas]);
    if fs::metadata(desk.path("")).and_then(|root| root.created()).is_err() {
        return skipped("this file system records no creation times");
    }
    desk.sh("rm -r notes/.kith notes/docs/0");
    desk.write("new", "after the cleaning");
    nas.until_has("new", "after the cleaning");
    desk.until_held("restored");
    assert_eq!(names(&nas.files()), ["docs/0", "docs/1", "new"]);
}

#[test]
#[ignore = "full: slow"]
fn gits_rules_hold_on_every_device_and_their_end_elsewhere_sends_nothing() {
    let [desk, lap, nas] = running(["desk", "lap", "nas"]);
    desk.write(".gitignore", ".env\n");
    desk.write(".env", "the desk's token");
    desk.add(&["--gitignore"]);
    lap.write("app/.env", "the laptop's token");
    lap.write("app/main.c", "code");
    lap.join(&desk, &[]);
    nas.join(&lap, &[]);
    sync(&[&lap, &desk, &nas]);
    assert_eq!(names(&nas.files()), [".gitignore", "app/main.c"]);
    assert_eq!(nas.status()["gitignore"], true);

    nas.folder(&["set", "notes", "--gitignore", "false"]);
    for machine in [&desk, &lap] {
        machine.until("it is kept private", |status| mentions(&status["withheld"], ".env"));
        assert_eq!(machine.status()["gitignore"], false);
    }
    sync(&[&lap, &desk, &nas]);
    assert_eq!(names(&nas.files()), [".gitignore", "app/main.c"]);
}
