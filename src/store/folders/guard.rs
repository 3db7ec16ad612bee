//! Establishes the conditions under which a folder may be read and written: that its root is the indexed one, and what
//! is left out.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};

use super::site::{Site, descend, locked};
use super::tables::{Item, Tables};
use crate::folders::anchors::{Anchors, Identity};
use crate::folders::filter::{Filter, RULES_BYTES_MAX, RULES_FILE, Rules};
use crate::folders::scan::Conditions;
use crate::folders::status::{PATHS_SHOWN, Stop};
use crate::folders::{FolderId, OWN_DIRECTORY};
use crate::os::{Dir, FileSystem, FileType, Meta, canonical, is_gone, unless_gone};
use crate::pieces::names::{check_path, portable_path, real};
use crate::store::database::DbError;
use crate::store::paths;
use crate::store::pieces::place::split;
use crate::store::unix_ms;

/// The file in [`OWN_DIRECTORY`] that says which folder this is. Without it, the root counts as missing.
pub(super) const MARKER: &[u8] = b"folder";
/// The file in [`OWN_DIRECTORY`] with a number that grows with each change. In a restored backup it is too low.
const GENERATION: &[u8] = b"generation";
/// The file in [`OWN_DIRECTORY`] with a number that grows with each exclusion. If the saved one is lower, the state was
/// rolled back and has lost an exclusion, whose files the user may have deleted.
const EXCLUSIONS: &[u8] = b"exclusions";
/// Old rules still apply for this long, because an editor may empty or remove the file while it saves it.
const RULES_LINGER: Duration = Duration::from_secs(2);
/// Maximum number of withheld paths. If there are more, the rules that covered them stay in force instead.
const WITHHELD_MAX: usize = 1 << 16;
/// Maximum number of replaced versions of the rules that are still in force.
const REPLACED_RULES_MAX: usize = 64;

/// The part of a [`Guard`] that is saved.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Saved {
    pub anchors: Anchors,
    /// Paths that were ignored here until another member changed the rules, or their file went missing.
    pub withheld: BTreeSet<String>,
    /// Rules that another member has replaced. They apply until a full scan has turned them into withheld paths.
    replaced_rules: Vec<Vec<u8>>,
    /// The text that the rules had last. If their file goes missing, it counts as replaced.
    last_rules: Vec<u8>,
    /// The highest number that [`EXCLUSIONS`] has had.
    exclusions: u64,
}

/// What is known about the root and the rules of a folder.
#[derive(Debug, Default)]
pub(super) struct Guard {
    pub saved: Saved,
    /// Whether `saved` is newer than the database.
    dirty: bool,
    /// Whether the anchors have changed since the conditions were made.
    observed: bool,
    generation: u64,
    /// The text of the rules; none before it is read.
    text: Option<Vec<u8>>,
    rules: Rules,
    /// The file that [`RULES_FILE`] links to, if it is a link.
    rules_target: Option<String>,
    /// Earlier rules, and when they were last replaced.
    lingering: Option<(Vec<Rules>, Instant)>,
    private: BTreeSet<String>,
    /// State directories of any kith daemon that scans have come across.
    found_private: BTreeSet<String>,
    conditions: Arc<Conditions>,
}

/// What a full scan needs to turn replaced rules into withheld paths.
#[derive(Debug)]
pub(super) struct Replaced {
    texts: Vec<Vec<u8>>,
    /// The filter without any earlier rules.
    pub current: Filter,
    pub rules: Vec<Rules>,
}

impl Guard {
    pub fn load(tables: &Tables, id: &FolderId) -> Result<Guard, DbError> {
        let saved = tables.item(id, Item::Guard)?.unwrap_or_default();
        Ok(Guard {
            saved,
            generation: tables.item(id, Item::Generation)?.unwrap_or(0),
            ..Guard::default()
        })
    }

    pub fn conditions(&self) -> Arc<Conditions> {
        Arc::clone(&self.conditions)
    }

    /// Whether changing this path changes the rules.
    pub fn holds_rules(&self, path: &str) -> bool {
        path == RULES_FILE || self.rules_target.as_deref() == Some(path)
    }

    /// Whether the filter is going to change even if the rules do not.
    pub fn is_lingering(&self) -> bool {
        self.lingering.is_some()
    }

    fn replaced_rules(&self) -> Vec<Rules> {
        // These texts were in force, so they can be read.
        self.saved.replaced_rules.iter().filter_map(|text| Rules::parse(text).ok()).collect()
    }

