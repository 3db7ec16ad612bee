//! The scanner compares a folder with its index. It first walks the directories and compares stamps, and then inspects
//! the paths that differ.

mod attributes;
mod directories;
mod git;
mod inspect;
mod lists;
mod lookalikes;
mod privacy;
mod rewrites;
mod unfreed;
mod unselected;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use kith_folders::attributes::{Attributes, ScannedAttributes};
use kith_folders::entry::Kind;
use kith_folders::event::Event;
use kith_folders::filter::{GIT_EXCLUDE_FILE, GIT_RULES_FILE, RULES_FILE, split_rules_path};
use kith_folders::git::GIT;
use kith_folders::index::{FolderPath, Row, Stamp, above};
use kith_folders::scan::{Found, ScanReport, ScanTarget, Scope, WatchReport};
use kith_folders::sqlite::database_of;
use kith_folders::status::{Polling, StopReason};
use kith_os::{FileType, Meta, is_gone, name, unless_gone};
use kith_pieces::names::{check_path, portable, real};
use parking_lot::Mutex;

use self::directories::must_inspect;
use self::inspect::{Inspector, Outcome};
use self::lists::{Stamps, Targets};
use self::lookalikes::Missed;
use self::privacy::Observed;
pub(super) use self::rewrites::Rewrites;
use super::applier::foreign;
use super::guard::{Covered, Replaced};
use super::root::{Place, Root, is_barred};
use super::site::Site;
use super::stamp::{CHANGED, DIRECTORY, stamp};
use crate::database::DbError;
use crate::paths;
use crate::pieces::place::split;

/// Maximum number of paths that are reported at once.
const BATCH: usize = 512;
/// The routine checks of all folders begin at the same time, and share one look at other processes.
const MAPS_SHARED_FOR: Duration = Duration::from_secs(20);
/// The system keeps these at the top of a disk, and lets no user read them.
const SYSTEM_DIRECTORIES: [&str; 7] = [
    "lost+found",
    "System Volume Information",
    ".DocumentRevisions-V100",
    ".Spotlight-V100",
    ".TemporaryItems",
    ".Trashes",
    ".fseventsd",
];

/// One scan of a folder.
pub(super) struct Scanner<'a> {
    root: Root<'a>,
    number: u64,
    send: &'a mut dyn FnMut(Event),
    /// The epoch of the conditions that were sent last.
    epoch: u64,
    /// The stamps that the index has for paths that the walk has not come across yet.
    unseen: Stamps,
    /// A full scan reads the index just ahead of the walk. This is the last path that it has read; none at the end.
    loaded: Result<Option<String>, DbError>,
    /// Paths to inspect, because they exist and differ or were asked for.
    changed: Targets,
    verify_all: bool,
    paced: &'a BTreeSet<FolderPath>,
    /// Rules that another member has replaced, and the paths that only they cover.
    replaced: Option<(Replaced, Covered)>,
    /// What the walk has read; none if no backup needs it.
    attributes: Option<ScannedAttributes>,
    report: ScanReport,
}

fn index_stop(error: DbError) -> StopReason {
    StopReason::Disk(error.to_string())
}

/// The stamp by which the walk knows a row. A directory whose deletion is pending is inspected, because it may be back
/// with files in it.
fn walked_stamp(row: &Row) -> Option<Stamp> {
    row.stamp.or((row.entry.kind == Kind::Directory).then_some(CHANGED))
}

