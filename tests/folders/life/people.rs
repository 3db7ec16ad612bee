//! The people who change files, and the record of what they have done.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{ErrorKind, Read, Seek, Write};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, SystemTime};

use kith_folders::is_conflict;
use kith_mesh::seeded_rng::SeededRng;
use rustix::fs::{CWD, OFlags, RenameFlags, renameat_with};

use super::VOLUME;
use crate::folders::machine::{Machine, walk};

/// Only a few names, so that files and directories often meet at the same path.
const NAMES: [&str; 7] = ["a", "b", "c", "notes.txt", "photo 1.jpg", "größe", ".hidden"];
/// People delete conflict copies when a file has more than this, so that none overflow into the history.
const COPIES_TOLERATED: usize = 2;

/// The number that each content begins with.
pub type Id = u64;
/// Complete contents by their path in a folder.
pub type Places = BTreeMap<String, Id>;

/// The content with this number. Contents come in groups of eight, such as 0 to 7. Those of one group differ only at
/// their beginning, like versions of one file.
pub fn content(id: Id) -> Vec<u8> {
    let mut rng = SeededRng::new(id / 8);
    let long = rng.below(12) == 0;
    let len = rng.below(if long { 900_000 } else { 3_000 });
    let block = rng.below(u64::MAX).to_be_bytes();
    // The period of 8,191 bytes makes all pieces of a file differ.
    let period = [&block.repeat(1_023), &block[..7]].concat();
    let mut bytes = format!("{id:020}\n").into_bytes();
    bytes.extend(period.repeat(len.div_ceil(8_191) as usize));
    bytes.truncate(len.max(21) as usize);
    bytes
}

/// The number that these bytes begin with.
pub fn claimed_id(bytes: &[u8]) -> Option<Id> {
    std::str::from_utf8(bytes.get(..20)?).ok()?.parse().ok()
}

/// The number of this content; `None` if the content is incomplete.
fn id_of(bytes: &[u8]) -> Option<Id> {
    claimed_id(bytes).filter(|id| content(*id) == bytes)
}

pub fn id_at(path: &Path) -> Option<Id> {
    id_of(&fs::read(path).ok()?)
}

pub fn places(dir: &Path) -> Places {
    walk(dir).into_iter().filter_map(|(name, path)| Some((name, id_at(&path)?))).collect()
}

/// The conflict copies in a folder, by the path of their original without its extension.
pub fn conflict_copies(machine: &Machine) -> BTreeMap<String, Vec<String>> {
    let mut copies = BTreeMap::<String, Vec<String>>::new();
    for (name, _) in walk(&machine.path("")).into_iter().filter(|(name, _)| is_conflict(name)) {
        let stem = name.split_once(".conflict-").expect("a conflict copy").0;
        copies.entry(stem.into()).or_default().push(name);
    }
    copies
}

/// How far a file has come that is saved once, synced, and then deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    Saved,
    Everywhere,
    Deleted,
    /// It was gone on all machines, so it must never come back.
    Buried,
}

pub struct People {
    pub rng: SeededRng,
    next: Id,
    /// Where each content was saved first, and when.
    pub saved: BTreeMap<Id, String>,
    /// Contents that a person has deleted or overwritten. They may be gone at the end.
    pub removed: BTreeSet<Id>,
    /// Contents whose only copy a person has destroyed with a backup, a mount or `folder revert`.
    pub excused: BTreeSet<Id>,
    /// Contents that were written in place, so that a daemon may have read only their beginning.
    pub in_place: BTreeSet<Id>,
    /// Files that nobody touches after they are saved.
    pub keepsakes: Places,
    pub doomed: BTreeMap<String, Stage>,
    begun: Instant,
    pub said: Vec<String>,
}

