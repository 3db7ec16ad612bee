//! Checks the invariants after all troubles have ended. The history never counts as a place where a file survives.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::thread;
use std::time::{Duration, Instant};

use kith_folders::{CONFLICT_COPIES_MAX, git};

use super::people::{Id, People, Stage, claimed_id, conflict_copies, content, places};
use super::{LAP, Life, set_rules, windows};
use crate::common::text;
use crate::folders::contents;
use crate::folders::machine::{Machine, disk_use, list, walk};

/// How long the folders may take to become equal after the last change.
pub const REST: Duration = Duration::from_secs(150);
/// How long people wait for a revert before they accept that nobody has the files.
pub const REVERT_AWAITED: Duration = Duration::from_secs(10);

/// The content of a file that must never leave its machine.
pub fn secret(machine: &Machine) -> String {
    format!("the secret of {}", machine.label)
}

pub(super) fn judge(life: &mut Life) {
    if life.machines[LAP].windows.is_some() {
        windows::check_misfits(life);
    }
    judge_files(life);
    let Life { machines, people, script, .. } = life;
    if let Some(script) = script {
        script.check(machines);
    }

    check_nothing_is_invented(&machines[0], people);
    for machine in &*machines {
        check_privacy(machine);
        check_disk_use(machine);
    }
}

/// The checks that hold whoever has written the files.
pub(super) fn judge_files(life: &mut Life) {
    come_to_rest(life);
    check_equal(life);
    check_nothing_is_lost(&life.machines[0], &life.people);
}

/// Nothing stays stuck: `folder wait` succeeds on all machines, twice in a row.
fn come_to_rest(life: &mut Life) {
    life.machines.iter().for_each(|machine| set_rules(machine, ""));
    let begun = Instant::now();
    let mut successes = 0;
    for i in (0..3).cycle() {
        life.answer_holds(i);
        if begun.elapsed() > REVERT_AWAITED {
            life.accept_losses(i);
        }
        let others = [1, 2].map(|step| &life.machines[(i + step) % 3]);
        if life.machines[i].try_wait_for(&others, 3).code == Some(0)
            && !include_private(&life.machines[i])
        {
            successes += 1;
        } else {
            successes = 0;
            thread::sleep(Duration::from_millis(200));
        }
        if successes == 6 {
            return;
        }
        let statuses = || life.machines.each_ref().map(|one| format!("{:#}", one.status()));
        assert!(begun.elapsed() < REST, "the folders are stuck:\n{}", statuses().join("\n"));
    }
}

/// Sends what renames have taken out of ignored directories. Returns whether there was any.
fn include_private(machine: &Machine) -> bool {
    let status = machine.status();
    let paths = list(&status["withheld"]).iter().map(text);
    let paths =
        Vec::from_iter(paths.filter(|path| !path.ends_with(".secret") && !path.ends_with(".env")));
    for path in &paths {
        machine.folder(&["include", &format!("notes/{path}")]);
    }
    !paths.is_empty()
}

/// "Up to date" is true: the folders are equal as soon as `folder wait` says so.
fn check_equal(Life { machines, keeps_attributes, .. }: &Life) {
    let all = machines.each_ref().map(|machine| {
        let lines = contents(&machine.path("")).into_iter();
        // Each machine refreshes git's index, and a crashed database has rows in its companions.
        // The programs themselves check these.
        let local = [".secret ", "/.env ", "/.git/index ", "/wal.db", "/delete.db"];
        let shared = |line: &String| {
            !line.starts_with(".kithignore ") && !local.iter().any(|name| line.contains(name))
        };
        lines
            .filter(shared)
            .filter(|line| !is_stored_freely(line))
            .map(without_date_of_log)
            .chain(references(machine))
            .collect::<BTreeSet<String>>()
    });
    if machines[LAP].windows.is_some() {
        check_same(&all[..LAP]);
        check_same(&all.map(|lines| lines.iter().map(|line| windows::storable(line)).collect()));
    } else if *keeps_attributes {
        check_same(&all);
    } else {
        check_same(&all[..LAP]);
        check_same(&all.map(|lines| lines.iter().map(|line| without_attributes(line)).collect()));
    }
}

/// Whether a line of [`contents`] is about a file that git keeps as it likes on each machine.
fn is_stored_freely(line: &str) -> bool {
    let path = line.split(' ').next().unwrap_or(line);
    let is_linked_index = path.contains(".git/worktrees/") && path.ends_with("/index");
    git::GitDirs::default().is_local(path) || path.contains(".git/refs/") || is_linked_index
}

