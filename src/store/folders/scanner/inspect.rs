//! Finds out what is at paths of a folder. Changed files are hashed, several at the same time.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::thread;
use std::time::Duration;

use kith_folders::entry::{Content, Kind};
use kith_folders::index::{FolderPath, Row, Seen, Stamp};
use kith_folders::layout::FILE_BYTES_MAX;
use kith_folders::scan::{Damage, Found, ScanTarget, WatchReport};
use kith_folders::sqlite::{JOURNAL, database_of, may_be_database};
use kith_os::lease::{Lease, Tolerate, Use, has_locks};
use kith_os::{CAPABILITIES, File, FileType, Meta, is_gone, processes, unless_gone};
use kith_pieces::names::real;
use kith_pieces::sha256::Method;
use parking_lot::Mutex;

use super::super::applier::foreign;
use super::super::consistent::{Original, clear_own_journal};
use super::super::database::{Database, Overlay, is_companion, is_orphan, stamp_with};
use super::super::git;
use super::super::hash::{self, Piece, PieceHasher};
use super::super::root::{NO_LINKS, Place, Root};
use super::super::snapshots::Snapshots;
use super::super::stamp::{CLOCK_STEP, age, provisional, stamp, unrounded, unsettled};
use super::directories::needs_entry;
use crate::pieces::place::split;
use crate::{boot_ms, paths};

/// A file of at least this size is not hashed while it is being written to.
const BULKY: u64 = 16 << 20;
/// A file of at least this size is hashed in a scan of its own.
const LARGE: u64 = 64 << 20;
/// A bulky file counts as being written to for this long after its last change, unless the system reports that it was
/// closed.
const RESTS_AFTER: Duration = Duration::from_secs(2);
/// For this long after a write through a memory map, the next one may leave the stamp as it is.
const DIRTY_FOR: Duration = Duration::from_secs(60);
/// An emptied file counts as being written to for this long. Most programs empty a file before they write its new
/// content.
const EMPTY_AFTER: Duration = Duration::from_secs(1);
/// The system may keep a file's data in memory for this long after a write.
const UNFLUSHED_FOR: Duration = Duration::from_secs(60);
/// Deletions wait while the file system loses at least `REMOVED_IN_SAMPLE` files in `REMOVAL_SAMPLE`.
const REMOVAL_SAMPLE: Duration = Duration::from_millis(200);
const REMOVED_IN_SAMPLE: u64 = 5;

const ORPHAN: &str = "its database is gone; if that was renamed, rename this file to match";

pub(super) enum Outcome {
    /// Something is there. `meta`: none for a packed reference. `linked`: it has changed, and has
    /// other names.
    Found { found: Found, meta: Option<Box<Meta>>, linked: bool },
    /// Nothing is there. `was`: the file that the index has.
    Missing { found: Found, was: Option<Seen> },
    /// The file is being written to.
    Moving,
    /// The file is a database of which no consistent copy can be taken now.
    Torn,
    /// The file has changed, but is not read yet.
    Paced,
    /// The file takes long to hash.
    Large,
    /// The path belongs to a database, and has to leave the index.
    Companion,
    /// The path is ignored or cannot be synced.
    Unreported,
}

/// What the index and the disk say about a path at which something is.
struct State<'a> {
    target: &'a ScanTarget,
    row: Option<Row>,
    place: Arc<Place>,
    name: Cow<'a, [u8]>,
    meta: Meta,
    overlay: Option<Overlay>,
    /// Whether a program has the file open for writing; none if that is unknown.
    has_writer: Option<bool>,
}