impl People {
    pub fn new(seed: u64) -> People {
        People {
            rng: SeededRng::new(seed),
            next: 8,
            saved: BTreeMap::new(),
            removed: BTreeSet::new(),
            excused: BTreeSet::new(),
            in_place: BTreeSet::new(),
            keepsakes: Places::new(),
            doomed: BTreeMap::new(),
            begun: Instant::now(),
            said: Vec::new(),
        }
    }

    pub fn say(&mut self, machine: &Machine, text: &str) {
        let unix = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs_f64();
        let seconds = self.begun.elapsed().as_secs_f64();
        self.said.push(format!("{unix:.3} {seconds:.3} {} {text}", machine.label));
    }

    pub fn summary(&self) -> String {
        let buried = self.doomed.values().filter(|stage| **stage == Stage::Buried).count();
        let kills = self.said.iter().filter(|line| line.ends_with("is killed")).count();
        format!(
            "{} events, {kills} instant restarts, {} contents, {} removed by people, {} excused, {} keepsakes, {buried} buried",
            self.said.len(),
            self.saved.len(),
            self.removed.len(),
            self.excused.len(),
            self.keepsakes.len(),
        )
    }

    pub fn excuse(&mut self, machine: &Machine, id: Id, path: &str) {
        if self.excused.insert(id) {
            self.say(machine, &format!("{id} excused {path}"));
        }
    }