/// `git gc` gives each log a new date, which stays on its machine. The content must still be equal.
fn without_date_of_log(line: String) -> String {
    match line.rsplit_once(' ') {
        Some((rest, _)) if rest.contains(".git/") && rest.contains("/logs/") => format!("{rest} 0"),
        _ => line,
    }
}

/// The values of git's references, whether loose or packed.
fn references(machine: &Machine) -> Vec<String> {
    let script = r#"for head in notes/apps/*/*/.git/HEAD; do
        test ! -e $head || git -C ${head%HEAD} for-each-ref --format="$head %(refname) %(objectname)"
    done"#;
    machine.sh(script).lines().map(str::to_owned).collect()
}

/// A line of [`contents`] without the executable bit and the date.
fn without_attributes(line: &str) -> String {
    line.rsplit_once(" true ").or(line.rsplit_once(" false ")).map_or(line, |(rest, _)| rest).into()
}

fn check_same(all: &[BTreeSet<String>]) {
    let is_common = |line: &String| all.iter().all(|one| one.contains(line));
    let extra = all.iter().map(|one| one.iter().filter(|line| !is_common(line)).collect());
    let extra: Vec<Vec<&String>> = extra.collect();
    assert!(extra.iter().all(Vec::is_empty), "desk, nas and lap differ: {extra:#?}");
}

/// A deletion needs evidence, and no version is superseded unseen.
fn check_nothing_is_lost(machine: &Machine, people: &People) {
    let places = places(&machine.path(""));
    let there: BTreeSet<Id> = places.values().copied().collect();
    let is_accounted_for =
        |id: &Id| there.contains(id) || people.removed.contains(id) || people.excused.contains(id);
    let lost: Vec<_> = people.saved.iter().filter(|(id, _)| !is_accounted_for(id)).collect();
    assert!(lost.is_empty(), "nobody has deleted these contents: {lost:#?}");

    let mut moved = people.keepsakes.clone();
    moved.retain(|path, id| !places.contains_key(path) && !people.excused.contains(id));
    assert!(moved.is_empty(), "nobody has touched these files: {moved:#?}");
}

/// No deleted file has come back, and every file has content that somebody has written.
fn check_nothing_is_invented(machine: &Machine, people: &People) {
    let buried = people.doomed.iter().filter(|(_, stage)| **stage == Stage::Buried);
    let back: Vec<_> = buried.filter(|(path, _)| machine.path(path).exists()).collect();
    assert!(back.is_empty(), "these files were deleted on all machines: {back:#?}");

    for (name, path) in walk(&machine.path("")) {
        if path.is_symlink() || name == ".kithignore" || name.ends_with(".secret") {
            continue;
        }
        let bytes = fs::read(&path).expect("it is there");
        let genuine = claimed_id(&bytes).is_some_and(|id| {
            let whole = content(id);
            whole == bytes || people.in_place.contains(&id) && whole.starts_with(&bytes)
        });
        assert!(genuine || bytes.is_empty(), "{name} has wrong content");
    }
}

/// No ignored file has come from another machine, no permission has widened, and no link was followed.
fn check_privacy(machine: &Machine) {
    let own = format!("{}.secret", machine.label);
    assert_eq!(machine.read(&own), Some(secret(machine)));
    for (name, path) in [machine.path(""), machine.path(".kith")].iter().flat_map(|dir| walk(dir)) {
        assert!(name == own || !name.contains(".secret"), "{} has {name}", machine.label);
        let meta = path.symlink_metadata();
        let mode = meta.ok().filter(fs::Metadata::is_file).map_or(0, |meta| meta.mode());
        let is_content = || claimed_id(&fs::read(&path).unwrap_or_default()).is_some();
        // On Windows, files inherit the folder's ACL, and Wine makes up their modes.
        let is_private = mode & 0o77 == 0 || machine.windows.is_some();
        assert!(is_private || !is_content(), "{} has mode {mode:o}", path.display());
    }
    let outside: Vec<_> = fs::read_dir(machine.at("outside")).expect("there").collect();
    assert!(outside.is_empty(), "{} has followed a link: {outside:?}", machine.label);
}

/// Conflict copies are bounded, and `.kith` holds nothing but the history that the status accounts for.
fn check_disk_use(machine: &Machine) {
    for (file, copies) in conflict_copies(machine) {
        assert!(copies.len() <= 3 * CONFLICT_COPIES_MAX, "{file} has {copies:#?}");
    }
    machine.until("no partial or unknown files are left", |status| {
        let history = status["history"]["bytes"].as_u64().expect("a size");
        let temporary = walk(&machine.path("")).iter().any(|(name, _)| name.contains(".kith-tmp-"));
        !temporary && disk_use(&machine.path(".kith")) <= history + 4096
    });
}