impl<'a> Scanner<'a> {
    /// Scans, and sends `Attributes`, `Conditions` and `Found` events.
    pub fn run(
        site: &'a Site,
        number: u64,
        scope: Scope,
        paced: &'a BTreeSet<FolderPath>,
        reads_attributes: bool,
        send: &'a mut dyn FnMut(Event),
    ) -> Result<ScanReport, StopReason> {
        let applying = site.applying.lock();
        if scope == Scope::Probe {
            site.repair_marker().map_err(|error| StopReason::Disk(error.to_string()))?;
        }
        let root = Root::open(site)?;
        let replaced = site.replaced_rules().filter(|_| matches!(scope, Scope::Full { .. }));
        drop(applying);
        let first = root.conditions.clone();
        let mut scanner = Scanner {
            root,
            number,
            send,
            epoch: 0,
            paced,
            unseen: Stamps::default(),
            loaded: Ok(None),
            changed: Targets::default(),
            verify_all: matches!(scope, Scope::Full { verify: true } | Scope::Scrub(_)),
            replaced: replaced.map(|replaced| (replaced, Covered::new())),
            attributes: reads_attributes.then(ScannedAttributes::default),
            report: ScanReport::default(),
        };
        let defers_large = !matches!(scope, Scope::Large(_));
        let full = matches!(scope, Scope::Full { .. });
        if full {
            site.resolve_root();
            if let Some(Err(error)) = site.tables().directory().map(super::spare::keep) {
                log::debug!("the next scan sets space aside: {error}");
            }
            if site.recovered.get().is_none() {
                match super::freeing::recover_all(site) {
                    Ok(()) => _ = site.recovered.get_or_init(|| ()),
                    Err(error) => log::warn!(
                        "cannot finish an interrupted free in {}: {error}",
                        site.root.display()
                    ),
                }
            }
        }
        scanner.count_unfreed(&scope).map_err(index_stop)?;
        match scope {
            Scope::Probe => return Ok(ScanReport::default()),
            // One walk misses a private file that is moved to a directory that it has passed.
            Scope::Full { .. } if scanner.replaced.is_some() => {
                scanner.survey_all()?;
                scanner.survey_all()?;
            }
            Scope::Full { .. } => scanner.survey_all()?,
            Scope::Mapped => scanner.survey_unnoticed(MAPS_SHARED_FOR),
            Scope::Scrub(paths) => paths.iter().for_each(|path| scanner.add_changed(path)),
            Scope::Paths(targets) => scanner.survey(targets)?,
            Scope::Large(target) => scanner.survey(vec![target])?,
        }
        scanner.send_attributes();
        scanner.inspect_all(defers_large, full)?;
        site.vanished.lock().expire();
        let unaware = full && scanner.replaced.is_none();
        if full {
            site.skipped.end_scan();
            site.unselected.end_scan();
            scanner.withhold()?;
            scanner.note_private_paths();
            site.sync_new_records().map_err(index_stop)?;
        }
        scanner.report.has_omitted = site.skipped.has_missed();
        scanner.send(Vec::new())?;
        scanner.hide_withheld(full);
        let guard = site.guard.lock();
        // The walk has passed over the files that git's indexes have exempted since it began.
        scanner.report.rescan |= guard.is_lingering()
            || full && !guard.conditions().filter.tracked.is_subset(&first.filter.tracked);
        drop(guard);
        scanner.report.rescan |= unaware && site.replaced_rules().is_some();
        Ok(scanner.report)
    }