    /// Takes the rules as they are on the disk; none if their file is missing. Returns whether the filter must be rebuilt.
    fn follow_rules(&mut self, text: Option<Vec<u8>>) -> Result<bool, Stop> {
        let missing = text.is_none();
        let changed = self.follow_text(text.unwrap_or_default())?;
        let saved = &mut self.saved;
        if missing && self.lingering.is_none() && !saved.last_rules.is_empty() {
            let last = std::mem::take(&mut saved.last_rules);
            if !saved.replaced_rules.contains(&last) {
                saved.replaced_rules.push(last);
            }
            self.dirty = true;
            return Ok(true);
        }
        if let Some(text) =
            self.text.as_ref().filter(|text| changed && !missing && **text != saved.last_rules)
        {
            saved.last_rules.clone_from(text);
            self.dirty = true;
        }
        Ok(changed)
    }

    fn follow_text(&mut self, text: Vec<u8>) -> Result<bool, Stop> {
        if self.text.as_ref() == Some(&text) {
            return Ok(self
                .lingering
                .take_if(|(_, since)| since.elapsed() >= RULES_LINGER)
                .is_some());
        }
        let rules = Rules::parse(&text).map_err(|why| Stop::Rules(why.to_string()))?;
        let old = std::mem::replace(&mut self.rules, rules);
        let mut earlier = self.lingering.take().map(|(earlier, _)| earlier).unwrap_or_default();
        if old != Rules::default() && !earlier.contains(&old) && earlier.len() < REPLACED_RULES_MAX
        {
            earlier.push(old);
        }
        self.lingering = (!earlier.is_empty()).then(|| (earlier, Instant::now()));
        self.text = Some(text);
        Ok(true)
    }
}

/// The identity of a directory, as far as its file system keeps one.
pub(super) fn identity(meta: &Meta, file_system: FileSystem) -> Identity {
    match file_system {
        FileSystem::Native => Identity { inode: Some(meta.inode), created_ns: meta.created_ns },
        FileSystem::Remote | FileSystem::Foreign => Identity::default(),
    }
}

/// The text of the marker of a folder.
pub(super) fn marker_text(id: &FolderId) -> Vec<u8> {
    (data_encoding::HEXLOWER.encode(&id.0) + "\n").into_bytes()
}

/// The marker in a directory, if it has one.
pub(super) fn read_marker(root: &Dir) -> io::Result<Option<Vec<u8>>> {
    let file = root.child(OWN_DIRECTORY.as_bytes()).and_then(|own| own.open_file(MARKER));
    unless_gone(file.and_then(|file| file.read_at_most(64)))
}

/// Marks a directory that has no marker as a folder.
pub(super) fn write_marker(root: &Dir, id: &FolderId) -> io::Result<()> {
    let own = root.child_or_new(OWN_DIRECTORY.as_bytes(), true)?;
    let file = own.create_file(MARKER)?;
    let written = file
        .write_at(&marker_text(id), 0)
        .and_then(|()| file.sync())
        .and_then(|()| own.sync())
        .and_then(|()| root.sync());
    written.or_else(|error| own.remove_file(MARKER).and(Err(error)))
}

fn read_number(own: &Dir, name: &[u8]) -> io::Result<u64> {
    let text = unless_gone(own.open_file(name).and_then(|file| file.read_at_most(32)))?
        .unwrap_or_default();
    Ok(std::str::from_utf8(&text).ok().and_then(|text| text.trim().parse().ok()).unwrap_or(0))
}

fn write_number(root: &Dir, name: &[u8], number: u64) -> io::Result<()> {
    let own = root.child(OWN_DIRECTORY.as_bytes())?;
    let file = unless_gone(own.open_writable(name))?.map_or_else(|| own.create_file(name), Ok)?;
    file.write_at(format!("{number:020}\n").as_bytes(), 0)
}

/// The text of the rules, and the file that they link to. A link may only lead to a file in the folder.
fn read_rules(
    root: &Dir,
    reopen: impl Fn() -> io::Result<Dir>,
) -> io::Result<(Option<Vec<u8>>, Option<String>)> {
    let name = RULES_FILE.as_bytes();
    let (file, target) = match unless_gone(root.stat(name))? {
        None => return Ok((None, None)),
        Some(meta) if meta.kind == FileType::Link => {
            let target = link_to_rules(&root.read_link(name)?).ok_or_else(|| {
                io::Error::other("it is a symbolic link that points outside the folder")
            })?;
            let (above, name) = split(&target);
            (
                descend(reopen()?, above, None).and_then(|dir| dir.open_file(&real(name))),
                Some(target),
            )
        }
        Some(_) => (root.open_file(name), None),
    };
    match file {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok((None, target)),
        file => Ok((Some(file?.read_at_most(RULES_BYTES_MAX + 1)?), target)),
    }
}