    fn name(&mut self) -> &'static str {
        NAMES[self.rng.index(NAMES.len())]
    }

    fn path(&mut self) -> String {
        let depth = 1 + self.rng.index(3);
        (0..depth).map(|_| self.name()).collect::<Vec<_>>().join("/")
    }

    fn new_id(&mut self) -> Id {
        self.next += 1;
        self.next
    }

    fn record(&mut self, machine: &Machine, id: Id, path: &str) {
        self.say(machine, &format!("{id} saved {path}"));
        self.saved.insert(id, self.said.last().expect("just said").clone());
    }

    /// Records what has been moved to the directory `away`, and deletes it. Moving first shows exactly what a person
    /// has removed, whatever the daemon does at the same moment.
    fn empty_away(&mut self, machine: &Machine) -> Vec<Id> {
        let mut ids = Vec::new();
        remove_tree(&machine.at("away"), &mut |id| ids.push(id));
        self.removed.extend(&ids);
        fs::create_dir_all(machine.at("away")).expect("made");
        ids
    }

    pub fn delete(&mut self, machine: &Machine, path: &str) -> bool {
        let away = machine.at(&format!("away/{}", self.new_id()));
        let gone = fs::rename(machine.path(path), away).is_ok();
        if gone {
            let ids = self.empty_away(machine);
            self.say(machine, &format!("deleted {path} {ids:?}"));
        }
        gone
    }

    /// Saves a new file as editors do: writes it elsewhere, then renames it.
    fn save(&mut self, machine: &Machine, name: &str) {
        let path = machine.path(name);
        if path.parent().is_none_or(|above| fs::create_dir_all(above).is_err()) {
            return;
        }
        let id = self.new_id();
        let beside = machine.at(&format!("away/{id}"));
        create(&beside, id).expect("written");
        let is_dir = || fs::symlink_metadata(&path).is_ok_and(|meta| meta.is_dir());
        let placed = renameat_with(CWD, &beside, CWD, &path, RenameFlags::NOREPLACE).is_ok()
            || !is_dir() && renameat_with(CWD, &beside, CWD, &path, RenameFlags::EXCHANGE).is_ok();
        let replaced = self.empty_away(machine);
        if placed {
            self.record(machine, id, &format!("{name} over {replaced:?}"));
        }
    }

    /// Writes new content into an existing file.
    fn overwrite(&mut self, machine: &Machine, path: &str) {
        let Ok(mut file) = open(&machine.path(path)) else { return };
        let mut old = Vec::new();
        file.read_to_end(&mut old).expect("read");
        let id = self.new_id();
        self.removed.extend(id_of(&old));
        file.set_len(0).expect("cut");
        file.rewind().expect("a file");
        file.write_all(&content(id)).expect("written");
        self.in_place.insert(id);
        self.record(machine, id, &format!("{path} in place of {:?}", id_of(&old)));
    }

    /// Saves a file under a name of its own, in a directory that random changes do not reach.
    pub fn save_keepsake(&mut self, machine: &Machine, dir: &str) -> (String, Id) {
        let id = self.new_id();
        let path = format!("{dir}/{id}");
        // The daemon removes a directory that other members have emptied.
        let written = (0..3).any(|_| {
            fs::create_dir_all(machine.path(dir)).is_ok()
                && create(&machine.path(&path), id).is_ok()
        });
        assert!(written, "{path} cannot be written");
        self.in_place.insert(id);
        self.keepsakes.insert(path.clone(), id);
        self.record(machine, id, &path);
        (path, id)
    }

    /// Follows the doomed files, and deletes those that have reached all machines.
    pub fn watch_keepsakes(&mut self, machines: &[Machine]) {
        let open = self.doomed.iter().filter(|(_, stage)| **stage != Stage::Buried);
        let open: Vec<(String, Stage)> = open.map(|(path, stage)| (path.clone(), *stage)).collect();
        for (path, stage) in open {
            let copies = machines.iter().filter(|machine| id_at(&machine.path(&path)).is_some());
            let next = match (stage, copies.count()) {
                (Stage::Saved, 3) => Stage::Everywhere,
                (Stage::Everywhere, 3) if self.rng.below(10) == 0 => {
                    let machine = &machines[self.rng.index(3)];
                    self.delete(machine, &path);
                    Stage::Deleted
                }
                (Stage::Deleted, 0) => Stage::Buried,
                _ => stage,
            };
            self.doomed.insert(path, next);
        }
    }

    /// A backup may have a file that no index in it knows. If both come back, that file is rightly new.
    pub fn backed_up(&mut self) {
        self.doomed.retain(|_, stage| *stage != Stage::Saved);
    }

    /// After a rollback, a file may be missing although its deletion was never published.
    pub fn rolled_back(&mut self) {
        self.doomed.retain(|_, stage| *stage != Stage::Deleted);
    }

    /// Deletes surplus conflict copies: of all files if `thoroughly`, and otherwise where they are piling up.
    pub fn delete_conflict_copies(&mut self, machine: &Machine, thoroughly: bool) {
        let families = conflict_copies(machine).into_values();
        for copies in families.filter(|copies| thoroughly || copies.len() > 2 * COPIES_TOLERATED) {
            for copy in copies.iter().skip(COPIES_TOLERATED) {
                self.delete(machine, copy);
            }
        }
    }

    /// Makes a random change in the folder.
    pub fn change(&mut self, machine: &Machine) {
        let name = self.path();
        let other = self.path();
        let through_link = || {
            let above =
                [&name, &other].into_iter().flat_map(|path| Path::new(path).ancestors().skip(1));
            above.into_iter().any(|above| machine.path("").join(above).is_symlink())
        };
        if through_link() {
            return;
        }
        self.change_at(machine, &name, &other);
        if through_link() {
            // A link has arrived at the same moment, so it may have been this person who followed it.
            let away = machine.at(&format!("away/{}", self.new_id()));
            fs::rename(machine.at("outside"), away).expect("renamed");
            fs::create_dir(machine.at("outside")).expect("made");
            self.empty_away(machine);
        }
    }

    fn change_at(&mut self, machine: &Machine, name: &str, other: &str) {
        let path = machine.path(name);
        match self.rng.below(100) {
            0..36 => self.save(machine, name),
            36 => drop(self.save_keepsake(machine, "kept")),
            37 => drop(self.save_keepsake(machine, VOLUME)),
            38..40 => {
                let (path, _) = self.save_keepsake(machine, "doomed");
                self.keepsakes.remove(&path);
                self.doomed.insert(path, Stage::Saved);
            }
            40..50 => self.overwrite(machine, name),
            50..62 => drop(self.delete(machine, name)),
            62..76 => {
                // Nothing is renamed if `path` does not exist, or if something is in the way at `other`.
                let target = machine.path(other);
                if let Some(above) = target.parent()
                    && fs::create_dir_all(above).is_ok()
                    && renameat_with(CWD, &path, CWD, &target, RenameFlags::NOREPLACE).is_ok()
                {
                    self.say(machine, &format!("renamed {name} to {other}"));
                }
            }
            76..84 => {
                // A file becomes a directory, or a directory a file.
                let was_dir = path.is_dir();
                if self.delete(machine, name) {
                    let inside = format!("{name}/{}", self.name());
                    self.save(machine, if was_dir { name } else { &inside });
                }
            }
            // Windows has no modes, and its users make no links.
            84..89 | 93..96 if machine.windows.is_some() => {}
            84..89 => {
                let mode = [0o600, 0o700][self.rng.index(2)];
                if let Ok(file) = open(&path) {
                    file.set_permissions(fs::Permissions::from_mode(mode)).expect("set");
                    self.say(machine, &format!("mode {mode:o} {name}"));
                }
            }
            89..93 => {
                let date = Duration::from_millis(self.rng.below(2_000_000_000_000));
                if let Ok(file) = open(&path) {
                    file.set_modified(SystemTime::UNIX_EPOCH + date).expect("set");
                    self.say(machine, &format!("date {date:?} {name}"));
                }
            }
            93..96 => {
                let target = "../".repeat(name.split('/').count()) + "outside";
                if symlink(target, &path).is_ok() {
                    self.say(machine, &format!("link {name}"));
                }
            }
            _ => {
                if fs::create_dir_all(&path).is_ok() {
                    self.say(machine, &format!("directory {name}"));
                }
            }
        }
    }
}