    fn site(&self) -> &'a Site {
        self.root.site
    }

    /// Checks the root and the rules once more, so that nothing is reported from a folder that has gone, or that a rule
    /// has come to cover during the scan.
    fn send(&mut self, found: Vec<(Found, Option<Box<Meta>>)>) -> Result<(), StopReason> {
        let mut found = self.screen(found);
        self.follow_indexes(&mut found);
        self.hold_private_objects(&mut found);
        let folder = self.site().id;
        let (_, conditions) = self.site().inspect()?;
        if std::mem::replace(&mut self.epoch, conditions.epoch) != conditions.epoch {
            (self.send)(Event::Conditions { folder, conditions });
        }
        if !found.is_empty() {
            (self.send)(Event::Found { folder, scan: self.number, found });
        }
        Ok(())
    }

    fn load_stamps(&mut self, directory: &str) -> Result<(), StopReason> {
        let site = self.site();
        let loaded = site.tables().visit_rows(&site.id, directory, |path, row| {
            if let Some(stamp) = walked_stamp(&row) {
                self.unseen.insert(path, stamp);
            }
        });
        loaded.map_err(index_stop)
    }

    /// Lets a full scan read the stamps up to a path, or all that are left.
    fn load_up_to(&mut self, path: Option<&str>) {
        let site = self.site();
        while let Ok(Some(last)) = &self.loaded
            && path.is_none_or(|path| last.as_str() < path)
        {
            self.loaded = site.tables().visit_page(&site.id, last, |path, row| {
                if let Some(stamp) = walked_stamp(row) {
                    self.unseen.insert(path, stamp);
                }
            });
        }
    }

    fn survey_all(&mut self) -> Result<(), StopReason> {
        self.site().skipped.begin_scan();
        self.site().unselected.begin_scan();
        self.loaded = Ok(Some(String::new()));
        if let Some(scanned) = &mut self.attributes {
            *scanned = ScannedAttributes::default();
            scanned.trees.insert("".into());
        }
        self.observe_known_rules("");
        self.walk(&self.root.top.clone());
        // The walk does this if it enters the repository.
        if self.root.conditions.filter.skips(GIT, true) {
            self.shield_history();
        }
        self.load_up_to(None);
        std::mem::replace(&mut self.loaded, Ok(None)).map_err(index_stop)?;
        self.survey_unnoticed(Duration::ZERO);
        Ok(())
    }

    /// Checks what changes without a notice: mounts, and files that are written through memory maps.
    /// `max_age` is for the list of those files.
    fn survey_unnoticed(&mut self, max_age: Duration) {
        let mounts = self.site().guard.lock().saved.anchors.mounts_within("");
        for mount in mounts {
            if self.root.conditions.filter.skips(&mount, true) {
                self.site().change_anchors(|anchors, _| anchors.forget_mount(&mount));
            } else if let Err(error) = self.root.place(&mount) {
                log::debug!("cannot enter {mount}: {error}");
            }
        }
        self.add_mapped(max_age);
    }

    fn survey(&mut self, targets: Vec<ScanTarget>) -> Result<(), StopReason> {
        let mut walked: BTreeSet<FolderPath> = BTreeSet::new();
        let mut observed = Observed::new();
        for ScanTarget { path, notice, force } in git::with_dependents(&self.site().git(), targets)
        {
            self.site().skipped.forget(&self.site().path(&path));
            self.site().unselected.forget(&self.site().path(&path));
            self.observe_git_file(&path);
            // Its directory may have been left alone until now.
            self.report.rescan |= self.is_rule_file(&path) || self.is_list_of_lenders(&path);
            if !above(&path).any(|above| walked.contains(above)) {
                // The failure is reported if the scan finds something there.
                let failed = |_: &mut Self, path: &str, error: &io::Error| {
                    log::debug!("the rules of {path} stay as they were: {error}")
                };
                if self.observe_way(&path, &mut observed, failed)
                    && let Err(error) = self.observe_path(&path)
                {
                    failed(self, &path, &error);
                }
                self.load_stamps(&path)?;
                self.note_target(&path);
                match self.root.place(&path) {
                    Ok(_) if self.root.conditions.filter.skips(&path, true) => {}
                    Ok(place) => self.walk(&place),
                    Err(error) if is_gone(&error) => {
                        self.site().shared.watcher.forget(&self.site().path(&path));
                        self.observe_known_rules(&path);
                        // Whether or not it has a row, its directory may be empty now.
                        self.unseen.insert(&path, self.unseen.get(&path).unwrap_or(CHANGED));
                    }
                    // The inspection reports what is wrong with a file.
                    Err(error) => self.leave_alone(&path, &error),
                }
                walked.insert(path.clone());
            }
            if log::log_enabled!(log::Level::Debug)
                && self.root.conditions.filter.skips(&path, false)
            {
                log::debug!(
                    "{}: {path:?} is ignored, excluded or private, so it is not scanned",
                    self.site().folder.name
                );
            }
            self.report_unselected(&path);
            self.changed.insert(&path, (notice, force));
            self.add_database_of(&path);
        }
        Ok(())
    }

    fn is_rule_file(&self, path: &str) -> bool {
        let (above, name) = split_rules_path(path);
        let filter = &self.root.conditions.filter;
        let applies = name == RULES_FILE && !above.is_empty()
            || matches!(name, GIT_RULES_FILE | GIT_EXCLUDE_FILE) && filter.ignoring.gitignore;
        applies && !filter.skips(above, true)
    }

    /// Writes through a memory map change neither the stamp nor cause a notice.
    fn add_mapped(&mut self, max_age: Duration) {
        let mapped = self.site().shared.mapped.below(&self.site().root, max_age);
        for path in mapped
            .iter()
            .filter_map(|file| paths::shared(file).ok())
            .filter(|path| check_path(path).is_ok())
        {
            self.changed.insert(&path, (WatchReport { verify: true, finished: false }, false));
        }
    }

    /// Nothing at or below a path that cannot be read counts as missing.
    fn leave_alone(&mut self, path: &str, error: &io::Error) {
        // In the order of paths, `0` follows `/`.
        self.load_up_to((!path.is_empty()).then(|| format!("{path}0")).as_deref());
        self.unseen.remove_within(path);
        self.note_unseen(path);
        if !is_barred(error) {
            self.report.unreadable.push(path.into());
            let is_ignored = !path.is_empty() && self.root.conditions.filter.skips(path, true);
            if is_ignored || SYSTEM_DIRECTORIES.contains(&split(path).1) {
                self.site().skipped.add_harmless(self.site().path(path), error);
            } else {
                self.site().skipped.add(self.site().path(path), error);
                self.report.add_error(path, error);
            }
        }
    }

    /// Compares everything below a directory with the index. The depth is bounded by the rules for paths.
    fn walk(&mut self, place: &Place) {
        let site = self.site();
        // The watch comes first, so a new file is either listed or reported.
        if site
            .shared
            .watcher
            .watch(&site.path(&place.path), place.path.is_empty())
            .is_err_and(|error| !is_gone(&error))
        {
            self.polls(Polling::WatchLimit);
        }
        if !place.abilities.notifies {
            self.polls(Polling::FileSystem);
        }
        let mut names = match place.dir.list() {
            Ok(names) => names,
            Err(error) if is_gone(&error) => return,
            Err(error) => return self.leave_alone(&place.path, &error),
        };
        // Rules that were written before a listed file are read before it.
        let may_be_git = names.iter().any(|name| name == GIT.as_bytes() || name == b"HEAD");
        match site.observe_rules(Some(&place.dir), &place.path, may_be_git) {
            Ok(conditions) => self.root.conditions = conditions,
            Err(error) => return self.leave_alone(&place.path, &error),
        }
        if !place.path.is_empty() {
            match self.unseen.get(&place.path) {
                Some(DIRECTORY) => drop(self.unseen.remove(&place.path)),
                None if must_inspect(&self.root, place, &names) => self.add_changed(&place.path),
                _ => {}
            }
        }
        let directory = self.note_directory(place);
        names.sort_unstable();
        for name in names {
            let Some(path) = self.path_of(&place.path, &name) else { continue };
            self.load_up_to(Some(&path));
            let entered = unless_gone(place.dir.stat(&name)).and_then(|meta| match meta {
                Some(meta) if self.compare((place, directory.as_ref()), &path, &meta) => {
                    unless_gone(self.root.enter(place, &path))
                }
                Some(meta) if meta.is_file() && self.root.conditions.filter.is_transient(&path) => {
                    foreign::clear_transient(site, place, &path).map(|()| None)
                }
                _ => Ok(None),
            });
            match entered {
                Ok(Some(child)) => self.walk(&child),
                Ok(None) => {}
                Err(error) => self.leave_alone(&path, &error),
            }
        }
    }

    /// Compares a directory entry with the index. Returns whether it is a directory to walk.
    fn compare(
        &mut self,
        (place, directory): (&Place, Option<&Attributes>),
        path: &str,
        meta: &Meta,
    ) -> bool {
        if meta.is_dir()
            && let Err(error) = self.site().keep_unsynced_record(path)
        {
            self.leave_alone(path, &error);
            return false;
        }
        self.follow_marks(path, meta);
        if meta.is_file() {
            self.observe_git_file(path);
        }
        let is_skipped = self.root.conditions.filter.skips(path, meta.is_dir());
        if is_skipped || meta.is_dir() {
            self.site().observe_ruled(&self.root.conditions.filter, path, meta);
        }
        if is_skipped {
            if meta.is_dir() {
                self.site().mark_contents(path);
            }
            if let Some((replaced, paths)) = &mut self.replaced
                && replaced.cover(path, meta.is_dir())
            {
                paths.insert(path.to_owned(), *meta);
            }
            self.report_unselected(path);
            return false;
        }
        if !meta.is_dir() {
            directory.inspect(|directory| self.note_name((place, directory), path, meta));
            // A pipe has no entry that would imply its directory.
            if meta.kind == FileType::Special && !place.path.is_empty() {
                self.add_changed(&place.path);
            }
            if meta.links > 1 {
                self.polls(Polling::HardLinks);
            }
            // A companion that is in the index has to leave it, even if it is unchanged.
            let is_new = self.unseen.remove(path) != Some(stamp(meta));
            if is_new
                || self.verify_all
                || database_of(path).is_some()
                || self.root.conditions.filter.git.is_index(path)
            {
                self.add_changed(path);
            }
        }
        meta.is_dir()
    }

    fn add_changed(&mut self, path: &str) {
        self.add_database_of(path);
        if !self.changed.contains(path) {
            self.changed.insert(path, Default::default());
        }
    }

    /// A change of a log or journal is a change of its database.
    fn add_database_of(&mut self, path: &str) {
        if let Some(database) = database_of(path).filter(|path| !self.changed.contains(path)) {
            self.changed.insert(database, Default::default());
        }
    }

    fn polls(&mut self, why: Polling) {
        self.report.polling = self.report.polling.max(Some(why));
    }

    /// The path of a name in a directory. None if the name cannot be synced; the file is then listed as skipped.
    fn path_of(&self, above: &str, name: &[u8]) -> Option<String> {
        let join =
            |name: &str| if above.is_empty() { name.to_owned() } else { format!("{above}/{name}") };
        let path = portable(name)
            .map(|name| join(&name))
            .and_then(|path| check_path(&path).map(|()| path))
            .map_err(|why| why.to_string())
            .and_then(|path| name::check(name).map(|()| path).map_err(|why| why.to_string()));
        let skip = |why: &String| {
            if !self.root.conditions.filter.skips(&join(&String::from_utf8_lossy(name)), false) {
                self.site().skipped.add(
                    name::join(&self.site().path(above), name),
                    &format!("its name cannot be shared: {why}"),
                );
            }
        };
        path.inspect_err(skip).ok()
    }

    /// Inspects missing paths first, so that the core can recognise moves.
    fn inspect_all(&mut self, defers_large: bool, full: bool) -> Result<(), StopReason> {
        let mut missing = Targets::default();
        while let Some(path) = self.unseen.pop_first() {
            let (above, name) = split(&path);
            let name = real(name);
            // After a rename that only changes the case, the old name still opens the file.
            let is_there = |place: Arc<Place>| {
                place.dir.stat(&name).is_ok() && self.root.is_listed(&place, &name).unwrap_or(true)
            };
            if self.changed.contains(&path) && self.root.place(above).is_ok_and(is_there) {
                continue;
            }
            if !full && !above.is_empty() && !self.changed.contains(above) {
                self.add_changed(above);
            }
            missing.insert(&path, self.changed.remove(&path).unwrap_or_default());
        }
        let mut moved = BTreeMap::new();
        let mut missed = Missed::default();
        let removal = OnceLock::new();
        while !(missing.is_empty() && self.changed.is_empty()) {
            let are_missing = !missing.is_empty();
            let targets = &if are_missing { missing.take(BATCH) } else { self.changed.take(BATCH) };
            self.root.forget_places();
            let outcomes = Inspector {
                root: &self.root,
                moved: &moved,
                paced: self.paced,
                defers_large,
                audits: self.verify_all,
                is_backed_up: self.attributes.is_some(),
                removal: &removal,
                gone: Mutex::default(),
            }
            .inspect(targets);
            let mut found = Vec::new();
            for (target, outcome) in targets.iter().zip(outcomes) {
                match outcome {
                    Ok(Outcome::Found { found: one, meta, linked }) => {
                        // The other names of the file have changed, too.
                        self.report.rescan |= linked && !full;
                        found.push((one, meta));
                    }
                    Ok(Outcome::Missing { found: one, was }) => {
                        let content = was.as_ref().and_then(|was| was.kind.content());
                        moved.extend(one.known.zip(content).filter(|_| !self.changed.is_empty()));
                        // A disk that was mounted again is scanned in full.
                        if let Some(was) = was.as_ref().filter(|_| full && are_missing)
                            && !self.site().guard.lock().saved.anchors.keeps_identity(&one.path)
                        {
                            missed.add(&one.path, was);
                        }
                        if let Some(was) = was.filter(|_| !self.root.top.abilities.modes) {
                            self.site().vanished.lock().add(&was);
                        }
                        found.push((one, None));
                    }
                    Ok(Outcome::Moving) => self.report.moving.push(target.clone()),
                    Ok(Outcome::Torn) => {
                        self.report.torn.push(target.path.clone());
                        self.report.moving.push(target.clone());
                    }
                    Ok(Outcome::Paced) => self.report.paced.push(target.clone()),
                    Ok(Outcome::Large) => self.report.large.push(target.clone()),
                    Ok(Outcome::Companion) => self.report.companions.push(target.path.clone()),
                    Ok(Outcome::Unreported) => {}
                    Err(error) => self.leave_alone(&target.path, &error),
                }
            }
            if missing.is_empty() {
                self.add_lookalikes(std::mem::take(&mut missed)).map_err(index_stop)?;
            }
            self.send(found)?;
        }
        Ok(())
    }

    /// Turns replaced rules into withheld paths, if the scan has seen everything that they cover.
    fn withhold(&mut self) -> Result<(), StopReason> {
        let complete = self.report.unreadable.is_empty()
            && !self.site().guard.lock().saved.anchors.waits_for_mounts();
        if complete {
            self.site().end_survey(self.replaced.take()).map_err(index_stop)
        } else {
            Ok(())
        }
    }
}