impl State<'_> {
    fn database(&self) -> Database<'_> {
        Database { dir: &self.place.dir, name: &self.name }
    }

    fn stamp(&self) -> Stamp {
        stamp_with(&self.meta, self.overlay.as_ref())
    }

    /// The metadata of the file and of its overlay.
    fn metas(&self) -> impl Iterator<Item = &Meta> {
        self.overlay.iter().map(|overlay| &overlay.meta).chain([&self.meta])
    }

    fn modified_ns(&self) -> i64 {
        self.metas().map(Meta::modified_ns).fold(i64::MIN, i64::max)
    }

    fn known_content(&self) -> Option<Content> {
        self.row.as_ref()?.kind().content()
    }

    fn known(&self) -> Option<Stamp> {
        self.row.as_ref().and_then(|row| row.stamp)
    }

    /// The content, still without its hash.
    fn content(&self) -> Content {
        Content { bytes: self.meta.bytes, hash: [0; 32] }
    }
}

/// What is known about a path before any content is read.
enum Step<'a> {
    Done(Outcome),
    Hash(Box<(State<'a>, File)>),
}

pub(super) struct Inspector<'a> {
    pub root: &'a Root<'a>,
    /// The contents of missing files by their stamps. Renaming a directory leaves the stamps of its files as they are.
    pub moved: &'a BTreeMap<Stamp, Content>,
    pub paced: &'a BTreeSet<FolderPath>,
    pub defers_large: bool,
    /// Whether files with an unchanged stamp are hashed, to find damage.
    pub audits: bool,
    /// Whether a backup keeps the pipes and device nodes.
    pub is_backed_up: bool,
    /// The result of [`Inspector::is_removal_under_way`], which is found out once for each scan.
    pub removal: &'a OnceLock<bool>,
    /// The directory that was last found to be missing.
    pub gone: Mutex<Option<String>>,
}