/// The path in the folder that a link in its root leads to.
pub(super) fn link_to_rules(target: &[u8]) -> Option<String> {
    let target = portable_path(target.strip_prefix(b"./").unwrap_or(target)).ok()?;
    (check_path(&target).is_ok() && target != RULES_FILE && !Filter::default().is_private(&target))
        .then_some(target)
}

/// A path with the links in its existing part resolved.
pub(super) fn resolved(path: &Path) -> PathBuf {
    let existing = path
        .ancestors()
        .find_map(|above| Some((canonical(above).ok()?, path.strip_prefix(above).ok()?)));
    existing.map_or_else(
        || path.to_owned(),
        |(above, rest)| above.components().chain(rest.components()).collect(),
    )
}

fn disk_stop(error: io::Error) -> Stop {
    if is_gone(&error) { Stop::RootMissing } else { Stop::Disk(error.to_string()) }
}

impl Site {
    /// Opens the root if it has this folder's marker.
    pub fn open_marked(&self) -> Result<Dir, Stop> {
        let root = self.open_root().map_err(disk_stop)?;
        if read_marker(&root).map_err(disk_stop)? == Some(marker_text(&self.id)) {
            Ok(root)
        } else {
            Err(Stop::RootMissing)
        }
    }

    /// Opens the root, compares it with the anchors and reads the rules.
    pub fn inspect(&self) -> Result<(Dir, Arc<Conditions>), Stop> {
        let mut guard = locked(&self.guard);
        let root = self.open_marked()?;
        self.observe_root(&mut guard, &root).map_err(disk_stop)?;
        let (text, target) = read_rules(&root, || self.open_root())
            .map_err(|error| Stop::Rules(error.to_string()))?;
        guard.rules_target = target;
        if guard.text.is_none() {
            guard.private = self.private_paths();
        }
        let changed = guard.follow_rules(text)?;
        self.publish(&mut guard, changed);
        Ok((root, guard.conditions()))
    }

    /// Returns the generation on the disk.
    fn observe_root(&self, guard: &mut Guard, root: &Dir) -> io::Result<u64> {
        let identity = identity(&root.meta()?, root.file_system()?);
        let own = root.child(OWN_DIRECTORY.as_bytes())?;
        let (generation, exclusions) =
            (read_number(&own, GENERATION)?, read_number(&own, EXCLUSIONS)?);
        let saved = &mut guard.saved;
        let forgotten = exclusions > saved.exclusions && saved.anchors != Anchors::default();
        saved.exclusions = saved.exclusions.max(exclusions);
        guard.observed |=
            saved.anchors.observe_root(identity, forgotten || generation < guard.generation);
        guard.generation = generation;
        Ok(generation)
    }

    /// Raises the generation on the disk, and returns it. The file is not synced: after a loss of power the folder may
    /// look restored, which only holds changes.
    pub fn advance_generation(&self) -> io::Result<u64> {
        let mut guard = locked(&self.guard);
        let root = self.open_marked().map_err(|_| io::Error::from(io::ErrorKind::NotFound))?;
        // The clock only helps to tell two restored backups apart.
        let generation = self.observe_root(&mut guard, &root)?.saturating_add(1).max(unix_ms());
        self.publish(&mut guard, false);
        if guard.dirty {
            return Err(io::Error::other("the state of the folder's root is not saved"));
        }
        write_number(&root, GENERATION, generation)?;
        guard.generation = generation;
        Ok(generation)
    }

    /// Notes in the folder itself that a path is about to be excluded. A missing root has no files to delete.
    pub fn count_exclusion(&self) -> io::Result<()> {
        let mut guard = locked(&self.guard);
        let Ok(root) = self.open_marked() else { return Ok(()) };
        self.observe_root(&mut guard, &root)?;
        guard.saved.exclusions = guard.saved.exclusions.saturating_add(1);
        guard.dirty = true;
        self.publish(&mut guard, false);
        write_number(&root, EXCLUSIONS, guard.saved.exclusions)
    }

    /// Saves what has changed, and makes new conditions if they differ.
    fn publish(&self, guard: &mut Guard, filter_changed: bool) {
        guard.dirty |= guard.observed;
        if guard.dirty {
            // Doubts count at once. If they are lost, the next start finds their causes again.
            match self.tables().put_item(&self.id, Item::Guard, &guard.saved) {
                Ok(()) => guard.dirty = false,
                Err(error) => log::debug!("{error}"),
            }
        }
        if guard.text.is_none() {
            return;
        }
        let mut filter = Arc::clone(&guard.conditions.filter);
        if filter_changed {
            let mut new = self.current_filter(guard);
            new.rules.extend(guard.replaced_rules());
            new.rules.extend(guard.lingering.iter().flat_map(|(rules, _)| rules.clone()));
            filter = Arc::new(new);
            *locked(&self.withheld) =
                guard.saved.withheld.iter().take(PATHS_SHOWN).cloned().collect();
        }
        let doubts = guard.saved.anchors.doubts();
        if std::mem::take(&mut guard.observed)
            || guard.conditions.epoch == 0
            || filter_changed && filter != guard.conditions.filter
        {
            guard.conditions =
                Arc::new(Conditions { epoch: guard.conditions.epoch + 1, filter, doubts });
        }
    }

