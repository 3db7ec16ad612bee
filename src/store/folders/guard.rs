//! Establishes the conditions under which a folder may be read and written: that its root is the indexed one, and what
//! is left out.

mod contents;
mod ignored;
mod kept;
mod marking;
mod own;
mod record;
mod repositories;
mod rules;
mod tracked;

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use kith_folders::anchors::{Anchors, DirectoryIdentity};
use kith_folders::filter::{
    Filter, Ignoring, Marks, RULES_FILE, RuleFiles, RuleTree, RuleVersions,
};
use kith_folders::git::GitDirs;
use kith_folders::scan::ScanConditions;
use kith_folders::status::{PATHS_SHOWN, StopReason};
use kith_folders::{FolderId, OWN_DIRECTORY};
use kith_os::{Dir, FileSystem, Meta, canonical, is_gone, unless_gone};
use serde::{Deserialize, Serialize};

pub(super) use self::marking::{entry_mark, file_mark};
pub(super) use self::record::recorded_privacy;
pub(super) use self::rules::{Covered, Replaced, link_to_rules};
use super::site::Site;
use super::tables::{Item, Tables};
use crate::database::{DbError, encode};
use crate::{boot_ms, paths, unix_ms};

/// The file in [`OWN_DIRECTORY`] that says which folder this is. Without it, the root counts as missing.
pub(super) const MARKER: &[u8] = b"folder";
/// The file in [`OWN_DIRECTORY`] with a number that grows with each change. In a restored backup it is too low.
const GENERATION: &[u8] = b"generation";
/// The file in [`OWN_DIRECTORY`] with a number that grows whenever paths are excluded or become ignored. If the saved
/// one is lower, the state was rolled back, and lists files that the user may have deleted only for this machine.
const EXCLUSIONS: &[u8] = b"exclusions";
/// Up to this many marks are saved with each change.
const MARKS_SAVED_AT_ONCE: usize = 1_024;

/// The part of a [`Guard`] that is saved.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Saved {
    pub anchors: Anchors,
    /// Paths that were ignored here until another member changed the rules, or their file went missing, and
    /// private files that were renamed.
    pub withheld: BTreeSet<String>,
    /// The root's part of [`Privacy::files`] as releases up to 0.6 saved it: the replaced texts and
    /// the last one. They are only read.
    replaced_rules: Vec<Vec<u8>>,
    last_rules: Vec<u8>,
    /// The highest number that [`EXCLUSIONS`] has had.
    exclusions: u64,
}

/// The part of a [`Guard`] that is saved apart from [`Saved`], and repeated in the folder.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Privacy {
    /// Grows with each change. If the record in the folder has a higher one, the state was rolled back.
    serial: u64,
    pub ignoring: Ignoring,
    files: RuleFiles,
    marks: Marks,
}

impl Privacy {
    pub fn load(tables: &Tables, id: &FolderId) -> Result<Privacy, DbError> {
        Ok(tables.item(id, Item::Privacy)?.unwrap_or_default())
    }

    pub fn of_new_folder() -> Privacy {
        let mut privacy = Privacy::default();
        privacy.ignoring.litter = true;
        privacy.files.surveyed = true;
        privacy
    }
}

/// What is known about the root and the rules of a folder.
#[derive(Debug, Default)]
pub(super) struct Guard {
    pub saved: Saved,
    pub privacy: Privacy,
    /// Whether `saved` is newer than the database.
    dirty: bool,
    /// Whether `privacy` is newer than the database.
    privacy_dirty: bool,
    /// Whether only its marks are.
    are_marks_unsaved: bool,
    /// When it was last saved, on the clock of [`boot_ms`].
    privacy_saved_ms: u64,
    sweep: ignored::Sweep,
    /// Whether the database is newer than the record in the folder.
    unrecorded: bool,
    /// Whether the record was compared with the state since the root was last missing.
    compared: bool,
    /// Whether the anchors have changed since the conditions were made.
    observed: bool,
    /// Whether the filter may have changed since the conditions were made.
    filter_changed: bool,
    /// Whether the root's rules were read. There are no conditions before that.
    inspected: bool,
    /// The rules with which the withheld paths were last compared.
    compared_rules: RuleTree,
    generation: u64,
    loss: Option<own::Loss>,
    private: BTreeSet<String>,
    /// State directories of any kith daemon that scans have come across.
    found_private: BTreeSet<String>,
    tracked: tracked::Tracked,
    unknown_repositories: BTreeSet<String>,
    /// See [`Item::SyncsRecords`].
    syncs_records: bool,
    conditions: Arc<ScanConditions>,
}