impl Inspector<'_> {
    /// The outcome for each target. Many targets are inspected on two threads.
    pub fn inspect(&self, targets: &[ScanTarget]) -> Vec<io::Result<Outcome>> {
        let numbered: Vec<(usize, &ScanTarget)> = targets.iter().enumerate().collect();
        let outcomes = hash::share_work(&numbered, Method::best().at_once(), |next| {
            let mut hasher = PieceHasher::new();
            let mut outcomes = Vec::new();
            while let Some(group) = next() {
                self.inspect_group(group, &mut hasher, &mut outcomes);
            }
            Ok(outcomes)
        });
        let mut outcomes = outcomes.expect("errors are among the outcomes");
        outcomes.sort_by_key(|(number, _)| *number);
        outcomes.into_iter().map(|(_, outcome)| outcome.or_else(passing)).collect()
    }

    /// Inspects a few paths. Files with one piece are hashed at the same time.
    fn inspect_group(
        &self,
        group: &[(usize, &ScanTarget)],
        hasher: &mut PieceHasher,
        outcomes: &mut Vec<(usize, io::Result<Outcome>)>,
    ) {
        let mut short = Vec::new();
        for (number, target) in group {
            let outcome = match self.first_step(target) {
                Ok(Step::Hash(open)) if open.0.content().pieces() <= 1 => {
                    short.push((*number, open));
                    continue;
                }
                Ok(Step::Hash(open)) => self.hash_long(open.0, &open.1),
                Ok(Step::Done(outcome)) => Ok(outcome),
                Err(error) => Err(error),
            };
            outcomes.push((*number, outcome));
        }
        let pieces = Vec::from_iter(short.iter().map(|(_, open)| Piece {
            file: &open.1,
            content: open.0.content(),
            number: 0,
        }));
        let hashes = hasher.hash(&pieces);
        for ((number, open), hash) in short.into_iter().zip(hashes) {
            let (state, file) = *open;
            let content = hash.map(|hash| Content { hash, ..state.content() });
            outcomes.push((number, content.and_then(|content| self.hashed(state, &file, content))));
        }
    }

    fn first_step<'t>(&self, target: &'t ScanTarget) -> io::Result<Step<'t>> {
        let site = self.root.site;
        let path = &*target.path;
        if site.unfinished.lock().displaces(path) {
            return Ok(Step::Done(Outcome::Moving));
        }
        let row = site.tables().row(&site.id, path).map_err(io::Error::other)?;
        let filter = &self.root.conditions.filter;
        if filter.ignores(path, row.as_ref().is_some_and(|row| row.entry.kind == Kind::Directory)) {
            return Ok(Step::Done(Outcome::Unreported));
        }
        let located = self.locate(path)?.filter(|(_, meta)| !filter.ignores(path, meta.is_dir()));
        if let Some((place, meta)) = &located {
            let name = split(path).1;
            let closed = (target.notice.verify && may_be_database(meta.bytes)).then_some(name);
            if let Some(database) =
                closed.or(name.strip_suffix(JOURNAL).filter(|_| meta.bytes == 0))
            {
                clear_own_journal(Database { dir: &place.dir, name: &real(database) })?;
            }
        }
        let is_indexed = row.as_ref().is_some_and(|row| row.entry.kind.content().is_some());
        if located.as_ref().map_or(is_indexed, |(_, meta)| meta.is_file())
            && self.is_companion(path, located.as_ref().map(|(place, _)| &**place))?
        {
            if let Some((place, _)) = &located
                && is_orphan(&place.dir, path)?
            {
                self.skip(path, ORPHAN);
            }
            let stays = |(place, _): (Arc<Place>, _)| foreign::stays_indexed(site, &place, path);
            let ends =
                row.is_some_and(|row| !row.is_tombstone()) && !located.map_or(Ok(false), stays)?;
            return Ok(Step::Done(if ends { Outcome::Companion } else { Outcome::Unreported }));
        }
        if located.as_ref().is_none_or(|(_, meta)| meta.is_dir())
            && let Some(now) = git::packed::seen(site, path, row.as_ref())?
        {
            let parked = site
                .tables()
                .parked(&site.id, path)
                .map_err(io::Error::other)?
                .filter(|_| row.is_none());
            let found = Found {
                path: path.into(),
                known: row.and_then(|row| row.stamp),
                now: Some(now),
                parked: parked.map(Box::new),
                damage: None,
            };
            return Ok(Step::Done(Outcome::Found { found, meta: None, linked: false }));
        }
        let Some((place, meta)) = located else {
            let settling =
                row.as_ref().is_some_and(|row| row.local_change.is_some() && row.stamp.is_none());
            if settling && self.is_removal_under_way() {
                return Ok(Step::Done(Outcome::Moving));
            }
            return Ok(Step::Done(missing(target, row)));
        };
        if !foreign::clear_outdated(site, &place, path, &meta)? {
            return Ok(Step::Done(Outcome::Unreported));
        }
        let name = real(split(path).1);
        let overlay = Database { dir: &place.dir, name: &name }.overlay(&meta)?;
        let state = State { target, row, place, name, meta, overlay, has_writer: None };
        if let Some(row) = state.row.as_ref().filter(|row| self.is_as_indexed(&state, row)) {
            return Ok(Step::Done(unchanged(&state, row)));
        }
        if meta.kind == FileType::File {
            return self.open_changed(state);
        }
        let listed = state.row.as_ref().is_some_and(|row| row.entry.kind == Kind::Directory);
        if meta.is_dir() && !listed && !needs_entry(self.root, &*self.root.place(path)?)? {
            return Ok(Step::Done(missing(target, state.row)));
        }
        let outcome = match hash::kind_of(&state.place.dir, &state.name, &meta)? {
            Some(kind) if self.is_unchanged(&state)? => self.found(state, kind)?,
            Some(_) => Outcome::Moving,
            None if meta.is_link() && !CAPABILITIES.links => self.skip(path, NO_LINKS),
            None if meta.is_link() => self.skip(path, "its target is too long"),
            None => {
                if !self.is_backed_up || state.place.dir.special(&state.name)?.is_none() {
                    site.skipped
                        .add_harmless(site.path(path), &"it is a socket, a pipe or a device");
                }
                Outcome::Unreported
            }
        };
        Ok(Step::Done(outcome))
    }

    /// As [`Root::locate`], but the files of a missing directory share one look for it.
    fn locate(&self, path: &str) -> io::Result<Option<(Arc<Place>, Meta)>> {
        let above = split(path).0;
        if self.gone.lock().as_deref() == Some(above) {
            return self.root.check_mounted(path).map(|()| None);
        }
        let located = self.root.locate(path)?;
        if located.is_none() && unless_gone(self.root.place(above))?.is_none() {
            *self.gone.lock() = Some(above.to_owned());
        }
        Ok(located)
    }

    /// `found_in`: the directory in which the file was found. It may have been renamed since.
    fn is_companion(&self, path: &str, found_in: Option<&Place>) -> io::Result<bool> {
        if database_of(path).is_none() {
            return Ok(false);
        }
        if let Some(place) = found_in {
            return is_companion(&place.dir, path);
        }
        let place = unless_gone(self.root.place(split(path).0))?;
        place.map_or(Ok(false), |place| is_companion(&place.dir, path))
    }

    /// Whether a path need not be read.
    fn is_as_indexed(&self, state: &State, row: &Row) -> bool {
        let has_snapshot =
            || state.known_content().is_some_and(|known| Snapshots(self.root.site).has(known));
        let is_trusted = match state.overlay {
            Some(_) => has_snapshot(),
            None if !state.meta.is_file() => true,
            None if state.target.notice.verify || self.audits => false,
            None => !self.root.conditions.filter.git.is_index(&state.target.path) || has_snapshot(),
        };
        is_trusted && row.stamp == Some(state.stamp())
    }

    /// Whether ignored files may be being removed. They are not watched, so the removal of a whole folder seems to pause
    /// in them, but the file system keeps gaining free inodes.
    fn is_removal_under_way(&self) -> bool {
        *self.removal.get_or_init(|| {
            let dir = &self.root.top.dir;
            let before = dir.free_inodes().ok().filter(|_| self.root.conditions.filter.has_rules());
            before.is_some_and(|before| {
                thread::sleep(REMOVAL_SAMPLE);
                dir.free_inodes()
                    .is_ok_and(|after| after.saturating_sub(before) >= REMOVED_IN_SAMPLE)
            })
        })
    }

    fn skip(&self, path: &str, why: &str) -> Outcome {
        self.root.site.skipped.add(self.root.site.path(path), &why);
        Outcome::Unreported
    }

    fn open_changed<'t>(&self, mut state: State<'t>) -> io::Result<Step<'t>> {
        let State { target, meta, .. } = &state;
        if meta.bytes > FILE_BYTES_MAX {
            return Ok(Step::Done(self.skip(&target.path, "it is larger than 1 TiB")));
        }
        if let Some(content) = self.moved.get(&stamp(meta)).filter(|content| {
            state.place.abilities.inodes
                && content.bytes == meta.bytes
                && !target.notice.verify
                && state.overlay.is_none()
        }) {
            let kind = file_kind(&state, *content);
            return self.found(state, kind).map(Step::Done);
        }
        if self.paced.contains(&target.path) && state.known_content().is_some() {
            return Ok(Step::Done(Outcome::Paced));
        }
        let wait = state.metas().map(unsettled).max().unwrap_or_default();
        let snapshots = Snapshots(self.root.site);
        let is_resting = snapshots.is_resting(&target.path);
        let is_changing = age(state.modified_ns()) < RESTS_AFTER;
        let in_transaction = state.overlay.as_ref().is_some_and(Overlay::is_journal);
        let needs_snapshot = state.overlay.is_some()
            || is_resting.is_some()
                && is_changing
                && !self.root.conditions.filter.git.is_index(&target.path)
                && !git::local::may_have_lines(self.root.site, &target.path);
        let waits = match needs_snapshot {
            true => is_resting == Some(true),
            false => !target.force && is_being_written(&state),
        };
        if waits || !target.force && wait > CLOCK_STEP {
            return Ok(Step::Done(Outcome::Moving));
        }
        if (is_changing || in_transaction) && snapshots.is_failing(&target.path) {
            return inconsistent(&state).map(Step::Done);
        }
        // A live writer holds a lock, and is probably about to commit. A crashed one holds none.
        if in_transaction
            && !target.force
            && is_resting.is_none()
            && has_locks(&state.place.dir.open_file(&state.name)?)
        {
            return Ok(Step::Done(Outcome::Moving));
        }
        let is_audited = self.audits && state.known() == Some(state.stamp());
        if self.defers_large && meta.bytes >= LARGE && !is_audited {
            return Ok(Step::Done(Outcome::Large));
        }
        // Whatever is written after this wait changes the stamp.
        thread::sleep(wait.min(CLOCK_STEP));
        let file = state.place.dir.open_file(&state.name)?;
        let site = self.root.site;
        if let Some(known) = state.known_content().filter(|_| state.place.abilities.notifies)
            && site.rewrites.holds(&site.root, (&state.place.dir, &target.path), &file, known)?
            && !state.database().is_one(meta)?
        {
            return Ok(Step::Done(Outcome::Moving));
        }
        if needs_snapshot {
            return self.snapshot(state, &file).map(Step::Done);
        }
        let may_be_dirty = !target.notice.finished && age(meta.modified_ns()) < DIRTY_FOR;
        if state.place.abilities.notifies && (is_audited || may_be_dirty) {
            state.has_writer = match Lease::take(&file, Tolerate::Readers) {
                Use::Free(_) => Some(false),
                Use::Busy => Some(true),
                Use::Unknown => None,
            };
        }
        Ok(Step::Hash(Box::new((state, file))))
    }

    /// Reports a file that is in use by a copy of it.
    fn snapshot(&self, state: State, file: &File) -> io::Result<Outcome> {
        let original =
            Original { site: self.root.site, place: &state.place, name: &state.name, file };
        let snapshots = Snapshots(self.root.site);
        let Some((content, list)) = snapshots.take(&state.target.path, &original)? else {
            return inconsistent(&state);
        };
        if let Some(old) = state.known_content().filter(|old| *old != content) {
            snapshots.remove(old)?;
        }
        self.save_list(content, &list);
        let kind = file_kind(&state, content);
        self.found(state, kind)
    }

    fn save_list(&self, content: Content, list: &[u8]) {
        let site = self.root.site;
        if !list.is_empty()
            && let Err(error) = site.tables().queue_list(&site.id, &content.hash, list)
        {
            log::debug!("a piece list will be rebuilt when needed: {error}");
        }
    }

    fn hash_long(&self, state: State, file: &File) -> io::Result<Outcome> {
        let (content, list) = hash::content(file, state.meta.bytes)?;
        let known = state.known_content() == Some(content);
        let outcome = self.hashed(state, file, content)?;
        if !known && matches!(outcome, Outcome::Found { .. }) {
            self.save_list(content, &list);
        }
        Ok(outcome)
    }

    /// Reports a hashed file, unless it has changed meanwhile.
    fn hashed(&self, state: State, file: &File, content: Content) -> io::Result<Outcome> {
        if self.root.conditions.filter.git.is_index(&state.target.path) {
            return self.hashed_index(state, file, content);
        }
        let content =
            git::local::shared_content(self.root.site, &state.target.path)?.unwrap_or(content);
        // A busy file that only grows has the same beginning when it is read again. It is reported with its old stamp, so
        // that the rest follows later.
        let has_only_grown = || {
            Ok::<bool, io::Error>(
                file.meta()?.bytes > content.bytes
                    && hash::content(file, content.bytes)?.0 == content,
            )
        };
        if self.is_unchanged(&state)?
            || state.target.force && !state.database().is_one(&state.meta)? && has_only_grown()?
        {
            let snapshots = Snapshots(self.root.site);
            snapshots.forget(&state.target.path);
            state.known_content().map_or(Ok(()), |old| snapshots.remove(old))?;
            let kind = file_kind(&state, content);
            return self.found(state, kind);
        }
        // A busy database may never rest for as long as it takes to read it.
        if state.database().is_one(&state.meta)?
            || state.target.force && may_be_database(content.bytes)
        {
            Snapshots(self.root.site).rest(&state.target.path, Duration::ZERO);
        }
        Ok(Outcome::Moving)
    }

    /// Reports git's index, as unchanged if it was only refreshed.
    fn hashed_index(&self, state: State, file: &File, content: Content) -> io::Result<Outcome> {
        if !self.is_unchanged(&state)? {
            return Ok(Outcome::Moving);
        }
        let site = self.root.site;
        let known = state.known_content();
        let is_refreshed =
            known.map_or(Ok(false), |known| git::index::is_refreshed(site, file, known))?;
        if !is_refreshed {
            git::index::remember(site, file, content)?;
        }
        match &state.row {
            Some(row) if is_refreshed || known == Some(content) => Ok(unchanged(&state, row)),
            _ => {
                let kind = file_kind(&state, content);
                self.found(state, kind)
            }
        }
    }

    /// Whether what was read is a state that the file had, and not one in the middle of a transaction.
    fn is_unchanged(&self, state: &State) -> io::Result<bool> {
        let is_torn = state.database().overlay(&state.meta)?.is_some_and(|one| one.is_journal());
        Ok(!is_torn && stamp(&state.place.dir.stat(&state.name)?) == stamp(&state.meta))
    }

    /// Whether a file with this content is damaged.
    fn damage(&self, state: &State, kind: &Kind) -> Option<Damage> {
        let is_silent = self.audits
            && !state.target.notice.verify
            && state.known() == Some(state.stamp())
            && state.known_content() != kind.content();
        let is_written = || {
            let (root, path) =
                (&self.root.site.root, paths::below(Path::new(""), &state.target.path));
            processes::mapped_for_writing(root).contains(&path)
                || processes::open_for_writing(root).contains(&path)
        };
        let abilities = state.place.abilities;
        let is_native = abilities.modes && abilities.dates && abilities.case && abilities.notifies;
        // Other disks round times, so a later change can look like the published write.
        let is_lost = is_native && self.has_lost_its_content(state);
        let is_certain = is_native && (is_lost || is_silent && state.has_writer == Some(false));
        ((is_silent || is_lost || self.is_empty_since_boot(state)) && !is_written())
            .then_some(if is_certain { Damage::Certain } else { Damage::Possible })
    }

    /// Whether a power failure has left a file empty. The disk then has the times of the write that
    /// kith has published, but not its data. A program that empties a file gives it later times.
    fn has_lost_its_content(&self, state: &State) -> bool {
        let Some(written) = state.row.as_ref().filter(|row| row.kind().bytes() > 0) else {
            return false;
        };
        let (meta, written_ns) = (&state.meta, written.seen().modified_ns);
        let window_ns = UNFLUSHED_FOR.as_nanos() as i64;
        let is_that_write = (written_ns.saturating_sub(window_ns)..=written_ns).contains(&meta.modified_ns())
            && meta.changed_ns() <= written_ns.saturating_add(window_ns)
            // An unfinished copy has the same date, but is younger.
            && meta.created_ns.is_none_or(|created_ns| created_ns <= written_ns);
        let is_from_earlier_run = age(meta.changed_ns()) > self.root.site.running_for();
        meta.is_file() && meta.bytes == 0 && is_that_write && is_from_earlier_run
    }

    /// Whether a file was emptied before the machine last started, unseen. A power failure during
    /// a save does that, but so does a program.
    fn is_empty_since_boot(&self, state: &State) -> bool {
        let since_boot = Duration::from_millis(boot_ms()).max(self.root.site.running_for());
        state.meta.is_file()
            && state.meta.bytes == 0
            && state.place.abilities.dates
            && state.row.as_ref().is_some_and(|row| row.kind().bytes() > 0)
            && age(state.meta.changed_ns()) > since_boot
    }

    fn found(&self, state: State, kind: Kind) -> io::Result<Outcome> {
        let site = self.root.site;
        let path = state.target.path.clone();
        let parked = if state.row.is_none() {
            site.tables().parked(&site.id, &path).map_err(io::Error::other)?
        } else {
            None
        };
        let damage = self.damage(&state, &kind);
        let WatchReport { verify, finished } = state.target.notice;
        // SQLite does not write through maps.
        let may_be_mapped = state.has_writer == Some(true)
            && damage.is_none()
            && !state.database().is_one(&state.meta)?;
        let is_mapped = verify && !finished && state.meta.is_file() && state.overlay.is_none();
        let stamp =
            if is_mapped || may_be_mapped { provisional(state.stamp()) } else { state.stamp() };
        let modified_ns = state.modified_ns();
        let mut seen = Seen { kind, modified_ns };
        // What the disk cannot store is no change.
        let origin = seen
            .kind
            .content()
            .and_then(|content| site.vanished.lock().origin(content, &state.meta));
        let earlier = state
            .row
            .iter()
            .flat_map(|row| [row.seen(), Seen::of(&row.entry)])
            .chain(parked.iter().map(Seen::of))
            .chain(origin);
        if let Some(earlier) = earlier.into_iter().find(|earlier| earlier.kind.is_like(&seen.kind))
        {
            if !state.place.abilities.dates || unrounded(&state.meta).contains(&earlier.modified_ns)
            {
                seen.modified_ns = earlier.modified_ns;
            }
            if !state.place.abilities.modes {
                seen.kind = earlier.kind;
            }
        }
        let known = state.known();
        let linked = !state.meta.is_dir()
            && state.meta.links > 1
            && state.row.is_none_or(|row| row.seen() != seen);
        Ok(Outcome::Found {
            found: Found {
                path,
                known,
                now: Some((seen, stamp)),
                parked: parked.map(Box::new),
                damage,
            },
            meta: Some(Box::new(state.meta)),
            linked,
        })
    }
}