    fn current_filter(&self, guard: &Guard) -> Filter {
        Filter {
            rules: vec![guard.rules.clone()],
            excluded: locked(&self.options)
                .excluded
                .union(&guard.saved.withheld)
                .cloned()
                .collect(),
            private: guard.private.union(&guard.found_private).cloned().collect(),
        }
    }

    /// The paths of kith's own files in this folder, as they were named and with their links resolved.
    fn private_paths(&self) -> BTreeSet<String> {
        let roots = [self.root.clone(), resolved(&self.root)];
        let forms = self.shared.private.iter().flat_map(|path| {
            let link =
                path.parent().zip(path.file_name()).map(|(above, name)| resolved(above).join(name));
            [Some(path.clone()), link, Some(resolved(path))]
        });
        let inside = forms.flatten().flat_map(|path| {
            roots
                .iter()
                .filter_map(|root| paths::shared(path.strip_prefix(root).ok()?).ok())
                .collect::<Vec<String>>()
        });
        inside.map(|path| path.to_ascii_lowercase()).collect()
    }

    /// Changes the anchors. `change` returns whether it has changed anything.
    pub fn change_anchors(
        &self,
        change: impl FnOnce(&mut Anchors, &Conditions) -> bool,
    ) -> Arc<Conditions> {
        let guard = &mut *locked(&self.guard);
        if change(&mut guard.saved.anchors, &guard.conditions) {
            guard.observed = true;
            self.publish(guard, false);
        }
        guard.conditions()
    }

    /// Leaves out a state directory that a scan has come across.
    pub fn keep_private(&self, path: &str) {
        let mut guard = locked(&self.guard);
        if guard.found_private.insert(path.to_ascii_lowercase()) {
            self.publish(&mut guard, true);
        }
    }

    /// Changes withheld paths or replaced rules, and follows changed options. Nothing changes unless it is saved.
    pub fn change_filter(
        &self,
        change: impl FnOnce(&mut Saved),
    ) -> Result<Arc<Conditions>, DbError> {
        let mut guard = locked(&self.guard);
        let mut saved = guard.saved.clone();
        change(&mut saved);
        if saved != guard.saved {
            self.tables().put_item(&self.id, Item::Guard, &saved)?;
            guard.saved = saved;
        }
        self.publish(&mut guard, true);
        Ok(guard.conditions())
    }

    /// Keeps the present rules in force, because another member's change is about to replace them.
    pub fn retain_rules(&self) -> io::Result<()> {
        let text = locked(&self.guard).text.clone().unwrap_or_default();
        let mut full = false;
        let retained = self.change_filter(|saved| {
            saved.last_rules.clear();
            if !text.is_empty() && !saved.replaced_rules.contains(&text) {
                full = saved.replaced_rules.len() >= REPLACED_RULES_MAX;
                saved.replaced_rules.extend((!full).then_some(text));
            }
        });
        retained.map_err(io::Error::other)?;
        if full {
            Err(io::Error::other(
                "the ignore rules have changed too often since the last complete scan",
            ))
        } else {
            Ok(())
        }
    }

    /// The replaced rules, if there are any.
    pub fn replaced_rules(&self) -> Option<Replaced> {
        let guard = locked(&self.guard);
        let texts = guard.saved.replaced_rules.clone();
        (!texts.is_empty()).then(|| Replaced {
            texts,
            current: self.current_filter(&guard),
            rules: guard.replaced_rules(),
        })
    }

    /// Withholds the paths that only replaced rules covered, and drops those rules.
    pub fn withhold(
        &self,
        replaced: &Replaced,
        paths: Vec<String>,
    ) -> Result<Arc<Conditions>, DbError> {
        let unchanged = replaced.current.rules[..] == [locked(&self.guard).rules.clone()];
        self.change_filter(|saved| {
            if unchanged
                && saved.replaced_rules == replaced.texts
                && saved.withheld.len() + paths.len() <= WITHHELD_MAX
            {
                saved.withheld.extend(paths);
                saved.replaced_rules.clear();
            }
        })
    }
}
