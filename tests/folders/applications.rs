//! Databases, open files and damaged files.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::os::unix::fs::FileExt;
use std::process::{Child, Command, Stdio};

use kith_folders::sqlite::{Soundness, soundness};

use crate::common::{Done, wait_until};
use crate::folders::machine::{
    Machine, converge, mentions, names, noise, running, share, sharing, stopped, sync, texts,
};
use crate::folders::mounts::Disk;

/// Runs each line as an SQL statement, and prints the first value of its result.
const SHELL: &str = "import sqlite3, sys
db = sqlite3.connect(sys.argv[1], isolation_level=None)
for line in sys.stdin: print((db.execute(line).fetchone() or [''])[0], flush=True)
db.close()";
pub const INSERT: &str = "insert into t values (randomblob(40000))";

/// A program that has a database of a folder open.
pub struct Program(Child);

impl Program {
    pub fn open(machine: &Machine, path: &str) -> Program {
        let mut python = Command::new("python3");
        python.args(["-c", SHELL]).arg(machine.path(path));
        Program(python.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("python3"))
    }

    pub fn create(machine: &Machine, path: &str, journal_mode: &str) -> Program {
        let mut program = Program::open(machine, path);
        program.run(&format!("pragma journal_mode={journal_mode}"));
        program.run("create table t (b)");
        program
    }

    #[track_caller]
    pub fn run(&mut self, statement: &str) -> String {
        writeln!(self.0.stdin.as_mut().expect("piped"), "{statement}").expect("it runs");
        let mut line = String::new();
        BufReader::new(self.0.stdout.as_mut().expect("piped")).read_line(&mut line).expect("text");
        line.strip_suffix('\n').unwrap_or_else(|| panic!("{statement} has failed")).to_owned()
    }

    pub fn crash(mut self) {
        self.0.kill().expect("it runs");
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        drop(self.0.stdin.take());
        self.0.wait().expect("it ends");
    }
}

/// The number of rows in a database, which must be sound.
#[track_caller]
pub fn rows(machine: &Machine, path: &str) -> usize {
    let mut program = Program::open(machine, path);
    assert_eq!(program.run("pragma integrity_check"), "ok");
    program.run("select count(*) from t").parse().expect("a number")
}

#[test]
#[ignore = "system: needs python3"]
fn system_an_open_database_arrives_as_one_sound_file_with_every_committed_row() {
    let [desk, nas] = sharing(["desk", "nas"]);
    for mode in ["wal", "delete", "persist"] {
        let mut program = Program::create(&desk, mode, mode);
        program.run("pragma wal_autocheckpoint=20");
        program.run("pragma cache_size=10");
        sync(&[&desk, &nas]);
        for _ in 0..20 {
            program.run(INSERT);
            assert!(rows(&nas, mode) <= 20);
        }
        desk.wait_for(&[&nas]);
        // This transaction is larger than the cache, so it reaches the disk.
        program.run("begin");
        (0..20).for_each(|_| drop(program.run(INSERT)));
        desk.folder(&["rescan", "notes"]);
        desk.write("note-journal", mode);
        nas.until_has("note-journal", mode);
        assert_eq!(rows(&nas, mode), 20, "{mode}");
    }
    sync(&[&desk, &nas]);
    assert_eq!(names(&nas.files()), ["delete", "note-journal", "persist", "wal"]);
}

#[test]
#[ignore = "system: needs python3"]
fn system_a_database_waits_for_its_program_and_two_writers_give_two_whole_databases() {
    let [desk, nas] = sharing(["desk", "nas"]);
    drop(Program::create(&desk, "a.db", "wal"));
    sync(&[&desk, &nas]);
    let mut reader = Program::open(&nas, "a.db");
    reader.run("select * from t");
    Program::open(&desk, "a.db").run(INSERT);
    nas.until("the program is named", |status| mentions(status, "python"));
    assert_eq!(reader.run("select count(*) from t"), "0");
    (0..2).for_each(|_| drop(reader.run(INSERT)));
    drop(reader);
    wait_until("both are on both", || [&desk, &nas].iter().all(|one| one.files().len() == 2));
    let files = converge(&[&desk, &nas]);
    let mut counts = Vec::from_iter(files.keys().map(|path| rows(&desk, path)));
    counts.sort_unstable();
    assert_eq!(counts, [1, 2]);
}