/// The outcome for a file of which no consistent copy could be taken.
fn inconsistent(state: &State) -> io::Result<Outcome> {
    Ok(if state.database().is_one(&state.meta)? { Outcome::Torn } else { Outcome::Moving })
}

fn unchanged(state: &State, row: &Row) -> Outcome {
    let found = Found {
        path: state.target.path.clone(),
        known: row.stamp,
        now: Some((row.seen(), state.stamp())),
        parked: None,
        damage: None,
    };
    Outcome::Found { found, meta: Some(Box::new(state.meta)), linked: false }
}

fn missing(target: &ScanTarget, row: Option<Row>) -> Outcome {
    let found = Found {
        path: target.path.clone(),
        known: row.as_ref().and_then(|row| row.stamp),
        now: None,
        parked: None,
        damage: None,
    };
    Outcome::Missing { found, was: row.map(|row| row.seen()) }
}

/// A file that shrinks or vanishes while it is read, or that another program has a lease on, is inspected again.
fn passing(error: io::Error) -> io::Result<Outcome> {
    let passing =
        is_gone(&error) || matches!(error.kind(), ErrorKind::UnexpectedEof | ErrorKind::WouldBlock);
    if passing { Ok(Outcome::Moving) } else { Err(error) }
}

fn file_kind(state: &State, content: Content) -> Kind {
    let executable = match state.row.as_ref().map(|row| &row.entry.kind) {
        _ if state.place.abilities.modes => state.meta.is_executable(),
        Some(Kind::File { executable, .. }) => *executable,
        _ => false,
    };
    Kind::File { content, executable }
}

/// Whether a changed file is probably still being written to.
fn is_being_written(state: &State) -> bool {
    let age = age(state.meta.modified_ns());
    let had_content = state.row.as_ref().is_some_and(|row| row.kind().bytes() > 0);
    state.meta.bytes >= BULKY && age < RESTS_AFTER && !state.target.notice.finished
        || state.meta.bytes == 0 && had_content && age < EMPTY_AFTER
}
