//! SQLite databases that are busy, crashed, encrypted, large or renamed.

use std::fs;
use std::io::Write;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::Duration;

use super::applications::{INSERT, Program, rows};
use super::machine::{converge, mentions, names, running, sharing, sync, texts};
use crate::common::wait_until;

const FILL: &str = "create table f as select randomblob(12000000)";

#[test]
#[ignore = "system: needs python3"]
fn system_a_crashed_transaction_is_left_out_and_does_not_block_the_next_version() {
    let [desk, nas] = sharing(["desk", "nas"]);
    for synchronous in ["full", "off"] {
        desk.folder(&["pause", "notes"]);
        let mut program = Program::create(&desk, synchronous, "delete");
        program.run(&format!("pragma synchronous={synchronous}"));
        (0..9).for_each(|_| drop(program.run(INSERT)));
        for statement in
            ["pragma cache_size=10", "begin", "update t set b = randomblob(50000)", INSERT]
        {
            program.run(statement);
        }
        program.crash();
        desk.folder(&["resume", "notes"]);
        sync(&[&desk, &nas]);
        assert!(desk.path(&format!("{synchronous}-journal")).exists());
        assert_eq!(Program::open(&nas, synchronous).run("select sum(length(b)) from t"), "360000");
        Program::open(&nas, synchronous).run(INSERT);
        converge(&[&nas, &desk]);
        assert_eq!(rows(&desk, synchronous), 10);
    }
}

#[test]
#[ignore = "system: needs python3"]
fn system_a_database_that_never_rests_is_copied_and_a_program_without_a_timeout_never_fails() {
    for mode in ["delete", "wal"] {
        let [desk, nas] = running(["desk", "nas"]);
        desk.sh("mkdir notes");
        let mut program = Program::create(&desk, "a.db", mode);
        for statement in [FILL, "pragma busy_timeout=0", "pragma synchronous=off"] {
            program.run(statement);
        }
        let committed = AtomicUsize::new(0);
        thread::scope(|scope| {
            let user = scope.spawn(|| {
                desk.add(&[]);
                nas.join(&desk, &[]);
                wait_until("a copy has arrived", || nas.path("a.db").exists());
                let before = committed.load(Ordering::SeqCst);
                desk.wait_for(&[&nas]);
                assert!(rows(&nas, "a.db") >= before);
            });
            while !user.is_finished() {
                program.run("insert into t values (1)");
                committed.fetch_add(1, Ordering::SeqCst);
                thread::sleep(Duration::from_millis(10));
            }
        });
        if mode == "wal" {
            wait_until("no reader blocks a checkpoint", || {
                program.run("pragma wal_checkpoint(truncate)") == "0"
            });
        }
    }
}

#[test]
#[ignore = "system: needs python3"]
fn system_a_paced_database_is_named_and_is_sent_after_its_program_has_ended() {
    let [desk, nas] = sharing(["desk", "nas"]);
    let mut program = Program::create(&desk, "a.db", "delete");
    program.run(FILL);
    let mut count = 0;
    wait_until("a version waits", || {
        program.run(INSERT);
        count += 1;
        thread::sleep(Duration::from_millis(500));
        let status = desk.status();
        mentions(&status["busy"], "a.db")
            && mentions(&status["safety"]["only_here_paths"], "a.db")
            && status["scanning"] == false
            && status["state"] == "scanning"
    });
    program.crash();
    wait_until("the last version has arrived", || {
        nas.files().get("a.db") == desk.files().get("a.db")
    });
    assert_eq!(rows(&nas, "a.db"), count);
}