/// Removes a file or directory, and reports each content in it. The daemon may still have a
/// directory open, and add or replace files. So each entry is examined only after it was moved out.
fn remove_tree(path: &Path, report: &mut dyn FnMut(Id)) {
    if !path.symlink_metadata().expect("it is there").is_dir() {
        id_at(path).into_iter().for_each(report);
        return fs::remove_file(path).expect("removed");
    }
    let taken = PathBuf::from(format!("{}+", path.display()));
    while let Err(error) = fs::remove_dir(path) {
        assert_eq!(error.kind(), ErrorKind::DirectoryNotEmpty);
        for entry in fs::read_dir(path).expect("listed") {
            match fs::rename(entry.expect("listed").path(), &taken) {
                Ok(()) => remove_tree(&taken, report),
                Err(error) => assert_eq!(error.kind(), ErrorKind::NotFound),
            }
        }
    }
}

/// Writes a file that only its owner may read.
fn create(path: &Path, id: Id) -> std::io::Result<()> {
    File::options().write(true).create_new(true).mode(0o600).open(path)?.write_all(&content(id))
}

/// Opens a regular file for reading and writing.
fn open(path: &Path) -> std::io::Result<File> {
    let no_follow = OFlags::NOFOLLOW.bits().cast_signed();
    File::options().read(true).write(true).custom_flags(no_follow).open(path)
}

#[test]
fn a_file_that_arrives_in_a_directory_during_its_removal_counts_as_removed() {
    let home = tempfile::tempdir().unwrap();
    let at = |path| home.path().join(path);
    fs::create_dir_all(at("away/photos")).unwrap();
    create(&at("away/photos/old"), 1).unwrap();
    create(&at("staged"), 2).unwrap();
    let mut held_open = Some(File::open(at("away/photos")).unwrap());
    let mut removed = Vec::new();
    remove_tree(&at("away"), &mut |id| {
        removed.push(id);
        if let Some(dir) = held_open.take() {
            renameat_with(CWD, at("staged"), dir, "new", RenameFlags::NOREPLACE).unwrap();
        }
    });
    assert_eq!((removed, fs::read_dir(&home).unwrap().count()), (vec![1, 2], 0));
}