impl Guard {
    pub fn load(tables: &Tables, id: &FolderId) -> Result<Guard, DbError> {
        let mut saved: Saved = tables.item(id, Item::Guard)?.unwrap_or_default();
        let mut privacy = Privacy::load(tables, id)?;
        let last = std::mem::take(&mut saved.last_rules);
        let replaced = std::mem::take(&mut saved.replaced_rules);
        let has_root_texts = !last.is_empty() || !replaced.is_empty();
        if has_root_texts {
            privacy.files.set_root_texts(&last, &replaced);
        }
        Ok(Guard {
            saved,
            privacy,
            privacy_dirty: has_root_texts,
            generation: tables.item(id, Item::Generation)?.unwrap_or(0),
            syncs_records: tables.item(id, Item::SyncsRecords)?.unwrap_or(false),
            tracked: tracked::Tracked::load(tables, id)?,
            ..Guard::default()
        })
    }

    pub fn conditions(&self) -> Arc<ScanConditions> {
        Arc::clone(&self.conditions)
    }

    /// Whether the filter is going to change even if the rules do not.
    pub fn is_lingering(&self) -> bool {
        self.privacy.files.is_lingering()
    }

    /// All marks are saved together, and a build may add some with each scan. So many marks wait a
    /// millisecond each.
    fn are_marks_due(&self) -> bool {
        let marks = self.privacy.marks.len();
        marks <= MARKS_SAVED_AT_ONCE || boot_ms() - self.privacy_saved_ms >= marks as u64
    }

    fn privacy_changed(&mut self) {
        self.privacy_dirty = true;
        self.filter_changed = true;
    }
}

/// The identity of a directory, as far as its file system keeps one.
pub(super) fn identity(meta: &Meta, file_system: FileSystem) -> DirectoryIdentity {
    match file_system {
        FileSystem::Native => {
            DirectoryIdentity { inode: Some(meta.inode), created_ns: meta.created_ns }
        }
        FileSystem::Remote | FileSystem::Foreign => DirectoryIdentity::default(),
    }
}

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

/// When the folder in a directory was last synced, in Unix milliseconds; 0 if it has none.
pub(super) fn last_synced_ms(root: &Dir) -> io::Result<u64> {
    read_number(&root.child(OWN_DIRECTORY.as_bytes())?, GENERATION)
}

fn read_number(own: &Dir, name: &[u8]) -> io::Result<u64> {
    let text = unless_gone(own.open_file(name).and_then(|file| file.read_at_most(32)))?
        .unwrap_or_default();
    Ok(std::str::from_utf8(&text).ok().and_then(|text| text.trim().parse().ok()).unwrap_or(0))
}