#[test]
#[ignore = "system: needs python3"]
fn system_a_rename_waits_for_the_program_and_takes_its_commits_along_even_if_its_author_is_off() {
    for (mode, rename, new) in [("wal", "old new", "new/a.db"), ("delete", "old/a.db b.db", "b.db")]
    {
        let [mut desk, nas] = sharing(["desk", "nas"]);
        desk.sh("mkdir notes/old");
        drop(Program::create(&desk, "old/a.db", mode));
        sync(&[&desk, &nas]);
        let mut program = Program::open(&nas, "old/a.db");
        program.run("select * from t");
        desk.sh(&format!("cd notes; mv {rename}"));
        nas.until("the rename waits", |status| mentions(status, "has it open"));
        desk.stop();
        program.run(INSERT);
        nas.folder(&["rescan", "notes"]);
        assert!(!nas.path(new).exists());
        drop(program);
        wait_until("it is renamed", || nas.path(new).exists());
        desk.start();
        assert_eq!(names(&converge(&[&nas, &desk])), [new]);
        assert_eq!(rows(&desk, new), 1);
    }
}

#[test]
#[ignore = "system: needs python3"]
fn system_commits_end_up_under_the_last_name_if_a_waiting_rename_is_undone_or_continued() {
    for last in ["old", "third"] {
        let [desk, nas] = sharing(["desk", "nas"]);
        desk.sh("mkdir notes/old");
        drop(Program::create(&desk, "old/a.db", "wal"));
        sync(&[&desk, &nas]);
        let mut program = Program::open(&nas, "old/a.db");
        program.run("select * from t");
        sync(&[&nas, &desk]);
        desk.sh("mv notes/old notes/second");
        nas.until("the rename waits", |status| mentions(&status["waiting"], "second/a.db"));
        desk.sh(&format!("mv notes/second notes/{last}"));
        nas.until("it has ended", |status| !mentions(&status["waiting"], "second/a.db"));
        program.run(INSERT);
        drop(program);
        let path = format!("{last}/a.db");
        assert_eq!(names(&converge(&[&nas, &desk])), [&path]);
        assert_eq!(rows(&desk, &path), 1);
    }
}

#[test]
#[ignore = "full: slow"]
fn an_open_file_follows_a_rename_and_its_undoing() {
    let [desk, nas] = sharing(["desk", "nas"]);
    desk.write("old/log", "one\n");
    sync(&[&desk, &nas]);
    let mut log = fs::File::options().append(true).open(nas.path("old/log")).unwrap();
    for (from, to) in [("old", "new"), ("new", "old")] {
        writeln!(log, "{from}").unwrap();
        sync(&[&nas, &desk]);
        desk.sh(&format!("mv notes/{from} notes/{to}"));
        wait_until("it is renamed", || names(&nas.files()) == [format!("{to}/log")]);
    }
    writeln!(log, "two").unwrap();
    drop(log);
    assert_eq!(texts(&converge(&[&nas, &desk])), ["one\nold\nnew\ntwo\n"]);
}

#[test]
#[ignore = "system: needs sqlcipher"]
fn system_the_companions_of_an_encrypted_database_stay_on_their_device() {
    const KEY: &str = "pragma key='test'; pragma kdf_iter=10;";
    let [desk, nas] = sharing(["desk", "nas"]);
    for mode in ["wal", "persist"] {
        desk.sh(&format!(
            "sqlcipher notes/{mode} \"{KEY} pragma journal_mode={mode}; create table t (b)\""
        ));
    }
    let mut sqlcipher = Command::new("sqlcipher");
    let mut program = sqlcipher
        .arg(desk.path("wal"))
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .spawn()
        .unwrap();
    writeln!(program.stdin.as_mut().unwrap(), "{KEY} select * from t;").unwrap();
    wait_until("it is open", || desk.path("wal-shm").exists());
    sync(&[&desk, &nas]);
    assert_eq!(names(&nas.files()), ["persist", "wal"]);
    assert!(program.wait().unwrap().success());
}

