//! Owners, modes and the other attributes in backups. `laws::backups` tries them at random.

use std::thread;
use std::time::Duration;

use super::{
    AS_A_USER, differences, directory, replicated, try_recover, visit, with_code, with_code_within,
};
use crate::folders::machine::{Machine, converge};

/// The mode of each path, in the home directory.
fn modes(machine: &Machine, paths: &str) -> String {
    machine.sh(&format!("ls -ld {paths} | cut -c1-10 | xargs")).trim().into()
}

/// A time after all changes so far and before all later ones.
fn moment() -> String {
    thread::sleep(Duration::from_millis(20));
    let now = jiff::Timestamp::now().to_string();
    thread::sleep(Duration::from_millis(20));
    now
}

#[test]
fn a_recovery_has_the_modes_hard_links_and_pipes_and_stays_private_at_its_top() {
    let [laptop, server] = replicated(["laptop", "server"], &[]);
    laptop.sh("cd notes; mkdir closed pipes; echo a >closed/a; echo key >key; ln closed/a twin; mkfifo -m 640 pipes/one
        chmod 444 closed/a; chmod 600 key; touch -t 200102030405 closed pipes; chmod 555 closed; chmod 755 . pipes");
    visit(&laptop, &server);
    assert_eq!(laptop.try_wait_for(&[&server], 60).stderr, "", "nothing is said to be left out");
    let done = try_recover(&laptop, &directory(&server), &[]);
    assert_eq!((done.code, &*done.stderr), (Some(0), ""), "{done:?}");
    assert_eq!(
        modes(
            &laptop,
            "recovered recovered/closed recovered/closed/a recovered/key recovered/pipes/one"
        ),
        "drwx------ dr-xr-xr-x -r--r--r-- -rw------- prw-r-----"
    );
    laptop.sh("cd recovered; test twin -ef closed/a; test ! closed -nt ../notes/closed; test ! pipes -nt ../notes/pipes
        chmod 755 closed ../notes/closed");
}

#[test]
fn a_change_of_attributes_alone_is_a_version() {
    let [laptop, server] = replicated(["laptop", "server"], &[]);
    laptop.sh("cd notes; mkdir site; echo page >site/page; chmod 755 site; chmod 644 site/page");
    visit(&laptop, &server);
    let before = moment();
    laptop.sh("chmod 700 notes/site; chmod 666 notes/site/page");
    visit(&laptop, &server);
    let changes =
        with_code(&laptop, &["recover", &directory(&server), "--changes", "--json"]).stdout;
    assert!(
        changes.contains("\"modified\": 2") || changes.matches("\"modified\": 1").count() == 2,
        "{changes}"
    );
    let preview = laptop.folder(&["restore", "notes", "--at", &before, "--dry-run"]);
    assert!(preview.contains("would put back the attributes of 2 paths"), "{preview}");
    assert_eq!(modes(&laptop, "notes/site notes/site/page"), "drwx------ -rw-rw-rw-");
    let said = laptop.folder(&["restore", "notes", "--at", &before]);
    assert!(said.contains("put back the attributes of 2 paths"), "{said}");
    assert_eq!(modes(&laptop, "notes/site notes/site/page"), "drwxr-xr-x -rw-r--r--");
}

#[test]
#[ignore = "full: slow"]
fn a_restore_gives_attributes_to_what_it_brings_back_and_leaves_the_directories_above_alone() {
    let [laptop, server] = replicated(["laptop", "server"], &[]);
    laptop.sh("cd notes; mkdir -p a/b; cd a; echo 1 >b/open; echo 2 >b/key; echo 3 >kept; ln kept b/twin; mkfifo -m 600 b/pipe
        ln -s kept link; touch -h -t 200102030405 link
        chmod 755 .; chmod 750 b; chmod 640 b/open; chmod 400 b/key");
    visit(&laptop, &server);
    let before = moment();
    laptop.sh("rm -rf notes/a/b; chmod 711 notes/a");
    visit(&laptop, &server);
    laptop.folder(&["restore", "notes/a/b", "--at", &before]);
    let all = "notes/a notes/a/b notes/a/b/key notes/a/b/open notes/a/b/pipe";
    let expected = "drwx--x--x drwxr-x--- -r-------- -rw-r----- prw-------";
    assert_eq!(modes(&laptop, all), expected);
    laptop.sh("test notes/a/kept -ef notes/a/b/twin");
    visit(&laptop, &server);
    laptop.sh("rm -rf notes/a/b");
    visit(&laptop, &server);
    laptop.folder(&["restore", "notes/a"]);
    assert_eq!(modes(&laptop, all), expected);
    laptop.folder(&["restore", "notes/a", "--at", &before, "--to", "copy"]);
    assert_eq!(
        modes(&laptop, "copy copy/b copy/b/key copy/b/pipe"),
        "drwx------ drwxr-x--- -r-------- prw-------"
    );
    laptop.sh("test copy/kept -ef copy/b/twin; ls -l copy/link | grep -q 2001");
}

#[test]
#[ignore = "full: slow"]
fn members_keep_their_own_modes_and_their_edits_leave_the_recorded_ones_alone() {
    let [mut laptop, server, desk] = replicated(["laptop", "server", "desk"], &[]);
    laptop.sh("cd notes; echo 1 >page; echo 1 >key; chmod 664 page; chmod 640 key");
    desk.join(&laptop, &[]);
    converge(&[&laptop, &desk]);
    visit(&laptop, &server);
    assert_eq!(modes(&desk, "notes/key notes/page"), "-rw------- -rw-------");
    laptop.stop();
    desk.sh("echo 2 >notes/page; chmod 666 notes/key");
    visit(&desk, &server);
    assert_eq!(try_recover(&laptop, &directory(&server), &[]).code, Some(0));
    assert_eq!(laptop.sh("cat recovered/page"), "2\n");
    assert_eq!(modes(&laptop, "recovered/key recovered/page"), "-rw-r----- -rw-rw-r--");
    laptop.start();
    assert_eq!(converge(&[&laptop, &desk]).len(), 2, "there is no conflict copy");
    assert_eq!(modes(&laptop, "notes/key notes/page"), "-rw-r----- -rw-rw-r--");
}

#[test]
#[ignore = "full: slow"]
fn attributes_outlast_a_checkpoint_and_name_nothing_that_is_held_back() {
    let [laptop, server] = replicated(["laptop", "server"], &[]);
    laptop.sh("cd notes; echo secret >.kithignore; mkdir secret kept; echo 1 >secret/a; mkfifo secret/pipe
        echo 1 >kept/a; chmod 604 kept/a; chmod 751 kept; head -c 99999 /dev/urandom >big");
    visit(&laptop, &server);
    laptop.write("big", "small");
    visit(&laptop, &server);
    // After so much was replaced, a verification makes a checkpoint.
    laptop.folder(&["verify", "notes"]);
    assert_eq!(try_recover(&laptop, &directory(&server), &[]).code, Some(0));
    assert_eq!(modes(&laptop, "recovered/kept recovered/kept/a"), "drwxr-x--x -rw----r--");
    assert!(!laptop.at("recovered/secret").exists());
}

#[test]
#[ignore = "system: needs root and rsync"]
#[cfg(target_os = "linux")]
fn system_only_root_gets_owners_setuid_and_devices_back_and_a_user_is_told_so() {
    if !crate::common::namespace::Machine::allowed() {
        return;
    }
    let [laptop, server] = replicated(["laptop", "server"], &[]);
    laptop.sh("cd notes; mkdir ann; echo key >ann/key; echo run >program; mknod null c 1 3
        chown -R 1234:1234 ann; chmod 750 ann; chmod 640 ann/key; chmod 6755 program; cd ..; cp -a notes original");
    visit(&laptop, &server);
    let done = with_code_within(&laptop, &AS_A_USER, &["recover", &directory(&server), "users"]);
    assert_eq!(done.code, Some(0), "{done:?}");
    for lack in
        ["ann/key lacks its owner 1234", "null lacks its pipe or device node", "setuid or setgid"]
    {
        assert!(done.stderr.contains(lack), "{lack}: {done:?}");
    }
    assert_eq!(
        modes(&laptop, "users/ann users/ann/key users/program"),
        "drwx------ -rw------- -rwxr-xr-x"
    );
    let before = moment();
    laptop.sh("rm -r notes/*");
    visit(&laptop, &server);
    laptop.folder(&["restore", "notes", "--at", &before]);
    assert_eq!(differences(&laptop, "original", "notes"), [""; 0]);
}

#[test]
#[ignore = "full: slow"]
fn a_restore_reaches_into_directories_that_were_closed_to_their_owner() {
    let [mut laptop, server] = replicated(["laptop", "server"], &[]);
    laptop.sh("cd notes; mkdir -p a/b; echo 1 >a/b/c; chmod 750 a a/b; chmod 640 a/b/c");
    visit(&laptop, &server);
    let before = moment();
    laptop.stop();
    laptop.drop_privileges();
    laptop.start();
    visit(&laptop, &server);
    laptop.sh("cd notes; chmod 600 a/b/c a/b a");
    let said = laptop.folder(&["restore", "notes", "--at", &before]);
    assert!(!said.contains("lacks"), "{said}");
    assert_eq!(modes(&laptop, "notes/a notes/a/b notes/a/b/c"), "drwxr-x--- drwxr-x--- -rw-r-----");
}