fn write_number(own: &Dir, name: &[u8], number: u64) -> io::Result<()> {
    let file = unless_gone(own.open_writable(name))?.map_or_else(|| own.create_file(name), Ok)?;
    file.write_at(format!("{number:020}\n").as_bytes(), 0)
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

fn disk_stop(error: io::Error) -> StopReason {
    if is_gone(&error) { StopReason::RootMissing } else { StopReason::Disk(error.to_string()) }
}

impl Site {
    /// Opens the root if it has this folder's marker.
    pub fn open_marked(&self) -> Result<Dir, StopReason> {
        let root = self.open_root().map_err(disk_stop)?;
        let is_there = match self.detached {
            // Without a marker, only its emptiness shows that it is a bare mount point.
            Some(_) => !root.is_empty().map_err(disk_stop)?,
            None => read_marker(&root).map_err(disk_stop)? == Some(marker_text(&self.id)),
        };
        if is_there { Ok(root) } else { Err(StopReason::RootMissing) }
    }

    /// Opens the root, compares it with the anchors and reads the rules.
    pub fn inspect(&self) -> Result<(Dir, Arc<ScanConditions>), StopReason> {
        let guard = &mut *self.guard.lock();
        let root = self.open_marked().inspect_err(|_| guard.compared = false)?;
        self.observe_root(guard, &root).map_err(disk_stop)?;
        self.observe_rule_file(guard, Some(&root), RULES_FILE)
            .map_err(|error| StopReason::Rules(error.to_string()))?;
        if guard.privacy.files.expire(boot_ms()) {
            guard.privacy_changed();
            guard.tracked.forget_readings("");
        }
        if !std::mem::replace(&mut guard.inspected, true) {
            guard.private = self.private_paths();
            guard.filter_changed = true;
        }
        self.publish(guard);
        Ok((root, guard.conditions()))
    }

    /// Returns the generation on the disk.
    fn observe_root(&self, guard: &mut Guard, root: &Dir) -> io::Result<u64> {
        let identity = identity(&root.meta()?, root.file_system()?);
        let own = self.own_of(root)?;
        if !guard.compared {
            self.compare_record(guard, &own)?;
            guard.compared = true;
            // On a full disk, it could not be created when files are to be freed.
            if unless_gone(own.stat(EXCLUSIONS))?.is_none()
                && let Err(error) = write_number(&own, EXCLUSIONS, guard.saved.exclusions)
            {
                log::debug!("cannot count exclusions in {}: {error}", self.root.display());
            }
            if let Err(error) = own::hide_from_git(&own) {
                log::debug!("git may list {OWN_DIRECTORY} in {}: {error}", self.root.display());
            }
        }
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
        let mut guard = self.guard.lock();
        let root = self.open_marked().map_err(|_| io::Error::from(io::ErrorKind::NotFound))?;
        // The clock only helps to tell two restored backups apart.
        let generation = self.observe_root(&mut guard, &root)?.saturating_add(1).max(unix_ms());
        self.publish(&mut guard);
        if guard.dirty {
            return Err(io::Error::other("the state of the folder's root is not saved"));
        }
        write_number(&self.own_of(&root)?, GENERATION, generation)?;
        guard.generation = generation;
        Ok(generation)
    }

    /// Notes in the folder itself that paths stop being synced. A missing root has no files to delete.
    pub fn count_exclusion(&self) {
        let mut guard = self.guard.lock();
        let Ok(root) = self.open_marked() else { return };
        let counted = self.observe_root(&mut guard, &root).and_then(|_| {
            guard.saved.exclusions = guard.saved.exclusions.saturating_add(1);
            guard.dirty = true;
            self.publish(&mut guard);
            write_number(&self.own_of(&root)?, EXCLUSIONS, guard.saved.exclusions)
        });
        // The user may be leaving the paths out because the disk is full.
        if let Err(error) = counted {
            log::warn!("cannot record the exclusion in {}: {error}", self.root.display());
        }
    }

    /// Makes sure that a rollback of the state is noticed, before excluded files are removed.
    pub fn secure_exclusions(&self) -> io::Result<()> {
        let guard = self.guard.lock();
        let root = self.open_marked().map_err(|stop| io::Error::other(stop.to_string()))?;
        let own = self.own_of(&root)?;
        if read_number(&own, EXCLUSIONS)? < guard.saved.exclusions {
            write_number(&own, EXCLUSIONS, guard.saved.exclusions)?;
        }
        own.open_writable(EXCLUSIONS)?.sync()?;
        own.sync()
    }

    /// Saves what has changed, and makes new conditions if they differ.
    fn publish(&self, guard: &mut Guard) {
        // A directory is unverified at once. After a crash, the next start finds the cause again.
        if let Err(error) = self.save_guard(guard) {
            log::debug!("{error}");
        }
        self.update_conditions(guard);
    }

    fn save_guard(&self, guard: &mut Guard) -> Result<(), DbError> {
        guard.privacy_dirty |= guard.are_marks_unsaved && guard.are_marks_due();
        guard.dirty |= guard.observed || guard.privacy_dirty;
        if guard.privacy_dirty {
            self.prune_marks(guard);
            if guard.compared {
                guard.privacy.serial = guard.privacy.serial.saturating_add(1).max(unix_ms());
            }
            // Paths are saved as withheld together with the end of the rules that covered them.
            let items =
                [(Item::Guard, encode(&guard.saved)), (Item::Privacy, encode(&guard.privacy))];
            self.tables().put_items(&self.id, &items)?;
            (guard.privacy_dirty, guard.are_marks_unsaved) = (false, false);
            guard.privacy_saved_ms = boot_ms();
            guard.unrecorded = true;
        } else if guard.dirty {
            self.tables().put_item(&self.id, Item::Guard, &guard.saved)?;
        }
        guard.dirty = false;
        guard.tracked.save(self.tables(), &self.id)?;
        if guard.unrecorded && guard.compared {
            match self.write_record(guard) {
                Ok(()) => guard.unrecorded = false,
                Err(error) => {
                    log::debug!(
                        "cannot record the private paths in {}: {error}",
                        self.root.display()
                    )
                }
            }
        }
        Ok(())
    }

    /// Makes new conditions if they differ.
    fn update_conditions(&self, guard: &mut Guard) {
        if !guard.inspected {
            return;
        }
        let mut changed = std::mem::take(&mut guard.observed) || guard.conditions.epoch == 0;
        let mut filter = Arc::clone(&guard.conditions.filter);
        if std::mem::take(&mut guard.filter_changed) {
            let new = self.filter(guard, RuleVersions::Lingering);
            if new != *filter {
                filter = Arc::new(new);
                changed = true;
            }
            *self.ignoring.lock() = guard.privacy.ignoring;
            *self.withheld.lock() =
                guard.saved.withheld.iter().take(PATHS_SHOWN).cloned().collect();
        }
        if changed {
            let unverified = guard.saved.anchors.unverified();
            guard.conditions = Arc::new(ScanConditions {
                epoch: guard.conditions.epoch + 1,
                filter,
                unverified,
                unknown_repositories: guard.unknown_repositories.clone(),
            });
        }
    }

    fn filter(&self, guard: &Guard, versions: RuleVersions) -> Filter {
        Filter {
            rules: guard.privacy.files.tree(versions),
            ignoring: guard.privacy.ignoring,
            selection: self.options.lock().selection.without(&guard.saved.withheld),
            private: guard.private.union(&guard.found_private).cloned().collect(),
            tracked: guard.tracked.synced.clone(),
            git: GitDirs::clone(&self.git()),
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
        change: impl FnOnce(&mut Anchors, &ScanConditions) -> bool,
    ) -> Arc<ScanConditions> {
        let guard = &mut *self.guard.lock();
        if change(&mut guard.saved.anchors, &guard.conditions) {
            guard.observed = true;
            self.publish(guard);
        }
        guard.conditions()
    }

    /// Leaves out a state directory that a scan has come across.
    pub fn keep_private(&self, path: &str) {
        let mut guard = self.guard.lock();
        if guard.found_private.insert(path.to_ascii_lowercase()) {
            guard.filter_changed = true;
            self.publish(&mut guard);
        }
    }

    /// Changes what is kept private. Nothing changes unless it is saved.
    fn change_privacy(
        &self,
        guard: &mut Guard,
        change: impl FnOnce(&mut Guard),
    ) -> Result<(), DbError> {
        let before = (guard.saved.withheld.clone(), guard.privacy.clone());
        change(guard);
        guard.privacy_changed();
        let saved = self.save_guard(guard);
        if saved.is_err() {
            (guard.saved.withheld, guard.privacy) = before;
        }
        self.update_conditions(guard);
        saved
    }

    /// Follows the options, in which these paths were just excluded.
    pub fn follow_selection(
        &self,
        excluded: &BTreeSet<String>,
    ) -> Result<Arc<ScanConditions>, DbError> {
        let guard = &mut *self.guard.lock();
        self.change_privacy(guard, |guard| {
            excluded.iter().for_each(|path| self.mark(guard, path))
        })?;
        Ok(guard.conditions())
    }

    /// Follows the options, in which these paths were just included. Nothing there stays private.
    pub fn follow_inclusion(
        &self,
        paths: &BTreeSet<String>,
    ) -> Result<Arc<ScanConditions>, DbError> {
        let guard = &mut *self.guard.lock();
        self.change_privacy(guard, |guard| {
            guard.saved.withheld.retain(|other| !paths.contains(other));
            self.release_marks(guard);
            guard.tracked.forget_readings("");
        })?;
        Ok(guard.conditions())
    }

    /// Changes what is ignored besides the rules.
    pub fn set_ignoring(
        &self,
        change: impl FnOnce(&mut Ignoring),
    ) -> Result<Arc<ScanConditions>, DbError> {
        let guard = &mut *self.guard.lock();
        self.change_privacy(guard, |Guard { privacy, tracked, .. }| {
            let followed_git = privacy.ignoring.gitignore;
            change(&mut privacy.ignoring);
            tracked.forget_readings("");
            if followed_git && !privacy.ignoring.gitignore {
                privacy.files.drop_git();
            }
        })?;
        *self.ignoring.lock() = guard.privacy.ignoring;
        Ok(guard.conditions())
    }

    /// Follows another member's choice whether git's rules apply. What they have ignored here stays.
    pub fn follow_gitignore(&self, applies: bool) -> Result<Arc<ScanConditions>, DbError> {
        let guard = &mut *self.guard.lock();
        self.change_privacy(guard, |Guard { privacy, tracked, .. }| {
            privacy.ignoring.gitignore = applies;
            tracked.forget_readings("");
            if !applies {
                privacy.files.replace_git();
            }
        })?;
        *self.ignoring.lock() = guard.privacy.ignoring;
        Ok(guard.conditions())
    }
}