#[test]
#[ignore = "system: needs python3"]
fn system_the_log_of_a_crashed_program_is_published_and_never_applied_to_another_version() {
    let [mut desk, nas] = sharing(["desk", "nas"]);
    let mut program = Program::create(&desk, "a.db", "wal");
    program.run(INSERT);
    program.crash();
    desk.stop();
    desk.start();
    sync(&[&desk, &nas]);
    assert!(desk.path("a.db-wal").exists());
    assert_eq!(rows(&nas, "a.db"), 1);
    Program::open(&nas, "a.db").run(INSERT);
    assert_eq!(names(&converge(&[&nas, &desk])), ["a.db"]);
    assert_eq!(rows(&desk, "a.db"), 2);
}

#[test]
#[ignore = "full: slow"]
fn a_file_is_neither_replaced_nor_deleted_under_a_writer_but_a_reader_does_not_matter() {
    let [desk, nas] = sharing(["desk", "nas"]);
    ["edited", "deleted", "read"].iter().for_each(|path| desk.write(path, path));
    sync(&[&desk, &nas]);
    let open = |path| std::fs::File::options().append(true).open(nas.path(path)).expect("there");
    let writers = ["edited", "deleted"].map(open);
    let _reader = std::fs::File::open(nas.path("read")).expect("there");
    desk.sh("printf new >notes/edited; printf new >notes/read; rm notes/deleted");
    nas.until_has("read", "new");
    nas.until("both wait", |status| status.to_string().matches("has it open").count() >= 2);
    assert_eq!(texts(&nas.files()), ["deleted", "edited", "new"]);
    drop(writers);
    assert_eq!(texts(&converge(&[&desk, &nas])), ["new", "new"]);
}

#[test]
#[ignore = "full: slow"]
fn a_file_that_changes_faster_than_it_can_be_sent_arrives() {
    let [mut desk, mut nas] = stopped(["desk", "nas"]);
    desk.limit_uploads(1_000_000);
    desk.start();
    nas.start();
    share(&[&desk, &nas]);
    let mut version = 0;
    wait_until("a version has arrived", || {
        version += 1;
        std::fs::write(desk.at("new"), noise(version, 2 << 20)).expect("written");
        std::fs::rename(desk.at("new"), desk.path("image")).expect("moved");
        std::thread::sleep(std::time::Duration::from_millis(500));
        nas.path("image").exists()
    });
    let arrived = std::fs::read(nas.path("image")).expect("there");
    assert!((1..=version).any(|version| arrived == noise(version, 2 << 20)));
}

#[test]
#[ignore = "system: needs root, to mount a disk"]
fn system_damage_is_repaired_from_a_member_but_an_edit_that_keeps_its_date_is_published() {
    let [mut desk, nas] = running(["desk", "nas"]);
    let Some(disk) = Disk::ext4(&desk.at("notes")) else { return };
    desk.sh("rmdir notes/lost+found; printf 'a sound photo' >notes/photo; printf old >notes/tag");
    share(&[&desk, &nas]);
    desk.stop();
    desk.sh("touch -r notes/tag date; printf new >notes/tag; touch -r date notes/tag");
    disk.unplug();
    disk.rot(b"sound photo", b"wrong");
    disk.plug_in();
    desk.start();
    desk.folder(&["rescan", "notes", "--verify"]);
    desk.until("the repair is reported", |status| mentions(&status["repaired"], "photo"));
    assert_eq!(texts(&converge(&[&desk, &nas])), ["a sound photo", "new"]);
    assert_eq!(desk.sh("cat notes/.kith/trash/*/photo"), "a wrong photo");
}

#[test]
#[ignore = "full: slow"]
fn a_file_that_came_back_after_its_deletion_survives_the_loss_of_the_index() {
    let [mut desk, mut nas] = sharing(["desk", "nas"]);
    desk.write("thesis", "text");
    sync(&[&desk, &nas]);
    let ticket = nas.folder(&["ticket", "notes"]);
    desk.sh("mv notes/thesis away");
    sync(&[&desk, &nas]);
    nas.stop();
    desk.stop();
    desk.sh("mv away notes/thesis; find . -name folders.redb -delete");
    desk.start();
    nas.start();
    desk.folder(&["join", ticket.trim(), "notes"]);
    assert_eq!(names(&converge(&[&desk, &nas])), ["thesis"]);
}

#[test]
#[ignore = "full: slow"]
fn a_member_that_ignores_a_file_is_not_known_to_have_everything() {
    let [desk, nas] = sharing(["desk", "nas"]);
    nas.write(".kithignore", ".kithignore\n*.raw\n");
    sync(&[&nas, &desk]);
    assert_eq!(desk.status()["members"][0]["partial"], false);
    desk.write("1.raw", "the only copy");
    desk.wait_for(&[&nas]);
    assert_eq!(desk.status()["members"][0]["partial"], true);
}