#[test]
#[ignore = "system: needs python3"]
fn system_a_commit_never_follows_the_rename_of_an_identical_database() {
    let [desk, nas] = sharing(["desk", "nas"]);
    drop(Program::create(&desk, "a.db", "delete"));
    desk.sh("cp -p notes/a.db notes/b.db");
    sync(&[&desk, &nas]);
    let mut programs = ["a.db", "b.db"].map(|path| Program::open(&nas, path));
    programs.iter_mut().for_each(|program| drop(program.run("select * from t")));
    desk.sh("cd notes; rm b.db; mv a.db c.db");
    wait_until("the new name has arrived", || nas.path("c.db").exists());
    programs[1].run(INSERT);
    drop(programs);
    converge(&[&nas, &desk]);
    assert_eq!([rows(&desk, "b.db"), rows(&desk, "c.db")], [1, 0]);
}

#[test]
#[ignore = "system: needs python3"]
fn system_a_log_that_a_rename_has_left_behind_is_reported() {
    let [desk, nas] = sharing(["desk", "nas"]);
    let mut program = Program::create(&desk, "a.db", "wal");
    program.run(INSERT);
    program.crash();
    desk.sh("mv notes/a.db notes/b.db");
    sync(&[&desk, &nas]);
    assert!(mentions(&desk.status()["left_out"], "a.db-wal: its database is gone"));
    desk.sh("mv notes/a.db-wal notes/b.db-wal");
    sync(&[&desk, &nas]);
    assert_eq!(names(&nas.files()), ["b.db"]);
    assert_eq!(rows(&nas, "b.db"), 1);
}

#[test]
#[ignore = "system: needs python3"]
fn system_the_journal_that_a_pause_leaves_goes_when_the_program_closes_its_database() {
    let [desk, nas] = sharing(["desk", "nas"]);
    for mode in ["wal", "delete"] {
        let program = Program::create(&desk, mode, mode);
        let journal = desk.path(&format!("{mode}-journal"));
        desk.sh(&format!("touch -d @946684800 empty; mv empty notes/{mode}-journal"));
        sync(&[&desk, &nas]);
        assert!(journal.exists(), "the program may be opening it");
        drop(program);
        wait_until("it is gone", || !journal.exists());
    }
    assert_eq!(names(&converge(&[&desk, &nas])), ["delete", "wal"]);
}

#[test]
#[ignore = "system: needs python3 and curl"]
fn system_the_download_of_an_open_database_has_its_rows_and_follows_http() {
    let [desk, nas] = sharing(["desk", "nas"]);
    let mut program = Program::create(&desk, "db", "wal");
    program.run(INSERT);
    sync(&[&desk, &nas]);
    let curl = |options: &str| {
        desk.sh(&format!(
        "curl -sS -m 20 --noproxy '*' -H \"Authorization: Bearer $(cat state/control.token)\" \
             \"http://$(cat state/control.addr)/api/v1/folders/content?path=$PWD/notes/db\" {options}"))
    };
    curl("-o notes/download");
    let bytes = desk.path("download").metadata().unwrap().len();
    assert_eq!(rows(&desk, "download"), 1);
    assert!(curl("--head").contains(&format!("content-length: {bytes}\r")));
    assert!(curl("-i -r 9999999-").contains(&format!("content-range: bytes */{bytes}\r")));
}

#[test]
#[ignore = "system: needs python3"]
fn system_a_database_that_is_sent_while_it_is_open_has_its_committed_rows() {
    let [desk, nas] = running(["desk", "nas"]);
    desk.sh("mkdir notes");
    nas.sh("mkdir notes");
    let mut program = Program::create(&desk, "db", "wal");
    (0..3).for_each(|_| drop(program.run(INSERT)));
    desk.node().tell(&["send", "notes/db", "--to", "nas"]);
    program.run(INSERT);
    wait_until("it arrives", || {
        nas.node().ask(&["receive", "--out", "notes"]);
        nas.path("db").exists()
    });
    assert_eq!(rows(&nas, "db"), 3);
    let link = desk.node().ask(&["share", "notes/db", "--link"]);
    assert!(link.stderr.contains("close its program"), "{link:?}");
}