#[test]
#[ignore = "system: needs python3"]
fn system_a_corrupt_database_does_not_replace_a_sound_one() {
    let [desk, nas] = sharing(["desk", "nas"]);
    let mut program = Program::create(&desk, "a.db", "delete");
    program.run(INSERT);
    let old = fs::read(desk.path("a.db")).unwrap();
    program.run(INSERT);
    drop(program);
    sync(&[&desk, &nas]);
    let sound = fs::read(desk.path("a.db")).unwrap();
    nas.write_atomically("a.db", [&sound[..4096], &old[4096..], &sound[old.len()..]].concat());
    desk.until("it is refused", |status| mentions(status, "corrupt database"));
    assert_eq!(rows(&desk, "a.db"), 2);

    nas.write_atomically("a.db", &old);
    sync(&[&nas, &desk]);
    assert_eq!(rows(&desk, "a.db"), 1);
}

/// Writes databases of many shapes, and mixtures of two of their states. Prints SQLite's verdicts.
const SHAPES: &str = r#"import random, sqlite3
rng = random.Random(1)
for n in range(24):
    db = sqlite3.connect(f"{n}.db", isolation_level=None)
    size = rng.choice([512, 1024, 4096, 65536])
    db.executescript(f"""pragma synchronous=0; pragma page_size={size}; pragma auto_vacuum={n % 3};
        pragma encoding="{rng.choice(['UTF-8', 'UTF-16le', 'UTF-16be'])}";
        create table t (a unique, b /* {'long ' * 400} */); create index some on t (b) where a % 2;
        create table w (k primary key, v) without rowid; create index every on w (v);
        create view v as select * from t; create virtual table f using fts5(text)""")
    states = []
    for _ in range(2):
        db.execute("begin")
        for _ in range(200):
            key, text = rng.randrange(-2**62, 2**62), "x" * rng.choice([1, 90, 700, 9000])
            db.execute("insert into t (rowid, a, b) values (?, ?, ?)", [key, key, text])
            db.execute("insert into w values (?, ?)", [key, text])
        db.executescript("delete from t where a % 3 = 0; delete from w where k % 5 = 0")
        states.append(open(f"{n}.db", "rb").read())
    print(f"{n}.db ok")
    old, new = states
    pages = [rng.choice([old[at:at + size] or new[at:at + size], new[at:at + size]]) for at in range(0, len(new), size)]
    open(f"{n}.mixed", "wb").write(b"".join(pages))
    try:
        verdict = sqlite3.connect(f"{n}.mixed").execute("pragma integrity_check").fetchall()
    except sqlite3.DatabaseError:
        verdict = None
    print(f"{n}.mixed", "ok" if verdict == [("ok",)] else "corrupt")
"#;

#[test]
#[ignore = "system: needs python3"]
fn system_the_check_of_databases_agrees_with_sqlite() {
    let dir = tempfile::tempdir().unwrap();
    let made =
        Done::of(Command::new("python3").args(["-c", SHAPES]).current_dir(&dir).output().unwrap());
    assert_eq!(made.stdout.lines().count(), 48, "{made:?}");
    for (name, verdict) in made.stdout.lines().filter_map(|line| line.split_once(' ')) {
        let file = fs::File::open(dir.path().join(name)).unwrap();
        let found =
            soundness(file.metadata().unwrap().len(), |part, at| file.read_exact_at(part, at));
        let expected = if verdict == "ok" { Soundness::Sound } else { Soundness::Corrupt };
        assert_eq!(found.unwrap(), expected, "{name}");
    }
}

#[test]
#[ignore = "system: needs python3"]
fn system_only_its_author_deletes_a_companion_that_was_synced() {
    for author in 0..2 {
        let machines = sharing(["desk", "nas"]);
        let [desk, nas] = &machines;
        // Without its database, it is an ordinary file.
        machines[author].write("a.db-shm", "index");
        sync(&[desk, nas]);
        drop(Program::create(desk, "a.db", "delete"));
        sync(&[desk, nas]);
        for machine in &machines {
            machine.folder(&["rescan", "notes"]);
        }
        sync(&[desk, nas]);
        for machine in &machines {
            machine.until("it has left the index", |status| status["files"] == 1);
        }
        assert_eq!(machines[author].read("a.db-shm").as_deref(), Some("index"));
    }
}
